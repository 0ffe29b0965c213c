// The team page's list of user groups.

import { h } from '../dom.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { button, field, input, openForm, showRows } from '../ui/forms.js';

const NAMED_MEMBERS_MAX = 8;

export class UserGroupsPanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.list = h('ul', { class: 'integration-rows' });
    this.element = h(
      'div',
      { class: 'panel' },
      h('h2', {}, t('groups.title')),
      h('p', { class: 'muted' }, t('groups.text')),
      this.list,
      button('group-create', t('groups.create'), () => this.edit('')),
    );
  }

  async load() {
    await this.app.userGroups.load().catch((error) => this.app.toast(error));
    this.app.tell();
  }

  forget() {
    showRows(this.list, '', []);
  }

  update() {
    const { userGroups, people } = this.app;
    showRows(
      this.list,
      'group-row',
      userGroups.items.map(({ name, users, bot }) => ({
        id: name,
        title: `@${name}`,
        details: [
          t('members', { n: users.length }),
          users.length <= NAMED_MEMBERS_MAX && users.map((user) => people.called(user)).join(', '),
          bot && t('groups.by', { name: bot }),
        ],
        actions: () => [
          button('group-edit', t('scheduled.edit'), () => this.edit(name)),
          button('group-delete', t('scheduled.delete'), () => this.remove(name)),
        ],
      })),
    );
  }

  /** @param {string} name empty for a new group */
  edit(name) {
    const { api, userGroups } = this.app;
    const group = userGroups.items.find((it) => it.name === name);
    const fields = [
      ...(group ? [] : [field(t('groups.name'), input('name', { maxlength: '33', placeholder: 'oncall' }))]),
      field(
        t('talk.members'),
        h(
          'textarea',
          { name: 'users', rows: '3', autocapitalize: 'none', spellcheck: 'false' },
          group?.users.join(', '),
        ),
        t('groups.members.note'),
      ),
      field(t('groups.bot'), input('bot', { required: false, value: group?.bot }), t('groups.bot.note')),
    ];
    openForm({ title: group ? `@${name}` : t('groups.create'), action: t('channel.save') }, fields, async (values) => {
      const users = values.users.split(/[\s,]+/).filter(Boolean);
      const change = {
        ...(users.join() !== group?.users.join() && { users }),
        ...(values.bot !== (group?.bot ?? '') && { bot: values.bot }),
      };
      if (!group) await api.post('/v1/usergroups', { name: values.name, ...change });
      else if (Object.keys(change).length > 0) await api.call('PATCH', `/v1/usergroups/${group.name}`, change);
      await this.load();
    });
  }

  /** @param {string} name */
  async remove(name) {
    if (
      !(await confirm({
        title: t('groups.delete.ask', { name }),
        text: t('groups.delete.text'),
        act: t('scheduled.delete'),
      }))
    )
      return;
    await this.app.api.call('DELETE', `/v1/usergroups/${name}`).catch((error) => this.app.toast(error));
    await this.load();
  }
}

// The team page's list of user groups.

import { h } from '../dom.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { button, field, input, showRows } from '../ui/forms.js';
import { listField, openLiveForm, textField } from '../ui/live_form.js';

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
    const { app } = this;
    const newName = input('name', { maxlength: '33', placeholder: 'oncall' });
    const members = h('textarea', { name: 'users', rows: '3', autocapitalize: 'none', spellcheck: 'false' });
    const bot = input('bot', { required: false });
    const users = listField(members, /[\s,]+/);
    const form = {
      title: name ? `@${name}` : t('groups.create'),
      action: t('channel.save'),
      content: [
        ...(name ? [] : [field(t('groups.name'), newName)]),
        field(t('talk.members'), members, t('groups.members.note')),
        field(t('groups.bot'), bot, t('groups.bot.note')),
      ],
      fields: { users, bot: textField(bot) },
      current() {
        const group = app.userGroups.items.find((it) => it.name === name);
        return { users: group?.users.join(', ') ?? '', bot: group?.bot ?? '' };
      },
    };
    openLiveForm(app, form, async (changes) => {
      if (name && 'users' in changes) await app.userGroups.load();
      const change = {
        ...((!name || 'users' in changes) && { users: users.mergeWith(form.current().users) }),
        ...('bot' in changes && { bot: bot.value.trim() }),
      };
      if (!name) await app.api.post('/v1/usergroups', { name: newName.value.trim(), ...change });
      else if (Object.keys(change).length > 0) await app.api.call('PATCH', `/v1/usergroups/${name}`, change);
      await this.load();
    });
    // Groups have no events, and the list may be old.
    if (name) this.load();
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

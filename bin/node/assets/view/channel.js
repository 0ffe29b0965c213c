// A channel's own dialog: its members, and for who runs it its name and topic, who leaves, and its end.

import { deleteChannel, mayDelete } from '../channels/deletion.js';
import { h, iconButton, reconcile, say, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { matchesPerson } from '../people/people_search.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { botTag } from '../integrations/bot_tag.js';
import { confirm, dialog, tellError } from './dialogs.js';
import { button, searchField } from '../ui/forms.js';
import { isMeant, times } from './keeping.js';
import { addPeople } from '../channels/membership.js';
import { TITLE_CHARS_MAX } from '../channels/new_channel.js';
import { PersonPicker } from '../people/person_picker.js';
import { presenceText } from '../people/presence_view.js';
import { HoldNote } from '../admin/legal_hold.js';
import { RepeatingList } from '../scheduled/channel_repeating.js';
import { Tabs } from '../ui/tabs.js';
import { LiveForm, checkField, choiceField, textField } from '../ui/live_form.js';
import { PendingNote, consequences } from '../undo/undo.js';

const ROWS_STEP = 100;
/** So few members are all in sight. */
const UNSEARCHED_MAX = 5;

/**
 * @param {import('../app.js').App} app
 * @param {string} label
 */
export function openMembers(app, label) {
  new ChannelDialog(app, label);
}

class ChannelDialog {
  constructor(app, label) {
    this.app = app;
    this.label = label;
    /** @type {string | undefined} */
    this.id = app.channels.get(label)?.id;
    this.may_run = app.team.mayRun(app.channels.get(label));
    const is_group = Boolean(app.channels.get(label)?.people);
    /** @type {any[]} */
    this.members = [];
    this.list = h('ul', { class: 'people members' });
    this.rows_max = ROWS_STEP;
    this.filter = searchField('members-filter', t('members.filter'), () => this.draw());
    this.more = button('members-more', t('more'), () => ((this.rows_max += ROWS_STEP), this.draw()));
    this.filter.hidden = this.more.hidden = true;
    this.name = h('input', {
      'data-testid': 'invite-name', required: true, maxlength: '64', placeholder: t('members.name'), 'aria-label': t('members.name.label'),
      autocapitalize: 'none', spellcheck: 'false',
    });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'members-error' });
    const invite = h('button', { type: 'submit', class: 'primary', 'data-testid': 'invite-submit' }, t('members.invite'));
    const picker = new PersonPicker(app, this.name, (name) => !this.members.some((one) => one.name === name));
    const members = [!app.team.is_guest && h('form', { class: 'inline-form', onsubmit: (event) => this.invite(event) }, this.name, invite, picker.element), this.filter, this.list, this.more];
    const hold = new HoldNote(app, t('hold.retention'));
    /** @type {LiveForm[]} */
    this.forms = [];
    this.shorter = new PendingNote(app, 'channel_retention');
    const repeating = this.may_run && !is_group && hasLevel19(app) && new RepeatingList(app, () => this.label);
    const settings = [
      this.may_run && !is_group && this.settings(),
      this.may_run && this.keeping(),
      this.may_run && hold.element,
      this.may_run && app.team.role !== 'owner' && h('small', { class: 'muted' }, t('keeping.capped')),
      (this.may_run || mayDelete(app, label)) && h('div', { class: 'dialog-foot' }, this.privateButton(), this.may_run && this.ending(), mayDelete(app, label) && this.deleteButton()),
    ];
    const tabs = [{ name: 'members', text: t('talk.members'), content: members }, { name: 'settings', text: t('team.rules'), content: settings }];
    const panels = settings.some(Boolean) && new Tabs(label, repeating ? [...tabs, repeating.tab] : tabs, (name) => (panels.select(name), name === 'repeating' && repeating.load()));
    this.element = dialog('members-dialog', visible(app.placeName(label)), this.error, ...(panels ? panels.elements : members));
    let version = app.members_version;
    const is_it = ([, one]) => this.id !== undefined && one.id === this.id;
    const unwatch = app.watch(() => {
      hold.update();
      // It may have another name by now.
      if (app.channels.get(this.label)?.id !== this.id) this.label = [...app.channels].find(is_it)?.[0] ?? this.label;
      this.drawSettings();
      this.draw();
      if (version === app.members_version) return;
      version = app.members_version;
      this.load();
    });
    this.element.addEventListener('close', unwatch);
    this.drawSettings();
    this.load();
  }

  /** Name, topic, and whether newcomers are in it. */
  settings() {
    const { app } = this;
    const channel = app.channels.get(this.label);
    const name = h('input', { 'data-testid': 'channel-rename', required: true, maxlength: '32', autocapitalize: 'none', spellcheck: 'false' });
    const title = h('input', { 'data-testid': 'channel-title', maxlength: TITLE_CHARS_MAX, dir: 'auto' });
    const topic = h('input', { 'data-testid': 'channel-retopic', maxlength: '250' });
    const newcomers = h('input', { type: 'checkbox', 'data-testid': 'channel-newcomers' });
    const posting = h('input', { type: 'checkbox', 'data-testid': 'channel-posting' });
    const takes = !channel.private && app.team.is_mine;
    const fields = { name: textField(name), title: textField(title), topic: textField(topic), newcomers: checkField(newcomers), posting: checkField(posting) };
    const form = new LiveForm('channel', fields, async ({ name, title, topic, newcomers, posting }) => {
      const who = posting === undefined ? undefined : posting ? 'moderators' : 'everyone';
      const changed = await this.change({ name: name?.trim().replace(/^#/, ''), title: title?.trim(), topic: topic?.trim(), newcomers, posting: who });
      this.label = `#${changed.name}`;
      this.drawSettings();
    });
    this.forms.push(form);
    return h(
      'form',
      { class: 'channel-settings', ...form.onSubmit },
      h('label', { class: 'field' }, h('span', {}, t('channel.title')), title),
      h('label', { class: 'field' }, h('span', {}, t('channel.name')), name, h('small', { class: 'muted' }, t('channel.name.note'))),
      h('label', { class: 'field' }, h('span', {}, t('channel.topic')), topic),
      h('label', { class: 'check' }, posting, h('span', {}, t('posting.label'))),
      takes && h('label', { class: 'check' }, newcomers, h('span', {}, t('channel.newcomers'))),
      h('div', { class: 'dialog-foot' }, form.result, h('button', { type: 'submit', 'data-testid': 'channel-save' }, t('channel.save'))),
    );
  }

  /** How long its messages are kept: as in all channels, or not. */
  keeping() {
    const { app } = this;
    const choice = h('select', { 'data-testid': 'channel-retention' });
    const options = (now) => [...times(now), ['default', t('keeping.default')]];
    const keep = async (change) => (await isMeant(app, change.retention)) && this.change(change).then(() => this.drawSettings());
    const form = new LiveForm('channel-retention', { retention: choiceField(choice, options) }, keep);
    this.forms.push(form);
    return h('div', form.onChange, h('label', { class: 'choice' }, h('span', {}, t('rules.keeping')), choice), form.result, this.shorter.element);
  }

  drawSettings() {
    const channel = this.app.channels.get(this.label);
    if (!channel || channel.id !== this.id) return;
    const { name, title = '', topic = '', newcomers = false, posting, retention = 'forever' } = channel;
    for (const form of this.forms) form.draw({ name, title, topic, newcomers, posting: posting === 'moderators', retention: String(retention) });
    this.shorter.update(this.label);
  }

  /** Nobody writes to it any more, or again. */
  ending() {
    const { app } = this;
    const is_archived = app.channels.get(this.label).archived === true;
    const key = is_archived ? 'channel.unarchive' : 'channel.archive';
    const act = async () => {
      const is_sure = is_archived || (await confirm({ title: t('channel.archive.ask', { name: visible(this.label) }), text: t('channel.archive.text'), act: t('channel.archive') }));
      if (is_sure) await this.act(async () => (await this.change({ archived: !is_archived }), this.element.close()));
    };
    return h('button', { type: 'button', 'data-testid': 'channel-archive', onclick: act }, t(key));
  }

  /** The button with which an owner makes a public channel private. @returns {HTMLElement | false} */
  privateButton() {
    const { app } = this;
    const channel = app.channels.get(this.label);
    const convert = async () => {
      const text = `${t('channel.convert.text')} ${t('channel.convert.invites')}`;
      const question = { title: t('channel.convert.ask', { name: visible(this.label) }), text, act: t('channel.convert') };
      if (await confirm(question)) await this.act(async () => (await app.team.makePrivate(this.label, this.id), this.element.close()));
    };
    return app.team.role === 'owner' && channel.member && !channel.private && button('channel-convert', t('channel.convert'), convert);
  }

  /** The button that deletes the channel after a confirmation. @returns {HTMLElement} */
  deleteButton() {
    const onclick = async () => {
      const title = t('channel.delete.ask', { name: visible(this.label) });
      const text = await consequences(this.app, t('channel.delete.text'), t('undo.deletion'));
      if (await confirm({ title, text, act: t('channel.delete') })) await this.act(() => deleteChannel(this.app, this.label, this.id));
    };
    return h('button', { type: 'button', class: 'danger', 'data-testid': 'channel-delete', onclick }, t('channel.delete'));
  }

  /** Changes this channel, and not another that has been given its name. */
  change(fields) {
    return this.app.team.setChannel(this.label, { ...fields, id: this.id });
  }

  /** Does something, and says what went wrong. */
  async act(work) {
    tellError(this.error, null);
    try {
      await work();
    } catch (caught) {
      tellError(this.error, caught);
    }
  }

  load() {
    return this.act(async () => {
      this.members = await this.app.members.load(this.label, false, (first) => {
        // A reload must not shorten the list that is shown.
        if (this.members.length === 0) this.members = first;
        this.draw();
      });
      this.draw();
      this.app.tell();
    });
  }

  draw() {
    say(this.element.querySelector('h2'), visible(this.app.placeName(this.label)));
    const query = this.filter.value.trim().replace(/^@/, '');
    const found = query === '' ? this.members : this.members.filter((one) => matchesPerson(one, query));
    show(this.filter, this.members.length > UNSEARCHED_MAX || query !== '');
    show(this.more, found.length > this.rows_max);
    reconcile(this.list, found.slice(0, this.rows_max), (item) => item.name, (item) => this.member(item), (row, item) => this.fill(row, item));
  }

  invite(event) {
    event.preventDefault();
    return this.act(async () => {
      if (!(await addPeople(this.app, this.label, [this.name.value.trim().replace(/^@/, '')]))) return;
      this.name.value = '';
      await this.load();
    });
  }

  member(item) {
    const { app } = this;
    const is_me = item.name === app.store.me?.name;
    const parts = { name: h('button', { type: 'button', class: 'person-name', dir: 'auto', 'data-profile': item.name }), presence: h('span', { class: 'unseen' }), status: h('small', { class: 'muted status' }), runs: h('small', { class: 'badge' }, t('members.runs')) };
    parts.role = h('small', { class: 'badge', 'data-testid': 'member-role' });
    parts.share = !is_me && !item.bot && this.may_run && iconButton('crown', t('members.share', { name: item.name }), { 'data-testid': 'member-runs', onclick: () => this.share(item.name, parts) });
    const row = h(
      'li',
      { 'data-testid': 'member', 'data-user': item.name },
      avatar(item.name, { called: app.people.called(item.name), has_presence: true }),
      h(
        'div',
        { class: 'member-text' },
        parts.name,
        item.bot && botTag(true),
        parts.presence,
        is_me && h('small', { class: 'muted' }, t('you')),
        parts.role,
        parts.runs,
        parts.status,
      ),
      parts.share,
      !is_me && this.may_run && iconButton('close', t('members.remove', { name: item.name }), { 'data-testid': 'member-remove', onclick: () => this.putOut(item) }),
    );
    row.parts = parts;
    return row;
  }

  fill({ parts }, item) {
    const { people, clock } = this.app;
    say(parts.name, visible(people.called(item.name)));
    const is_suspended = people.isSuspended(item.name);
    say(parts.status, is_suspended ? t('team.suspended') : visible(people.status(item.name, clock.now())));
    say(parts.presence, is_suspended ? '' : presenceText(this.app, item.name));
    say(parts.role, t(`role.${item.role}`));
    show(parts.role, item.role !== 'member');
    if (parts.share) show(parts.share, item.role !== 'guest');
    // The control says it by itself.
    parts.runs.hidden = !item.runs || Boolean(parts.share);
    if (parts.share) parts.share.setAttribute('aria-pressed', String(item.runs === true));
  }

  /** Has somebody run the channel too, or no longer. */
  async share(user, { share }) {
    await this.act(() => this.app.team.letRun(this.label, user, share.getAttribute('aria-pressed') === 'false'));
    await this.load();
  }

  async putOut({ name, bot }) {
    const title = t('members.remove.ask', { name: visible(this.app.people.called(name)) });
    const invites = !bot && hasLevel19(this.app) && this.app.channels.get(this.label)?.private ? ` ${t('members.remove.invites')}` : '';
    if (!(await confirm({ title, text: t('members.remove.text') + invites, act: t('members.remove.act') }))) return;
    await this.act(async () => {
      const n = await this.app.team.putOut(this.label, name);
      if (n > 0) this.app.toast(t('members.invites_changed', { n }));
    });
    await this.load();
  }
}

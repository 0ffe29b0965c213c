// The team, for who looks after it: its people, who may join, who did what, and the cluster's settings.

import { h, icon, reconcile, say, set, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { loadAtLeast } from '../connection/pagination.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { AuditLog } from './audit.js';
import { avatar } from './avatar.js';
import { botTag } from '../integrations/bot_tag.js';
import { openClaimLink } from '../import/claim.js';
import { confirm, dialog } from './dialogs.js';
import { openGuestEnd } from '../guests/guests_view.js';
import { Integrations } from '../integrations/integrations.js';
import { link, openInvite, time } from './invite.js';
import { offerToLeaveHidden, problemLine, showProblem } from '../admin/problems.js';
import { mayRename, openRename } from '../admin/rename_user.js';
import { LeaverControls, confirmSuspension } from '../admin/offboarding.js';
import { TeamExport } from '../admin/team_export.js';
import { LiveForm, textField } from '../ui/live_form.js';
import { UsagePanel } from '../admin/usage.js';
import { Rules } from './rules.js';
import { removeTwoFactor } from '../sign_in/two_factor.js';
import { UserGroupsPanel } from '../people/user_groups_view.js';

const WAIT_MS = 150;
const STATES = ['active', 'suspended', 'unclaimed', 'no_second_factor', 'problem'];
const ROLES = ['guest', 'member', 'admin', 'owner'];

export class TeamView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.is_shown = false;
    this.tab = 'people';
    this.parts = { people: new People(app), groups: new UserGroupsPanel(app), rules: new Rules(app), integrations: new Integrations(app), usage: new UsagePanel(app), export: new TeamExport(app), audit: new AuditLog(app) };
    const tab = (name) => h('button', { type: 'button', role: 'tab', 'data-testid': `team-${name}`, onclick: () => this.turn(name) }, t(`team.${name}`));
    this.tabs = Object.keys(this.parts).map((name) => ({ name, element: tab(name) }));
    this.body = h(
      'div',
      { class: 'narrow' },
      h('div', { class: 'tabs', role: 'tablist', 'aria-label': t('team.title') }, ...this.tabs.map((one) => one.element)),
      ...Object.values(this.parts).map((one) => one.element),
    );
    this.none = h('p', { class: 'empty muted' }, t('team.none'));
    this.invite = h('button', { type: 'button', class: 'primary', 'data-testid': 'open-invite', onclick: () => openInvite(app) }, t('invite.title'));
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'team-view', 'aria-label': t('team.title') },
      h(
        'header',
        { class: 'pane-head' },
        h('a', { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') }, icon('back')),
        h('div', { class: 'titles' }, h('h1', {}, t('team.title'))),
        this.invite,
      ),
      h('div', { class: 'scroll' }, this.none, this.body),
    );
  }

  hidden() {
    this.is_shown = false;
  }

  /** Clears the view: the user has signed out. */
  forget() {
    this.is_shown = false;
    this.tab = 'people';
    for (const part of Object.values(this.parts)) part.forget();
  }

  update() {
    const { is_mine } = this.app.team;
    for (const part of [this.body, this.invite]) show(part, is_mine);
    show(this.none, !is_mine);
    for (const { name, element } of this.tabs) show(element, this.parts[name].isOffered !== false);
    if (this.parts[this.tab].isOffered === false) [this.tab, this.is_shown] = ['people', false];
    for (const { name, element } of this.tabs) set(element, 'aria-selected', String(name === this.tab));
    for (const [name, part] of Object.entries(this.parts)) show(part.element, name === this.tab);
    if (is_mine && !this.is_shown) {
      this.is_shown = true;
      this.parts[this.tab].load();
    }
    if (is_mine) this.parts[this.tab].update();
  }

  turn(name) {
    this.tab = name;
    this.is_shown = false;
    this.app.tell();
  }
}

/** Everybody, with what one may do for or against them. */
class People {
  constructor(app) {
    this.app = app;
    this.forget();
    this.filter = h('input', {
      type: 'search', 'data-testid': 'people-filter', placeholder: t('team.filter'), 'aria-label': t('team.filter'),
      autocapitalize: 'none', spellcheck: 'false', oninput: () => this.changed(),
    });
    this.list = h('ul', { class: 'cards' });
    this.more = h('button', { type: 'button', onclick: () => this.load(this.next) }, t('more'));
    const choice = (name, values, text) => h('select', { name, 'data-testid': `people-${name}`, 'aria-label': t(`filter.${name}`), onchange: () => this.load() }, h('option', { value: '' }, t(`filter.${name}.any`)), ...values.map((value) => h('option', { value }, text(value))));
    this.choices = [choice('role', ROLES, (role) => t(`role.${role}`)), choice('state', STATES, (state) => t(`filter.${state}`))];
    this.element = h('div', { class: 'stack team-people' }, h('div', { class: 'people-filters' }, this.filter, ...this.choices), this.list, this.more);
  }

  forget() {
    clearTimeout(this.timer);
    this.items = [];
    this.next = null;
    /** Counts what was asked for: only the last answer is shown. */
    this.turn = (this.turn ?? 0) + 1;
    this.version = -1;
    if (!this.filter) return;
    for (const control of [this.filter, ...this.choices]) control.value = '';
    // The rows may show addresses.
    this.draw();
  }

  changed() {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.load(), WAIT_MS);
  }

  async load(after = null) {
    const typed = this.filter.value.trim().toLowerCase().replace(/^@/, '');
    const query = typed ? `q=${encodeURIComponent(typed)}` : 'match=*';
    const chosen = this.choices.map(({ name, value }) => value && `&${name}=${value}`).join('');
    const turn = (this.turn += 1);
    this.version = this.app.members_version;
    try {
      const path = `/v1/users?${query}${chosen}&limit=50`;
      const page = await loadAtLeast(this.app, path, after, !after && path === this.path ? this.items.length : 0);
      if (turn !== this.turn) return;
      this.path = path;
      this.items = after ? [...this.items, ...page.items] : page.items;
      this.next = page.next;
    } catch (error) {
      this.app.toast(error);
    }
    this.draw();
    this.app.tell();
  }

  update() {
    if (this.version !== this.app.members_version) this.load();
    if (this.has_email !== this.app.email.isAvailable || this.receives_links !== this.app.team.receivesResetLinks || this.pending !== this.app.pending.items || this.has_level !== hasLevel19(this.app)) this.draw();
  }

  draw() {
    this.has_email = this.app.email.isAvailable;
    this.receives_links = this.app.team.receivesResetLinks;
    this.pending = this.app.pending.items;
    this.has_level = hasLevel19(this.app);
    const shown = this.items.filter((one) => !one.deleted);
    reconcile(this.list, shown, (item) => item.name, (item) => this.make(item), (row, item) => this.fill(row, item));
    show(this.more, Boolean(this.next));
  }

  make({ name, bot }) {
    const { app } = this;
    const role = h('select', { 'data-testid': 'role', 'aria-label': t('team.role', { name }) }, ...ROLES.map((value) => h('option', { value }, t(`role.${value}`))));
    const form = new LiveForm('role', { role: textField(role) }, (change) => this.give(name, change.role));
    const parts = {
      role,
      form,
      name: h('bdi', { 'data-profile': name }),
      note: h('small', { class: 'muted' }),
      until: h('small', { class: 'muted', 'data-testid': 'person-until' }),
      problem: problemLine(),
      hidden: h('button', { type: 'button', class: 'link', 'data-testid': 'hidden-channels' }),
      address: h('small', { class: 'muted', role: 'status', 'data-testid': 'person-email' }),
      reveal: h('button', { type: 'button', class: 'link', 'data-testid': 'show-email', onclick: () => this.showAddress(name, parts) }, t('email.show')),
      rename: h('button', { type: 'button', class: 'link', 'data-testid': 'rename-user', onclick: () => openRename(app, name, () => this.load()) }, t('rename.title')),
      end: h('button', { type: 'button', 'data-testid': 'set-guest-end' }, t('guest.end')),
      badge: h('small', { class: 'badge' }),
      reset: h('button', { type: 'button', 'data-testid': 'reset-password', onclick: () => (app.team.receivesResetLinks ? this.reset(name) : this.mailReset(name)) }, t('team.reset')),
      claim: h('button', { type: 'button', 'data-testid': 'claim-link', onclick: () => openClaimLink(app, name) }, t('claim.link')),
      totp: h('button', { type: 'button', 'data-testid': 'remove-totp', title: t('totp.remove.label'), onclick: () => this.act(async () => removeTwoFactor(app, name)) }, t('totp.remove')),
      suspend: h('button', { type: 'button', 'data-testid': 'suspend' }),
      leaver: new LeaverControls(app, name, () => this.load()),
    };
    const row = h(
      'li',
      { class: 'card person', 'data-testid': 'person', 'data-user': name },
      avatar(name, { called: app.people.called(name), has_presence: true }),
      h('div', { class: 'card-text' }, bot ? h('span', {}, parts.name, botTag(true)) : parts.name, parts.note, parts.until, parts.leaver.note, parts.problem, parts.hidden, parts.address, parts.reveal, parts.rename, form.result),
      h('div', { class: 'push acts', ...form.onChange }, parts.badge, parts.role, parts.end, parts.claim, parts.reset, parts.totp, parts.suspend, parts.leaver.offboard, parts.leaver.remove),
    );
    row.parts = parts;
    return row;
  }

  fill({ parts, dataset }, item) {
    const { team } = this.app;
    const is_suspended = item.suspended === true;
    const may_help = team.mayHelp(item);
    dataset.suspended = String(is_suspended);
    say(parts.name, visible(item.display_name || item.name));
    say(parts.note, [`@${item.name}`, is_suspended && t('team.suspended'), item.unclaimed && t('claim.unclaimed')].filter(Boolean).join(' \u00b7 '));
    say(parts.badge, t(`role.${item.role}`));
    parts.form.draw({ role: item.role });
    showProblem(parts.problem, item.problem, item.recheck_error);
    say(parts.hidden, t('hidden.count', { n: item.hidden_channels ?? 0 }));
    show(parts.hidden, item.hidden_channels > 0);
    parts.hidden.onclick = () => this.act(() => offerToLeaveHidden(this.app, item));
    const has_ended = Date.parse(item.until) <= this.app.clock.now();
    say(parts.until, item.until ? t(has_ended ? 'guest.over' : 'guest.until', { time: time(item.until) }) : '');
    show(parts.end, may_help && item.role === 'guest' && !has_ended);
    parts.end.onclick = () => this.openEnd(item, false);
    show(parts.reveal, this.has_email && !item.bot && !item.unclaimed && parts.address.textContent === '');
    show(parts.rename, mayRename(this.app, item));
    show(parts.role, team.maySetRole(item));
    show(parts.badge, !team.maySetRole(item) && item.role !== 'member');
    const has_sign_in = !is_suspended && !item.bot && !item.unclaimed;
    show(parts.claim, team.mayIssueClaimLink(item));
    show(parts.reset, may_help && has_sign_in && (team.receivesResetLinks || this.has_email));
    show(parts.totp, may_help && has_sign_in && item.second_factor === true);
    show(parts.suspend, may_help);
    parts.leaver.update(item);
    say(parts.suspend, t(is_suspended ? 'team.readmit' : 'team.suspend'));
    // A guest whose access has ended can return only with another end date.
    parts.suspend.onclick = () => (is_suspended && has_ended ? this.openEnd(item, true) : this.suspend(item.name, !is_suspended, item.bot));
  }

  /** @param {{name: string, until?: string}} guest @param {boolean} unsuspends */
  openEnd(guest, unsuspends) {
    const until = () => (this.items.find(({ name }) => name === guest.name) ?? guest).until;
    openGuestEnd(this.app, guest.name, until, () => this.load(), unsuspends);
  }

  async showAddress(name, { address, reveal }) {
    try {
      const { email, directory_email } = await this.app.get(`/v1/admin/users/${name}/email`);
      say(address, email ? visible(email) : directory_email ? t('email.of_directory', { email: visible(directory_email) }) : t('email.none'));
      show(reveal, false);
    } catch (error) {
      this.app.toast(error);
    }
  }

  /** Does something to somebody, and shows what became of it, or of the try. */
  async act(work) {
    await work().catch((error) => this.app.toast(error));
    await this.load();
  }

  async give(name, role) {
    const ask = { title: t('team.role.ask', { name, role: t(`role.${role}`) }), text: t(`team.role.${role}`), act: t('team.role.act') };
    if (!(await confirm(ask))) return false;
    await offerToLeaveHidden(this.app, await this.app.team.change(name, { role }));
    await this.load();
  }

  async suspend(name, suspended, isBot) {
    const invites = !isBot && hasLevel19(this.app) ? ` ${t('team.suspend.invites')}` : '';
    const ask = { title: t('team.suspend.ask', { name }), text: t(isBot ? 'bot.suspend.text' : 'team.suspend.text') + invites, act: t('team.suspend') };
    if (!suspended || (await confirmSuspension(this.app, { name, isBot }, ask, () => this.load()))) await this.act(() => this.app.team.change(name, { suspended }));
  }

  /** @param {string} name */
  async mailReset(name) {
    const { app } = this;
    const ask = { title: t('team.reset.ask', { name }), text: t('reset.mail.text'), act: t('email.reset.act') };
    if (await confirm(ask)) await app.team.mailReset(name).then(() => app.toast(t('reset.mail.done', { name })), (error) => app.toast(error));
  }

  /** A link for somebody who forgot the password, to be handed over by whoever asked for it. */
  async reset(name) {
    const ask = { title: t('team.reset.ask', { name }), text: t('team.reset.text'), act: t('team.reset') };
    if (!(await confirm(ask))) return;
    try {
      const made = await this.app.team.reset(name);
      const shown = link(t('team.reset.link', { name }));
      dialog('reset-dialog', t('team.reset'), shown.element);
      shown.tell(made);
    } catch (error) {
      this.app.toast(error);
    }
  }
}

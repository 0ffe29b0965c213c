// The dialog that invites members and guests, by link or by e-mail, and lists the active invites.

import { h, icon, reconcile, say, set, show } from '../dom.js';
import { loadPages } from '../connection/pagination.js';
import { matchesChannel } from '../navigation/switcher.js';
import { visible } from '../text.js';
import { locale, reason, t } from '../words.js';
import { guestTag } from '../integrations/bot_tag.js';
import { confirm, dialog, tellError } from './dialogs.js';
import { field, searchField } from '../ui/forms.js';
import { endField, endOf } from '../guests/guests_view.js';
import { problemLine, showProblem } from '../admin/problems.js';
import { Tabs } from '../ui/tabs.js';

const DAY_S = 86_400;
const DAYS = [1, 7, 30, 365];
const CHANNELS_MAX = 16;
const CHANNEL_PAGES_MAX = 50;
/** No frame reports that a mail was sent, so the open list polls while one is waiting. */
const DELIVERY_POLL_MS = 2_000;

/** @param {import('../app.js').App} app */
export function openInvite(app) {
  return new InviteDialog(app).element;
}

class InviteDialog {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.role = h('select', { 'data-testid': 'invite-role', onchange: () => this.changeRole() }, ...['member', 'guest'].map((role) => h('option', { value: role }, t(`invite.role.${role}`))));
    this.end = endField(app);
    this.for_guests = h('div', { hidden: true }, h('p', { class: 'notice warning' }, t('invite.role.note')), this.end);
    this.uses = h('input', { type: 'number', min: '1', max: '10000', value: '10', required: true, 'data-testid': 'invite-uses' });
    this.to = h('textarea', { rows: '3', required: true, autocapitalize: 'none', spellcheck: 'false', 'data-testid': 'invite-to' });
    this.days = h('select', { 'data-testid': 'invite-days' }, ...DAYS.map((n) => h('option', { value: n, selected: n === 7 }, t('invite.days', { n }))));
    this.channels = h('div', { class: 'checks', role: 'group', 'aria-label': t('invite.channels'), onchange: () => this.limitChannels() });
    this.filter = searchField('invite-filter', t('invite.filter'), () => this.filterChannels());
    /** The default channels, which every new member joins. @type {Set<string>} */
    this.defaults = new Set();
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'invite-error' });
    this.button = h('button', { type: 'submit', class: 'primary wide', 'data-testid': 'invite-make' });
    this.made = link(t('invite.made'));
    this.results = h('ul', { class: 'invite-results', 'aria-live': 'polite' });
    this.list = new Invitations(app);
    const ways = [['link', field(t('invite.uses'), this.uses)], ['email', field(t('invite.to'), this.to, t('invite.to.note'))]];
    this.ways = new Tabs(t('invite.way'), ways.map(([name, content]) => ({ name, text: t(`invite.way.${name}`), content: [content] })), (name) => this.chooseWay(name));
    const form = h(
      'form',
      { class: 'invite-form', onsubmit: (event) => this.submit(event) },
      ...this.ways.elements,
      h('div', { class: 'two' }, field(t('invite.role'), this.role), field(t('invite.lasts'), this.days)),
      this.for_guests,
      h('fieldset', { class: 'field' }, h('legend', {}, t('invite.channels')), this.filter, this.channels),
      this.error,
      this.button,
    );
    const showWays = () => show(this.ways.elements[0], app.email.isAvailable);
    showWays();
    this.element = dialog('invite-dialog', t('invite.title'), form, this.made.element, this.results, this.list.element);
    this.element.addEventListener('close', app.watch(showWays));
    this.chooseWay('link');
    this.changeRole();
    this.loadChannels().catch((caught) => tellError(this.error, caught));
    this.list.load();
    this.uses.focus();
  }

  get is_guest() {
    return this.role.value === 'guest';
  }

  /** @param {string} name */
  chooseWay(name) {
    this.is_mailed = name === 'email';
    this.ways.select(name);
    // A hidden input that is required would block the form.
    this.uses.disabled = this.is_mailed;
    this.to.disabled = !this.is_mailed;
    say(this.button, t(this.is_mailed ? 'invite.send' : 'invite.make'));
  }

  /** Guests do not join default channels, unless these are chosen like any other. */
  changeRole() {
    show(this.for_guests, this.is_guest);
    this.end.control.disabled = !this.is_guest;
    // A link that is still shown was made for the other role.
    show(this.made.element, false);
    for (const box of this.channels.querySelectorAll('input')) {
      if (this.defaults.has(box.value)) box.checked = box.disabled = !this.is_guest;
    }
    this.limitChannels();
  }

  async loadChannels() {
    const { items } = await loadPages(this.app, '/v1/channels', CHANNEL_PAGES_MAX);
    const open = items.filter((one) => !one.archived && !one.people);
    this.defaults = new Set(open.filter(({ newcomers }) => newcomers).map(({ name }) => name));
    this.channels.replaceChildren(...open.map(({ name, title }) => h('label', { class: 'check', title }, h('input', { type: 'checkbox', value: name }), h('bdi', {}, `#${visible(name)}`))));
    this.changeRole();
    this.filterChannels();
  }

  /** The chosen ones stay in sight. */
  filterChannels() {
    const query = this.filter.value.trim();
    for (const label of this.channels.children) show(label, query === '' || label.control.checked || matchesChannel({ name: label.control.value, title: label.title }, query));
  }

  limitChannels() {
    const is_full = this.channels.querySelectorAll('input:checked:not(:disabled)').length >= CHANNELS_MAX;
    for (const box of this.channels.querySelectorAll('input')) if (!box.checked) box.disabled = is_full;
  }

  async submit(event) {
    event.preventDefault();
    const { team } = this.app;
    const channels = [...this.channels.querySelectorAll('input:checked')].map((box) => box.value);
    const terms = { expires_in: Number(this.days.value) * DAY_S, channels, ...(this.is_guest && { guest: true, until: endOf(this.end.control.value) }) };
    tellError(this.error, null);
    this.results.replaceChildren();
    this.button.disabled = true;
    try {
      if (this.is_mailed) this.showResults(await team.inviteByEmail({ ...terms, to: this.to.value }));
      else this.made.tell(await team.invite({ ...terms, uses: Number(this.uses.value) }));
      this.list.load();
    } catch (caught) {
      tellError(this.error, caught);
    }
    this.button.disabled = false;
    if (!this.element.contains(document.activeElement)) this.button.focus();
  }

  /** The addresses that failed stay in the input, to be corrected. @param {{items: {email: string, error?: any}[], skipped?: {line: number, email: string, reason: string}[]}} results */
  showResults({ items, skipped = [] }) {
    const skippedRow = (one) =>
      h('li', { 'data-testid': 'invite-skipped' }, h('bdi', {}, visible(one.email) || t('invite.line', { line: one.line })), h('span', { class: 'muted' }, t(`invite.skipped.${one.reason}`)));
    const row = ({ email, error }) =>
      h('li', { 'data-testid': 'invite-result', 'data-code': error?.code }, h('bdi', {}, visible(email)), h('span', { class: error ? 'error' : 'done' }, error ? reason(error) : t('invite.queued')));
    show(this.made.element, false);
    this.results.replaceChildren(...items.map(row), ...skipped.map(skippedRow));
    this.results.scrollIntoView({ block: 'nearest' });
    this.to.value = items.filter(({ error }) => error).map(({ email }) => email).join('\n');
  }
}

/** A secret link, shown once, with a way to take it along. @param {string} title */
export function link(title) {
  const address = h('input', { readonly: true, 'data-testid': 'link', 'aria-label': title, onfocus: () => take() });
  // Backwards, so that its beginning is in sight.
  const take = () => {
    address.setSelectionRange(0, address.value.length, 'backward');
    address.scrollLeft = 0;
  };
  const note = h('small', { class: 'muted', role: 'status' });
  const copy = async () => {
    take();
    // A page in clear has no clipboard: what is selected can be copied by hand.
    await navigator.clipboard?.writeText(address.value).then(() => say(note, t('link.copied')), () => {});
  };
  const element = h(
    'div',
    { class: 'made-link', hidden: true },
    h('b', {}, title),
    h('div', { class: 'inline-form' }, address, h('button', { type: 'button', class: 'primary', onclick: copy }, t('link.copy'))),
    note,
  );
  const tell = (made) => {
    address.value = made.link;
    say(note, t('link.until', { time: time(made.expires) }));
    show(element, true);
    address.focus();
  };
  return { element, tell };
}

/** Those that can still be used. */
export class Invitations {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.list = h('ul', { class: 'cards' });
    this.element = h('div', { class: 'invitations', hidden: true }, h('h3', {}, t('invite.open')), this.list);
  }

  async load() {
    const items = await this.app.team.invites().catch((error) => (this.app.toast(error), []));
    show(this.element, items.length > 0);
    reconcile(this.list, items, (item) => item.id, (item) => this.make(item), (row, item) => {
      say(row.count, item.email ? visible(item.email) : t('invite.used', { used: item.used, n: item.uses }));
      say(row.delivery, item.delivery ? t(`invite.delivery.${item.delivery}`) : '');
      showProblem(row.problem, item.problem, item.delivery_error);
      set(row, 'data-delivery', item.delivery);
      set(row.delivery, 'class', item.delivery === 'refused' ? 'error' : 'muted');
    });
    clearTimeout(this.timer);
    if (items.some(({ delivery }) => delivery === 'waiting')) this.timer = setTimeout(() => this.element.isConnected && this.load(), DELIVERY_POLL_MS);
  }

  make(item) {
    const [count, delivery, problem] = [h('span', {}), h('small', {}), problemLine()];
    const about = [t('invite.by', { name: this.app.people.called(item.by) }), t('link.until', { time: time(item.expires) }), ...item.channels.map((name) => `#${name}`)];
    const until = item.until && h('small', { class: 'muted' }, t('guest.until', { time: time(item.until) }));
    const row = h(
      'li',
      { class: 'card', 'data-testid': 'invitation', 'data-id': item.id },
      icon('person', 18),
      h('div', { class: 'card-text' }, h('span', {}, count, item.guest === true && guestTag(true)), delivery, problem, until, h('small', { class: 'muted' }, visible(about.join(' \u00b7 ')))),
      h('button', { type: 'button', class: 'push', 'data-testid': 'invite-revoke', onclick: () => this.revoke(item) }, t('invite.revoke')),
    );
    return Object.assign(row, { count, delivery, problem });
  }

  async revoke({ id }) {
    if (!(await confirm({ title: t('invite.revoke.ask'), text: t('invite.revoke.text'), act: t('invite.revoke') }))) return;
    await this.app.team.revoke(id).catch((error) => this.app.toast(error));
    await this.load();
  }
}

/** @param {string} text */
export function time(text) {
  return new Date(text).toLocaleString(locale(), { dateStyle: 'medium', timeStyle: 'short' });
}

// Inviting people: a link for so many, for so long, into these channels; and the links that are out.

import { h, icon, reconcile, say, show } from '../dom.js';
import { visible } from '../text.js';
import { locale, t } from '../words.js';
import { confirm, dialog, tellError } from './dialogs.js';

const DAY_S = 86_400;
const DAYS = [1, 7, 30, 365];
const CHANNELS_MAX = 16;

/** @param {import('../app.js').App} app */
export function openInvite(app) {
  const uses = h('input', { type: 'number', min: '1', max: '10000', value: '10', required: true, 'data-testid': 'invite-uses' });
  const days = h('select', { 'data-testid': 'invite-days' }, ...DAYS.map((n) => h('option', { value: n, selected: n === 7 }, t('invite.days', { n }))));
  const channels = h('div', { class: 'checks', role: 'group', 'aria-label': t('invite.channels') });
  const error = h('p', { class: 'error', role: 'alert', 'data-testid': 'invite-error' });
  const made = link(t('invite.made'));
  const list = new Invitations(app);
  const chosen = () => [...channels.querySelectorAll('input:checked')].map((box) => box.value);
  const submit = async (event) => {
    event.preventDefault();
    tellError(error, null);
    try {
      const asked = { uses: Number(uses.value), expires_in: Number(days.value) * DAY_S, channels: chosen() };
      made.tell(await app.team.invite(asked));
      list.load();
    } catch (caught) {
      tellError(error, caught);
    }
  };
  const element = dialog(
    'invite-dialog',
    t('invite.title'),
    h(
      'form',
      { onsubmit: submit },
      h('div', { class: 'two' }, field(t('invite.uses'), uses), field(t('invite.lasts'), days)),
      h('fieldset', { class: 'field' }, h('legend', {}, t('invite.channels')), channels),
      error,
      h('button', { type: 'submit', class: 'primary wide', 'data-testid': 'invite-make' }, t('invite.make')),
    ),
    made.element,
    list.element,
  );
  offer(app, channels).catch((caught) => tellError(error, caught));
  list.load();
  uses.focus();
  return element;
}

/** The channels that newcomers could be in from the start; some are in any case. */
async function offer(app, place) {
  const { items } = await app.get('/v1/channels?limit=200');
  const open = items.filter((one) => !one.archived && !one.people);
  place.replaceChildren(
    ...open.map(({ name, newcomers }) =>
      h('label', { class: 'check' }, h('input', { type: 'checkbox', value: name, checked: newcomers, disabled: newcomers }), h('bdi', {}, `#${visible(name)}`)),
    ),
  );
  // What is over the nodes' bound cannot be chosen.
  place.onchange = () => {
    const is_full = place.querySelectorAll('input:checked:not(:disabled)').length >= CHANNELS_MAX;
    for (const box of place.querySelectorAll('input')) if (!box.checked) box.disabled = is_full;
  };
}

function field(title, input) {
  return h('label', { class: 'field' }, h('span', {}, title), input);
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
      say(row.count, t('invite.used', { used: item.used, n: item.uses }));
    });
  }

  make(item) {
    const count = h('span', {});
    const about = [t('invite.by', { name: this.app.people.called(item.by) }), t('link.until', { time: time(item.expires) }), ...item.channels.map((name) => `#${name}`)];
    const row = h(
      'li',
      { class: 'card', 'data-testid': 'invitation', 'data-id': item.id },
      icon('person', 18),
      h('div', { class: 'card-text' }, count, h('small', { class: 'muted' }, visible(about.join(' \u00b7 ')))),
      h('button', { type: 'button', class: 'push', 'data-testid': 'invite-revoke', onclick: () => this.revoke(item) }, t('invite.revoke')),
    );
    row.count = count;
    return row;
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

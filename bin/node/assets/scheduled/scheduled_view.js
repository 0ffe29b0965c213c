// The list of scheduled messages and reminders. Activity shows those that have ended in the same way.

import { h, icon, reconcile, set, show } from '../dom.js';
import { fullTime } from '../time/local_time.js';
import { messagePath } from '../route.js';
import { visible } from '../text.js';
import { reason, t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { button } from '../ui/forms.js';
import { messagePreview } from '../messages/message_preview.js';
import { openSchedule } from './schedule_dialog.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('./scheduled.js').Item} Item */

export class ScheduledView {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.list = h('ul', { class: 'cards' });
    this.none = h('p', { class: 'empty muted' }, t('scheduled.none'));
    const back = h(
      'a',
      { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') },
      icon('back'),
    );
    const add = button('new-reminder', t('scheduled.new.reminder'), () => openSchedule(app, { text: '' }));
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'scheduled-view', 'aria-label': t('feed.scheduled') },
      h('header', { class: 'pane-head' }, back, h('div', { class: 'titles' }, h('h1', {}, t('feed.scheduled'))), add),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.none, this.list)),
    );
  }

  update() {
    const { items, isLoaded } = this.app.scheduled;
    show(this.none, isLoaded && items.length === 0);
    showItems(this.app, this.list, items);
  }

  hidden() {
    showItems(this.app, this.list, []);
  }

  forget() {
    this.hidden();
  }
}

/** @param {App} app @param {HTMLElement} list @param {Item[]} items */
export function showItems(app, list, items) {
  const { unread } = app.scheduled;
  const key = (/** @type {Item} */ item) =>
    JSON.stringify([item, item.message && app.previews.get(item.message)?.text]);
  show(list, items.length > 0);
  reconcile(
    list,
    items,
    key,
    (item) => card(app, item),
    (element, item) => set(element, 'data-unread', Number(unread.includes(item))),
  );
}

/** @param {App} app @param {Item} item */
function card(app, item) {
  const { kind, to, text, at, state, message, every } = item;
  const title = to
    ? t('scheduled.to', { name: visible(app.placeName(to)) })
    : t(kind === 'reminder' ? 'scheduled.alert.reminder' : 'scheduled.text.message');
  const problem =
    state === 'held'
      ? t('scheduled.held')
      : state === 'failed' && t('scheduled.failed', { why: reason({ code: item.code, message: item.reason }) });
  const original = message && app.previews.get(message);
  const remove = async () => {
    if (
      kind === 'reminder' ||
      (await confirm({
        title: t('scheduled.delete.ask'),
        text: t(every ? 'repeating.delete' : 'scheduled.delete.text'),
        act: t('scheduled.delete'),
      }))
    )
      await app.scheduled.cancel(item);
  };
  return h(
    'li',
    { class: 'card scheduled', 'data-testid': 'scheduled-item', 'data-state': state },
    h(
      'p',
      {},
      h('b', {}, h('bdi', {}, title)),
      ' ',
      h(
        'time',
        { class: 'muted', datetime: at },
        [fullTime(at), every && t(`scheduled.repeats.${every}`)].filter(Boolean).join(' \u00b7 '),
      ),
    ),
    problem && h('p', { class: 'error' }, problem, every && ` ${t('repeating.paused')}`),
    text && h('p', { class: 'scheduled-text', dir: 'auto' }, text.split('\n').map(visible).join('\n')),
    message &&
      (original && !original.deleted
        ? messagePreview(app, original)
        : h('a', { href: messagePath(message) }, t('scheduled.open'))),
    h(
      'div',
      { class: 'acts' },
      to && button('scheduled-send', t('scheduled.now'), () => app.scheduled.sendNow(item)),
      button('scheduled-edit', t(state === 'pending' ? 'scheduled.edit' : 'scheduled.again'), () =>
        openSchedule(app, item),
      ),
      button('scheduled-cancel', t(state === 'due' ? 'scheduled.done' : 'scheduled.delete'), remove),
    ),
  );
}

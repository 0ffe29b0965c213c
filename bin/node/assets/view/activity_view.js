// The Activity view: mentions of the user, additions to channels, reminders, unsent scheduled messages, and actions
// that can still be undone.

import { h } from '../dom.js';
import { path, placeOf } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { Feed, feedMessage } from './feeds.js';
import { showItems } from './scheduled_view.js';
import { PendingList } from './undo.js';

export class ActivityView extends Feed {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    super(app, 'activity', { path: '/v1/mentions', messages: (message) => [message], isNews: (message) => app.store.isCall(message) });
    this.alerts = h('ul', { class: 'cards' });
    this.pending = new PendingList(app);
    this.note.before(this.pending.element, this.alerts);
  }

  hidden() {
    if (this.isShown) this.pending.forget();
    super.hidden();
  }

  update() {
    super.update();
    this.drawAlerts();
  }

  drawAlerts() {
    const ended = this.isShown ? this.app.scheduled.items.filter((item) => item.ended) : [];
    showItems(this.app, this.alerts, ended.reverse());
  }

  async complete() {
    await Promise.all([this.app.activity.loaded, this.pending.load()]);
  }

  markRead() {
    this.app.activity.markRead(this.items[0]?.id);
  }

  draw() {
    const { additions, unread } = this.app.activity;
    // Older additions belong between the mentions of later pages.
    const listed = this.isShown ? additions.filter(({ id }) => this.next === null || Number(id) > Number(this.next)) : [];
    const items = [
      ...this.items.map((message) => ({ ...message, href: placeOf(message) })),
      ...listed.map((it) => ({ ...it, href: path(it.conversation), author: it.by, text: t('feed.added'), unread: unread.includes(it) })),
    ];
    const focused = this.list.querySelector('a:focus')?.dataset.id;
    this.list.replaceChildren(...items.sort((one, other) => other.id - one.id).map((item) => h('li', {}, this.card(item))));
    if (focused) this.list.querySelector(`a[data-id="${focused}"]`)?.focus();
    this.drawAlerts();
    if (items.length > 0 || !this.alerts.hidden || !this.pending.element.hidden) this.showNote('');
    super.draw();
  }

  /** @param {any} item */
  card(item) {
    const { id, href, conversation, thread_only, unread = false } = item;
    const name = visible(this.app.placeName(conversation));
    const title = h('p', { class: 'feed-place' }, h('bdi', {}, thread_only ? t('feed.in_thread', { name }) : name), unread && h('span', { class: 'unread' }, t('feed.new')));
    return h('a', { class: 'card', href, 'data-testid': 'feed-item', 'data-id': id, 'data-unread': Number(unread) }, title, feedMessage(this.app, item));
  }
}

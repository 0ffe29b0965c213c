// The base of the Threads and Activity views: a list of messages from all conversations, newest first.

import { h, icon, say, show } from '../dom.js';
import { deletedText, visible } from '../text.js';
import { reason, t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { authorTag } from '../integrations/bot_tag.js';
import { tagIfImported } from '../import/imported_tag.js';
import { gist } from '../formatting/marking.js';
import { shortTime } from '../threads/thread_summary.js';

/** @typedef {import('../app.js').App} App */

const PAGE = 30;
/** The most that a reload fetches, so it is also the most that stays listed. */
const RELOAD_MAX = 200;
const RELOAD_MS = 300;
/** After these frames, a listed message may be read, no longer readable, or from yesterday. */
const OUTDATING = [
  'read',
  'read_all',
  'thread',
  'expired',
  'channel_deleted',
  'renamed',
  'account',
  'preference',
  'resync',
  'ready',
  'new_day',
];

export class Feed {
  /**
   * @param {App} app
   * @param {'threads' | 'activity'} name
   * @param {{path: string, messages: (item: any) => any[], isNews: (message: any) => boolean, adopt?: (item: any, own: (message: any) => any) => any}} kind
   *   `adopt` replaces an item's messages with their cached copies
   */
  constructor(app, name, kind) {
    this.app = app;
    this.name = name;
    this.kind = kind;
    /** @type {any[]} */
    this.items = [];
    /** @type {string | null} */
    this.next = null;
    this.isShown = false;
    this.loading = Promise.resolve();
    /** Identifies the latest request; older responses are dropped. */
    this.request = 0;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    this.note = h('p', { class: 'empty muted', role: 'status' });
    this.list = h('ul', { class: 'cards feed' });
    this.more = h(
      'button',
      { type: 'button', hidden: true, 'data-testid': 'feed-more', onclick: () => this.load(this.next) },
      t('more'),
    );
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': `${name}-view`, 'aria-label': t(`feed.${name}`) },
      h(
        'header',
        { class: 'pane-head' },
        h('a', { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') }, icon('back')),
        h('div', { class: 'titles' }, h('h1', {}, t(`feed.${name}`))),
        readButton('read-all', t('read.all'), () =>
          app.snapshots.shown ? app.toast(t('snapshot.offline')) : this.markRead(),
        ),
      ),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.note, this.list, this.more)),
    );
  }

  update() {
    if (this.isShown) return;
    // A feed needs the additions and the followed threads, which start loading with the first cluster status.
    const isReady = this.app.has_session && this.app.activity.isStarted;
    this.showNote(t(this.app.snapshots.shown ? 'snapshot.offline' : 'loading'));
    this.isShown = isReady;
    if (isReady) this.loading = this.load(null);
  }

  /** Nothing is kept while the view is hidden, because frames are not applied to it then. */
  hidden() {
    if (!this.isShown) return;
    this.isShown = false;
    this.request += 1;
    this.items = [];
    this.next = null;
    this.draw();
  }

  forget() {
    this.hidden();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive({ type, message, user }) {
    const isChanged = () =>
      message && (this.kind.isNews(message) || this.listedMessages().some(({ id }) => id === message.id));
    if (
      this.isShown &&
      (isChanged() || OUTDATING.includes(type) || (type === 'member' && user === this.app.store.me?.name))
    )
      this.reload();
  }

  reload() {
    this.timer ??= setTimeout(async () => {
      // On a slow link, each reload would otherwise discard the one before it.
      await this.loading;
      this.timer = undefined;
      if (this.isShown) this.loading = this.load(null);
    }, RELOAD_MS);
  }

  /** @param {string | null} after */
  async load(after) {
    const request = (this.request += 1);
    const query = after
      ? `limit=${PAGE}&after=${encodeURIComponent(after)}`
      : `limit=${Math.min(Math.max(PAGE, this.items.length), RELOAD_MAX)}`;
    try {
      const { path, adopt = (item) => item } = this.kind;
      const { items, next = null } = await this.app.store.cache.load(this.app.get(`${path}?${query}`), (page, own) => ({
        ...page,
        items: page.items.map((/** @type {any} */ item) => adopt(item, own)),
      }));
      await this.complete(items);
      if (request !== this.request) return;
      this.app.people.hear(items.flatMap(this.kind.messages));
      this.items = this.merge(items, after !== null);
      this.next = next;
      this.showNote(this.items.length === 0 ? this.noneText() : '');
      this.draw();
    } catch (error) {
      if (request === this.request) this.showNote(reason(error));
    }
  }

  /**
   * Returns the list with a loaded page.
   * @param {any[]} items
   * @param {boolean} isOlder whether the page follows the listed items; otherwise it is their reload
   */
  merge(items, isOlder) {
    return isOlder ? [...this.items, ...items] : items;
  }

  listedMessages() {
    return this.items.flatMap(this.kind.messages);
  }

  /** The note for an empty list. */
  noneText() {
    return t(`feed.${this.name}.none`);
  }

  /** @param {string} text */
  showNote(text) {
    say(this.note, text);
    show(this.note, text !== '');
  }

  /** Loads whatever else a page's items show. @param {any[]} _items */
  async complete(_items) {}

  /** Marks what the view lists as read, and nothing else. */
  markRead() {}

  draw() {
    show(this.more, this.next !== null);
  }
}

/**
 * @param {App} app
 * @param {any} message
 * @returns {HTMLElement}
 */
export function feedMessage(app, message) {
  if (message.deleted) return h('p', { class: 'muted' }, deletedText(message));
  const called = message.sender_name ?? app.people.called(message.author);
  const head = h(
    'span',
    { class: 'head' },
    h('b', { 'data-profile': message.author }, visible(called)),
    authorTag(message),
    h('time', { class: 'stamp', datetime: message.time }, shortTime(message.time)),
    tagIfImported(message),
  );
  return h(
    'div',
    { class: 'feed-message' },
    h('span', { 'data-profile': message.author }, avatar(message.author, { called })),
    h('div', { class: 'card-text' }, head, gist(app, message)),
  );
}

/** In a card on a phone it shrinks to its icon, so that the name beside it stays whole. @param {string} testid @param {string} label @param {() => unknown} onclick */
export function readButton(testid, label, onclick) {
  return h(
    'button',
    { type: 'button', class: 'read-button', 'data-testid': testid, 'aria-label': label, onclick },
    icon('check', 18),
    h('span', {}, label),
  );
}

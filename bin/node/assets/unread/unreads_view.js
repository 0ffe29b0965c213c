// The Unreads view: the new messages of every conversation. Reading them here marks nothing as read until the user says so.

import { h, icon, reconcile, say, set, show } from '../dom.js';
import { address } from '../histories.js';
import { followedByEvents } from '../connection/known_index.js';
import { path } from '../route.js';
import { visible } from '../text.js';
import { hasNews, markAllRead, urgentIn } from './unread.js';
import { reason, t } from '../words.js';
import { cardActs, rights } from '../view/acts.js';
import { readButton } from '../activity/feeds.js';
import { button } from '../ui/forms.js';
import { MessageList } from '../messages/message_list.js';
import { UnreadReply } from './unread_reply.js';

/** @typedef {import('../messages/conversation.js').Conversation} Conversation */
/** A conversation's loaded messages. `key` names the unread range that they were requested for. @typedef {{key: string, items: any[], upto: number, hasMore: boolean, isLoading: boolean, error: string}} Group */

/** The conversations that are shown at first, and that each click on More adds. */
export const CONVERSATIONS_STEP = 10;
/** The messages of one conversation. Marking them as read brings up the next ones. */
export const MESSAGES_MAX = 50;
/** @type {Record<string, number>} */
const MOVES = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 };

export class UnreadsView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By label, in the order in which they appeared, so that nothing moves while the user reads. @type {Map<string, Group>} */
    this.groups = new Map();
    this.limit = CONVERSATIONS_STEP;
    this.reply = new UnreadReply(app);
    this.isShown = false;
    this.list = h('ul', { class: 'cards feed', onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event) });
    this.note = h('p', { class: 'empty muted', role: 'status', tabindex: '-1' });
    this.more = button('feed-more', t('more'), () => ((this.limit += CONVERSATIONS_STEP), app.tell()));
    const back = h(
      'a',
      { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') },
      icon('back'),
    );
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'unreads-view', 'aria-label': t('feed.unreads') },
      h(
        'header',
        { class: 'pane-head' },
        back,
        h('div', { class: 'titles' }, h('h1', {}, t('feed.unreads'))),
        readButton('read-all', t('read.all'), () => markAllRead(app)),
      ),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.note, this.list, this.more)),
    );
  }

  update() {
    const { app, groups } = this;
    const isUrgent = (/** @type {Conversation} */ it) => Number(urgentIn(app, it) > 0);
    const unread = app.store
      .list()
      .filter((it) => hasNews(app, it))
      .sort((one, other) => isUrgent(other) - isUrgent(one));
    const focused = [...this.list.children].findIndex((card) => card.contains(document.activeElement));
    const wasEmpty = groups.size === 0;
    for (const label of groups.keys()) if (!unread.some((it) => it.label === label)) groups.delete(label);
    for (const conversation of unread)
      if (groups.has(conversation.label) || groups.size < this.limit) this.refresh(conversation);
    reconcile(
      this.list,
      [...groups],
      ([label]) => label,
      ([label]) => this.makeCard(label),
      (card, [label, group]) => this.fill(card, label, group),
    );
    this.reply.update();
    show(this.more, unread.length > groups.size);
    show(this.note, groups.size === 0);
    say(this.note, t(app.listing.is_loaded ? 'feed.unreads.none' : 'loading'));
    // The keys go on with the conversation that has taken the place of the one that was read.
    const isFocusFree =
      !this.isShown || document.activeElement === document.body || document.activeElement === this.note;
    if (focused >= 0 ? !this.list.contains(document.activeElement) : wasEmpty && groups.size > 0 && isFocusFree)
      this.focus(Math.max(0, focused));
    this.isShown = true;
  }

  /** Loads a conversation's messages if its unread range has changed. @param {Conversation} conversation */
  async refresh({ label, read_upto, last_seq }) {
    const { app } = this;
    const group = this.groups.get(label) ?? {
      key: '',
      items: [],
      upto: 0,
      hasMore: false,
      isLoading: false,
      error: '',
    };
    this.groups.set(label, group);
    group.items = group.items.filter(({ seq, deleted }) => seq > read_upto && !deleted);
    const key = `${read_upto} ${last_seq} ${app.store.cache.generation}`;
    if (group.key === key || group.isLoading || app.snapshots.shown) return;
    Object.assign(group, { key, isLoading: true });
    try {
      const page = await app.store.cache.loadPage(
        app.api.get(
          `${address(label)}/messages?after=${read_upto}&limit=${MESSAGES_MAX}&collapsed=true`,
          followedByEvents(app),
        ),
      );
      app.people.hear(page.items);
      const upto = page.more_after ? page.items.at(-1).seq : Math.max(last_seq, page.items.at(-1)?.seq ?? 0);
      Object.assign(group, { items: page.items, upto, hasMore: page.more_after, error: '' });
    } catch (error) {
      group.error = reason(error);
    }
    group.isLoading = false;
    app.tell();
  }

  /** A request that has failed is repeated on the next connection. @param {import('../../types/frames.js').Frame} frame */
  receive({ type }) {
    if (type === 'ready') for (const group of this.groups.values()) if (group.error) group.key = '';
  }

  /** @param {string} label */
  makeCard(label) {
    const header = h(
      'header',
      { class: 'feed-place' },
      h('a', { href: path(label) }),
      h('span', { class: 'unread' }),
      readButton('mark-read', t('read.one'), () => this.markRead(label)),
    );
    const { app, reply } = this;
    const write = h(
      'button',
      { type: 'button', class: 'feed-reply', 'data-testid': 'unread-reply', onclick: () => reply.open(card, label) },
      t('feed.unreads.reply'),
    );
    const card = h(
      'li',
      { class: 'card unread-group', tabindex: '-1', 'data-testid': 'unread-group', 'data-conversation': label },
      header,
      h('p', { class: 'muted' }),
      write,
    );
    const usual = cardActs(app, reply.composer, () => reply.open(card, label));
    const on = {
      ...usual,
      reply: (/** @type {any} */ message) => reply.open(card, label, message),
      leave: () => card.focus(),
    };
    card.log = new MessageList(app, {
      label: () => label,
      composer: reply.composer,
      on,
      attributes: { class: 'card-messages' },
    });
    header.after(card.log.element);
    return card;
  }

  /** @param {any} card @param {string} label @param {Group} group */
  fill(card, label, { items, hasMore, error }) {
    const { app } = this;
    const [header, log, foot, write] = card.children;
    const conversation = app.store.conversation(label);
    const name = visible(app.placeName(label));
    say(header.children[0], name);
    set(log, 'aria-label', t('talk.label', { name }));
    say(header.children[1], t('talk.jump', { n: conversation.unread }));
    say(foot, app.snapshots.shown ? t('snapshot.offline') : error || (hasMore ? t('feed.unreads.more') : ''));
    show(foot, foot.textContent !== '');
    const { may_write, may_start } = rights(app, label);
    const { composer, place } = this.reply;
    show(write, may_write && may_start && (composer.label !== label || place.thread_only === true));
    // Sending does not move the read marker, so the range can begin with the user's own messages.
    const first = items.findIndex((message) => message.author !== app.store.me?.name);
    card.log.drawCard(
      items.slice(Math.max(0, first)),
      app.store.unsent(label, items),
      (composer.label === label && items.find(({ id }) => id === place.reply_to)?.seq) || null,
    );
  }

  /** Marks only what is shown as read. @param {string} label */
  markRead(label) {
    this.app.store.conversation(label).is_left = false;
    this.app.seen(label, this.groups.get(label)?.upto ?? 0);
    this.app.tell();
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const { key, target } = event;
    const card =
      target instanceof Element && !target.closest('.composer, .popover') ? target.closest('.unread-group') : null;
    // The keys of a selected message come first.
    if (!(card instanceof HTMLElement) || event.defaultPrevented || event.ctrlKey || event.metaKey || event.altKey)
      return;
    const label = card.dataset.conversation ?? '';
    if (key in MOVES) this.focus(Math.max(0, [...this.list.children].indexOf(card) + MOVES[key]));
    else if (key.toLowerCase() === 'r') this.markRead(label);
    else if (key === 'Enter' && target === card) this.app.go(label);
    else return;
    event.preventDefault();
  }

  /** @param {number} index */
  focus(index) {
    const card = this.list.children[index] ?? this.list.lastElementChild ?? this.note;
    card.focus({ preventScroll: true });
    card.scrollIntoView({ block: 'nearest' });
  }

  hidden() {
    if (!this.isShown) return;
    this.isShown = false;
    this.limit = CONVERSATIONS_STEP;
    this.groups.clear();
    reconcile(this.list, [], String, String, () => {});
    this.reply.update();
  }

  forget() {
    this.hidden();
  }
}

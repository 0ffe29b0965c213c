// The Threads view: each followed thread with its unread replies and a reply box.

import { h, reconcile, say, set, show } from '../dom.js';
import { address } from '../histories.js';
import { followedByEvents } from '../known_index.js';
import { threadPath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { rights } from './acts.js';
import { messageBody } from './cards.js';
import { Composer } from './composer.js';
import { Feed, feedMessage } from './feeds.js';
import { shown } from './files.js';
import { GuestNote } from './guests.js';

/** One page of history. The thread itself has the rest. */
const REPLIES_MAX = 200;

export class ThreadsView extends Feed {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    const isNews = (/** @type {any} */ reply) => reply.thread !== undefined && (app.followed.get(reply.conversation, reply.thread) !== undefined || app.followed.mayStartFollowing(reply));
    super(app, 'threads', { path: '/v1/threads', messages: ({ root, replies }) => [root, ...replies], isNews });
    /** The id of the thread that has the one composer. The others have a button in its place. */
    this.replyingTo = '';
    const place = () => ({ reply_to: this.items.filter(({ id }) => id === this.replyingTo).map(parentOf)[0], thread_only: true });
    this.composer = new Composer(app, { send: (message) => this.reply(message), last: () => null, up: () => false, place });
    this.guests = new GuestNote(app);
    this.composer.element.prepend(this.guests.element);
  }

  update() {
    super.update();
    this.draw();
    this.composer.update();
    this.guests.update(this.composer.label ?? '');
  }

  hidden() {
    if (this.replyingTo !== '') this.composer.forget();
    this.replyingTo = '';
    super.hidden();
  }

  /** @param {any} frame */
  receive(frame) {
    if (['edited', 'deleted', 'expired', 'account', 'resync'].includes(frame.type)) for (const thread of this.items) thread.isOutdated = true;
    super.receive(frame);
  }

  /** @param {any[]} threads */
  async complete(threads) {
    const load = async (/** @type {any} */ { id, conversation, seq, unread, read_upto, last_seq, last }) => {
      if (unread <= 1) return last ? [last] : [];
      const known = this.items.find((it) => it.id === id && it.read_upto === read_upto && it.last_seq === last_seq && !it.isOutdated);
      const path = `${address(conversation)}/messages?thread=${seq}&after=${read_upto}&limit=${REPLIES_MAX}`;
      return known?.replies ?? (await this.app.api.get(path, followedByEvents(this.app))).items;
    };
    await Promise.all(threads.map(async (thread) => (thread.replies = await load(thread))));
  }

  markRead() {
    const { followed } = this.app;
    for (const { conversation, seq, last_seq } of followed.threads.values()) followed.markRead(conversation, seq, last_seq);
  }

  /** @param {{text: string, uploads: any[]}} message */
  reply(message) {
    const thread = this.items.find(({ id }) => id === this.replyingTo);
    return Boolean(thread) && this.app.outbox.add({ ...message, to: thread.conversation, reply_to: parentOf(thread), thread_only: true });
  }

  draw() {
    // A card loses the focus when it moves.
    const focused = document.activeElement;
    reconcile(this.list, this.items, ({ id }) => id, () => this.makeCard(), (card, thread) => this.fill(card, thread));
    if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus();
    super.draw();
  }

  makeCard() {
    const onclick = () => {
      const { id, conversation, seq } = card.thread;
      this.replyingTo = id;
      this.composer.use(conversation, seq);
      card.append(this.composer.element);
      this.update();
      this.composer.input.focus();
    };
    const card = h(
      'li',
      { class: 'card', 'data-testid': 'feed-item' },
      h('a', { class: 'feed-root', 'data-testid': 'feed-open' }),
      h('div', { class: 'feed-replies' }),
      h('p', { class: 'fate', role: 'status' }),
      h('button', { type: 'button', class: 'feed-reply', 'data-testid': 'feed-reply', onclick }, t('write.thread')),
    );
    return card;
  }

  /**
   * @param {any} card
   * @param {any} thread
   */
  fill(card, thread) {
    const { app } = this;
    const { id, conversation, seq, unread, root, replies } = (card.thread = thread);
    const [link, list, status, button] = card.children;
    const unsent = app.store.outbox.find(({ reply_to }) => reply_to === parentOf(thread));
    say(status, unsent ? t(unsent.state === 'failed' ? 'message.unsent' : 'message.waits') : '');
    show(button, !card.contains(this.composer.element) && rights(app, conversation).may_write);
    if (card.drawn === thread) return;
    card.drawn = thread;
    set(card, 'data-id', id);
    set(card, 'data-unread', unread);
    set(link, 'href', threadPath(conversation, seq));
    link.replaceChildren(
      h('p', { class: 'feed-place' }, h('bdi', {}, visible(app.placeName(conversation)))),
      feedMessage(app, root),
      h('p', { class: 'feed-foot' }, t('message.replies', { n: root.replies ?? 0 }), unread > 0 && h('span', { class: 'unread' }, t('talk.jump', { n: unread }))),
    );
    const context = { app, me: app.store.me?.name ?? '' };
    const make = (/** @type {any} */ reply) => feedMessage(app, reply, h('div', {}, messageBody(reply, context), reply.files && shown(reply.files, app)));
    // An unchanged reply keeps its element, so that its video plays on.
    reconcile(list, replies, (/** @type {any} */ reply) => JSON.stringify([reply.id, reply.author, reply.text, reply.cards, reply.files_gone]), make, () => {});
  }
}

/**
 * The message that a reply answers: the root or, if that was deleted, the last reply.
 * @param {any} thread
 */
function parentOf({ id, root, last }) {
  return root.deleted && last ? last.id : id;
}

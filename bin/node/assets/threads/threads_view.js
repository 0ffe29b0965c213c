// The Threads view: each followed thread with its unread replies and a reply box. While it is open, its cards keep their
// order and their messages.

import { h, reconcile, say, set, show } from '../dom.js';
import { address } from '../histories.js';
import { followedByEvents } from '../connection/known_index.js';
import { threadPath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { cardActs, rights } from '../view/acts.js';
import { Composer } from '../view/composer.js';
import { Feed } from '../activity/feeds.js';
import { GuestNote } from '../guests/guests_view.js';
import { MessageList } from '../messages/message_list.js';

/** One page of history. The thread itself has the rest. */
const REPLIES_MAX = 200;

export class ThreadsView extends Feed {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    const isNews = (/** @type {any} */ reply) =>
      reply.thread !== undefined &&
      (app.followed.get(reply.conversation, reply.thread) !== undefined || app.followed.mayStartFollowing(reply));
    super(app, 'threads', {
      path: '/v1/threads',
      messages: ({ root, replies }) => [root, ...replies],
      isNews,
      adopt: (thread, own) => ({ ...thread, root: own(thread.root), last: thread.last && own(thread.last) }),
    });
    /** The id of the thread that has the one composer. The others have a button in its place. */
    this.replyingTo = '';
    const place = () => ({
      reply_to: this.items.filter(({ id }) => id === this.replyingTo).map(parentOf)[0],
      thread_only: true,
    });
    /** @type {Composer} */
    this.composer = new Composer(app, {
      send: (message) => this.reply(message),
      last: () => null,
      up: () => false,
      place,
    });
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

  /** A new reply is shown at once, so that the user's own does not vanish until the list is reloaded. @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const reply =
      (frame.type === 'message' || frame.type === 'sent') &&
      this.app.store.cache.get(frame.message.conversation, frame.message.seq);
    const replies =
      reply &&
      this.items.find(({ conversation, seq }) => conversation === reply.conversation && seq === reply.thread)?.replies;
    // The acknowledgement of one's own reply can overtake the frame of an earlier one.
    if (reply && replies?.length < REPLIES_MAX && !replies.includes(reply))
      replies.splice(replies.findLastIndex((/** @type {any} */ it) => it.seq < reply.seq) + 1, 0, reply);
    super.receive(frame);
  }

  /** @param {any[]} threads */
  async complete(threads) {
    const {
      api,
      store: { cache },
    } = this.app;
    const load = async (/** @type {any} */ thread) => {
      const { id, conversation, seq, unread, read_upto, last, last_seq } = thread;
      const known = this.items.find((it) => it.id === id);
      // A card shows the replies after `from`: at least the last one, and all that it has shown before.
      const from = Math.min(unread > 1 ? read_upto : Math.max(seq, last_seq - 1), known?.from ?? Infinity);
      Object.assign(thread, { from, generation: cache.generation });
      if (from >= last_seq - 1) return last ? [last] : [];
      if (
        known?.from === from &&
        known.generation === cache.generation &&
        (known.replies.includes(last) || known.replies.length >= REPLIES_MAX)
      )
        return known.replies;
      return (
        await cache.loadPage(
          api.get(
            `${address(conversation)}/messages?thread=${seq}&after=${from}&limit=${REPLIES_MAX}`,
            followedByEvents(this.app),
          ),
        )
      ).items;
    };
    await Promise.all(threads.map(async (thread) => (thread.replies = await load(thread))));
  }

  /** @param {any[]} threads @param {boolean} isOlder */
  merge(threads, isOlder) {
    const { followed, store } = this.app;
    const loaded = new Map(threads.map((thread) => [thread.id, thread]));
    // Newer threads can push a card off the reloaded page. Frames keep its messages current.
    const isCurrent = (/** @type {any} */ it) =>
      isOlder ||
      (threads.length >= this.items.length &&
        it.generation === store.cache.generation &&
        followed.get(it.conversation, it.seq) !== undefined);
    const kept = this.items.flatMap((it) => loaded.get(it.id) ?? (isCurrent(it) ? it : []));
    const added = threads.filter(({ id }) => !this.items.some((it) => it.id === id));
    // A new card on top would push away what the user is reading or writing.
    const isBusy = this.replyingTo !== '' || this.list.closest('.scroll').scrollTop > 0;
    return isOlder || isBusy ? [...kept, ...added] : [...added, ...kept];
  }

  markRead() {
    const { followed } = this.app;
    for (const { conversation, seq, last_seq } of followed.threads.values())
      followed.markRead(conversation, seq, last_seq);
  }

  /** Marks a thread as read if its card has all the unread replies. @param {any} thread */
  markShown({ conversation, seq, replies }) {
    const { followed, store } = this.app;
    const status = followed.get(conversation, seq);
    const shown =
      status && replies.filter((/** @type {any} */ reply) => store.isNews(/** @type {any} */ (status), reply));
    if (status && shown.length >= status.unread) followed.markRead(conversation, seq, status.last_seq);
  }

  /** @param {{text: string, reply_to?: string, uploads: any[]}} message */
  reply(message) {
    const thread = this.items.find(({ id }) => id === this.replyingTo);
    if (thread) this.markShown(thread);
    return (
      Boolean(thread) &&
      this.app.outbox.add({
        ...message,
        to: thread.conversation,
        reply_to: message.reply_to ?? parentOf(thread),
        thread_only: true,
      })
    );
  }

  draw() {
    // A card loses the focus when it moves.
    const focused = document.activeElement;
    reconcile(
      this.list,
      this.items,
      ({ id }) => id,
      () => this.makeCard(),
      (card, thread) => this.fill(card, thread),
    );
    if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus();
    super.draw();
  }

  makeCard() {
    const { app, composer } = this;
    const open = () => {
      const { id, conversation, seq } = card.thread;
      this.replyingTo = id;
      composer.use(conversation, seq);
      card.append(composer.element);
      this.update();
      composer.input.focus();
    };
    const usual = cardActs(app, composer, open);
    const on = {
      ...usual,
      reply: usual.quote,
      leave: () => card.querySelector('textarea, .feed-reply:not([hidden])')?.focus(),
    };
    const log = new MessageList(app, {
      label: () => card.thread.conversation,
      composer,
      on,
      attributes: { class: 'card-messages' },
      is_thread: true,
    });
    const header = h(
      'header',
      { class: 'feed-place' },
      h('a', { 'data-testid': 'feed-open' }, h('bdi'), h('span')),
      h('span', { class: 'unread' }),
    );
    const write = h(
      'button',
      { type: 'button', class: 'feed-reply', 'data-testid': 'feed-reply', onclick: open },
      t('write.thread'),
    );
    const card = h('li', { class: 'card', 'data-testid': 'feed-item' }, header, log.element, write);
    return Object.assign(card, { log });
  }

  /**
   * @param {any} card
   * @param {any} thread
   */
  fill(card, thread) {
    const { app } = this;
    const { id, conversation, seq, unread, root, replies } = (card.thread = thread);
    const [header, log, write] = card.children;
    const [link, count] = header.children;
    const name = visible(app.placeName(conversation));
    set(card, 'data-id', id);
    set(card, 'data-unread', unread);
    set(link, 'href', threadPath(conversation, seq));
    say(link.firstChild, name);
    say(link.lastChild, ` \u00b7 ${t('message.replies', { n: root.replies ?? 0 })}`);
    say(count, t('talk.jump', { n: unread }));
    show(count, unread > 0);
    set(log, 'aria-label', t('feed.in_thread', { name }));
    show(write, !card.contains(this.composer.element) && rights(app, conversation).may_write);
    const messages = [root, ...replies.filter((/** @type {any} */ reply) => !reply.deleted)];
    card.log.drawCard(
      messages,
      app.store.unsent(conversation, messages).filter(({ reply_to }) => messages.some((it) => it.id === reply_to)),
      null,
      id,
    );
  }
}

/**
 * The message that a reply answers: the root or, if that was deleted, the last reply.
 * @param {any} thread
 */
function parentOf({ id, root, last }) {
  return root.deleted && last ? last.id : id;
}

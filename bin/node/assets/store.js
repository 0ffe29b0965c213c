// What the page knows: conversations, their messages by place, and what is still to be sent. It is
// pure: frames and answers go in, state comes out; no network, no clock, no document.
//
// What always holds:
// - The messages held of a conversation are one piece in the order of `seq`; only thread-only replies are left out.
// - A message is shown once: what comes twice, or as one's own and as an answer, is one.
// - What is to be sent keeps its request id through every try, and its place behind what was written
//   before it to the same conversation.
// - A list of conversations undoes no joining or leaving that was learnt after it was asked for.

import { continues, indexOfSeq, mergePage, newConversation } from './messages/conversation.js';
import { MessageCache, withoutAccount } from './messages/message_cache.js';

/** After so many tries that left its fate open, whoever wrote a message is told why it waits. */
const TRIES_SILENT = 3;
/** Messages on their way at once. */
const IN_FLIGHT_MAX = 32;

/**
 * @typedef {object} Message
 * @property {string} id
 * @property {string} conversation
 * @property {number} seq
 * @property {string} [author]
 * @property {string} [time]
 * @property {string | null} text
 * @property {boolean} [edited]
 * @property {boolean} [deleted]
 * @property {boolean} [hidden] deleted only for this user
 * @property {string | null} [reply_to] the message that it answers
 * @property {Record<string, string[]>} [reactions] each emoji with the names of those who reacted so
 * @property {string[]} [mentions] for whom it is, as far as nodes say so
 * @property {number} [thread] the place of what began the thread that it is an answer in
 * @property {number} [replies] so many answers stand in the thread that it began
 * @property {number} [last_reply_seq] `replies` counts the replies up to this sequence number
 * @property {import('./formatting/rich.js').RichNode[]} [rich]
 * @property {boolean} [pinned]
 * @property {boolean} [imported]
 * @property {any[]} [files]
 * @property {any[]} [cards]
 * @property {any[]} [previews]
 * @property {string} [request_id] of messages sent from this page
 * @property {boolean} [thread_only] a reply that is shown only in its thread
 *
 * @typedef {import('./messages/conversation.js').Conversation} Conversation
 *
 * @typedef {object} Outgoing
 * @property {string} request_id
 * @property {string} to
 * @property {string} text
 * @property {string | undefined} reply_to
 * @property {any[]} files
 * @property {boolean} thread_only
 * @property {boolean} [is_adopted] its thread already shows it as sent
 * @property {string | undefined} after the request that it must follow
 * @property {'pending' | 'failed'} state
 * @property {boolean} is_in_flight
 * @property {boolean} was_out it has gone out: a node may have taken it
 * @property {number} above the last place known when it was written: it comes after that
 * @property {boolean} is_refused it is known that nothing was done
 * @property {number} tries
 * @property {number} time_ms
 * @property {{code: string, message: string} | null} error
 */

export class Store {
  constructor() {
    /** @type {((one: any) => boolean) | null} */
    this.isMuted = null;
    /** @type {{name: string, role: string, key?: string} | null} */
    this.me = null;
    /** @type {Map<string, Conversation>} */
    this.conversations = new Map();
    this.cache = new MessageCache();
    /** @type {Outgoing[]} */
    this.outbox = [];
    /** Everything at or below this log index has been taken in. @type {string | null} */
    this.cursor = null;
    /** The list is to be loaded again. */
    this.is_dirty = false;
    this.ticks = 0;
    /** By label, the tick as of which `is_member` is known. @type {Map<string, number>} */
    this.learnt = new Map();
  }

  /** A number above all before it: it orders questions for the list and what is learnt meanwhile. */
  tick() {
    return (this.ticks += 1);
  }

  /** For another log, which stands here now: all that is kept is what is still to be sent. */
  afresh() {
    const store = new Store();
    store.me = this.me;
    store.outbox = this.outbox.map((it) => ({ ...it, is_in_flight: false, above: 0 }));
    return store;
  }

  // ---- conversations -------------------------------------------------------------------------

  /** @param {string} label */
  conversation(label) {
    let found = this.conversations.get(label);
    if (!found) {
      found = newConversation(label);
      this.conversations.set(label, found);
    }
    return found;
  }

  /** @param {string} label @param {boolean} is_member */
  setMember(label, is_member, tick = this.tick()) {
    this.learnt.set(label, tick);
    return Object.assign(this.conversation(label), { is_member });
  }

  /** A channel has another name. @param {string} old @param {string} label */
  rename(old, label) {
    this.cache.rename(old, label);
    const one = this.conversations.get(old);
    if (!one) return;
    this.conversations.delete(old);
    this.conversations.set(label, one);
    one.label = label;
    for (const name of [old, label]) this.learnt.set(name, this.tick());
    for (const item of this.outbox) if (item.to === old) item.to = label;
  }

  /** The conversations that one is in, latest first. @returns {Conversation[]} */
  list() {
    const mine = [...this.conversations.values()].filter((one) => one.is_member);
    return mine.sort((one, other) => compareIds(other.activity, one.activity) || one.place - other.place);
  }

  /**
   * The whole list, as a node gave it.
   * @param {any[]} items
   * @param {number} [asked] the tick at which it was asked for
   */
  setConversations(items, asked = this.tick()) {
    this.is_dirty = false;
    const listed = new Set(items.map((item) => this.conversation(item.conversation)));
    for (const one of this.conversations.values()) {
      if ((this.learnt.get(one.label) ?? 0) <= asked) this.setMember(one.label, listed.has(one), asked);
    }
    let above = null;
    for (let place = items.length - 1; place >= 0; place -= 1) {
      const item = items[place];
      const one = this.conversation(item.conversation);
      const last_seq = item.last?.seq ?? 0;
      one.id = item.id;
      one.people = item.people ?? [];
      one.title = item.title;
      one.place = place;
      if (asked > one.closed_tick) one.is_closed = item.closed === true;
      if (asked > one.unread_tick) one.read_upto = Math.max(one.read_upto, item.read_upto);
      if (last_seq < one.last_seq || asked < one.unread_tick) {
        // The answer is older than what has come in since.
        this.is_dirty = true;
      } else {
        one.last = item.last;
        if (last_seq > one.last_seq && one.is_loaded && !one.more_after) one.is_stale ||= 'behind';
        one.last_seq = last_seq;
        // A mark that is on its way counts already.
        const unread = item.unread_collapsed ?? item.unread;
        one.unread = one.read_upto > item.read_upto ? this.countUnread(one, unread) : unread;
        const called = item.mentions_collapsed ?? item.mentions ?? 0;
        one.mentions = Math.min(called, one.unread);
      }
      // A channel without a message keeps the place that the node gave it.
      const activity = item.last?.id ?? above ?? '0';
      if (compareIds(activity, one.activity) > 0) one.activity = activity;
      above = one.activity;
    }
  }

  /** @param {Conversation} one */
  countUnread(one, otherwise) {
    if (one.read_upto >= one.last_seq) return 0;
    const first = one.messages[0]?.seq ?? Infinity;
    if (!one.is_loaded || one.more_after || (one.more_before && first > one.read_upto + 1)) {
      this.is_dirty = true;
      return otherwise;
    }
    return one.messages.filter((it) => this.isNews(one, it)).length;
  }

  /** Did someone else write it, behind the mark? */
  isNews(one, message) {
    return message.seq > one.read_upto && !message.deleted && message.author !== this.me?.name;
  }

  /** Is it for the reader? */
  isCall({ author, mentions, groups, conversation }) {
    const { name = '' } = this.me ?? {};
    if (author === name) return false;
    const is_muted = groups?.includes('here') && this.isMuted?.(this.conversation(conversation));
    return Boolean(mentions?.some((one) => one === name || (one === 'all' && !is_muted)));
  }

  /** Does it matter that one has read up to `seq`, whatever is counted as unread by now? */
  isUnreadTo(one, seq) {
    return one.is_member && seq > one.read_upto && (one.unread > 0 || one.messages.some((it) => it.seq <= seq && this.isNews(one, it)));
  }

  /**
   * A piece of history, as a node gave it. One that does not join what is held, because that was
   * loaded afresh meanwhile, is dropped: whoever still looks there asks again.
   * @param {string} label
   * @param {{items: Message[], more_before: boolean, more_after: boolean, last_seq?: number}} page
   * @param {'fresh' | 'before' | 'after'} how
   * @param {number} [from] the `before` or `after` of the request
   */
  history(label, page, how, from) {
    const one = this.conversation(label);
    if (!continues(one, page.items, how, from)) return;
    const items = page.items.map((item) => this.cache.put(item));
    for (const item of items) this.adopt(item);
    mergePage(one, { ...page, items }, how);
    const newest = one.messages[one.messages.length - 1];
    if (how !== 'before') one.loaded_upto = Math.max(newest?.seq ?? 0, one.more_after ? 0 : (page.last_seq ?? 0));
    if (newest && !one.more_after && one.loaded_upto >= one.last_seq) {
      // What comes so before its event is never counted here: a node will say how many are unread.
      if (one.is_member && one.loaded_upto > one.last_seq) this.is_dirty = true;
      this.isLast(one, newest);
      one.last_seq = one.loaded_upto;
    }
    // Read before the last one came in, when it may have been empty.
    if (!one.more_after && one.loaded_upto < one.last_seq) one.is_stale ||= 'behind';
  }

  isLast(one, message) {
    one.last = message;
    one.last_seq = message.seq;
    if (compareIds(message.id, one.activity) > 0) one.activity = message.id;
  }

  // ---- frames --------------------------------------------------------------------------------

  /**
   * Takes in what a node said. A frame that was taken in before changes nothing.
   * @param {any} frame
   */
  receive(frame) {
    switch (frame.type) {
      case 'ready':
        this.cursor ??= frame.cursor;
        return;
      case 'sent':
        this.sent(frame.request_id, frame.message);
        return;
      case 'failed':
        this.failed(frame.request_id, frame.error, frame.retry);
        return;
      default:
    }
    if (frame.cursor !== undefined && this.cursor !== null && compareIds(frame.cursor, this.cursor) < 0) return;
    this.cache.receive(frame, this.me?.name);
    if (frame.cursor === undefined) return;
    this.cursor = frame.cursor;
    switch (frame.type) {
      case 'message':
        this.message(frame.message);
        break;
      case 'edited':
      case 'deleted':
        this.changed(frame.message);
        break;
      case 'read':
        this.read(frame.conversation, frame.upto, frame);
        break;
      case 'closed':
        Object.assign(this.conversation(frame.conversation), { is_closed: frame.closed, closed_tick: this.tick() });
        break;
      case 'read_all':
        // Newer messages may be known already, from a list or a page.
        this.is_dirty = true;
        break;
      case 'expired':
        this.is_dirty = true;
        this.conversation(frame.conversation).is_stale = true;
        break;
      case 'member':
        this.member(frame);
        break;
      case 'account':
        this.account(frame);
        break;
      case 'channel':
        break;
      case 'resync':
        this.missed();
        break;
      default:
    }
  }

  /** @param {Message} given */
  message(given) {
    const one = this.conversation(given.conversation);
    const known = this.cache.get(one.label, given.seq);
    const message = known?.id === given.id ? known : this.cache.put(given);
    if (!one.is_member) this.is_dirty = true;
    Object.assign(this.setMember(one.label, true), { is_closed: false, closed_tick: this.tick() });
    this.adopt(message);
    // One's own may come before another's that it follows: how many are unread, a node will say.
    if (message.seq > one.last_seq + 1) this.is_dirty = true;
    if (message.seq > one.last_seq) {
      if (message.author !== this.me?.name && !message.deleted && !message.thread_only) {
        one.unread += 1;
        if (this.isCall(message)) one.mentions += 1;
      }
      this.isLast(one, message);
    }
    if (!one.is_loaded || one.more_after || message.seq <= one.loaded_upto) return;
    if (message.seq > one.loaded_upto + 1) one.is_stale = true;
    else if (!message.thread_only) one.messages.push(message);
    if (message.seq === one.loaded_upto + 1) one.loaded_upto = message.seq;
  }

  /** One's own message is the one on its way, if they say the same: it is shown once. */
  adopt(message) {
    if (message.author !== this.me?.name || message.request_id || this.find(message.conversation, message.seq)) return;
    if (message.thread_only && message.seq <= this.conversation(message.conversation).last_seq) return;
    const taken = new Set(this.conversation(message.conversation).messages.map((it) => it.request_id));
    const alike = this.outbox.filter(
      (it) => it.to === message.conversation && it.text === message.text && it.files[0]?.id === message.files?.[0]?.id && it.above < message.seq && !taken.has(it.request_id) && !it.is_adopted,
    ).filter((it) => (it.reply_to ?? null) === (message.reply_to ?? null) && it.files.length >= (it.uploads?.length ?? 0));
    // What no node could say the fate of may well be this one.
    const mine = alike.find((it) => it.is_in_flight) ?? alike.find((it) => it.was_out && !it.is_refused);
    if (!mine) return;
    if (message.thread_only) mine.is_adopted = true;
    else message.request_id = mine.request_id;
    if (mine.state === 'failed') this.discard(mine.request_id);
  }

  find(label, seq) {
    const messages = this.conversations.get(label)?.messages ?? [];
    return messages[indexOfSeq(messages, seq)];
  }

  /** A message has another text, or none. */
  changed(message) {
    const one = this.conversations.get(message.conversation);
    if (!one) return;
    if (one.last?.seq === message.seq) one.last = this.cache.get(one.label, message.seq) ?? message;
    if (message.deleted && message.seq > one.read_upto) this.is_dirty = true;
  }

  /** @param {{unread?: number, mentions?: number}} [told] as a node counts them: the mark may go back, too */
  read(label, upto, { unread, mentions, unread_collapsed = unread, mentions_collapsed = mentions } = {}) {
    const one = this.conversations.get(label);
    if (one && unread !== undefined) {
      if (upto < one.read_upto) one.unread_tick = this.tick();
      one.is_left = upto < one.read_upto || (one.is_left && upto === one.read_upto);
      Object.assign(one, { read_upto: upto, unread: unread_collapsed, mentions: mentions_collapsed });
      return;
    }
    if (!one || upto <= one.read_upto) return;
    one.read_upto = upto;
    one.unread = this.countUnread(one, one.unread);
    if (one.unread === 0) one.mentions = 0;
  }

  member({ conversation, user, change }) {
    if (user !== this.me?.name) return;
    const one = this.setMember(conversation, change === 'joined');
    if (change === 'joined') {
      this.is_dirty = true;
      if (this.cursor && compareIds(this.cursor, one.activity) > 0) one.activity = this.cursor;
    }
  }

  account(frame) {
    // A list's last messages are not in the cache.
    for (const one of this.conversations.values()) one.last = withoutAccount(one.last, frame);
    this.is_dirty = true;
  }

  /** Something may have been missed: everything held is to be loaded again. */
  missed() {
    this.is_dirty = true;
    for (const one of this.conversations.values()) {
      if (one.is_loaded) one.is_stale = true;
    }
  }

  // ---- what is to be sent --------------------------------------------------------------------

  /**
   * @param {string} to
   * @param {string} text
   * @param {string} request_id
   * @param {number} time_ms
   * @param {string} [reply_to] the message that it answers
   * @param {any[]} [files] what it brings along
   * @param {boolean} [thread_only]
   */
  enqueue(to, text, request_id, time_ms, reply_to, files = [], thread_only = false) {
    const before = this.outbox.filter((it) => it.to === to && it.state === 'pending');
    const item = {
      request_id,
      to,
      text,
      reply_to,
      files,
      thread_only,
      after: before[before.length - 1]?.request_id,
      state: /** @type {'pending'} */ ('pending'),
      is_in_flight: false,
      was_out: false,
      above: this.conversations.get(to)?.last_seq ?? 0,
      is_refused: false,
      tries: 0,
      time_ms,
      error: null,
    };
    this.outbox.push(item);
    return item;
  }

  /**
   * What goes out now, in order: nothing overtakes what must come before it.
   * @param {(item: Outgoing) => boolean} [isReady]
   * @returns {Outgoing[]}
   */
  take(isReady = () => true) {
    let room = IN_FLIGHT_MAX - this.outbox.filter((it) => it.is_in_flight).length;
    const ready = [];
    const latest = new Map();
    for (const item of this.outbox) {
      if (room <= 0) break;
      if (item.state !== 'pending') continue;
      const before = latest.get(item.to);
      latest.set(item.to, item);
      // The nodes keep the order only if this one names its predecessor, which may be another tab's.
      if (item.is_in_flight || (before && !(before.is_in_flight && before.request_id === item.after)) || !isReady(item)) continue;
      item.is_in_flight = true;
      item.was_out = true;
      room -= 1;
      ready.push(item);
    }
    return ready;
  }

  /** The connection is gone: what was on its way goes out again on the next. */
  disconnected() {
    for (const item of this.outbox) item.is_in_flight = false;
  }

  outgoing(request_id) {
    return this.outbox.find((it) => it.request_id === request_id);
  }

  sent(request_id, message) {
    this.outbox = this.outbox.filter((it) => it.request_id !== request_id);
    const one = this.conversation(message.conversation);
    // What was taken for it, and was another of the same words, stands for itself.
    for (const it of one.messages) {
      if (it.request_id === request_id && it.seq !== message.seq) delete it.request_id;
    }
    const known = this.cache.get(message.conversation, message.seq);
    if (known) known.request_id = request_id;
    if (!this.find(message.conversation, message.seq)) this.message({ ...message, request_id });
  }

  failed(request_id, error, may_retry) {
    const item = this.outgoing(request_id);
    if (!item) return;
    item.is_in_flight = false;
    item.is_adopted &&= may_retry;
    item.error = error;
    if (error.code === 'out_of_order') {
      // What it must follow will come again, or never: then it follows nothing.
      const before = this.outgoing(item.after);
      if (!before || before.state === 'failed') item.after = undefined;
      return;
    }
    item.tries += 1;
    // Nodes that cannot do it now will be able to: it waits, under its id, however long that takes.
    if (!may_retry) item.state = 'failed';
    item.is_refused = !may_retry && !error.code.startsWith('request_id');
    // The message that was taken for it may be another with the same text, so the user decides.
    if (!may_retry) delete this.conversations.get(item.to)?.messages.find((it) => it.request_id === request_id)?.request_id;
  }

  /**
   * By hand, once more. It keeps its request id, so that it is sent once whatever became of the
   * tries before; only what a node has refused for good gets a new one, for that refusal is kept.
   */
  retry(request_id, fresh_id) {
    const item = this.outgoing(request_id);
    if (!item || item.state !== 'failed') return;
    if (item.is_refused) {
      item.request_id = fresh_id;
      item.after = undefined;
      item.was_out = false;
    }
    Object.assign(item, { state: 'pending', is_refused: false, tries: 0, error: null });
  }

  discard(request_id) {
    this.outbox = this.outbox.filter((it) => it.request_id !== request_id);
  }

  /** What is not yet sent to a conversation, and not among the given messages, which are shown as sent already. */
  unsent(label, messages = this.conversations.get(label)?.messages ?? []) {
    const shown = new Set(messages.map((it) => it.request_id));
    return this.outbox.filter((it) => it.to === label && !shown.has(it.request_id) && !it.is_adopted);
  }
}

/**
 * Why a message still waits, once that is worth a word.
 * @param {Outgoing} item
 * @returns {{code: string, message: string} | null}
 */
export function held(item) {
  return item.state === 'pending' && item.tries >= TRIES_SILENT ? item.error : null;
}

/**
 * Orders log indexes, which are decimal text.
 * @param {string} one
 * @param {string} other
 */
export function compareIds(one, other) {
  if (one.length !== other.length) return one.length < other.length ? -1 : 1;
  return one < other ? -1 : one > other ? 1 : 0;
}

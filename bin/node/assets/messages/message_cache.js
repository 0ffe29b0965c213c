// The one copy of each message. Conversations, threads and the other views hold references to these objects, and frames
// change them in place.
//
// Invariants:
// - A message is cached for as long as something else refers to it, so the views' limits also bound the cache.
// - A response never undoes a frame: the changes that arrived during its request are applied to it again.
// - `generation` rises whenever changes may have been missed. The views then reload their messages.

import { withReactions } from '../connection/digests.js';
import { answered, isCounted, pinned, reacted, without } from '../extras.js';

/** @typedef {import('../store.js').Message} Message */
/** @typedef {(message: Message) => Message} Update returns the message as it is after a change */
/** Without a `label` or a `seq`, it applies to all. @typedef {{label?: string, seq?: number, update: Update}} Change */

/** The changes that are remembered for one request. After more, its response counts as outdated. */
export const CHANGES_MAX = 10_000;

export class MessageCache {
  constructor() {
    /** By conversation and seq. @type {Map<string, Map<number, WeakRef<Message>>>} */
    this.conversations = new Map();
    /** The changes since each running request began. @type {Set<Change[]>} */
    this.requests = new Set();
    this.generation = 0;
    /** @type {FinalizationRegistry<[Map<number, WeakRef<Message>>, number]>} */
    this.collected = new FinalizationRegistry(
      ([messages, seq]) => void (messages.get(seq)?.deref() ?? messages.delete(seq)),
    );
  }

  /** @param {string} label @param {number} [seq] */
  get(label, seq = 0) {
    return this.conversations.get(label)?.get(seq)?.deref();
  }

  /**
   * Stores a message, and returns its one copy.
   * @param {Message} message
   * @returns {Message}
   */
  put(message) {
    const { conversation, seq } = message;
    const known = this.get(conversation, seq);
    if (known === message) return known;
    if (known?.id === message.id) return overwrite(known, merged(known, message));
    const [copy, messages] = [{ ...message }, this.conversations.get(conversation) ?? new Map()];
    this.conversations.set(conversation, messages.set(seq, new WeakRef(copy)));
    this.collected.register(copy, [messages, seq]);
    return copy;
  }

  /**
   * Changes messages, including those of responses that are on their way.
   * @param {string | undefined} label
   * @param {number | undefined} seq
   * @param {Update} update
   */
  change(label, seq, update) {
    for (const changes of this.requests) if (changes.length <= CHANGES_MAX) changes.push({ label, seq, update });
    for (const messages of label === undefined
      ? this.conversations.values()
      : [this.conversations.get(label) ?? new Map()]) {
      for (const reference of seq === undefined ? messages.values() : [messages.get(seq)]) {
        const message = reference?.deref();
        if (message) overwrite(message, update(message));
      }
    }
  }

  /**
   * Waits for a response, and lets `adopt` replace its messages with their cached copies.
   * @template Result
   * @param {Promise<any>} request
   * @param {(response: any, own: Update) => Result} adopt
   */
  async load(request, adopt) {
    /** @type {Change[]} */
    const changes = [];
    this.requests.add(changes);
    const response = await request.finally(() => this.requests.delete(changes));
    if (changes.length > CHANGES_MAX) this.generation += 1;
    return adopt(response, (message) => {
      const copy = this.put(message);
      for (const { label = copy.conversation, seq = copy.seq, update } of changes)
        if (label === copy.conversation && seq === copy.seq) overwrite(copy, update(copy));
      return copy;
    });
  }

  /** Loads a response that is one message. @param {Promise<any>} request */
  loadOne(request) {
    return this.load(request, (message, own) => own(message));
  }

  /** Loads a response whose `items` are messages. @param {Promise<any>} request @returns {Promise<any>} */
  loadPage(request) {
    return this.load(request, (page, own) => ({ ...page, items: page.items.map(own) }));
  }

  /**
   * @param {import('../../types/frames.js').Frame} frame
   * @param {string | undefined} me the signed-in user
   */
  receive(frame, me) {
    const { type, conversation, seq, message } = frame;
    const changeUndeleted = (/** @type {Update} */ update) =>
      this.change(conversation, seq, (it) => (it.deleted ? it : update(it)));
    if (type === 'message' || type === 'edited' || type === 'deleted')
      this.replace(type, /** @type {Message} */ (message));
    else if (type === 'reaction') changeUndeleted((it) => reacted(it, frame));
    else if (type === 'reactions') changeUndeleted((it) => withReactions(it, frame, me));
    else if (type === 'pins') changeUndeleted((it) => pinned(it, frame.pins));
    else if (type === 'previews') changeUndeleted((it) => ({ ...it, previews: frame.previews }));
    else if (type === 'account') this.change(undefined, undefined, (it) => withoutAccount(it, frame));
    // Only members get a conversation's frames.
    if (['resync', 'expired', 'account', 'channel_deleted'].includes(type) || (type === 'member' && frame.user === me))
      this.generation += 1;
  }

  /** Takes a frame's whole message, and counts it in its thread. @param {string} type @param {Message} message */
  replace(type, message) {
    const { conversation, seq } = message;
    const known = this.get(conversation, seq);
    const thread = message.thread ?? known?.thread;
    const root = this.get(conversation, thread);
    // A response may count the deletion already, so this is not applied to any. `Talk` loads the root again.
    if (root && isGone(message) && known && !isGone(known)) overwrite(root, answered(root, -1));
    if (type === 'message' && thread && !message.deleted)
      this.change(conversation, thread, (it) => (isCounted(it, message) ? it : answered(it, 1, message)));
    this.change(conversation, seq, (it) => (it.id === message.id ? merged(it, message) : it));
  }

  /** @param {string} old @param {string} label */
  rename(old, label) {
    this.conversations.set(label, this.conversations.get(old) ?? new Map());
    this.conversations.delete(old);
    for (const reference of this.conversations.get(label)?.values() ?? [])
      Object.assign(reference.deref() ?? {}, { conversation: label });
  }
}

/** A thread still counts a reply that is only hidden. @param {Message} message */
function isGone({ deleted, hidden }) {
  return deleted && !hidden;
}

/**
 * Returns a message as it is after an account was deleted.
 * @param {any} message
 * @param {{user: string, erased: boolean}} frame
 */
export function withoutAccount(message, { user, erased }) {
  if (message?.author !== user) return without(message, user);
  if (!erased && !message.deleted) return { ...message, author: 'deleted user' };
  const { id, conversation, seq, time, thread, thread_only, replies, last_reply, hidden } = message;
  return {
    id,
    conversation,
    seq,
    time,
    deleted: true,
    text: null,
    ...(hidden && !erased && { hidden }),
    ...(thread && { thread, thread_only }),
    ...(replies > 0 && { replies, last_reply }),
  };
}

/**
 * Returns a newer version of a message, with the parts of the cached one that it may lack.
 * @param {Message} known
 * @param {Message} message
 */
function merged({ request_id, text, rich, cards, author, time }, message) {
  return {
    ...message,
    ...(request_id && !message.request_id && { request_id }),
    // The response to a write has no tree.
    ...(rich && text === message.text && !message.rich && { rich, ...(cards && { cards }) }),
    // Nodes of the first release send neither author nor time of a deleted message.
    ...(author && !message.time && { author, time }),
  };
}

/** @param {any} copy @param {Message} message @returns {Message} */
function overwrite(copy, message) {
  if (copy === message) return copy;
  for (const key of Object.keys(copy)) if (!(key in message)) delete copy[key];
  return Object.assign(copy, message);
}

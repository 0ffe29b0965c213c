// The threads that the user follows, with their unread counts.
//
// A new reply is counted locally. The list is reloaded only when a frame may have added or removed one of this
// user's threads, so a reply in a large channel causes no request from its other members.

import { isDirect } from '../messages/conversation.js';
import { Marks } from '../marks.js';
import { loadPages } from '../connection/pagination.js';

/** An account follows at most 1,000 threads. */
const PAGES_MAX = 5;
const RELOAD_MS = 100;
const RETRY_MS = 2_000;

/**
 * @typedef {object} FollowedThread
 * @property {string} id the root's id
 * @property {string} conversation
 * @property {number} seq the root's seq
 * @property {number} unread
 * @property {number} mentions
 * @property {number} read_upto
 * @property {number} last_seq
 */

export class Followed {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By conversation and root seq. @type {Map<string, FollowedThread>} */
    this.threads = new Map();
    /** Increases with every change. */
    this.version = 0;
    this.isStarted = false;
    this.isLoaded = false;
    this.isReloadDue = false;
    /** Frames that arrive during a load; they are applied again to its result. @type {any[] | null} */
    this.during = null;
    /** Resolves when no load is due. @type {Promise<void>} */
    this.loaded = Promise.resolve();
    this.marks = new Marks(
      (id, upto) => app.api.post(`/v1/threads/${id}/read`, { upto }),
      () => {},
    );
  }

  /** Loads the list, once per session. */
  start() {
    if (this.isStarted) return;
    this.isStarted = true;
    this.reload();
  }

  stop() {
    this.isStarted = false;
    this.marks.drop();
  }

  /**
   * @param {string} conversation
   * @param {number | undefined} seq
   */
  get(conversation, seq) {
    return this.threads.get(`${conversation}/${seq}`);
  }

  /**
   * Returns this thread's messages, if it is the open one.
   * @param {string} conversation
   * @param {number | undefined} seq
   */
  opened(conversation, seq) {
    const { thread } = this.app.talk;
    return thread?.label === conversation && thread.seq === seq ? thread : null;
  }

  reload(delayMs = RELOAD_MS) {
    if (!this.isStarted || this.isReloadDue) return;
    this.isReloadDue = true;
    this.loaded = this.loaded
      .then(() => new Promise((resolve) => setTimeout(resolve, delayMs)))
      .then(() => this.load());
  }

  async load() {
    this.isReloadDue = false;
    if (!this.isStarted) return;
    /** @type {any[]} */
    const during = [];
    this.during = during;
    const list = await loadPages(this.app, '/v1/threads?messages=false', PAGES_MAX).catch(() => null);
    this.during = null;
    if (list === null) return this.reload(RETRY_MS);
    this.threads = new Map(list.items.map((thread) => [`${thread.conversation}/${thread.seq}`, this.newer(thread)]));
    this.isLoaded = true;
    for (const frame of during) this.receive(frame);
    this.changed();
  }

  changed() {
    this.version += 1;
    this.app.tell();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const { type, message } = frame;
    if (type === 'thread' || (type === 'message' && message.thread)) {
      this.during?.push(frame);
      if (type === 'thread') this.update(frame);
      else this.countReply(message);
    } else if (this.isOutdatedBy(frame)) {
      this.reload();
    }
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  isOutdatedBy({ type, message, conversation, user }) {
    if (type === 'deleted') return this.get(message.conversation, message.thread ?? message.seq) !== undefined;
    if (type === 'resync') return true;
    const isMine = type === 'member' && user === this.app.store.me?.name;
    if (isMine || ['renamed', 'expired', 'channel_deleted'].includes(type)) {
      return [...this.threads.values()].some((thread) => thread.conversation === conversation);
    }
    return (type === 'read_all' || type === 'account') && this.threads.size > 0;
  }

  /** @param {FollowedThread & {following: boolean}} frame */
  update(frame) {
    const key = `${frame.conversation}/${frame.seq}`;
    const [known, thread, open] = [
      this.threads.get(key),
      this.newer({ ...frame }),
      this.opened(frame.conversation, frame.seq),
    ];
    // A marker that another device has moved back stays there, like one that was moved here.
    if (open && known && frame.following && thread.read_upto !== known.read_upto)
      open.is_left = thread.read_upto < known.read_upto;
    if (frame.following) this.threads.set(key, thread);
    else this.threads.delete(key);
    this.changed();
  }

  /**
   * Returns a thread as a node has reported it, or as the page knows it if its own read marker is still on the way.
   * @param {FollowedThread} reported
   */
  newer(reported) {
    const known = this.get(reported.conversation, reported.seq);
    return known &&
      known.read_upto > reported.read_upto &&
      known.last_seq >= reported.last_seq &&
      this.marks.isAhead(known.id)
      ? known
      : reported;
  }

  /** @param {any} reply */
  countReply(reply) {
    const thread = this.get(reply.conversation, reply.thread);
    const me = this.app.store.me?.name;
    if (!thread) {
      if (this.mayStartFollowing(reply)) this.reload();
      return;
    }
    if (reply.seq <= thread.last_seq || reply.deleted) return;
    thread.last_seq = reply.seq;
    if (reply.author !== me) {
      thread.unread += 1;
      if (reply.thread_only && reply.mentions?.includes(me)) thread.mentions += 1;
    }
    this.changed();
  }

  /**
   * Whether this reply may have made the user follow its thread.
   * @param {any} reply
   */
  mayStartFollowing({ conversation, author, thread_author, thread_mentions = [], mentions = [] }) {
    const { store } = this.app;
    return (
      [author, thread_author, ...thread_mentions, ...mentions].includes(store.me?.name) ||
      isDirect(store.conversation(conversation))
    );
  }

  /**
   * Marks a thread as read up to a reply, if it is followed.
   * @param {string} conversation
   * @param {number} seq the root's
   * @param {number} upto
   * @param {any[]} [replies] the loaded ones, which correct the counts until a node has reported them
   */
  markRead(conversation, seq, upto, replies = []) {
    const thread = this.get(conversation, seq);
    if (!thread || thread.unread === 0 || upto <= thread.read_upto) return;
    const { store } = this.app;
    const read = replies.filter((reply) => reply.seq <= upto && store.isNews(thread, reply));
    const unread = upto >= thread.last_seq ? 0 : Math.max(0, thread.unread - read.length);
    const mentions =
      thread.mentions - read.filter((reply) => reply.thread_only && reply.mentions?.includes(store.me?.name)).length;
    Object.assign(thread, { unread, mentions: Math.min(unread, Math.max(0, mentions)), read_upto: upto });
    this.marks.add(thread.id, upto);
    this.changed();
  }

  /**
   * @param {string} id any message of the thread
   * @param {boolean} isFollowing
   */
  async follow(id, isFollowing) {
    await this.app.api.call(isFollowing ? 'PUT' : 'DELETE', `/v1/messages/${id}/follow`);
  }
}

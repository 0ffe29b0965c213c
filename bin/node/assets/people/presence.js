// Presence, typing indicators and ephemeral messages, none of which is in the log. A node keeps a socket's settings
// only while it is open, so they are sent again after a reconnect.

import { EphemeralMessages } from '../commands/ephemeral.js';

/** The most users that one socket may watch. */
export const WATCHED_MAX = 500;
const WATCH_DELAY_MS = 100;
/** A node passes on one typing frame in 3 s. */
const TYPING_EVERY_MS = 3_200;
const TYPING_SHOWN_MS = 5_000;

/** @typedef {'online' | 'away' | 'offline'} Status */
/** @typedef {{conversation: string, thread?: number, timer: ReturnType<typeof setTimeout>}} Typist */

export class Presence {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Map<string, Status>} */
    this.statuses = new Map();
    /** By username. @type {Map<string, Typist>} */
    this.typists = new Map();
    /** @type {string[]} */
    this.watched = [];
    this.ephemeral = new EphemeralMessages();
    this.isIdle = false;
    /** By frame type: the last one sent on this socket. @type {Map<string, string>} */
    this.sent = new Map();
    this.typedAt = -Infinity;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
  }

  /**
   * Sets the users whose presence is on the screen.
   * @param {Iterable<string>} names
   */
  watch(names) {
    this.watched = [...new Set(names)].slice(0, WATCHED_MAX).sort();
    this.timer ??= setTimeout(() => this.sync(), WATCH_DELAY_MS);
  }

  /** @param {boolean} isIdle */
  setIdle(isIdle) {
    if (isIdle === this.isIdle) return;
    this.isIdle = isIdle;
    this.sync();
  }

  /** Sends the settings that the node does not have yet. */
  sync() {
    clearTimeout(this.timer);
    this.timer = undefined;
    const { app } = this;
    if (app.presence !== this) return;
    const frames = [
      { type: 'viewing', conversation: app.route.label },
      { type: 'watch', users: this.watched },
      { type: 'idle', idle: this.isIdle },
      { type: 'quiet', quiet: true },
    ];
    for (const frame of frames) {
      const text = JSON.stringify(frame);
      if (this.sent.get(frame.type) !== text && app.live.send(frame)) this.sent.set(frame.type, text);
    }
    const watched = new Set(this.watched);
    for (const name of this.statuses.keys()) if (!watched.has(name)) this.statuses.delete(name);
  }

  /**
   * Reports that the user is typing.
   * @param {string} conversation
   * @param {number} [thread]
   */
  typing(conversation, thread) {
    const now = performance.now();
    if (now - this.typedAt < TYPING_EVERY_MS) return;
    if (this.app.live.send({ type: 'typing', conversation, thread })) this.typedAt = now;
  }

  /**
   * Returns who is typing in a conversation, or in one of its threads.
   * @param {string} conversation
   * @param {number} [thread]
   */
  typistsIn(conversation, thread) {
    return [...this.typists]
      .filter(([, at]) => at.conversation === conversation && at.thread === thread)
      .map(([name]) => name);
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    this.ephemeral.receive(frame, this.app.store.me?.name);
    if (frame.type === 'ready') {
      this.sent.clear();
      // Ephemeral messages are lost until the node has `viewing`, and a background tab's timers can be a minute late.
      this.sync();
    } else if (frame.type === 'presence') {
      for (const [name, status] of Object.entries(frame.users)) this.statuses.set(name, /** @type {Status} */ (status));
    } else if (frame.type === 'typing') {
      const { user, conversation, thread } = frame;
      this.stopTyping(user);
      this.typists.set(user, {
        conversation,
        thread: thread ?? undefined,
        timer: setTimeout(() => this.stopTyping(user), TYPING_SHOWN_MS),
      });
    } else if (frame.type === 'message') {
      this.stopTyping(frame.message.author ?? '');
    }
  }

  /** @param {string} user */
  stopTyping(user) {
    clearTimeout(this.typists.get(user)?.timer);
    if (this.typists.delete(user)) this.app.tell();
  }
}

// Rings for a call in a DM or group DM. A call is an ordinary message with a link from the call button.
//
// Invariants:
// - One call rings at a time, the newest. Another caller's rings on afterwards, if its time is not over.
// - A read marker neither prevents nor stops the ringing, because an open conversation sets it by itself.

import { findCallLink } from './call_links.js';
import { isDirect } from '../messages/conversation.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { conversationOf, factsOf } from '../notifications/notify_facts.js';
import { notifyReason } from '../notifications/notify_rule.js';
import { treeOf } from '../formatting/rich.js';
import { playRingtone } from '../notifications/sound.js';

/** A call rings until its message is this old. */
export const RING_MS = 45_000;
/** Calls that one caller can ring within the window. */
const RINGS_PER_CALLER_MAX = 3;
export const RING_WINDOW_MS = 10 * 60_000;
/** Calls that are remembered for that limit. */
export const RUNG_MAX = 100;
/** The preference with the id of the last call that was accepted or declined, on any device. */
const ANSWERED = 'call-answered';

/** @typedef {{message: any, url: string, conversation: import('../messages/conversation.js').Conversation, ended: AbortController}} Call */

export class Ringing {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Oldest first. @type {Call[]} */
    this.calls = [];
    /** The latest calls that have rung. @type {{id: string, author: string, timeMs: number}[]} */
    this.rung = [];
  }

  get call() {
    return this.calls.at(-1) ?? null;
  }

  /** Whether a new message is a call that should ring, as far as the page knows. @param {any} message */
  mayRing(message) {
    const { app } = this;
    if (message.bot || message.imported || message.edited || message.thread_only || !findCallLink(app, treeOf(message)))
      return false;
    const recent = this.rung.filter(
      ({ author, timeMs }) => author === message.author && app.clock.now() - timeMs < RING_WINDOW_MS,
    );
    // A caller whose DM is muted could otherwise ring through one new group after another.
    const direct = app.store.conversations.get(`@${message.author}`);
    return (
      isDirect(conversationOf(app, message)) &&
      notifyReason({ ...factsOf(app, message), isRead: false }) !== null &&
      this.remainingMs(message) > 0 &&
      !app.notices.isPaused() &&
      !(direct && app.kept.isQuiet(direct)) &&
      recent.length < RINGS_PER_CALLER_MAX &&
      !recent.some(({ id }) => id === message.id)
    );
  }

  /** @param {{time: string}} message */
  remainingMs({ time }) {
    return Math.min(RING_MS, Date.parse(time) + RING_MS - this.app.clock.now());
  }

  /**
   * Rings for a message that `mayRing` has accepted, unless the call is over.
   * @param {any} message
   * @returns {Promise<boolean>} whether it rings
   */
  async ring(message) {
    const { app } = this;
    const [{ kept }, conversation, ended] = [app, app.store.conversation(message.conversation), new AbortController()];
    const onEnd = (/** @type {() => void} */ action) => ended.signal.addEventListener('abort', action);
    onEnd(
      app.onFrame((frame) => {
        if (
          invalidatedBy(frame, app.store.me?.name)?.(message) ||
          (frame.type === 'preference' && frame.key === ANSWERED && frame.value === message.id)
        )
          ended.abort();
      }),
    );
    onEnd(app.watch(() => (app.screen !== 'main' || app.kept !== kept) && ended.abort()));
    // After a reconnect, the frame with the answer may be late or lost. The response also corrects the page's clock,
    // which stands still while some devices sleep.
    const stored = await app.get('/v1/me/preferences').catch(() => null);
    if (!stored || Number(stored.items[ANSWERED]) >= Number(message.id) || !this.mayRing(message)) ended.abort();
    if (ended.signal.aborted) return false;

    // Somebody who calls again has given up their earlier call.
    for (const it of this.calls) if (it.message.author === message.author) it.ended.abort();
    const call = { message, url: findCallLink(app, treeOf(message)) ?? '', conversation, ended };
    this.calls = [...this.calls, call].sort((one, other) => one.message.id - other.message.id);
    this.rung = [...this.rung, { id: message.id, author: message.author, timeMs: app.clock.now() }].slice(-RUNG_MAX);
    const timer = setTimeout(() => ended.abort(), this.remainingMs(message));
    onEnd(() => {
      clearTimeout(timer);
      this.calls = this.calls.filter((it) => it !== call);
      app.tell();
    });
    playRingtone(ended.signal);
    app.tell();
    return true;
  }

  /** Stops the ringing on all devices, for both Accept and Decline. The caller is not told. */
  answer() {
    const { app, call } = this;
    if (!call) return;
    const { message, conversation, ended } = call;
    ended.abort();
    app.kept.set(ANSWERED, message.id);
    // A read marker would also pass the earlier messages.
    if (conversation.read_upto === message.seq - 1 || conversation.unread === 1)
      app.seen(conversation.label, message.seq);
  }
}

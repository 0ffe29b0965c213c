// A thread: what began it, and all answers, those to answers too. It has the fields of a conversation, so that
// `Histories` loads both and `Reader` reads both.

import { continues, indexOfSeq, mergePage } from './messages/conversation.js';

/** The latest replies that are kept for a page that was read before they were written. */
export const ARRIVED_MAX = 200;

let opened = 0;

export class Thread {
  /** @param {import('./app.js').App} app @param {string} label @param {number} seq of what began it */
  constructor(app, label, seq) {
    this.app = app;
    this.label = label;
    this.seq = seq;
    this.number = opened += 1;
    /** With replies that were deleted after they were loaded. @type {import('./store.js').Message[]} */
    this.messages = [];
    /** @type {Set<number>} */
    this.begun = new Set();
    this.more_before = false;
    this.more_after = false;
    this.loaded_upto = 0;
    this.is_loaded = false;
    this.is_stale = false;
    /** Marked as unread; it stays so until it is opened again. */
    this.is_left = false;
    /** @type {import('./store.js').Message[]} */
    this.arrived = [];
    /** The root, which a long thread shows without having loaded its first page. @type {any} */
    this.first = undefined;
  }

  /** Names its requests. Each opening has its own, because frames are missed while it is closed. */
  toString() {
    return `thread ${this.number}`;
  }

  get status() {
    return this.app.followed.get(this.label, this.seq);
  }

  /** Only a follower has a read marker. */
  get is_member() {
    return this.status !== undefined;
  }

  get unread() {
    return this.status?.unread ?? 0;
  }

  get read_upto() {
    return this.status?.read_upto ?? 0;
  }

  get last_seq() {
    return this.status?.last_seq ?? 0;
  }

  /** What began it, as soon as it is known. */
  get root() {
    return this.first ?? this.app.store.find(this.label, this.seq);
  }

  /** The loaded messages to show. A hidden reply keeps its row, from which a moderator can delete it. */
  get readable() {
    return this.messages.filter((one) => one.seq === this.seq || !one.deleted || one.hidden);
  }

  /** Takes a page, as `Store.history` does. @param {any} page @param {'fresh' | 'before' | 'after'} how @param {number} [from] */
  history(page, how, from) {
    if (!continues(this, page.items, how, from)) return;
    mergePage(this, page, how);
    this.first = this.messages[indexOfSeq(this.messages, this.seq)] ?? this.first;
    if (how === 'before') return;
    this.loaded_upto = this.messages.at(-1)?.seq ?? 0;
    const later = this.arrived.filter(({ seq, deleted }) => seq > this.loaded_upto && !deleted);
    if (later.length === ARRIVED_MAX) this.more_after = true;
    for (const reply of later) this.insert(reply);
  }

  /** A message was written. */
  add(message) {
    if (message?.conversation !== this.label || message.thread !== this.seq) return;
    if (!this.arrived.includes(message)) this.arrived = [...this.arrived, message].slice(-ARRIVED_MAX);
    this.insert(message);
  }

  /** The acknowledgement of one's own reply can overtake the frame of an earlier one. */
  insert(reply) {
    const index = this.messages.findLastIndex(({ seq }) => seq <= reply.seq);
    if (!this.is_loaded || this.more_after || index < 0 || this.messages[index].seq === reply.seq) return;
    this.messages.splice(index + 1, 0, reply);
    this.loaded_upto = Math.max(this.loaded_upto, reply.seq);
  }

  /** Frames were missed. */
  missed() {
    this.is_stale = true;
    this.arrived = [];
  }
}

// How far one has read, on its way to the nodes: the latest mark of every conversation, told again
// until a node has taken it or refused it.

import { isPassing } from './api.js';

const WAIT_MS = 250;
const AGAIN_MS = 2_000;

export class Marks {
  /**
   * @param {(label: string, upto: number) => Promise<any>} tell
   * @param {(label: string) => void} onTold
   */
  constructor(tell, onTold) {
    this.tell = tell;
    this.onTold = onTold;
    this.drop();
  }

  /** Forgets all: they are of nobody who is here. */
  drop() {
    clearTimeout(this.timer);
    this.timer = undefined;
    /** @type {Map<string, number>} */
    this.due = new Map();
    /** Of these conversations a mark is under way. @type {Set<string>} */
    this.telling = new Set();
    /** The batches being sent. @type {Set<Map<string, number>>} */
    this.batches = new Set();
    /** Resolves when all of them have ended. */
    this.in_flight = Promise.resolve();
  }

  /**
   * Discards the unsent mark of a deleted channel, which would otherwise apply to the next channel with its name.
   * @param {string} label
   */
  forget(label) {
    for (const marks of [this.due, this.telling, ...this.batches]) marks.delete(label);
  }

  /**
   * Moves a renamed channel's unsent mark, which would otherwise apply to the next channel with the old name.
   * @param {string} old
   * @param {string} label
   */
  rename(old, label) {
    const upto = this.due.get(old);
    this.forget(old);
    if (upto !== undefined) this.add(label, upto);
  }

  /** Does this page know better how far one has read than the nodes do yet? */
  isAhead(label) {
    return this.due.has(label) || this.telling.has(label);
  }

  add(label, upto) {
    this.put(label, upto);
    this.timer ??= setTimeout(() => this.run(), WAIT_MS);
  }

  /** Sends the marks now, and waits for them and for those that are already in flight. */
  async hurry() {
    if (this.due.size > 0) {
      clearTimeout(this.timer);
      this.run();
    }
    await this.in_flight;
  }

  put(label, upto) {
    this.due.set(label, Math.max(upto, this.due.get(label) ?? 0));
  }

  run() {
    const [earlier, sending] = [this.in_flight, this.send()];
    this.in_flight = sending.then(() => earlier, () => earlier);
    return sending;
  }

  async send() {
    const { due } = this;
    const marks = new Map(due);
    this.batches.add(marks);
    due.clear();
    const { telling } = this;
    for (const [label] of marks) telling.add(label);
    let wait_ms = WAIT_MS;
    for (const [label, upto] of marks) {
      const error = await this.tell(label, upto).then(() => null, (caught) => caught);
      telling.delete(label);
      if (due !== this.due) return;
      if (error && isPassing(error) && marks.has(label)) {
        this.put(label, upto);
        wait_ms = AGAIN_MS;
      }
      this.onTold(label);
    }
    this.batches.delete(marks);
    this.timer = due.size > 0 ? setTimeout(() => this.run(), wait_ms) : undefined;
  }
}

// A thread: what began it, and all answers, those to answers too.

import { address } from './histories.js';

const PAGE = 200;
/** Of a longer thread the newest answers are held. */
const PAGES_MAX = 5;

export class Thread {
  /** @param {import('./app.js').App} app @param {string} label @param {number} seq of what began it */
  constructor(app, label, seq) {
    this.app = app;
    this.label = label;
    this.seq = seq;
    /** By their places. @type {Map<number, any>} */
    this.held = new Map();
    this.is_loaded = false;
    this.load();
  }

  async load() {
    const { app, label, seq } = this;
    this.has_failed = false;
    try {
      let before = '';
      // A reload replaces what was held, but not what arrives meanwhile.
      const outdated = new Set(this.held.keys());
      for (let page = 0; page < PAGES_MAX && before !== null; page += 1) {
        const { items, more_before } = await app.store.cache.loadPage(app.get(`${address(label)}/messages?thread=${seq}&limit=${PAGE}${before}`));
        app.people.hear(items);
        for (const item of items) {
          this.held.set(item.seq, item);
          outdated.delete(item.seq);
        }
        before = more_before && items.length > 0 ? `&before=${items[0].seq}` : null;
      }
      for (const at of outdated) this.held.delete(at);
      this.is_loaded = true;
    } catch (error) {
      this.has_failed = true;
      app.toast(error);
    }
    app.tell();
  }

  /** What began it, as soon as it is known. */
  get root() {
    return this.held.get(this.seq) ?? this.app.store.find(this.label, this.seq);
  }

  /** All of it that can be read, in order. */
  get messages() {
    const all = [...this.held.values()].filter((one) => one.seq === this.seq || !one.deleted);
    return all.sort((one, other) => one.seq - other.seq);
  }

  /** A message was written. */
  add(message) {
    if (message?.conversation === this.label && message.thread === this.seq) this.held.set(message.seq, message);
  }
}

// What somebody has begun to write, by conversation. This browser keeps it through a reload, for that account
// alone, until it signs out.

const KEPT = 'holdfast-drafts';
const WAIT_MS = 300;
/** Characters in all: browsers keep a few megabytes for a page. */
const KEPT_MAX = 500_000;

export class Drafts extends Map {
  constructor() {
    super();
    /** The user to whom the drafts belong. @type {string | null} */
    this.owner = null;
    this.timer = 0;
    /** What is not kept yet: another window may have begun others meanwhile. @type {Map<string, string>} */
    this.fresh = new Map();
  }

  /** Finds what this account had begun; what is another's is gone. @param {string} owner */
  open(owner) {
    super.clear();
    this.fresh.clear();
    this.owner = owner;
    const kept = read();
    if (kept?.owner !== owner) return write(null);
    for (const [label, text] of Object.entries(kept.texts)) super.set(label, String(text));
  }

  set(label, text) {
    if (text === (this.get(label) ?? '')) return this;
    if (text === '') super.delete(label);
    else super.set(label, text);
    this.keep(label, text);
    return this;
  }

  delete(label) {
    const was_there = super.delete(label);
    if (was_there) this.keep(label, '');
    return was_there;
  }

  /** Its owner has left. */
  clear() {
    super.clear();
    this.fresh.clear();
    clearTimeout(this.timer);
    if (this.owner !== null) write(null);
    this.owner = null;
  }

  keep(label, text) {
    this.fresh.set(label, text);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.hurry(), WAIT_MS);
  }

  /** Keeps them now: the page may be about to go. */
  hurry() {
    clearTimeout(this.timer);
    if (this.owner === null || this.fresh.size === 0) return;
    const kept = read();
    const texts = new Map(kept?.owner === this.owner ? Object.entries(kept.texts) : []);
    for (const [label, text] of this.fresh) {
      if (text === '') texts.delete(label);
      else texts.set(label, text);
    }
    this.fresh.clear();
    const written = JSON.stringify({ owner: this.owner, texts: Object.fromEntries(texts) });
    if (written.length <= KEPT_MAX) write(texts.size === 0 ? null : written);
  }
}

/** @returns {{owner: string, texts: Record<string, string>} | null} */
function read() {
  try {
    const kept = JSON.parse(localStorage.getItem(KEPT) ?? 'null');
    return typeof kept?.texts === 'object' ? kept : null;
  } catch {
    return null;
  }
}

function write(text) {
  try {
    if (text === null) localStorage.removeItem(KEPT);
    else localStorage.setItem(KEPT, text);
  } catch {
    // A browser may allow a page to keep nothing.
  }
}

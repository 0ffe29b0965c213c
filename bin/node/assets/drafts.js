// What somebody has begun to write, by conversation. This browser keeps it through a reload, for that account
// alone, until it signs out. All tabs follow what is stored, so they show the same drafts.
//
// A draft's key is a conversation's label, with `/SEQ` for a thread. `KEY|reply` holds the id of the message being
// answered, `KEY|edit` an unfinished edit, `KEY|saving` an edit that no node has confirmed, and `LABEL|id` the
// conversation's id, which reveals a missed rename. `KEY|also` is set if a reply goes to the conversation too.
// While a channel's new name is unknown, its label is `?ID`.

const KEPT = 'holdfast-drafts';
const WAIT_MS = 300;
/** Characters in all: browsers keep a few megabytes for a page. */
const KEPT_MAX = 500_000;
const DETACHED = '?';

/** The conversation to which a draft's key belongs. @param {string} key */
export function labelOf(key) {
  return key.split(/[/|]/, 1)[0];
}

export class Drafts extends Map {
  constructor() {
    super();
    /** The user to whom the drafts belong. @type {string | null} */
    this.owner = null;
    this.timer = 0;
    /** What is not kept yet: another window may have begun others meanwhile. @type {Map<string, string>} */
    this.fresh = new Map();
    /** The storage's texts, as last read or written. @type {Record<string, string>} */
    this.stored = {};
    /** @type {(keys: string[]) => void} */
    this.onChange = () => {};
  }

  /** Finds what this account had begun; what is another's is gone. @param {string} owner */
  open(owner) {
    super.clear();
    this.fresh.clear();
    this.owner = owner;
    this.stored = {};
    if (read()?.owner !== owner) write(null);
    this.pull();
  }

  /** Follows the other tabs. @param {(keys: string[]) => void} onChange */
  watch(onChange) {
    this.onChange = onChange;
    for (const type of ['storage', 'focus']) addEventListener(type, () => this.pull());
    addEventListener('blur', () => this.hurry());
  }

  /** Takes what other tabs have stored. Only their changes count, so a text that could not be stored is not lost. */
  pull() {
    if (this.owner === null) return;
    const kept = read();
    const texts = kept?.owner === this.owner ? kept.texts : {};
    const keys = Object.keys({ ...this.stored, ...texts }).filter((key) => texts[key] !== this.stored[key] && !this.fresh.has(key));
    this.stored = texts;
    for (const key of keys) {
      if (key in texts) super.set(key, String(texts[key]));
      else super.delete(key);
    }
    if (keys.length > 0) this.onChange(keys);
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

  /** The conversations that have a draft. @returns {Set<string>} */
  labels() {
    return new Set([...this.keys()].filter((key) => !/\|(id|also)$/.test(key)).map(labelOf));
  }

  /** @param {string} label */
  discard(label) {
    for (const key of [...this.keys()]) if (labelOf(key) === label) this.delete(key);
  }

  /** Moves a conversation's drafts to its new name. A text that is there already stays too. @param {string} old @param {string} label */
  rename(old, label) {
    for (const [key, text] of [...this]) {
      if (labelOf(key) !== old) continue;
      this.delete(key);
      const moved = label + key.slice(old.length);
      const other = key.includes('|') || this.get(moved) === text ? undefined : this.get(moved);
      this.set(moved, other === undefined ? text : `${other}\n${text}`);
    }
  }

  /**
   * Sets aside the drafts of a channel whose name now belongs to another, until `followRenames` finds its new one.
   * @param {string} label
   * @param {string} id
   */
  detach(label, id) {
    if (!this.labels().has(label)) return;
    this.set(`${label}|id`, id);
    this.rename(label, DETACHED + id);
  }

  /**
   * Follows the renames that happened while this browser was away, and discards detached drafts whose channel is gone.
   * @param {{id: string, conversation: string}[]} items all of the user's conversations
   * @returns {string[]} the labels that drafts were moved away from
   */
  followRenames(items) {
    const old = new Map([...this].filter(([key]) => key.endsWith('|id')).map(([key, id]) => [id, labelOf(key)]));
    const renamed = items.filter(({ id, conversation }) => old.has(id) && old.get(id) !== conversation);
    for (const { id, conversation } of renamed) this.rename(old.get(id), conversation);
    for (const label of this.labels()) if (label.startsWith(DETACHED)) this.discard(label);
    return renamed.map(({ id }) => old.get(id));
  }

  /** The session has ended. The drafts stay in the browser for the same account's next sign-in. */
  close() {
    this.hurry();
    super.clear();
    this.owner = null;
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
    this.pull();
    const texts = new Map(Object.entries(this.stored));
    for (const [label, text] of this.fresh) {
      if (text === '') texts.delete(label);
      else texts.set(label, text);
    }
    this.fresh.clear();
    const written = JSON.stringify({ owner: this.owner, texts: Object.fromEntries(texts) });
    if (written.length <= KEPT_MAX) write(texts.size === 0 ? null : written);
    this.stored = read()?.texts ?? {};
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

// What a list shows after a navigation, and what it remembers for each entry of the browser's history. It uses no DOM.
//
// Invariants:
// - Back and Forward return to the place that the entry had last. The end of a list is such a place.
// - Following a link shows its message, also if the address stays the same.
// - A reload is no new visit, so messages that were marked as unread stay unread.

/** More than the entries that browsers keep for a tab. */
export const VISITS_MAX = 100;
export const END = 'end';

/** A message, and the distance of its lower edge from the top of the list. @typedef {{seq: number, at: number}} Spot */
/** @typedef {Pick<History, 'state' | 'replaceState'>} Entries */
/** @typedef {Pick<import('../route.js').Route, 'seq' | 'thread' | 'reply'>} Route */
/** A place to return to, a linked message, or null to stay. @typedef {Spot | typeof END | {link: number} | null} Move */

/** Makes the current entry a new visit, for a link that leads to its own address. @param {Entries} history */
export function revisit(history) {
  history.replaceState({ ...history.state, visit: undefined }, '');
}

export class Visits {
  /**
   * @param {Entries} history
   * @param {'seq' | 'reply'} part the part of a route that names a message of this list
   */
  constructor(history, part) {
    this.history = history;
    this.part = part;
    /** Oldest first. @type {Map<string, Spot | typeof END>} */
    this.places = new Map();
    this.key = '';
    this.name = '';
    /** @type {Route | null} */
    this.route = null;
    /** The list that was marked as unread during its visit. @type {string | undefined} */
    this.unread = history.state?.[`unread_${part}`];
  }

  /**
   * Called with each route while the list is shown.
   * @param {string} name the conversation or thread
   * @param {Route} route
   * @returns {Move}
   */
  arrive(name, route) {
    const { history, part, route: before } = this;
    if (before === route) return null;
    if (!history.state?.visit) history.replaceState({ ...history.state, visit: Math.random() }, '');
    const [key, link] = [`${history.state.visit} ${name}`, route[part]];
    const [place, isSameVisit] = [this.places.get(key), key === this.key];
    if (this.unread !== name) this.unread = undefined;
    Object.assign(this, { key, name, route });
    if (place === undefined) return link ? { link } : null;
    // A list that was just opened goes to its first new message by itself, or else to its end.
    if (before === null) return place === END ? null : place;
    // Opening or closing a thread beside the list leaves the list where it is.
    const isBeside = before[part] === undefined && (link === undefined || before.thread !== route.thread);
    return isSameVisit || isBeside ? null : place;
  }

  /** The list is replaced or closed. @param {boolean} isClosed */
  leave(isClosed) {
    this.route = null;
    if (isClosed) this.unread = undefined;
  }

  /** @param {Spot | typeof END | null} place null if it is unknown */
  record(place) {
    this.places.delete(this.key);
    if (place) this.places.set(this.key, place === END ? END : { seq: place.seq, at: place.at });
    if (this.places.size > VISITS_MAX) this.places.delete(this.places.keys().next().value ?? '');
  }

  get isMarkedUnread() {
    return this.unread === this.name;
  }

  set isMarkedUnread(isMarked) {
    const { history } = this;
    const field = `unread_${this.part}`;
    this.unread = isMarked ? this.name : undefined;
    if (history.state?.[field] !== this.unread) history.replaceState({ ...history.state, [field]: this.unread }, '');
  }
}

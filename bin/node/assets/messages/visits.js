// The place in a list for each entry of the browser's history, so that Back returns to it.

/** More than the entries that browsers keep for a tab. */
export const VISITS_MAX = 100;

/** A message, and the distance of its lower edge from the top of the list. @typedef {{seq: number, at: number}} Spot */

export class Visits {
  constructor() {
    /** Oldest first. @type {Map<string, Spot>} */
    this.spots = new Map();
    this.key = '';
  }

  /**
   * Starts to record for the current history entry, and returns the place that was recorded for it before.
   * @param {string} name the conversation or thread
   */
  enter(name) {
    if (!history.state?.visit) history.replaceState({ ...history.state, visit: Math.random() }, '');
    this.key = `${history.state.visit} ${name}`;
    return this.spots.get(this.key);
  }

  /** @param {Spot | null} spot null at the end of the list */
  record(spot) {
    this.spots.delete(this.key);
    if (spot) this.spots.set(this.key, { seq: spot.seq, at: spot.at });
    if (this.spots.size > VISITS_MAX) this.spots.delete(this.spots.keys().next().value ?? '');
  }
}

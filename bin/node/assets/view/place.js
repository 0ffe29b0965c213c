// Where one looks in a conversation or a thread.
//
// What always holds:
// - What is new stays in sight, from its first message on, until somebody scrolls or a live message
//   comes: whatever is loaded meanwhile, and however the window changes. So does a message that a link
//   leads to.
// - Otherwise what one looks at stays where it is, whatever is loaded above or below, and at any width;
//   whoever looks at the end stays at the end.
// - The end of the loaded rows is not the end while later messages exist.

const END_PX = 40;
/** Above the "new" line so much of the window shows what was read before. */
const BEFORE = 1 / 4;
/** A row is on the screen although this much of its padding is not. */
const CUT_PX = 4;

/** A place, with its row and the width of the list at which it was measured. @typedef {import('../messages/visits.js').Spot & {element: any, width: number}} Anchor */

export class Place {
  /**
   * @param {any} scroller
   * @param {any} list its lines
   * @param {() => void} onScroll
   * @param {(is_to_end: boolean) => void} [onUserScroll] called first, while the list still has the rows that the user saw
   */
  constructor(scroller, list, onScroll, onUserScroll = () => {}) {
    this.scroller = scroller;
    this.rows = list.getElementsByClassName('message');
    this.list = list;
    this.onUserScroll = onUserScroll;
    /** The scroll position that has been taken into account. */
    this.top_px = 0;
    this.reset();
    scroller.addEventListener('scroll', () => (this.scrolled(), onScroll()), { passive: true });
  }

  /** For another conversation: its end, until something new is found. */
  reset() {
    this.is_at_end = true;
    /** Whether later messages exist than those in the list. */
    this.has_more = false;
    /** What is kept in sight: a message, or without a `seq` the first new one. @type {{seq?: number, at?: number} | null} */
    this.held = null;
    /** The place after the last scroll or change, unless that is the end. @type {Anchor | null} */
    this.spot = null;
  }

  distance() {
    const { scrollHeight, scrollTop, clientHeight } = this.scroller;
    return scrollHeight - scrollTop - clientHeight;
  }

  showsEnd() {
    return !this.has_more && this.distance() < END_PX;
  }

  /** The index of the first row that ends below `y`. */
  rowAt(y) {
    let [low, high] = [0, this.rows.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.rows[middle].getBoundingClientRect().bottom > y) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /**
   * The seqs of the first row on the screen, of the last one that ends on it, and of the last one in the list.
   * @returns {{from: number, to: number, last: number} | null}
   */
  shown() {
    const { top, bottom } = this.scroller.getBoundingClientRect();
    // Unsent messages come last, and have no seq.
    const seqAt = (index) => (index < 0 ? 0 : Number(this.rows[index]?.dataset.seq ?? seqAt(index - 1)));
    const last = seqAt(this.rows.length - 1);
    return last > 0 ? { from: seqAt(this.rowAt(top)), to: seqAt(this.rowAt(bottom + CUT_PX) - 1), last } : null;
  }

  /** Whether the text has been wrapped again since the place was measured. */
  get is_reflowed() {
    return this.spot !== null && this.spot.width !== this.scroller.clientWidth;
  }

  /**
   * The first message in sight, and where it ends: a day stays above all that is loaded of it, and an author
   * goes from the first message of a group when there is one before.
   * @returns {Anchor | null}
   */
  anchor() {
    // The scroll event comes a frame later. Until then, an update must not undo the user's scrolling.
    if (this.hasUserScrolled()) this.scrolled();
    if (!this.is_reflowed) this.measure();
    return this.spot;
  }

  /** Records the place, by this message if that is in sight. @param {number} [seq] */
  measure(seq) {
    this.spot = null;
    if (this.is_at_end) return;
    const { top, height } = this.scroller.getBoundingClientRect();
    for (const element of [seq && this.list.querySelector(`[data-seq="${seq}"]`), this.rows[this.rowAt(top)]]) {
      if (!element) continue;
      const row = element.getBoundingClientRect();
      if (row.bottom > top && row.top < top + height) this.spot ??= { element, seq: element.row.message?.seq, at: row.bottom - top, width: this.scroller.clientWidth };
    }
  }

  /** Whether the user has scrolled since that was last noticed. @returns {boolean} */
  hasUserScrolled() {
    const moved = this.scroller.scrollTop - this.top_px;
    // The browser scrolls up by itself when the list gets shorter, but only to its end, and never down.
    return moved > 1 || (moved < -END_PX && this.distance() >= END_PX);
  }

  /** Is the first new message to be seen? */
  get is_held() {
    return this.held !== null && this.held.seq === undefined;
  }

  /** Shows the first new message from now on, or another. @param {number} [seq] @param {number} [at] where it is to end */
  hold(seq, at) {
    this.held = { seq, at };
  }

  release() {
    if (this.is_held) this.held = null;
  }

  toEnd() {
    this.held = null;
    this.is_at_end = true;
    this.spot = null;
    this.put(this.scroller.scrollHeight);
  }

  /** Something has changed: back to what is to be seen. @param {Anchor | null} anchor */
  settle(anchor) {
    const { scroller, held } = this;
    const row = held && this.list.querySelector(this.is_held ? '.marker' : `[data-seq="${held.seq}"]`)?.getBoundingClientRect();
    const top = scroller.getBoundingClientRect().top;
    if (row) {
      this.put(scroller.scrollTop - top + (held.at === undefined ? row.top - scroller.clientHeight * BEFORE : row.bottom - held.at));
      this.is_at_end = this.showsEnd();
      // No part of the last line is left below.
      if (this.is_at_end) this.put(scroller.scrollHeight);
    } else if (this.is_at_end) {
      this.put(scroller.scrollHeight);
    } else if (anchor?.element.isConnected) {
      const moved = anchor.element.getBoundingClientRect().bottom - top - anchor.at;
      if (Math.abs(moved) >= 1) this.put(scroller.scrollTop + moved);
      this.is_at_end = this.showsEnd();
    }
    this.top_px = scroller.scrollTop;
    this.measure();
  }

  put(top) {
    this.scroller.scrollTop = top;
    this.top_px = this.scroller.scrollTop;
  }

  scrolled() {
    if (this.is_reflowed) return;
    const moved = this.scroller.scrollTop - this.top_px;
    const is_user = Math.abs(moved) > 1;
    // The event of the page's own scroll may come after a keyboard has made the list shorter.
    this.is_at_end = (this.is_at_end && !is_user) || this.showsEnd();
    this.measure();
    if (!is_user) return;
    this.held = null;
    this.top_px = this.scroller.scrollTop;
    this.onUserScroll(moved > 0 && this.is_at_end);
  }
}

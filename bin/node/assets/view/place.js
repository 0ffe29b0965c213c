// Where one looks in a conversation.
//
// What always holds:
// - What is new stays in sight, from its first message on, until somebody scrolls or a live message
//   comes: whatever is loaded meanwhile, and however the window changes. So does a message that a link
//   leads to.
// - Otherwise what one looks at stays where it is, whatever is loaded above or below; whoever looks at
//   the end stays at the end.
// - The end of the loaded rows is not the end while later messages exist.

const END_PX = 40;
/** Above the "new" line so much of the window shows what was read before. */
const BEFORE = 1 / 4;
const MARKER = '.marker';

export class Place {
  /**
   * @param {any} scroller
   * @param {any} list its lines
   * @param {() => void} onScroll
   */
  constructor(scroller, list, onScroll) {
    this.scroller = scroller;
    this.list = list;
    this.reset();
    scroller.addEventListener('scroll', () => this.scrolled(onScroll), { passive: true });
  }

  /** For another conversation: its end, until something new is found. */
  reset() {
    this.is_at_end = true;
    /** Whether later messages exist than those in the list. */
    this.has_more = false;
    /** What is kept in sight: the first new message, or that of a link. @type {string | null} */
    this.held = null;
    /** Where the page itself has scrolled to last. */
    this.put_at = -1;
  }

  distance() {
    const { scrollHeight, scrollTop, clientHeight } = this.scroller;
    return scrollHeight - scrollTop - clientHeight;
  }

  showsEnd() {
    return !this.has_more && this.distance() < END_PX;
  }

  /**
   * The first message in sight, and where it ends: a day stays above all that is loaded of it, and an author
   * goes from the first message of a group when there is one before.
   */
  anchor() {
    // The scroll event comes a frame later. Until then, an update must not undo the user's scrolling.
    if (this.hasUserScrolled()) this.scrolled(() => {});
    if (this.is_at_end) return null;
    const top = this.scroller.getBoundingClientRect().top;
    for (const element of this.list.children) {
      if (!element.classList.contains('message')) continue;
      const { bottom } = element.getBoundingClientRect();
      if (bottom > top) return { element, at: bottom - top };
    }
    return null;
  }

  /** Whether the user has scrolled since the page last did. @returns {boolean} */
  hasUserScrolled() {
    if (this.put_at < 0) return false;
    const moved = this.scroller.scrollTop - this.put_at;
    // The browser scrolls up by itself when the list gets shorter, but only to its end, and never down.
    return moved > 1 || (moved < -END_PX && this.distance() >= END_PX);
  }

  /** Is the first new message to be seen? */
  get is_held() {
    return this.held === MARKER;
  }

  /** Shows the first new message from now on, or the one of this place. @param {number} [seq] */
  hold(seq) {
    this.held = seq === undefined ? MARKER : `[data-seq="${seq}"]`;
  }

  release() {
    if (this.is_held) this.held = null;
  }

  toEnd() {
    this.held = null;
    this.is_at_end = true;
    this.put(this.scroller.scrollHeight);
  }

  /** Something has changed: back to what is to be seen. */
  settle(anchor) {
    const { scroller } = this;
    const marker = this.held === null ? null : this.list.querySelector(this.held);
    const top = scroller.getBoundingClientRect().top;
    if (marker) {
      this.put(scroller.scrollTop + marker.getBoundingClientRect().top - top - scroller.clientHeight * BEFORE);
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
  }

  put(top) {
    this.scroller.scrollTop = top;
    this.put_at = this.scroller.scrollTop;
  }

  scrolled(onScroll) {
    if (Math.abs(this.scroller.scrollTop - this.put_at) > 1) {
      this.held = null;
      this.put_at = -1;
    }
    // The event of the page's own scroll may come after a keyboard has made the list shorter.
    this.is_at_end = (this.is_at_end && this.put_at >= 0) || this.showsEnd();
    onScroll();
  }
}

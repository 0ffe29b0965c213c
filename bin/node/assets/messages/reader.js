// Reading a conversation or a thread: where it opens, which pages load, and what is marked as read.
//
// Invariants:
// - A row becomes read only if it was on the screen of an attended list, or the user scrolled through it or skipped it.
// - Whoever returns to the end of a list is taken to the first message that has arrived meanwhile.

import { h, icon, say, show } from '../dom.js';
import { hasUnreadBefore, seenAfter } from '../unread/reading.js';
import { rowsInUse, trimMessages } from './trimming.js';
import { markRead } from '../unread/unread.js';
import { t } from '../words.js';
import { Place } from '../view/place.js';
import { END, Visits } from './visits.js';

/** Another page is loaded within this distance of the first or last row. */
const NEAR_PX = 500;
/** The height of the lowest row. */
const ROW_PX = 22;

/**
 * @typedef {import('../histories.js').Source} Source
 * @typedef {import('./conversation.js').Conversation | import('../thread.js').Thread} List
 */

export class Reader {
  /**
   * @param {import('../app.js').App} app
   * @param {import('./message_list.js').MessageList} log
   * @param {'seq' | 'reply'} part the part of a route that names a message of this list
   * @param {() => void} [onMove] called when other rows may be on the screen
   */
  constructor(app, log, part, onMove = () => {}) {
    this.app = app;
    this.log = log;
    this.onMove = onMove;
    /** @type {HTMLElement} */
    this.scroller = log.element;
    this.place = new Place(
      this.scroller,
      log.list,
      () => this.moved(),
      (/** @type {boolean} */ isToEnd) => this.scrolledByHand(isToEnd),
    );
    this.visits = new Visits(history, part);
    this.up = h(
      'button',
      {
        type: 'button',
        class: 'jump up',
        hidden: true,
        'data-testid': 'jump-unread',
        onclick: () => this.toFirstUnread(),
      },
      icon('up', 18),
      h('span', {}, t('talk.first_unread')),
    );
    this.jump = h(
      'button',
      { type: 'button', class: 'jump', hidden: true, 'data-testid': 'jump-newest', onclick: () => this.skipToEnd() },
      icon('down', 18),
      h('span', {}),
    );
    this.element = h('div', { class: 'stage' }, this.up, this.scroller, this.jump);
    this.height = innerHeight;
    /** The height of the header and the bars above the list. @type {number | undefined} */
    this.barsPx = undefined;
    /** @type {Source | null} */
    this.source = null;
    /** The store has another one for the same source once the session has begun. @type {List | null} */
    this.list = null;
    /** The seq after which the "New messages" line is drawn; null for none, undefined until that is known. @type {number | null | undefined} */
    this.marker = undefined;
    /** The seq of the highlighted message that a link leads to. @type {number | null} */
    this.target = null;
    /** @type {import('../unread/reading.js').Span | null} */
    this.seen = null;
    this.wasAttended = true;
    this.hadMarker = false;
    /** When the user came, or came back. Later messages are live, and get no line. */
    this.sinceMs = 0;
    /** Whether the line is in its place for this visit. */
    this.isMarked = false;
    /** The marker whose page was requested. */
    this.sought = -1;
    /** The seq at which the loaded messages last reached the end of the list. */
    this.endSeq = Infinity;
    new ResizeObserver(() => this.resized()).observe(this.scroller);
  }

  /** Shows another list, or none. @param {Source | null} source */
  open(source) {
    Object.assign(this, {
      source,
      list: null,
      marker: undefined,
      target: null,
      seen: null,
      wasAttended: true,
      hadMarker: false,
      isMarked: false,
      sought: -1,
      endSeq: Infinity,
    });
    this.sinceMs = this.app.clock.now();
    this.visits.leave(source === null);
    this.log.clear();
    this.place.reset();
    for (const button of [this.up, this.jump]) show(button, false);
  }

  /** Shows what the route asks for. @param {string} name the conversation or thread */
  follow(name) {
    const move = this.visits.arrive(name, this.app.route);
    if (move === END) this.showEnd();
    else if (move && 'link' in move) this.lead(move.link);
    else if (move) this.show(move.seq, move.at);
  }

  /** Shows and highlights a message, wherever it is in the list. @param {number} seq */
  lead(seq) {
    this.target = seq;
    this.show(seq);
  }

  /** @param {number} seq @param {number} [at] */
  show(seq, at) {
    if (this.source === null) return;
    this.place.hold(seq, at);
    this.app.histories.openAt(this.source, seq);
    this.app.tell();
  }

  get isAttended() {
    return this.source !== null && this.app.attention.isAttended(this.scroller);
  }

  /**
   * @param {boolean} isMarkerKnown whether the list's read marker has been loaded
   * @param {(marker: number | null) => void} draw
   */
  update(isMarkerKnown, draw) {
    const { app, place, source } = this;
    if (source === null) return;
    const list = app.histories.list(source);
    const anchor = place.anchor();
    if (list !== this.list) list.is_left ||= this.visits.isMarkedUnread;
    this.list = list;
    if (list.is_loaded && isMarkerKnown) this.mark(source, list);
    this.visits.isMarkedUnread = list.is_left;
    const center = place.held === null ? anchor?.seq : (place.held.seq ?? this.marker ?? undefined);
    // Every new message costs time for each row, so a reader at the end gets little more than a window of them.
    trimMessages(
      list,
      center,
      () => rowsInUse(this.log.list),
      center === undefined ? Math.ceil((this.height + 2 * NEAR_PX) / ROW_PX) : undefined,
    );
    // A reader at the end follows a burst page by page, but never follows older history.
    place.has_more = list.more_after;
    if (list.is_loaded && !list.more_after) this.endSeq = list.loaded_upto;
    if (list.more_after && list.loaded_upto < this.endSeq && this.marker !== undefined && !this.isLoading('newest'))
      place.is_at_end = false;
    draw(this.marker ?? null);
    place.settle(anchor);
    this.moved();
  }

  /**
   * Places the "New messages" line: once on arrival, and once at each return.
   * @param {Source} source
   * @param {List} list
   */
  mark(source, list) {
    const { app, place, isAttended } = this;
    const backMs = isAttended && !this.wasAttended ? app.clock.now() : app.back_ms;
    const isBack = backMs > this.sinceMs;
    this.wasAttended = isAttended;
    if (isBack) this.sinceMs = backMs;
    // Somebody who was reading further up goes on from there, and keeps their line.
    if (isBack && (place.is_at_end || this.marker === null)) this.isMarked = false;
    // The read marker of a thread can come after its messages, if the user has only just begun to follow it.
    const isFirst = !this.hadMarker;
    this.hadMarker = list.is_member;
    const isLive = !list.more_after && Date.parse(list.messages.at(-1)?.time ?? '') >= this.sinceMs;
    // Another device may have read the messages while this page was reloading.
    if (isFirst && list.is_member && list.unread === 0) list.is_left = false;
    if (list.is_left) {
      if (this.marker === undefined && place.held === null) place.hold();
      this.marker = list.read_upto;
    } else if (list.is_member && list.unread > 0 && !this.isMarked && (isFirst || isBack || !isLive)) {
      this.isMarked = true;
      this.marker = list.read_upto;
      if (place.is_at_end && place.held === null) place.hold();
    } else if (isLive) {
      place.release();
    }
    this.marker ??= null;
    this.seek(source, list);
  }

  /** Loads the page with the line, if that is to be shown. @param {Source} source @param {List} list */
  seek(source, { messages }) {
    const { marker } = this;
    if (!this.place.is_held || typeof marker !== 'number' || this.sought === marker || !(messages[0]?.seq > marker + 1))
      return;
    this.sought = marker;
    this.app.histories.openUnread(source);
  }

  /** @param {string} what */
  isLoading(what) {
    return this.app.histories.isLoading(`${what} ${this.source}`);
  }

  resized() {
    const { place, scroller, element } = this;
    const [before, bars] = [this.barsPx, element.offsetTop - element.parentElement?.firstChild.offsetTop];
    this.height = scroller.clientHeight || this.height;
    this.barsPx = scroller.clientHeight > 0 ? bars : undefined;
    if (this.source === null) return;
    const anchor = place.anchor();
    // A bar that appears above the messages must not push them down.
    const pushed = before === undefined ? 0 : bars - before;
    place.settle(anchor && { ...anchor, at: anchor.at - pushed });
    // Another width can uncover the list.
    if (this.isAttended === this.wasAttended) this.moved();
    else this.app.tell();
  }

  /** Loads what has come into reach, and reads what is on the screen. */
  moved() {
    const { app, place, source } = this;
    if (source === null || this.marker === undefined || this.isLoading('unread')) return;
    const list = app.histories.list(source);
    if (this.scroller.scrollTop < NEAR_PX) app.histories.before(source);
    if (place.distance() < NEAR_PX && !this.isLoading('newest')) app.histories.after(source);
    this.onMove();
    if (!this.isLoading('at')) this.visits.record(place.is_at_end ? END : place.spot);
    const hasSkipped = this.read(false);
    show(this.up, hasSkipped);
    show(this.jump, !place.is_at_end || list.more_after);
    say(
      this.jump.lastElementChild,
      list.unread > 0 && !hasSkipped ? t('talk.jump', { n: list.unread }) : t('talk.newest'),
    );
  }

  /**
   * Advances the read marker through the rows that were seen.
   * @param {boolean} hasScrolled
   * @returns {boolean} whether there are unread messages above them
   */
  read(hasScrolled) {
    const { app, source } = this;
    if (source === null) return false;
    const list = app.histories.list(source);
    // While the page of a link or of the line is loading, other rows stand in for it.
    const isIdle =
      this.marker === undefined || this.isLoading('unread') || this.isLoading('at') || !list.is_member || list.is_left;
    const shown = isIdle ? null : this.place.shown();
    // After a return, `mark` moves the list first.
    const isAttended = shown !== null && this.wasAttended && (list.read_upto >= list.last_seq || this.isAttended);
    this.seen = shown && isAttended ? seenAfter(this.seen, shown, hasScrolled) : null;
    if (shown === null || list.read_upto >= list.last_seq) return false;
    if (hasUnreadBefore(list, (this.seen ?? shown).from, (message) => app.store.isNews(list, message)))
      return list.unread > 0;
    if (this.seen) app.seen(source, this.seen.to);
    return false;
  }

  /** @param {boolean} isToEnd */
  scrolledByHand(isToEnd) {
    const last = isToEnd ? (this.place.shown()?.last ?? 0) : 0;
    // Somebody whom a link has put at the end skips nothing by looking at the messages above it.
    const isSkip = last > (this.seen?.to ?? 0);
    this.read(true);
    if (isSkip && this.seen && this.source !== null) this.app.seen(this.source, last);
  }

  toFirstUnread() {
    const { app, source } = this;
    if (source === null) return;
    const list = app.histories.list(source);
    Object.assign(this, { marker: list.read_upto, isMarked: true, sought: -1, sinceMs: app.clock.now() });
    this.place.hold();
    this.seek(source, list);
    app.tell();
  }

  /** Marks the whole list as read, and removes the line. */
  markRead() {
    if (this.source === null) return;
    this.marker = null;
    markRead(this.app, this.source);
  }

  /** Shows the latest message. Those on the way become read, unless the user has marked them as unread. */
  skipToEnd() {
    const { app, source } = this;
    if (source === null) return;
    if (!app.histories.list(source).is_left) markRead(app, source);
    this.showEnd();
  }

  /** Shows the message that the user has sent. The unread ones on the way stay unread, and keep their line. */
  showSent() {
    if (this.list?.unread === 0) this.markRead();
    this.showEnd();
  }

  showEnd() {
    const { app, source } = this;
    if (source === null) return;
    this.place.toEnd();
    if (app.histories.list(source).more_after) app.histories.newest(source);
    app.tell();
  }
}

// The results of one search, kept current while the panel shows them. A hit is dropped as soon as a frame makes it
// outdated or unreadable. The search is then repeated, which brings back whatever still matches.

import { invalidatedBy } from '../messages/invalidation.js';
import { seek } from '../seek.js';

/** Paging ends here. */
export const HITS_MAX = 200;
/** If more invalidations arrive during one request, its whole response is discarded. */
export const INVALIDATIONS_MAX = 100;
/** A burst of frames causes one refresh. */
export const REFRESH_MS = 300;
/** No frames arrive for public channels that the user has not joined, so their hits are checked this often. */
export const POLL_MS = 15_000;
const PAGE = 20;

/** @typedef {import('../messages/invalidation.js').MessageRef} Hit */

export class SearchResults {
  /**
   * @param {import('../app.js').App} app
   * @param {string} query
   * @param {() => void} onChange
   */
  constructor(app, query, onChange) {
    this.app = app;
    this.query = query;
    this.onChange = onChange;
    /** Newest first. @type {Hit[]} */
    this.hits = [];
    /** The cursor of the next page. @type {string | null} */
    this.next = null;
    /** The number of hits that the user has asked for. */
    this.wanted = PAGE;
    /** Whether the user is waiting for a page. */
    this.isLoading = true;
    /** @type {unknown} */
    this.error = null;
    /** Counts requests. Only the response to the latest is used. */
    this.request = 0;
    /** The invalidations since that request began, or null if it has ended. @type {((hit: Hit) => boolean)[] | null} */
    this.invalidations = null;
    this.needsRefresh = false;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    this.unsubscribe = app.onFrame((frame) => this.onFrame(frame));
    this.load(null);
  }

  get hasMore() {
    return this.next !== null && this.hits.length < HITS_MAX;
  }

  async loadMore() {
    if (this.isLoading || !this.hasMore) return;
    this.wanted = Math.min(this.hits.length + PAGE, HITS_MAX);
    this.isLoading = true;
    this.onChange();
    // This replaces a refresh that is in flight, so that one is repeated afterwards.
    this.needsRefresh ||= this.invalidations !== null;
    await this.load(this.next);
  }

  close() {
    this.request += 1;
    clearTimeout(this.timer);
    this.unsubscribe();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  onFrame(frame) {
    const isInvalid = invalidatedBy(frame, this.app.store.me?.name);
    if (isInvalid && this.invalidations) {
      this.invalidations =
        this.invalidations.length < INVALIDATIONS_MAX ? [...this.invalidations, isInvalid] : [() => true];
    }
    const isAffected = isInvalid !== null && this.hits.some(isInvalid);
    if (isAffected) {
      this.hits = this.hits.filter((hit) => !isInvalid(hit));
      this.onChange();
    }
    // A channel may have been renamed, and `resync` means that frames were missed.
    if (!isAffected && frame.type !== 'channel' && frame.type !== 'resync') return;
    if (this.needsRefresh) return;
    this.needsRefresh = true;
    if (this.invalidations === null) this.schedule();
  }

  schedule() {
    clearTimeout(this.timer);
    const isUnwatched = (/** @type {Hit} */ hit) => !this.app.store.conversations.get(hit.conversation)?.is_member;
    if (this.needsRefresh) this.timer = setTimeout(() => this.load(null), REFRESH_MS);
    else if (this.hits.some(isUnwatched)) this.timer = setTimeout(() => this.load(null), POLL_MS);
  }

  /** Loads hits until there are as many as wanted. @param {string | null} cursor null to start from the newest */
  async load(cursor) {
    const request = (this.request += 1);
    const isCurrent = () => request === this.request;
    clearTimeout(this.timer);
    this.invalidations = [];
    if (cursor === null) this.needsRefresh = false;
    let hits = cursor === null ? [] : this.hits;
    try {
      do {
        const page = await seek(this.app, this.query, cursor, isCurrent, this.wanted - hits.length);
        if (!isCurrent()) return;
        this.app.people.hear(page.items);
        hits = [...hits, ...page.items];
        cursor = page.next;
      } while (cursor !== null && hits.length < this.wanted);
      // The response may be older than a frame that overtook it.
      this.hits = hits.filter((hit) => !this.invalidations?.some((isInvalid) => isInvalid(hit)));
      this.needsRefresh ||= this.hits.length < hits.length;
      this.next = cursor;
      this.error = null;
    } catch (error) {
      if (!isCurrent()) return;
      this.fail(error);
    }
    this.invalidations = null;
    this.isLoading = false;
    this.schedule();
    this.onChange();
  }

  /** @param {any} error */
  fail(error) {
    this.error = error;
    // After an outage or a rate limit the hits are still valid. After a refusal, the user may have lost their channel.
    if (error.status === 0 || error.status === 429 || error.status >= 500) return;
    this.hits = [];
    this.next = null;
  }
}

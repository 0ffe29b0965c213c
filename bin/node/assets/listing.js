// Loads the list of conversations: at the start, and again when the store has found it outdated.

import { ApiError, isPassing } from './api.js';
import { dropIfReplaced } from './channels/deletion.js';
import { followedByEvents } from './connection/known_index.js';
import { followListedPeople } from './account/usernames.js';

/** Between two questions for the list: no fault of the page may keep a node busy. */
const REFRESH_MS = 500;
const AGAIN_MS = 1_000;

export class Listing {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    this.refreshed_at = -Infinity;
    this.drop();
  }

  /** Forgets what was loaded or is under way. */
  drop() {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.is_loaded = false;
    /** The first load. @type {Promise<void> | null} */
    this.first = null;
  }

  /** Waits for the first load, which is asked for once however many wait. */
  async loaded() {
    if (this.is_loaded) return;
    this.first ??= this.refresh().finally(() => (this.first = null));
    await this.first;
  }

  refreshIn(wait_ms) {
    const rest_ms = this.refreshed_at + REFRESH_MS - performance.now();
    this.timer ??= setTimeout(() => this.refresh(), Math.max(wait_ms, rest_ms));
  }

  /** Takes the whole list. @param {any[]} items @param {number} [asked] the store's tick when it was requested */
  take(items, asked) {
    const { app } = this;
    followListedPeople(app, items);
    app.store.setConversations(items, asked);
    this.is_loaded = true;
    // A composer may still show the draft under a name that now belongs to another channel.
    for (const conversation of app.drafts.followRenames(items)) app.dispatch({ type: 'discarded', conversation });
    app.outbox.followRenames();
    for (const item of items) app.closed.delete(item.conversation);
    app.settle();
    app.tell();
  }

  /** @returns {Promise<true | undefined>} true if the list was loaded */
  async refresh() {
    const { app } = this;
    const { store } = app;
    clearTimeout(this.timer);
    this.timer = undefined;
    this.refreshed_at = performance.now();
    const asked = store.tick();
    // Only the list of direct messages shows last messages. Their Markdown trees would enlarge every first load.
    const format = app.route.view === 'dms' ? '&format=rich' : '';
    try {
      const items = [];
      let after = '';
      do {
        const page = await app.api.get(`/v1/conversations?limit=200${format}${after}`, followedByEvents(app));
        if (store !== app.store) return;
        for (const item of page.items) dropIfReplaced(app, item.conversation, item.id);
        items.push(...page.items);
        if (after === '' && page.next && !this.is_loaded) store.setConversations(items, asked);
        after = page.next ? `&after=${page.next}` : null;
      } while (after !== null);
      this.take(items, asked);
      return true;
    } catch (error) {
      if (app.screen !== 'main' || store !== app.store) return;
      if (!(error instanceof ApiError) || isPassing(error) || error.status >= 500) this.refreshIn(AGAIN_MS);
    }
    app.tell();
  }
}

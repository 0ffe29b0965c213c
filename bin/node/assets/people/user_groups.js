// The team's user groups. They have no events, and are loaded when they are needed.

import { loadPages } from '../connection/pagination.js';

const FRESH_MS = 60_000;
/** Enough for 500 full groups. */
const PAGES_MAX = 100;

/** @typedef {{name: string, users: string[], bot?: string}} UserGroup */

export class UserGroups {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {UserGroup[]} */
    this.items = [];
    this.loadedAt = -Infinity;
    this.loading = Promise.resolve();
  }

  async load() {
    this.loadedAt = performance.now();
    this.items = (await loadPages(this.app, '/v1/usergroups', PAGES_MAX)).items;
  }

  /** Loads them for suggestions, which can do without. */
  refresh() {
    if (this.app.has_session && !this.app.team.is_guest && performance.now() - this.loadedAt > FRESH_MS)
      this.loading = this.load().catch(() => {});
    return this.loading;
  }
}

// The names of the channels that the user can see, for `#channel` links and their completion.

import { loadPages } from './pagination.js';

/** In a larger team, only the first channels by name and the user's own are known. */
const PAGES_MAX = 10;
/** Minimum time between two loads, so that a burst of channel changes causes one. */
const RELOAD_MS = 2_000;

export class ChannelNames {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Set<string>} */
    this.listed = new Set();
    /** Increases with every load, so that views know when to render again. */
    this.version = 0;
    /** The app's `channels_version` at the last load. */
    this.loadedFor = -1;
    this.isLoading = false;
    /** Resolves when the current load has ended. @type {Promise<void>} */
    this.loaded = Promise.resolve();
  }

  /** @param {string} name */
  has(name) {
    this.refresh();
    return this.listed.has(name) || this.joined().includes(name);
  }

  /**
   * Returns the names that contain a text: the user's own channels first, then those that begin with it.
   * @param {string} text
   */
  matching(text) {
    this.refresh();
    const others = [...this.listed].sort((one, other) => Number(other.startsWith(text)) - Number(one.startsWith(text)));
    return [...new Set([...this.joined(), ...others])].filter((name) => name.includes(text));
  }

  /** @returns {string[]} */
  joined() {
    const joined = [...this.app.store.conversations.values()].filter((one) => one.is_member && one.label.startsWith('#'));
    return joined.filter((one) => one.people.length === 0).map((one) => one.label.slice(1));
  }

  /** Loads the list when it is first needed, and after channels have changed. */
  refresh() {
    if (this.isLoading || this.loadedFor === this.app.channels_version) return;
    this.isLoading = true;
    // After a failure the old list stays, and the next use tries again.
    this.loaded = this.load().catch(() => {});
    this.loaded.then(() => setTimeout(() => (this.isLoading = false), RELOAD_MS));
  }

  async load() {
    const version = this.app.channels_version;
    const { items } = await loadPages(this.app, '/v1/channels', PAGES_MAX);
    this.listed = new Set(items.filter(({ people }) => !people).map(({ name }) => name));
    this.loadedFor = version;
    this.version += 1;
    this.app.tell();
  }
}

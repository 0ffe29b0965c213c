// The names of the channels that the user can see, for `#channel` links and their completion.

import { loadPages } from '../connection/pagination.js';

/** In a larger team, only the first channels by name and the user's own are known. */
const PAGES_MAX = 10;
/** Minimum time between two loads, so that a burst of channel changes causes one. */
const RELOAD_MS = 2_000;

export class ChannelNames {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Set<string>} */
    this.listed = new Set();
    /** The current name for each former one. @type {Map<string, string>} */
    this.renamed = new Map();
    /** Increases with every load, so that views know when to render again. */
    this.version = 0;
    /** The app's `channels_version` at the last load. */
    this.loadedFor = -1;
    this.isLoading = false;
    /** Resolves when the current load has ended. @type {Promise<void>} */
    this.loaded = Promise.resolve();
  }

  /**
   * Returns the current name of the channel that has or had this name.
   * @param {string} name
   */
  resolve(name) {
    this.refresh();
    return this.listed.has(name) || this.joined().includes(name) ? name : this.renamed.get(name);
  }

  /**
   * Opens a channel under its current name, if the address has a former one.
   * @param {string} label
   */
  async redirect(label) {
    const { app } = this;
    await this.load().catch(() => {});
    const name = this.renamed.get(label.slice(1));
    // A failed message to a deleted channel is shown only under that name.
    if (name && app.route.label === label && app.store.unsent(label).length === 0)
      app.entry.replace(location.hash.replace(/^#\/c\/[^/]+/, `#/c/${name}`));
  }

  /**
   * Returns the names that contain a text: the user's own channels first, then those that begin with it.
   * @param {string} text
   */
  matching(text) {
    this.refresh();
    const others = [...this.listed].sort((one, other) => Number(other.startsWith(text)) - Number(one.startsWith(text)));
    return [...new Set([...this.joined(), ...others])].filter(
      (name) => name.includes(text) || this.app.called(`#${name}`).toLowerCase().includes(text),
    );
  }

  /** @returns {string[]} */
  joined() {
    const joined = [...this.app.store.conversations.values()].filter(
      (one) => one.is_member && one.label.startsWith('#'),
    );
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
    this.renamed = new Map(
      items.flatMap(({ name, former_names = [] }) =>
        former_names.map((/** @type {string} */ former) => [former, name]),
      ),
    );
    this.loadedFor = version;
    this.version += 1;
    this.app.tell();
  }
}

/**
 * Returns the labels of the channels whose title could be taken for another's: it repeats, or mixes alphabets with
 * letters that look alike.
 * @param {[string, string][]} channels each one's label, and its title or else its name
 */
export function ambiguousTitles(channels) {
  const titled = channels.filter(([label, title]) => title !== label.slice(1));
  const keyOf = (/** @type {string} */ title) =>
    title
      .normalize('NFKD')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}]/gu, '');
  const counts = new Map();
  for (const [, title] of titled.length > 0 ? channels : [])
    counts.set(keyOf(title), (counts.get(keyOf(title)) ?? 0) + 1);
  const isMixed = (/** @type {string} */ title) =>
    /\p{sc=Latin}/u.test(title) && /[\p{sc=Cyrillic}\p{sc=Greek}]/u.test(title);
  return new Set(titled.filter(([, title]) => counts.get(keyOf(title)) > 1 || isMixed(title)).map(([label]) => label));
}

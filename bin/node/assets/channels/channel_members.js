// The members of the channel that was last asked about, for its dialog and for suggesting mentions.

import { address } from '../histories.js';
import { loadPages } from '../connection/pagination.js';

/** Enough for a channel of 10,000 people. */
const MEMBER_PAGES_MAX = 50;

export class ChannelMembers {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {{label: string, version: number, items: Promise<any[]>} | null} */
    this.request = null;
    /** @type {{label: string, names: Set<string>} | null} */
    this.known = null;
  }

  /**
   * @param {string} label
   * @param {boolean} [mayBeCached]
   * @param {(items: any[]) => void} [onFirst] gets the first members of a large channel at once
   */
  load(label, mayBeCached = false, onFirst = undefined) {
    const { app } = this;
    if (mayBeCached && this.request?.label === label && this.request.version === app.members_version)
      return this.request.items;
    const showFirst = (/** @type {any[]} */ items) => {
      for (const item of items) app.people.learn(item);
      onFirst?.(items);
    };
    const loading = loadPages(app, `${address(label)}/members`, MEMBER_PAGES_MAX, showFirst).then(
      ({ items, isComplete }) => {
        for (const item of items) app.people.learn(item);
        this.known = isComplete ? { label, names: new Set(items.map(({ name }) => name)) } : null;
        return items;
      },
    );
    loading.catch(() => (this.request = null));
    this.request = { label, version: app.members_version, items: loading };
    return loading;
  }

  /** Whether the person is known not to be in the channel. @param {string} label @param {string} name */
  lacks(label, name) {
    return this.known?.label === label && !this.known.names.has(name);
  }
}

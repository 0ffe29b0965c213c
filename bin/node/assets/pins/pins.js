// The pinned messages of the conversations that were opened last.

import { address } from '../histories.js';
import { followedByEvents } from '../connection/known_index.js';

export const PINNED_CONVERSATIONS_MAX = 100;

/** @typedef {import('../store.js').Message} Message */

export class Pins {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By label, oldest first. `generation` is the cache's when the request began. @type {Map<string, {items: Message[] | null, generation: number}>} */
    this.lists = new Map();
  }

  /**
   * Returns a conversation's pins, or null until they are known. It loads them if they are missing or outdated.
   * @param {string} label
   */
  of(label) {
    const { store, has_session, is_connected } = this.app;
    if (!has_session || !store.conversations.get(label)?.is_member) return [];
    if (is_connected && this.lists.get(label)?.generation !== store.cache.generation) this.load(label);
    return this.lists.get(label)?.items?.filter(({ pinned, deleted }) => pinned && !deleted) ?? null;
  }

  /** @param {string} label */
  async load(label) {
    const { app, lists } = this;
    const { cache } = app.store;
    const list = { items: lists.get(label)?.items ?? null, generation: cache.generation };
    lists.delete(label);
    lists.set(label, list);
    if (lists.size > PINNED_CONVERSATIONS_MAX) lists.delete(lists.keys().next().value ?? '');
    const page = await cache
      .loadPage(app.api.get(`${address(label)}/pins`, { ...followedByEvents(app), by_socket: true }))
      .catch(() => null);
    if (!page) return;
    const wasEmpty = !list.items?.length;
    list.items = page.items;
    app.people.hear(page.items);
    // Most conversations have no pins, and drawing one again would slow down opening it.
    if (!wasEmpty || page.items.length > 0 || app.listPanel.isOpen) app.tell();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive({ type, conversation }) {
    if (type === 'discarded' || type === 'renamed') this.lists.delete(conversation);
    // A request may have failed with the last connection.
    for (const [label, list] of type === 'pins' || type === 'ready' ? this.lists : [])
      if (label === conversation || !list.items) list.generation = -1;
  }
}

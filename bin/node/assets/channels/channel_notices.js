// A channel's notices, such as "Ann added Bob". They have no frames of their own, so those of the open channel are
// loaded again after each frame that may have caused one.

import { followedByEvents } from '../connection/known_index.js';

/** Nodes record no changes of members in larger channels. */
const NOTICED_MEMBERS_MAX = 100;
/** Channels whose notices are cached. */
export const CACHED_CHANNELS_MAX = 100;
const RELOAD_MS = 200;

/** @typedef {{after: number, time: string, by: string, change: string, user?: string, name?: string}} Notice */

export class ChannelNotices {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By label, least recently loaded first. @type {Map<string, {items: Notice[], isCurrent: boolean}>} */
    this.cache = new Map();
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
  }

  /** @param {string} label */
  of(label) {
    return this.cache.get(label)?.items ?? [];
  }

  /** @param {string | null} label */
  async open(label) {
    if (label?.startsWith('#') && !this.cache.get(label)?.isCurrent) await this.load(label);
  }

  /** @param {string} label */
  async load(label) {
    const entry = { items: this.of(label), isCurrent: true };
    this.cache.delete(label);
    this.cache.set(label, entry);
    if (this.cache.size > CACHED_CHANNELS_MAX) this.cache.delete(this.cache.keys().next().value ?? '');
    try {
      // Each HTTP request makes opening a channel a tenth slower.
      const how = { ...followedByEvents(this.app), by_socket: true };
      entry.items = (await this.app.api.get(`/v1/channels/${encodeURIComponent(label.slice(1))}/notices`, how)).items;
      if (this.app.store.conversations.get(label)?.is_loaded) this.app.tell();
    } catch {
      // The conversation works without notices.
      entry.isCurrent = false;
    }
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const { app } = this;
    if (frame.type === 'discarded' || frame.type === 'renamed') this.cache.delete(frame.conversation);
    for (const [label, entry] of this.cache) {
      if (!this.affects(frame, label)) continue;
      entry.isCurrent = false;
      if (label !== app.route.label) continue;
      this.timer ??= setTimeout(() => {
        this.timer = undefined;
        if (app.screen === 'main' && !app.closed.has(app.route.label ?? '')) this.open(app.route.label);
      }, RELOAD_MS);
    }
  }

  /**
   * @param {import('../../types/frames.js').Frame} frame
   * @param {string} label
   */
  affects({ type, conversation, channel }, label) {
    const isSmall = () => (this.app.channels.get(label)?.members ?? 0) <= NOTICED_MEMBERS_MAX;
    switch (type) {
      case 'channel':
        return `#${channel.name}` === label;
      case 'expired':
        return conversation === label;
      case 'member':
      case 'members':
        return conversation === label && isSmall();
      // A new account joins its first channels without a `member` frame. Large teams get digests instead, after which
      // all their pages must not reload at once.
      case 'person':
        return isSmall();
      default:
        return type === 'resync';
    }
  }
}

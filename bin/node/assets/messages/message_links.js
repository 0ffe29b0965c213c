// Links to this team's messages, and their previews. Each reader loads a preview with their own permissions.

import { isPassing } from '../api.js';
import { invalidatedBy } from './invalidation.js';
import { messagePath, routeOf } from '../route.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('../formatting/rich.js').RichNode} RichNode */

export const PREVIEWS_PER_MESSAGE_MAX = 3;
/** Previews in the open conversation. Further links have none. */
export const PREVIEWS_MAX = 100;

/**
 * Returns the origin for links to this team. If the page's own node is down, it names the one in use.
 * @param {App} app
 */
export function teamOrigin({ nodes, live, pulse }) {
  const own = pulse.cluster?.nodes.find((/** @type {any} */ node) => nodes.reach(node.client) === nodes.own);
  return (own && live.node) || nodes.own;
}

/**
 * @param {App} app
 * @param {string} id
 */
export function messageLink(app, id) {
  return `${teamOrigin(app)}/${messagePath(id)}`;
}

/**
 * Returns the fragment of a URL that leads to a message or conversation on any node, or else null.
 * @param {App} app
 * @param {string} url
 */
export function ownFragment({ nodes }, url) {
  if (!nodes.urls.includes(nodes.reach(url) ?? '')) return null;
  const { pathname, hash } = new URL(url);
  const { message, label } = routeOf(hash);
  return pathname === '/' && (message || label) ? hash : null;
}

export class MessagePreviews {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    /** By id; `message` is null while it loads, and if the user cannot read it. @type {Map<string, {message: any}>} */
    this.cache = new Map();
    /** @type {string | null} */
    this.label = null;
  }

  /**
   * Returns the readable messages that a message links to, as far as they are loaded.
   * @param {{text?: string | null, rich?: RichNode[]} | null} message
   * @returns {any[]}
   */
  of(message) {
    if (!message?.rich || !message.text?.includes('#/m/')) return [];
    const ids = [...new Set(this.linkedIds(message.rich))].slice(0, PREVIEWS_PER_MESSAGE_MAX);
    return ids.map((id) => this.get(id)).filter((linked) => linked && !linked.deleted);
  }

  /**
   * @param {RichNode[]} nodes
   * @returns {string[]}
   */
  linkedIds(nodes) {
    return nodes.flatMap(({ type, value = '', children = [] }) =>
      type === 'link' ? (routeOf(ownFragment(this.app, value) ?? '').message ?? []) : this.linkedIds(children),
    );
  }

  /** @param {string} id */
  get(id) {
    if (!this.cache.has(id) && this.cache.size < PREVIEWS_MAX) {
      const entry = { message: null };
      this.cache.set(id, entry);
      this.app.get(`/v1/messages/${id}`).then(
        (message) => {
          entry.message = message;
          this.app.tell();
        },
        () => {},
      );
    }
    return this.cache.get(id)?.message;
  }

  /** Reloads the previews from channels that the user has not joined, which send no events. */
  async refreshUnjoined() {
    const { app } = this;
    const unjoined = [...this.cache].filter(
      ([, { message }]) => message && !app.store.conversations.get(message.conversation)?.is_member,
    );
    for (const [id, entry] of unjoined) {
      entry.message = await app.get(`/v1/messages/${id}`).catch((error) => (isPassing(error) ? entry.message : null));
      app.tell();
    }
  }

  /** Each conversation starts without previews, so that the limit is its own. */
  navigated() {
    if (this.label !== this.app.route.label) this.cache.clear();
    this.label = this.app.route.label;
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const me = this.app.store.me?.name;
    if (frame.type === 'resync' || frame.type === 'renamed' || (frame.type === 'member' && frame.user === me))
      this.cache.clear();
    const isInvalid = invalidatedBy(frame, me);
    for (const [id, { message }] of isInvalid ? this.cache : [])
      if (isInvalid?.(message ?? { id })) this.cache.delete(id);
  }
}

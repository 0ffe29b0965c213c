// Fetches the syntax highlighting of messages, one at a time, and remembers the latest results.

/** @typedef {{text: string, class?: string}} Token */

const CACHED_MAX = 100;

export class Highlights {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By message id. @type {Map<string, {text: string, blocks: Promise<Token[][]>}>} */
    this.cached = new Map();
    /** The last request. Waiting for it keeps a page full of code within the rate limit. @type {Promise<unknown>} */
    this.last = Promise.resolve();
  }

  /**
   * Returns the tokens of each code block. After a failure there are none, and the code stays uncoloured.
   * @param {{id: string, text: string}} message
   * @returns {Promise<Token[][]>}
   */
  of({ id, text }) {
    const known = this.cached.get(id);
    if (known?.text === text) return known.blocks;
    const blocks = this.last
      .then(() => this.fetch(id))
      .catch(() => {
        this.cached.delete(id);
        return [];
      });
    this.last = blocks;
    this.cached.set(id, { text, blocks });
    if (this.cached.size > CACHED_MAX) this.cached.delete(this.cached.keys().next().value ?? id);
    return blocks;
  }

  /** @param {string} id */
  async fetch(id) {
    /** @type {{items: {tokens: Token[]}[]}} */
    const { items } = await this.app.get(`/v1/messages/${id}/highlights`);
    return items.map(({ tokens }) => tokens);
  }
}

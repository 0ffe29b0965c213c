// The team's slash commands: which exist, and running one.

import { ApiError } from '../api.js';
import { wellFormed } from '../text.js';

/** @typedef {{name: string, bot: string, description?: string}} Command */
/** @typedef {{name: string, text: string}} Invocation */
/** @typedef {{posted: boolean, id?: string, text?: string, rich?: import('../formatting/rich.js').RichNode[], cards?: import('../integrations/cards.js').Card[]}} Reply */

const INVOCATION = /^\/([\p{L}\p{N}][\p{L}\p{M}\p{N}._-]*)(?:\s+|$|(?=@))/u;
/** Longer than a node waits for the receiver. */
const RUN_TIMEOUT_MS = 20_000;

/**
 * Splits a text that has the form of a command. The name may not be registered.
 * @param {string} text
 * @returns {Invocation | null}
 */
export function parseInvocation(text) {
  const match = INVOCATION.exec(text);
  return match && { name: match[1].toLowerCase(), text: text.slice(match[0].length).trimEnd() };
}

export class SlashCommands {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Null until the first load. @type {Command[] | null} */
    this.known = null;
    /** @type {Promise<void> | null} */
    this.loading = null;
  }

  /** Reloads the list. Concurrent callers share one request. Guests have only built-in commands. */
  load() {
    if (this.app.team?.is_guest) return Promise.resolve(void (this.known = []));
    this.loading ??= this.app
      .get('/v1/commands')
      .then(({ items }) => void (this.known = items))
      .finally(() => (this.loading = null));
    return this.loading;
  }

  /** @param {string} prefix */
  matching(prefix) {
    return (this.known ?? []).filter(({ name }) => name.startsWith(prefix));
  }

  /**
   * Whether a command is registered. An unknown name reloads the list, so that the arguments of a new command are
   * not posted as a message. Throws if the list has never been loaded and cannot be.
   * @param {string} name
   */
  async exists(name) {
    const isKnown = () => this.matching(name).some((command) => command.name === name);
    if (isKnown()) return true;
    // Without a connection, the last list decides at once.
    if (this.known !== null && !this.app.is_connected) return false;
    await this.load().catch((error) => {
      if (this.known === null) throw error;
    });
    return isKnown();
  }

  /**
   * Runs a command with a single request. It is never retried, because the receiver may have acted on it.
   * @param {string} to
   * @param {Invocation} invocation
   * @returns {Promise<Reply>}
   */
  async run(to, { name, text }) {
    const { api, ids, nodes } = this.app;
    const body = { to, text: wellFormed(text) };
    // A request on a socket that closes is repeated over HTTP.
    const response = await api.attempt(nodes.current, 'POST', `/v1/commands/${name}`, body, ids.next(), {
      try_ms: RUN_TIMEOUT_MS,
      by_socket: false,
    });
    if (!(response instanceof ApiError)) return response.json;
    if (response.code === 'no_such_command') this.known = (this.known ?? []).filter((command) => command.name !== name);
    throw response;
  }
}

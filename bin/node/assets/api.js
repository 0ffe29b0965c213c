// HTTP to whichever node answers.
//
// A write carries one request id through all its tries, on all nodes: it takes effect at most once.
// The token is kept in memory alone. It lives ten minutes and is renewed in half that time: by the
// page's cookie where the page came from, by itself anywhere else. The page stays whose it is: a
// cookie that is someone else's by now ends it, and no answer reaches whoever came after.

import { keyOf } from './account/account_key.js';
import { cookieUrl } from './connection/cookie_nodes.js';
import { withRichFormat } from './formatting/rich.js';
import { roundTrip } from './connection/round_trip.js';

const PATIENCE_MS = 20_000;
const TRY_MS = 5_000;
/** Heartbeats show whether a socket's node is alive. If it is only slow, a retry would add to its queue. */
const SOCKET_TRY_MS = 60_000;
const PAUSE_MS = 150;
const PAUSE_MAX_MS = 2_000;
const RENEW_PAUSE_MS = 5_000;
/** A write of so many characters goes out even if the page is closed; browsers allow few of them. */
const LASTING_MAX = 256;
/** These have status 401, but refuse what the user typed and not the session. */
const WRONG_INPUT = ['bad_credentials', 'second_factor_required', 'second_factor_invalid'];

/**
 * @typedef {object} How
 * @property {boolean} [open] without a token
 * @property {number} [try_ms] how long one node may take
 * @property {Record<string, string>} [headers]
 * @property {boolean} [is_file] the answer is no JSON but bytes
 * @property {AbortSignal} [signal] ends it
 * @property {boolean} [by_socket] whether to use the WebSocket; by default, only a crowded node's is used
 */

/** What a node refused, or that no node answered. */
export class ApiError extends Error {
  /**
   * @param {number} status 0 when no node answered
   * @param {string} code
   * @param {string} [message] in the node's words
   * @param {string} [hint]
   */
  constructor(status, code, message = '', hint = '') {
    super(message);
    this.status = status;
    this.code = code;
    this.hint = hint;
    /** The values in the message. @type {Record<string, string> | undefined} */
    this.details = undefined;
    /** How long the node asks to wait. @type {number | undefined} */
    this.wait_ms = undefined;
  }
}

export class Api {
  /**
   * @param {import('./nodes.js').Nodes} nodes
   * @param {import('./uuid7.js').Clock} clock
   * @param {import('./uuid7.js').Ids} ids
   */
  constructor(nodes, clock, ids) {
    this.nodes = nodes;
    /** The reason why `resume` found no session. @type {ApiError | null} */
    this.resumeRefusal = null;
    this.clock = clock;
    this.ids = ids;
    /** @type {string | null} */
    this.token = null;
    /** The name of the signed-in user, as soon as that is known. @type {string | null} */
    this.user = null;
    /** The account as the last token came with it, and the log's index by then. @type {{name: string, role: string, index: string | null, must_enroll?: boolean} | null} */
    this.who = null;
    /** Counts who has been here: what was asked for one is not told the next. */
    this.session = 0;
    /** The newest log index of any response. */
    this.index = 0;
    /** From when on it is renewed, and when it ends. */
    this.renew_ms = Infinity;
    this.ends_ms = Infinity;
    /** The renewal under way. @type {Promise<void> | null} */
    this.renewing = null;
    /** Set while the page shows a snapshot: requests wait for the session that it is resuming. @type {{promise: Promise<void>, resolve: () => void} | null} */
    this.awaited = null;
    /** Returns the socket to use for requests to a node, if any. @type {import('./socket.js').Live['requestsTo']} */
    this.socketTo = () => null;
    /** Called when the session has ended. */
    this.onEnded = (/** @type {ApiError} */ _refusal) => {};
  }

  get(path, how = {}) {
    return this.call('GET', withRichFormat(path), undefined, how);
  }

  post(path, body) {
    return this.call('POST', path, body);
  }

  /**
   * One request, tried until it is answered for good.
   * @param {string} method
   * @param {string} path
   * @param {object} [body] bytes go out as they are
   * @param {How & {key?: string, patience_ms?: number}} [how]
   * @returns {Promise<any>} the answer's JSON, or null
   */
  async call(method, path, body, how = {}) {
    return (await this.ask(method, path, body, how)).json;
  }

  /** Like `call`, but gives the answer's headers too. */
  async ask(method, path, body, how = {}) {
    const key = method === 'GET' || method === 'HEAD' ? null : (how.key ?? this.ids.next());
    const until = performance.now() + (how.patience_ms ?? roundTrip.extend(PATIENCE_MS));
    const { session } = this;
    let renewed = false;
    for (let tries = 1; ; tries += 1) {
      const node = this.nodes.current;
      const answer = await this.attempt(node, method, path, body, key, how);
      if ((!how.open && session !== this.session) || how.signal?.aborted) throw left();
      if (!(answer instanceof ApiError)) return answer;
      let error = answer;
      if (error.status === 401 && !WRONG_INPUT.includes(error.code) && !how.open) {
        // Either the token ended, or the session did: then its renewal is refused as well.
        if (renewed) throw error;
        renewed = true;
        const failure = await this.renew().then(() => null, (caught) => caught);
        if (failure === null) continue;
        error = failure;
      }
      const again = isPassing(error) && error.code !== 'sso_unavailable' && error.details?.cause !== 'level_held';
      const wait_ms = error.wait_ms ?? Math.min(PAUSE_MS * tries, PAUSE_MAX_MS) * (0.5 + Math.random());
      if (!again || performance.now() + wait_ms > until) throw error;
      // A node that was lost, or can do nothing, is left; one that asks to wait is waited for.
      if (answer.status === 0 || answer.status === 503) this.nodes.leave(node);
      const hurry = error.status === 0 && tries < this.nodes.urls.length;
      if (!hurry) await pause(wait_ms);
    }
  }

  /**
   * One try, at one node.
   * @param {How} [how]
   * @returns {Promise<{json: any, index: string | null, headers: Headers} | ApiError>}
   */
  async attempt(node, method, path, body, key, how = {}) {
    const { open = false, try_ms = TRY_MS, signal } = how;
    if (!open && this.awaited) {
      await Promise.race([this.awaited.promise, pause(try_ms)]);
      if (this.token === null) return new ApiError(504, 'unreachable');
    }
    if (!open && path !== '/v1/token') await this.keepFresh();
    const headers = { 'Holdfast-Timeout-Ms': String(Math.floor(try_ms * 0.9)), ...how.headers };
    if (key !== null) headers['Idempotency-Key'] = key;
    const is_json = body !== undefined && !(body instanceof Blob);
    if (is_json) headers['Content-Type'] = 'application/json';
    if (!open && this.token) headers.Authorization = `Bearer ${this.token}`;
    const written = is_json ? JSON.stringify(body) : body;
    const after = (/** @type {number} */ ms) => (signal ? AbortSignal.any([signal, AbortSignal.timeout(ms)]) : AbortSignal.timeout(ms));
    const socket = open || how.is_file || body instanceof Blob ? null : this.socketTo(node, how.by_socket);
    const withCookie = open && node !== this.nodes.own ? cookieUrl(this.nodes.own, node, path) : null;
    const started = performance.now();
    let answer, json;
    try {
      if (socket) answer = await socket.fetch({ method, path, headers, body }, after(how.try_ms ?? SOCKET_TRY_MS));
      answer ??= await fetch(withCookie ?? node + path, {
        method,
        headers,
        body: written,
        keepalive: key !== null && (written === undefined || (is_json && written.length <= LASTING_MAX)),
        credentials: withCookie ? 'include' : 'same-origin',
        cache: 'no-store',
        signal: after(roundTrip.extend(try_ms)),
      });
      // A write takes longer than a round trip, but is better than no measurement: a reloaded page starts with one.
      const isSample = method === 'GET' || (!roundTrip.isMeasured && !(body instanceof Blob));
      if (isSample && answer.status < 500) roundTrip.responded(performance.now() - started);
      json = how.is_file && answer.ok ? await answer.blob() : parse(await answer.text());
    } catch (error) {
      if (error?.name === 'TimeoutError') roundTrip.timedOut();
      return new ApiError(0, 'unreachable');
    }
    this.clock.hear(answer.headers.get('Holdfast-Time'));
    this.index = Math.max(this.index, Number(answer.headers.get('Holdfast-Index')));
    if (answer.ok) return { json, index: answer.headers.get('Holdfast-Index'), headers: answer.headers };
    const { code = 'unknown', message = '', hint = '', details } = json?.error ?? {};
    const error = Object.assign(new ApiError(answer.status, code, message, hint), { details });
    const after_s = Number(answer.headers.get('Retry-After'));
    if (answer.status === 429 && after_s > 0) error.wait_ms = after_s * 1000;
    return error;
  }

  /**
   * Takes a session that was just opened; its token is changed for one that lives shortly.
   * @param {string} token
   */
  async open(token) {
    this.token = token;
    this.renew_ms = Infinity;
    this.ends_ms = Infinity;
    await this.fromToken();
  }

  /**
   * Goes on with the session that the browser remembers.
   * @returns {Promise<boolean>} whether it remembers one; it throws if no node could say
   */
  async resume() {
    const refusal = await this.fromCookie();
    this.resumeRefusal = refusal;
    if (refusal === null) return true;
    // The page's own node takes it for another's: a proxy between them is at fault, and may be mended.
    if (refusal.code === 'foreign_origin') throw refusal;
    if (refusal.status === 401 || refusal.status === 403) return false;
    throw refusal;
  }

  /** Holds back requests until this user's session is resumed. @param {string} user */
  awaitSession(user) {
    this.user = user;
    let resolve;
    this.awaited = { promise: new Promise((given) => (resolve = given)), resolve };
  }

  stopAwaiting() {
    this.awaited?.resolve();
    this.awaited = null;
  }

  /** Has the token renewed well before it ends; nobody waits for that until it has ended. */
  async keepFresh() {
    if (!this.token || this.clock.now() < this.renew_ms) return;
    const renewed = this.renew().catch(() => {});
    if (this.clock.now() >= this.ends_ms) await renewed;
  }

  /** A new token: asked for once, however many want it. */
  renew() {
    if (this.renewing) return this.renewing;
    const renewing = this.renewNow().finally(() => {
      if (this.renewing === renewing) this.renewing = null;
    });
    this.renewing = renewing;
    return renewing;
  }

  async renewNow() {
    const { session } = this;
    let refusal = await this.fromToken();
    // Nodes that could not say whether the token is good have not refused it.
    if (refusal?.status === 401) refusal = await this.fromCookie();
    if (refusal === null) return;
    if (session === this.session) {
      this.renew_ms = this.clock.now() + RENEW_PAUSE_MS;
      if (refusal.status === 401) this.end(refusal);
    }
    throw refusal;
  }

  /** By the token itself, on any node. @returns {Promise<ApiError | null>} */
  async fromToken() {
    let refusal = new ApiError(401, 'unauthenticated');
    if (!this.token) return refusal;
    const { session } = this;
    for (const _ of this.nodes.urls) {
      const node = this.nodes.current;
      const answer = await this.attempt(node, 'POST', '/v1/token', undefined, this.ids.next());
      if (!(answer instanceof ApiError)) return this.take(answer, session);
      refusal = answer;
      if (answer.status !== 0 && answer.status !== 503) break;
      this.nodes.leave(node);
    }
    return refusal;
  }

  /** By the cookie, on the first node of the page's host that can serve. @returns {Promise<ApiError | null>} */
  async fromCookie() {
    const { nodes, session } = this;
    let first = null;
    for (const node of nodes.urls.filter((url) => url === nodes.own || cookieUrl(nodes.own, url, '/v1/token'))) {
      const answer = await this.attempt(node, 'POST', '/v1/token', undefined, this.ids.next(), { open: true });
      if (!(answer instanceof ApiError)) {
        if (first !== null) nodes.current = node;
        return this.take(answer, session);
      }
      if (answer.status !== 0 && answer.status < 500) return answer;
      first ??= answer;
    }
    return first;
  }

  /** @returns {ApiError | null} */
  take({ json: { user, token, expires, must_enroll }, index }, session) {
    if (session !== this.session) return left();
    // Cookies know no ports, and tabs share them: this one may be of another page's account.
    if (this.user !== null && keyOf(user) !== this.user) {
      return new ApiError(401, 'session_taken');
    }
    this.token = token;
    this.stopAwaiting();
    this.who = user ? { ...user, index, ...(must_enroll && { must_enroll }) } : null;
    const now_ms = this.clock.now();
    this.ends_ms = Date.parse(expires);
    this.renew_ms = now_ms + (this.ends_ms - now_ms) / 2;
    return null;
  }

  end(refusal) {
    this.forget();
    this.onEnded(refusal);
  }

  /** Nobody is here any more. */
  forget() {
    this.token = null;
    this.user = null;
    this.index = 0;
    this.stopAwaiting();
    this.abandonRequests();
  }

  /** Makes the requests in flight fail with `left`, so that their responses are not used. */
  abandonRequests() {
    this.who = null;
    this.session += 1;
    this.renewing = null;
  }
}

/** Does it go by, so that one asks again? */
export function isPassing({ status }) {
  return [0, 408, 429, 502, 503, 504].includes(status);
}

function left() {
  return new ApiError(401, 'left');
}

function parse(text) {
  if (text === '') return null;
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

export function pause(time_ms) {
  return new Promise((done) => setTimeout(done, time_ms));
}

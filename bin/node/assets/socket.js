// The live connection: one WebSocket to the node in use, from the cursor on.
//
// When the node dies the next one is asked, and nothing is lost or repeated: the cursor is of the
// log, which is the same everywhere. A node that is silent counts as dead: someone who asks it now
// and then says `silent()`. A socket can be dead while its node lives, after a sleep or in another
// network. A browser is not shown pings, so the node says in frames that it is there, and when it
// will say so again (`alive`). Where that does not come, a new socket is
// tried.

import { roundTrip } from './connection/round_trip.js';
import { SocketRequests } from './connection/socket_requests.js';

const READY_MS = 2_500;
/** The pages of a crowded node queue up at the next one. Giving up early would only repeat their handshakes. */
const CROWDED_READY_MS = 10_000;
const CHECK_MS = 1_000;
/** A sign of life may be late by this part of the time between two. */
const LATE = 0.5;
const JITTER_MS = 80;
const ROUND_PAUSE_MS = 300;
const ROUND_PAUSE_MAX_MS = 3_000;

export class Live {
  /**
   * @param {import('./nodes.js').Nodes} nodes
   * @param {{token: () => string | null, cursor: () => string | null, onFrame: (frame: any) => void,
   *   onState: (state: 'connected' | 'reconnecting') => void, onBack: () => void, onUnopened: (address: string) => void,
   *   onRefused: (error: any) => void}} on
   */
  constructor(nodes, on) {
    this.nodes = nodes;
    this.on = on;
    /** @type {WebSocket | null} */
    this.socket = null;
    this.is_ready = false;
    this.is_stopped = true;
    this.failures = 0;
    this.has_opened = false;
    this.timer = 0;
    this.checks = 0;
    /** By when the node is to be heard again, if it has said so. On the clock that goes on in sleep. */
    this.due_ms = Infinity;
    this.sign_ms = Infinity;
    /** All events up to this cursor have arrived, including coalesced ones. Null if none can be missing. @type {string | null} */
    this.settled = null;
    this.requests = new SocketRequests((frame) => this.send(frame));
  }

  /**
   * The socket's requests, if `node` takes them.
   * @param {string} node
   * @param {boolean} [is_wanted] by default, only a crowded node gets them
   */
  requestsTo(node, is_wanted = this.nodes.is_crowded) {
    return is_wanted && this.node === node ? this.requests : null;
  }

  /** The node that it is connected to. @returns {string | null} */
  get node() {
    return this.is_ready ? this.address : null;
  }

  start() {
    if (!this.is_stopped) return;
    this.is_stopped = false;
    this.failures = 0;
    this.settled = null;
    this.connect();
  }

  stop() {
    this.is_stopped = true;
    clearTimeout(this.timer);
    this.drop();
  }

  /** @returns {boolean} whether it went out */
  send(frame) {
    // A socket that the node has begun to close drops frames, and its `close` event comes later.
    if (!this.is_ready || this.socket?.readyState !== WebSocket.OPEN) return false;
    this.socket.send(JSON.stringify(frame));
    return true;
  }

  /** The node does not answer: go on to the next. */
  silent() {
    if (this.is_stopped) return;
    const { address } = this;
    this.drop();
    this.lost(address);
  }

  /** Tries a new socket if nothing has come for too long. */
  check() {
    if (this.is_ready && Date.now() > this.due_ms) this.renew();
  }

  /** What came so far may have come over a network that is no more. */
  renew() {
    if (this.is_stopped) return;
    const was_ready = this.is_ready;
    this.drop();
    if (was_ready) this.on.onState('reconnecting');
    this.connect();
  }

  heard() {
    // The sign that was due did not come in its time: this machine slept, or was without a network.
    if (Date.now() > this.due_ms) this.on.onBack();
    this.due_ms = Date.now() + roundTrip.extend(this.sign_ms * (1 + LATE));
  }

  connect() {
    const address = this.nodes.current;
    this.address = address;
    this.has_opened = false;
    let socket;
    try {
      socket = new WebSocket(`${address.replace(/^http/, 'ws')}/v1/events?format=rich`);
    } catch {
      // The browser forbids this address: the next may do.
      this.lost(address);
      return;
    }
    this.socket = socket;
    this.timer = setTimeout(() => this.silent(), roundTrip.extend(this.nodes.is_crowded ? CROWDED_READY_MS : READY_MS));
    const isOld = () => this.socket !== socket;
    socket.onopen = () => {
      if (isOld()) return;
      this.has_opened = true;
      const hello = { type: 'hello', token: this.on.token() ?? '', cluster: true, coalesce: true };
      const cursor = this.on.cursor();
      if (cursor !== null) hello.after = cursor;
      if (this.settled !== null) hello.settled = this.settled;
      socket.send(JSON.stringify(hello));
    };
    socket.onmessage = ({ data }) => {
      if (isOld()) return;
      const frame = JSON.parse(data);
      if (frame.type === 'alive') [this.sign_ms, this.nodes.is_crowded] = [frame.next_ms, frame.crowded === true];
      this.heard();
      if (this.requests.receive(frame)) return;
      if (frame.settled !== undefined) this.settled = frame.settled;
      if (frame.type === 'resync') this.settled = frame.cursor;
      if (frame.type === 'error') this.refusal = frame.error;
      else if (frame.type === 'ready') this.ready(frame);
      else this.on.onFrame(frame);
    };
    socket.onclose = () => {
      if (isOld()) return;
      const { refusal } = this;
      this.drop();
      if (refusal?.code === 'cursor_ahead') this.settled = null;
      if (refusal && ['unauthenticated', 'session_ended', 'cursor_ahead', 'role_changed'].includes(refusal.code)) {
        this.on.onState('reconnecting');
        this.on.onRefused(refusal);
      } else {
        this.lost(address);
      }
    };
  }

  ready(frame) {
    clearTimeout(this.timer);
    this.is_ready = true;
    this.failures = 0;
    this.checks = setInterval(() => this.check(), CHECK_MS);
    this.settled ??= frame.cursor;
    this.on.onFrame(frame);
    this.on.onState('connected');
  }

  /** Tries again, without leaving the node. */
  again() {
    if (this.is_stopped || this.socket) return;
    clearTimeout(this.timer);
    this.connect();
  }

  drop() {
    clearTimeout(this.timer);
    clearInterval(this.checks);
    this.sign_ms = Infinity;
    const { socket } = this;
    this.socket = null;
    this.is_ready = false;
    this.refusal = null;
    this.requests.closed();
    socket?.close();
  }

  lost(address) {
    if (this.is_stopped) return;
    this.on.onState('reconnecting');
    if (!this.has_opened) this.on.onUnopened(address);
    this.nodes.leave(address);
    this.failures += 1;
    // Every node is tried once without waiting; then ever more slowly. The jitter keeps the pages of
    // a dead node from coming to the next all at once.
    const rounds = Math.floor(this.failures / this.nodes.urls.length);
    const pause_ms = rounds === 0 ? 0 : Math.min(ROUND_PAUSE_MS * 2 ** (rounds - 1), ROUND_PAUSE_MAX_MS);
    this.timer = setTimeout(() => this.connect(), pause_ms + Math.random() * JITTER_MS);
  }
}

// API requests over the WebSocket. They spare a crowded node a TLS handshake and a second connection for each page.

/** A longer request uses HTTP. It is far below the smallest frame limit that a node can have. */
export const FRAME_CHARS_MAX = 1_024;

/** @typedef {{method: string, path: string, headers: Record<string, string>, body?: object}} Request */

export class SocketRequests {
  /** @param {(frame: object) => void} send */
  constructor(send) {
    this.send = send;
    this.last_id = 0;
    /** @type {Map<number, {resolve: (response: Response | null) => void, reject: (cause: unknown) => void}>} */
    this.pending = new Map();
  }

  /**
   * Resolves to the response, or to null if the request must use HTTP. Like `fetch`, it rejects if the signal
   * aborts.
   * @param {Request} request
   * @param {AbortSignal} signal
   * @returns {Promise<Response | null>}
   */
  async fetch(request, signal) {
    signal.throwIfAborted();
    const id = (this.last_id += 1);
    const frame = { type: 'request', id, ...request };
    if (JSON.stringify(frame).length > FRAME_CHARS_MAX) return null;
    const abort = () => this.pending.get(id)?.reject(signal.reason);
    signal.addEventListener('abort', abort);
    try {
      return await new Promise((resolve, reject) => {
        this.pending.set(id, { resolve, reject });
        this.send(frame);
      });
    } finally {
      this.pending.delete(id);
      signal.removeEventListener('abort', abort);
    }
  }

  /**
   * Returns whether the frame is the result of a request.
   * @param {{type: string, id: number, status?: number, headers?: Record<string, string>, body?: unknown}} frame
   */
  receive({ type, id, status, headers, body }) {
    if (type !== 'response' && type !== 'use_http') return false;
    const text = body === null ? null : JSON.stringify(body);
    this.pending.get(id)?.resolve(type === 'response' ? new Response(text, { status, headers }) : null);
    return true;
  }

  /** Hands the pending requests over to HTTP. Writes keep their idempotency keys, and the node may still be up. */
  closed() {
    for (const { resolve } of this.pending.values()) resolve(null);
  }
}

// API requests over the WebSocket, and the cases in which they fall back to HTTP.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Api } from "../../../bin/node/assets/api.js";
import { FRAME_CHARS_MAX, SocketRequests } from "../../../bin/node/assets/connection/socket_requests.js";

function socket() {
  const frames = [];
  const requests = new SocketRequests((frame) => frames.push(frame));
  const get = (path, signal = new AbortController().signal) =>
    requests.fetch({ method: "GET", path, headers: {} }, signal);
  return { frames, requests, get };
}

test("responses reach their requests in any order", async () => {
  const { frames, requests, get } = socket();
  const [first, second] = [get("/a"), get("/b")];
  assert.equal(requests.receive({ type: "message", id: frames[0].id }), false);
  requests.receive({ type: "response", id: frames[1].id, status: 204, headers: {}, body: null });
  requests.receive({
    type: "response",
    id: frames[0].id,
    status: 429,
    headers: { "retry-after": "2" },
    body: { error: {} },
  });
  const response = await first;
  assert.deepEqual(
    [response.status, response.headers.get("Retry-After"), await response.json()],
    [429, "2", { error: {} }],
  );
  assert.equal((await second).status, 204);
});

test("a request falls back to HTTP if the node says so or the socket closes", async () => {
  const { frames, requests, get } = socket();
  const [referred, pending] = [get("/a"), get("/b")];
  requests.receive({ type: "use_http", id: frames[0].id });
  assert.equal(await referred, null);
  requests.closed();
  assert.equal(await pending, null);
});

test("a frame above the size limit is not sent", async () => {
  const { frames, get } = socket();
  void get("");
  const longest = "a".repeat(FRAME_CHARS_MAX - JSON.stringify(frames[0]).length);
  void get(longest);
  assert.equal(await get(`${longest}a`), null);
  assert.deepEqual(
    frames.map(({ path }) => path),
    ["", longest],
  );
});

test("an aborted request is rejected and its late response ignored", async () => {
  const { frames, requests, get } = socket();
  const controller = new AbortController();
  const request = get("/a", controller.signal);
  controller.abort();
  await assert.rejects(request, { name: "AbortError" });
  assert.equal(requests.pending.size, 0);
  assert.equal(requests.receive({ type: "response", id: frames[0].id, status: 200, headers: {}, body: {} }), true);
});

test("a slow socket is waited for longer than HTTP, unless the caller sets a timeout", async (t) => {
  const timeouts = t.mock.method(AbortSignal, "timeout");
  // The limits grow with the measured round trip, which a stopped clock keeps at 0.
  t.mock.method(performance, "now", () => 0);
  t.mock.method(globalThis, "fetch", async () => new Response("{}"));
  const api = new Api({}, { hear() {} }, {});
  api.socketTo = () => ({ fetch: async () => null });
  await api.attempt("https://node", "GET", "/v1/me", undefined, null);
  await api.attempt("https://node", "GET", "/v1/cluster", undefined, null, { try_ms: 700 });
  assert.deepEqual(
    timeouts.mock.calls.map((call) => call.arguments[0]),
    [60_000, 5_000, 700, 700],
  );
});

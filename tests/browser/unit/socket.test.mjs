// The live connection: a socket that is dead, or cannot be, is followed by another.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";

import { Nodes } from "../../../bin/node/assets/nodes.js";
import { Live } from "../../../bin/node/assets/socket.js";

const URLS = ["https://127.0.0.1:1", "https://127.0.0.1:2"];
const original = globalThis.WebSocket;
afterEach(() => (globalThis.WebSocket = original));

/** A page whose sockets do what the test says, or cannot be made for some addresses. */
function page(context, forbidden = []) {
  context.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  const seen = { sockets: [], states: [], frames: [], unopened: [], backs: 0 };
  globalThis.WebSocket = class {
    static OPEN = 1;
    static CLOSING = 2;
    constructor(url) {
      if (forbidden.some((one) => url.startsWith(one))) throw new Error("SecurityError");
      this.url = url;
      seen.sockets.push(this);
    }
    send(text) {
      this.hello ??= JSON.parse(text);
    }
    close() {}
    say(frame) {
      this.onmessage({ data: JSON.stringify(frame) });
    }
  };
  const live = new Live(new Nodes(URLS[0], URLS), {
    token: () => "token",
    cursor: () => null,
    onFrame: (frame) => seen.frames.push(frame.type),
    onState: (state) => seen.states.push(state),
    onBack: () => (seen.backs += 1),
    onUnopened: (address) => seen.unopened.push(address),
    onRefused: () => assert.fail("nothing is refused"),
  });
  live.start();
  const greet = (socket) => {
    socket.readyState = WebSocket.OPEN;
    socket.onopen();
    socket.say({ type: "ready", cursor: "1" });
  };
  return { live, seen, greet, tick: (ms) => context.mock.timers.tick(ms) };
}

test("nothing is sent on a socket that is closing", (context) => {
  const { live, seen, greet } = page(context);
  greet(seen.sockets[0]);
  assert.equal(live.send({ type: "typing" }), true);
  seen.sockets[0].readyState = WebSocket.CLOSING;
  assert.equal(live.send({ type: "typing" }), false);
});

test("a heartbeat passes on its cursor and reports a crowded node", (context) => {
  const { live, seen, greet } = page(context);
  greet(seen.sockets[0]);
  seen.sockets[0].say({ type: "alive", cursor: "7", next_ms: 10_000, crowded: true });
  assert.deepEqual([seen.frames, live.nodes.is_crowded], [["ready", "alive"], true]);
  seen.sockets[0].say({ type: "alive", cursor: "7", next_ms: 5_000 });
  assert.deepEqual([seen.frames.length, live.nodes.is_crowded], [3, false]);
});

test("where the promised sign of life does not come, a new socket is tried", (context) => {
  const { seen, greet, tick } = page(context);
  greet(seen.sockets[0]);
  seen.sockets[0].say({ type: "alive", cursor: "7", next_ms: 5_000 });
  tick(5_000);
  seen.sockets[0].say({ type: "alive", cursor: "7", next_ms: 5_000 });
  tick(7_000);
  assert.equal(seen.sockets.length, 1, "one may be a little late");
  tick(2_000);
  assert.equal(seen.sockets.length, 2);
  assert.deepEqual(seen.states, ["connected", "reconnecting"]);
  tick(2_600);
  tick(100);
  assert.equal(seen.sockets.length, 3);
  assert.ok(seen.sockets[2].url.includes(":2/"), "and then another node");
  assert.deepEqual(seen.frames, ["ready", "alive", "alive"]);
  assert.equal(seen.backs, 0);
  greet(seen.sockets[2]);
  assert.equal(seen.backs, 1, "whoever looks may have slept");
});

test("a node that promises no sign of life is not missed", (context) => {
  const { seen, greet, tick } = page(context);
  greet(seen.sockets[0]);
  tick(600_000);
  assert.equal(seen.sockets.length, 1);
});

test("after a sleep, and in another network, nobody waits", (context) => {
  const { live, seen, greet, tick } = page(context);
  greet(seen.sockets[0]);
  seen.sockets[0].say({ type: "alive", cursor: "7", next_ms: 5_000 });
  live.check();
  assert.equal(seen.sockets.length, 1);
  live.renew();
  assert.equal(seen.sockets.length, 2);
  greet(seen.sockets[1]);
  tick(60_000);
  assert.deepEqual(seen.states, ["connected", "reconnecting", "connected"]);
  live.stop();
  live.renew();
  assert.equal(seen.sockets.length, 2, "unless they have left");
});

test("an address that the browser forbids does not end the trying", (context) => {
  const { seen, tick } = page(context, ["wss://127.0.0.1:1"]);
  assert.equal(seen.sockets.length, 0);
  tick(100);
  assert.equal(seen.sockets.length, 1);
  assert.ok(seen.sockets[0].url.includes(":2/"));
});

test("a socket that never opened is told from one that was lost", (context) => {
  const { seen, greet, tick } = page(context);
  greet(seen.sockets[0]);
  seen.sockets[0].onclose();
  tick(100);
  assert.deepEqual(seen.unopened, []);
  seen.sockets[1].onclose();
  assert.deepEqual(seen.unopened, [URLS[1]]);
});

test("a new socket resumes coalesced events from the last settled cursor", (context) => {
  const { live, seen, greet } = page(context);
  const reconnect = () => {
    live.renew();
    greet(seen.sockets.at(-1));
    return seen.sockets.at(-1).hello.settled;
  };
  greet(seen.sockets[0]);
  assert.deepEqual(seen.sockets[0].hello, { type: "hello", token: "token", cluster: true, coalesce: true });
  seen.sockets[0].say({ type: "message", cursor: "9" });
  assert.equal(reconnect(), "1");
  seen.sockets[1].say({ type: "people", settled: "7" });
  assert.equal(reconnect(), "7");
  seen.sockets[2].say({ type: "resync", cursor: "12" });
  assert.equal(reconnect(), "12");
});

// The conditions and limits of ringing, with a fake clock. The `ringing` scenario has the devices and the network.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Kept } from "../../../bin/node/assets/kept.js";
import { factsOf } from "../../../bin/node/assets/notifications/notify_facts.js";
import { notifyReason } from "../../../bin/node/assets/notifications/notify_rule.js";
import { RING_MS, RING_WINDOW_MS, RUNG_MAX, Ringing } from "../../../bin/node/assets/calls/ringing.js";
import { Store } from "../../../bin/node/assets/store.js";

const ROOM = `https://meet.test/${"0f".repeat(16)}`;

function start({ mock }) {
  mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const listeners = new Set();
  const app = {
    screen: "main",
    store: Object.assign(new Store(), { me: { name: "ann" } }),
    channels: new Map([["#group-1", { people: ["ben", "cleo"] }]]),
    team: { call_url: "https://meet.test/{room}" },
    clock: { now: () => Date.now() },
    attention: { isIdle: false },
    notices: { isPaused: () => false },
    get: async () => ({ items: {} }),
    onFrame: (listener) => (listeners.add(listener), () => listeners.delete(listener)),
    watch: () => () => {},
    tell() {},
  };
  app.kept = new Kept(app);
  const ringing = new Ringing(app);
  let lastId = 0;
  const message = (more) => ({
    id: String((lastId += 1)),
    conversation: "@ben",
    seq: lastId,
    author: "ben",
    time: new Date().toISOString(),
    rich: [{ type: "paragraph", children: [{ type: "link", text: ROOM, value: ROOM }] }],
    ...more,
  });
  const rings = async (call) => ringing.mayRing(call) && ringing.ring(call);
  return { app, ringing, listeners, message, rings };
}

test("only a person's new message in a DM or group DM rings", async (context) => {
  const { app, message, rings } = start(context);
  const labelled = [{ type: "link", value: ROOM, children: [{ type: "text", text: "minutes" }] }];
  const others = [
    { bot: true },
    { imported: true },
    { edited: true },
    { thread_only: true },
    { deleted: true },
    { author: "ann" },
    { conversation: "#ops", mentions: ["ann"] },
    { rich: labelled },
  ];
  for (const more of others) assert.equal(await rings(message(more)), false, JSON.stringify(more));
  app.store.conversation("@ben").read_upto = 99;
  assert.ok(await rings(message()), "an open conversation has marked it as read");
  assert.ok(await rings(message({ conversation: "#group-1" })));
});

test("a pause and a muted DM silence a caller, also in a group", async (context) => {
  const { app, message, rings } = start(context);
  app.store.conversation("@ben").id = "7";
  app.kept.told({ key: "notify:7", value: "none" });
  for (const conversation of ["@ben", "#group-1"]) assert.equal(await rings(message({ conversation })), false);
  assert.ok(await rings(message({ conversation: "#group-1", author: "cleo" })));
  app.notices.isPaused = () => true;
  assert.equal(await rings(message({ conversation: "#group-1", author: "cleo" })), false);
});

test("a call rings once, until it is 45 seconds old", async (context) => {
  const { ringing, listeners, message, rings } = start(context);
  const [call, late] = [message(), message()];
  context.mock.timers.tick(RING_MS - 2);
  assert.deepEqual([await rings(call), await rings(call)], [true, false]);
  context.mock.timers.tick(1);
  assert.equal(ringing.call.message, call);
  context.mock.timers.tick(1);
  assert.deepEqual([ringing.call, await rings(late), listeners.size], [null, false, 0]);
});

test("a call rings on after a later one has been answered", async (context) => {
  const { ringing, listeners, message, rings } = start(context);
  const [first, second] = [message(), message({ author: "cleo", conversation: "@cleo" })];
  assert.deepEqual([await rings(first), await rings(second), ringing.call.message], [true, true, second]);
  for (const listener of [...listeners]) listener({ type: "preference", key: "call-answered", value: second.id });
  assert.equal(ringing.call.message, first);
});

test("a clock that stood still during sleep is corrected before a call rings", async (context) => {
  const { app, listeners, message, rings } = start(context);
  app.get = async () => (context.mock.timers.tick(RING_MS), { items: {} });
  assert.deepEqual([await rings(message()), listeners.size], [false, 0]);
});

test("a caller rings three times in ten minutes, and the memory of calls is limited", async (context) => {
  const { ringing, message, rings } = start(context);
  assert.deepEqual(await Promise.all([1, 2, 3, 4].map(() => rings(message()))), [true, true, true, false]);
  context.mock.timers.tick(RING_WINDOW_MS - 1);
  assert.equal(await rings(message()), false);
  context.mock.timers.tick(1);
  assert.ok(await rings(message()));
  for (let number = 0; number < RUNG_MAX; number += 1) assert.ok(await rings(message({ author: `user-${number}` })));
  assert.equal(ringing.rung.length, RUNG_MAX);
});

test("@here notifies only a user who is online, unless they are also named", (context) => {
  const { app, message } = start(context);
  const reasons = () =>
    [["all"], ["all", "ann"]].map((mentions) =>
      notifyReason(factsOf(app, message({ conversation: "#ops", mentions, groups: ["here"] }))),
    );
  assert.deepEqual(reasons(), ["mention", "mention"]);
  app.attention.isIdle = true;
  assert.deepEqual(reasons(), [null, "mention"]);
});

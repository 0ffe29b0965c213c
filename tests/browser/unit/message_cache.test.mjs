// Every view shows the same copy of a message, and a late response undoes no frame.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import { CHANGES_MAX, MessageCache } from "../../../bin/node/assets/messages/message_cache.js";

const message = (seq, more) => ({
  id: String(100 + seq),
  conversation: "#a",
  seq,
  author: "bob",
  time: `2026-01-31T12:00:0${seq}Z`,
  text: "text",
  ...more,
});
const reaction = (user) => ({ type: "reaction", conversation: "#a", seq: 1, user, emoji: "x", given: true });

/** Starts a request, and returns the function that ends it with a page. */
function request(cache) {
  let respond;
  const loaded = cache.loadPage(new Promise((resolve) => (respond = resolve)));
  return async (...items) => (respond({ items }), (await loaded).items);
}

test("all pages share one copy, which every kind of frame changes", async () => {
  const cache = new MessageCache();
  const [[first], [second]] = [await request(cache)(message(1)), await request(cache)(message(1))];
  assert.equal(first, second);
  const frames = [
    { type: "edited", message: message(1, { text: "new" }) },
    reaction("cy"),
    { type: "reactions", conversation: "#a", seq: 1, given: { x: ["dee"] }, removed: {} },
    { type: "pins", conversation: "#a", pins: ["101"] },
    { type: "previews", conversation: "#a", seq: 1, previews: [{ title: "t" }] },
    { type: "message", message: message(2, { thread: 1 }) },
  ];
  for (const frame of frames) cache.receive(frame, "ann");
  const { text, reactions, pinned, previews, replies } = first;
  assert.deepEqual([text, reactions, pinned, previews.length, replies], ["new", { x: ["cy", "dee"] }, true, 1, 1]);
  cache.receive({ type: "deleted", message: message(1, { deleted: true, text: null }) }, "ann");
  assert.deepEqual([first.text, first.reactions], [null, undefined]);
});

test("a response that frames have overtaken undoes none of them, and repeats none", async () => {
  const cache = new MessageCache();
  const [older, newer] = [request(cache), request(cache)];
  for (const frame of [
    reaction("cy"),
    { type: "message", message: message(3, { thread: 1 }) },
    { type: "deleted", message: message(2, { deleted: true, text: null }) },
  ])
    cache.receive(frame, "ann");
  for (const [respond, root] of [
    [older, message(1)],
    [newer, message(1, { reactions: { x: ["cy"] }, replies: 1, last_reply_seq: 3 })],
  ]) {
    const [{ reactions, replies }, { text }] = await respond(root, message(2));
    assert.deepEqual([reactions, replies, text], [{ x: ["cy"] }, 1, null]);
  }
});

test("a response that too many changes have overtaken is outdated", async () => {
  for (const [count, generation] of [
    [CHANGES_MAX, 0],
    [CHANGES_MAX + 1, 1],
  ]) {
    const cache = new MessageCache();
    const respond = request(cache);
    for (let number = 0; number < count; number += 1) cache.receive(reaction("cy"), "ann");
    await respond(message(1));
    assert.equal(cache.generation, generation);
  }
});

test("a message of another channel with the same name is another message", () => {
  const cache = new MessageCache();
  const old = cache.put(message(1));
  cache.put(message(1, { id: "900", text: "other" }));
  assert.deepEqual([old.text, cache.get("#a", 1).text], ["text", "other"]);
});

test("messages that no view holds leave the cache", async () => {
  setFlagsFromString("--expose-gc");
  const cache = new MessageCache();
  const held = cache.put(message(1));
  for (let seq = 2; seq < 1_000; seq += 1) cache.put(message(seq));
  for (let round = 0; round < 100 && cache.conversations.get("#a").size > 10; round += 1) {
    await new Promise(setImmediate);
    runInNewContext("gc")();
  }
  assert.ok(cache.conversations.get("#a").size <= 10);
  assert.equal(cache.get("#a", 1), held);
});

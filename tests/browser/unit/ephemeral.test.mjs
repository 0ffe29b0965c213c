// Ephemeral messages stay in their conversation or thread, within limits.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  EPHEMERAL_MAX,
  EPHEMERAL_PER_PLACE_MAX,
  EphemeralMessages,
} from "../../../bin/node/assets/commands/ephemeral.js";

function received(...frames) {
  const messages = new EphemeralMessages();
  for (const frame of frames) messages.receive(frame, "ann");
  return messages;
}

const ephemeral = (conversation, text, thread) => ({ type: "ephemeral", conversation, text, thread });
const texts = (messages) => messages.map(({ text }) => text);

test("a busy conversation evicts only its own oldest messages", () => {
  const flood = Array.from({ length: 2 * EPHEMERAL_MAX }, (_, index) => ephemeral("#ops", index));
  const messages = received(ephemeral("#ops", "in a thread", 7), ...flood);
  assert.deepEqual(texts(messages.in("#ops")), texts(flood.slice(-EPHEMERAL_PER_PLACE_MAX)));
  assert.deepEqual(texts(messages.in("#ops", 7)), ["in a thread"]);
});

test("the total is limited", () => {
  const flood = Array.from({ length: 2 * EPHEMERAL_MAX }, (_, index) => ephemeral("#ops", index, index + 1));
  assert.deepEqual(texts(received(...flood).all), texts(flood.slice(-EPHEMERAL_MAX)));
});

test("messages follow a rename, and go when the user leaves or the channel is deleted", () => {
  const after = (frame) =>
    received(ephemeral("#ops", "hi"), { conversation: "#ops", ...frame }).all.map(({ conversation }) => conversation);
  assert.deepEqual(after({ type: "renamed", label: "#sre" }), ["#sre"]);
  assert.deepEqual(after({ type: "member", user: "ben", change: "left" }), ["#ops"]);
  assert.deepEqual(after({ type: "member", user: "ann", change: "left" }), []);
  assert.deepEqual(after({ type: "discarded" }), []);
});

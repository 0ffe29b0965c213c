// The limits of a snapshot.

import assert from "node:assert/strict";
import { test } from "node:test";

import { People } from "../../../bin/node/assets/people.js";
import {
  KEPT_CONVERSATIONS_MAX,
  KEPT_MESSAGES_MAX,
  LISTED_MAX,
  takeSnapshot,
} from "../../../bin/node/assets/offline/record.js";
import { Store } from "../../../bin/node/assets/store.js";

const HOUR_MS = 3_600_000;
const NOW_MS = Date.now();

function snapshotOf(labels, policy = {}) {
  const store = new Store();
  store.me = { name: "ann", role: "member" };
  // Message 1 is 51 hours old, and message 51 one hour.
  const messages = Array.from({ length: KEPT_MESSAGES_MAX + 1 }, (_, index) => ({
    seq: index + 1,
    time: new Date(NOW_MS - (KEPT_MESSAGES_MAX + 1 - index) * HOUR_MS).toISOString(),
  }));
  for (const [place, label] of labels.entries())
    Object.assign(store.conversation(label), {
      is_member: true,
      place,
      messages,
      id: label === "#new" ? undefined : label,
    });
  const app = {
    store,
    people: new People(),
    clock: Date,
    route: {},
    channels: new Map(labels.map((label) => [label, {}])),
    histories: { isFollowed: () => true },
    pulse: { cluster: {} },
    team: {},
    kept: {},
  };
  return takeSnapshot(
    app,
    { erase_within: 86_400, session_expires: new Date(NOW_MS + 100 * HOUR_MS).toISOString(), ...policy },
    NOW_MS,
  );
}

test("a snapshot is bounded, and direct messages come first", () => {
  const labels = Array.from({ length: LISTED_MAX + 1 }, (_, index) => (index === 500 ? "@ben" : `#c${index}`));
  const { conversations } = snapshotOf(labels);
  const kept = conversations.filter(({ messages }) => messages);
  assert.deepEqual(
    [conversations.length, kept.length, kept.at(-1).label, kept[0].messages.length, kept[0].more_before],
    [LISTED_MAX, KEPT_CONVERSATIONS_MAX, "@ben", KEPT_MESSAGES_MAX, true],
  );
});

test("it ends with the erasure deadline or the session, and omits messages that expire sooner", () => {
  const hours = (policy) => Math.round((snapshotOf([], policy).expiresMs - NOW_MS) / HOUR_MS);
  assert.deepEqual([hours({}), hours({ session_expires: new Date(NOW_MS + 2 * HOUR_MS).toISOString() })], [24, 2]);
  assert.deepEqual(
    snapshotOf(["@ben"], { retention: 26.5 * 3_600 }).conversations[0].messages.map(({ seq }) => seq),
    [50, 51],
  );
});

test("a channel whose id is not known yet is left out, because its name could pass to another", () => {
  assert.deepEqual(
    snapshotOf(["#new", "#old"]).conversations.map(({ label }) => label),
    ["#old"],
  );
});

// What keeps the page small and its texts readable in a large team.

import assert from "node:assert/strict";
import { test } from "node:test";

import { newConversation } from "../../../bin/node/assets/messages/conversation.js";
import { BATCH_MS, FramePacer, IMMEDIATE_MAX } from "../../../bin/node/assets/connection/frame_pacer.js";
import { inLine } from "../../../bin/node/assets/formatting/rich.js";
import { searchError } from "../../../bin/node/assets/seek.js";
import { Store } from "../../../bin/node/assets/store.js";
import { visible } from "../../../bin/node/assets/text.js";
import { IN_USE_DISTANCE_MAX, MESSAGES_HELD_MAX, trimMessages } from "../../../bin/node/assets/messages/trimming.js";

test("a burst of frames is drawn in one batch", ({ mock }) => {
  mock.timers.enable();
  let draws = 0;
  const pacer = new FramePacer(() => (draws += 1));
  for (let frame = 0; frame < 600; frame += 1) pacer.frame();
  assert.equal(draws, IMMEDIATE_MAX);
  mock.timers.tick(BATCH_MS);
  assert.equal(draws, IMMEDIATE_MAX + 1);
});

test("a slow stream after a burst is drawn at once again", ({ mock }) => {
  mock.timers.enable();
  let draws = 0;
  const pacer = new FramePacer(() => (draws += 1));
  for (const frames of [600, 1]) {
    for (let frame = 0; frame < frames; frame += 1) pacer.frame();
    mock.timers.tick(BATCH_MS);
    // The timers are mocked, but the clock is not: the next batch begins at the latest moment that continues a burst.
    const { burstUntil } = pacer;
    if (frames > 1) mock.method(performance, "now", () => burstUntil);
  }
  const [before, later] = [draws, performance.now() + BATCH_MS];
  mock.method(performance, "now", () => later);
  pacer.frame();
  assert.deepEqual([before, draws], [IMMEDIATE_MAX + 2, IMMEDIATE_MAX + 3]);
});

test("trimming keeps what is in sight, and what is in use within a limit", () => {
  const range = (length, center, ...inUse) => {
    const conversation = {
      ...newConversation("#a"),
      messages: Array.from({ length }, (_, index) => ({ seq: index + 1 })),
    };
    trimMessages(conversation, center, () => inUse);
    return [
      conversation.more_before,
      conversation.messages[0].seq,
      conversation.messages.at(-1).seq,
      conversation.more_after,
    ];
  };
  assert.deepEqual(range(MESSAGES_HELD_MAX), [false, 1, MESSAGES_HELD_MAX, false]);
  assert.deepEqual(range(MESSAGES_HELD_MAX + 1), [true, 52, 251, false]);
  assert.deepEqual(range(3_000, 1, 1 + IN_USE_DISTANCE_MAX), [false, 1, 1 + IN_USE_DISTANCE_MAX, true]);
  assert.deepEqual(range(3_000, 1, 2 + IN_USE_DISTANCE_MAX), [false, 1, 200, true]);
});

test("a page of newer messages does not end the need to reload after missed events", () => {
  const store = new Store();
  const page = (seq) => ({
    items: [{ id: String(seq), conversation: "#a", seq, author: "ben", text: "hi" }],
    more_before: false,
    more_after: false,
  });
  store.history("#a", page(1), "fresh");
  store.missed();
  store.history("#a", page(2), "after", 1);
  assert.equal(store.conversation("#a").is_stale, true);
});

test("a joiner is hidden only where an emoji or a script needs it", () => {
  for (const text of [
    "👩\u200d💻 developers",
    "🏳\ufe0f\u200d🌈",
    "👩🏽\u200d💻",
    "علی\u200cرضا",
    "نامه\u200cها.txt",
    "ශ්\u200dරී",
  ])
    assert.equal(visible(text), text);
  for (const text of ["ad\u200dmin", "👩\u200dx", "\u200cرضا", "علی\u200c\u200cرضا"])
    assert.match(visible(text), /U\+200[CD]/);
});

test("a summary separates lines, and an error has no backticks", () => {
  assert.equal(inLine({ text: "See the PR\n\nPricing page" }), "See the PR · Pricing page");
  assert.doesNotMatch(
    searchError({ code: "search_malformed", message: "`has:foo` is unknown", hint: "use `has:file`" }),
    /`/,
  );
});

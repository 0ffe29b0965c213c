// What advances a read marker, and the pages of a thread.

import assert from "node:assert/strict";
import { test } from "node:test";

import { hasUnreadBefore, seenAfter } from "../../../bin/node/assets/unread/reading.js";
import { ARRIVED_MAX, Thread } from "../../../bin/node/assets/thread.js";

const messages = (...seqs) => seqs.map((seq) => ({ seq, conversation: "#a", thread: 1 }));
const page = (...seqs) => ({ items: messages(...seqs), more_before: false, more_after: false });
const seqs = (thread) => thread.messages.map(({ seq }) => seq);

test("scrolling sees the rows in between, and a jump does not", () => {
  const [before, far] = [
    { from: 1, to: 9 },
    { from: 50, to: 59 },
  ];
  assert.deepEqual(seenAfter(before, far, true), { from: 1, to: 59 });
  assert.deepEqual(seenAfter(before, far, false), far);
  assert.deepEqual(seenAfter(before, { from: 5, to: 12 }, false), { from: 1, to: 12 });
});

test("only an unread message with a row holds the marker", () => {
  const holds = (more, seq) =>
    hasUnreadBefore(
      { messages: messages(20, 30), read_upto: 10, unread: 2, more_before: true, more_after: false, ...more },
      seq,
      (it) => it.seq > 10,
    );
  assert.deepEqual(
    [holds({}, 20), holds({}, 30), holds({ unread: 3 }, 20), holds({ more_after: true }, 20)],
    [false, true, true, true],
  );
  assert.equal(holds({ messages: messages(5, 20), more_after: true, unread: 9 }, 20), false);
});

test("replies that overtake a page or each other are shown once, in order", () => {
  const thread = new Thread({}, "#a", 1);
  for (const reply of messages(4, 9)) thread.add(reply);
  thread.history(page(1, 4), "fresh");
  for (const reply of messages(7, 9)) thread.add(reply);
  assert.deepEqual(seqs(thread), [1, 4, 7, 9]);
});

test("if too many replies overtake a page, the rest is loaded", () => {
  const thread = new Thread({}, "#a", 1);
  for (let seq = 2; seq <= ARRIVED_MAX + 2; seq += 1) thread.add(...messages(seq));
  thread.history(page(1), "fresh");
  assert.deepEqual([seqs(thread), thread.more_after], [[1], true]);
});

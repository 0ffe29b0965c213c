// "Mark unread" when a request fails.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Marks } from "../../../bin/node/assets/marks.js";
import { Store } from "../../../bin/node/assets/store.js";
import { markUnread } from "../../../bin/node/assets/unread/unread.js";

const messages = [1, 2, 3].map((seq) => ({ id: String(seq), conversation: "#a", seq, author: "bob", text: "hello" }));
const succeed = async () => {};
const fail = () => Promise.reject({ status: 503 });

/** An app that has read all messages, and has not sent its read marker yet. */
function appWith({ sendMarker, post }) {
  const store = new Store();
  store.history("#a", { items: messages, more_before: false, more_after: false }, "fresh");
  store.read("#a", 3);
  const marks = new Marks(sendMarker, () => {});
  marks.add("#a", 3);
  return { store, marks, api: { post }, settle() {}, tell() {} };
}

test("a read marker that failed is not retried after the messages were marked as unread", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const sendMarker = context.mock.fn(fail);
  const app = appWith({ sendMarker, post: succeed });
  await markUnread(app, messages[1]);
  context.mock.timers.tick(60_000);
  const { read_upto, unread, is_left } = app.store.conversation("#a");
  assert.deepEqual([sendMarker.mock.callCount(), read_upto, unread, is_left], [1, 1, 2, true]);
});

test("if marking as unread fails, reading goes on", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const app = appWith({ sendMarker: succeed, post: fail });
  await assert.rejects(markUnread(app, messages[1]), { status: 503 });
  const { read_upto, is_left } = app.store.conversation("#a");
  assert.deepEqual([read_upto, is_left], [3, false]);
});

// Merging the outboxes of several tabs, and the order in which they are sent.

import assert from "node:assert/strict";
import { test } from "node:test";

import { OUTBOX_MAX, Outbox } from "../../../bin/node/assets/outbox/outbox.js";
import { removeFromJournal, writeJournal } from "../../../bin/node/assets/outbox/journal.js";
import { fingerprint, fromRecord, merge } from "../../../bin/node/assets/outbox/merge.js";
import { Store } from "../../../bin/node/assets/store.js";

const message = (key, more) =>
  fromRecord({ key, request_id: key, to: "#ops", state: "pending", files: [], position: 0, ...more });
const baseOf = (...messages) => new Map(messages.map((it) => [it.key, fingerprint(it)]));
const keys = (messages) => messages.map(({ key }) => key);

test("new messages follow the stored ones of other tabs", () => {
  const { messages, changed } = merge(
    [message("own")],
    [message("a", { position: 7 }), message("b", { position: 3 })],
    new Map(),
  );
  assert.deepEqual([keys(messages), keys(changed), changed[0].position], [["b", "a", "own"], ["own"], 8]);
});

test("a removal in either tab wins over a change in the other", () => {
  const [base, renamed] = [baseOf(message("a")), message("a", { to: "#new" })];
  assert.deepEqual(merge([renamed], [], base), { messages: [], changed: [], removed: [] });
  assert.deepEqual(merge([], [renamed], base), { messages: [], changed: [], removed: ["a"] });
});

test("if two tabs retry a message under new ids, both use the one that was stored first", () => {
  const [base, own] = [baseOf(message("a")), message("a", { request_id: "second" })];
  assert.deepEqual(merge([own], [message("a")], base).changed, [own]);
  assert.deepEqual(
    [merge([own], [message("a", { request_id: "first" })], base).changed, own.request_id],
    [[], "first"],
  );
});

test("a message waits for a predecessor that it does not name, or that is not ready", () => {
  const store = new Store();
  store.outbox = [message("a"), message("b", { after: "a" }), message("c"), message("d", { to: "#other" })];
  assert.deepEqual(keys(store.take(({ key }) => key !== "a")), ["d"]);
  assert.deepEqual(keys(store.take()), ["a", "b"]);
});

test("a full outbox refuses a message", () => {
  globalThis.addEventListener = () => {};
  const toasts = [];
  const outbox = new Outbox({
    store: new Store(),
    ids: { next: () => crypto.randomUUID() },
    clock: Date,
    pulse: {},
    snapshots: { shown: null },
    channels: new Map(),
    toast: (text) => toasts.push(text),
  });
  outbox.tabs.close();
  const added = Array.from({ length: OUTBOX_MAX + 1 }, () => outbox.add({ to: "#ops", text: "hello" }));
  assert.deepEqual([added.indexOf(false), toasts.length], [OUTBOX_MAX, 1]);
});

test("a failed message is not taken for another with the same text", () => {
  const store = Object.assign(new Store(), { me: { name: "ann" } });
  const failed = { text: "ok", state: "failed", above: 0 };
  store.outbox = [
    message("a", { ...failed, uploads: ["file"] }),
    message("b", { ...failed, reply_to: "7" }),
    message("c", { ...failed, state: "pending" }),
  ];
  store.history("#ops", { items: [{ id: "9", conversation: "#ops", seq: 1, author: "ann", text: "ok" }] }, "fresh");
  assert.deepEqual(keys(store.unsent("#ops")), ["a", "b"]);
  store.failed("c", { code: "request_id_expired" }, false);
  assert.deepEqual(keys(store.unsent("#ops")), ["a", "b", "c"]);
});

test("a message from the journal does not return if another tab has sent it while the database opened", async (t) => {
  const answer = (request) => (setImmediate(() => request.onsuccess()), request);
  const stored = [];
  const store = { index: () => ({ getAll: () => answer({ result: [] }) }), put: (record) => stored.push(record) };
  const transaction = () => Object.defineProperty({ objectStore: () => store }, "oncomplete", { set: setImmediate });
  const journal = {
    getItem: (key) => journal[key],
    setItem: (key, value) => (journal[key] = value),
    removeItem: (key) => delete journal[key],
  };
  Object.assign(globalThis, {
    addEventListener() {},
    localStorage: journal,
    indexedDB: { open: () => answer({ result: { transaction } }) },
  });
  const outbox = Object.assign(new Outbox({ store: new Store(), api: { session: 1 } }), { owner: "ann" });
  t.after(() => outbox.tabs.close());
  for (const key of ["sent", "unsent"]) writeJournal(message(key, { owner: "ann", uploads: ["file"] }));
  outbox.adoptJournal();
  const saved = outbox.save(1);
  removeFromJournal("sent");
  await saved;
  assert.deepEqual([keys(outbox.messages), keys(stored)], [["unsent"], ["unsent"]]);
});

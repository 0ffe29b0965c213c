// Collapsed threads in the store, followed threads, presence subscriptions and finding people.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Followed } from "../../../bin/node/assets/threads/followed.js";
import { NOTES_MAX, notesAfter } from "../../../bin/node/assets/notifications/not_notified.js";
import { matchesPerson } from "../../../bin/node/assets/people/people_search.js";
import { Presence, WATCHED_MAX } from "../../../bin/node/assets/people/presence.js";
import { Store } from "../../../bin/node/assets/store.js";
import { totals } from "../../../bin/node/assets/unread/unread.js";

const LABEL = "#general";
const message = (seq, more = {}) => ({
  id: String(100 + seq),
  conversation: LABEL,
  seq,
  author: "bob",
  time: new Date(Date.UTC(2026, 0, 31, 12, seq)).toISOString(),
  text: "text",
  ...more,
});
const reply = (seq, more = {}) => message(seq, { thread: 1, thread_only: true, thread_author: "cy", ...more });
const frame = (sent) => ({ type: "message", cursor: sent.id, message: sent });
const seqs = (store) => store.conversation(LABEL).messages.map(({ seq }) => seq);

function storeWith(items, last_seq, more_before = false) {
  const store = new Store();
  store.me = { name: "ann", role: "member" };
  store.setConversations([
    {
      conversation: LABEL,
      unread: 3,
      unread_collapsed: 0,
      mentions: 1,
      mentions_collapsed: 0,
      read_upto: items.at(-1).seq,
      last: reply(last_seq),
    },
  ]);
  store.history(LABEL, { items, more_before, more_after: false, last_seq }, "fresh");
  return store;
}

function appWith(store, get) {
  return { store, get, tell() {}, route: { label: LABEL }, talk: { thread: null } };
}

test("thread-only replies update their root, and are neither shown nor unread in the conversation", () => {
  const store = storeWith([message(1, { replies: 3, repliers: ["cy", "dee", "bob"] })], 4);
  for (const sent of [reply(5), reply(5), reply(6, { author: "eve" }), message(7)]) store.receive(frame(sent));
  const { unread, mentions, is_stale } = store.conversation(LABEL);
  assert.deepEqual([seqs(store), unread, mentions, is_stale], [[1, 7], 1, 0, false]);
  const { replies, repliers } = store.find(LABEL, 1);
  assert.deepEqual([replies, repliers], [5, ["eve", "bob", "cy"]]);
});

test("replayed replies are not added to a root that counts them already", () => {
  const store = storeWith([message(1)], 1);
  const root = message(2, { replies: 3, last_reply: message(5).time, last_reply_seq: 5 });
  for (const sent of [root, ...[3, 4, 5, 6].map((seq) => reply(seq, { thread: 2 }))]) store.receive(frame(sent));
  assert.equal(store.find(LABEL, 2).replies, 4);
});

test("replies with an equal time are each counted once", () => {
  const { time } = message(5);
  for (const root of [message(1), message(1, { replies: 1, last_reply: time, last_reply_seq: 4 })]) {
    const [store, before] = [storeWith([root], 4), root.replies ?? 0];
    for (const seq of [5, 6, 6]) store.receive(frame(reply(seq, { time })));
    assert.equal(store.find(LABEL, 1).replies, before + 2);
  }
});

test("a missed message is noticed among thread-only replies", () => {
  const store = storeWith([message(1)], 4);
  store.receive(frame(reply(6)));
  assert.ok(store.conversation(LABEL).is_stale);
});

test("an older page is accepted only if it was requested from the first loaded message", () => {
  const store = storeWith([message(50)], 60, true);
  const page = { items: [message(10)], more_before: false, more_after: true, last_seq: 60 };
  store.history(LABEL, page, "before", 30);
  assert.deepEqual(seqs(store), [50]);
  store.history(LABEL, page, "before", 50);
  assert.deepEqual(seqs(store), [10, 50]);
});

test("a reply that returns before its acknowledgement is shown once", () => {
  const store = storeWith([message(1)], 4);
  for (const id of ["a", "b"]) store.enqueue(LABEL, "text", id, 0, "101", [], true);
  store.take();
  const own = frame(reply(5, { author: "ann", reply_to: "101" }));
  store.receive(own);
  store.receive(own);
  assert.deepEqual(
    store.unsent(LABEL).map(({ request_id }) => request_id),
    ["b"],
  );
});

test("a reply that arrives while the followed threads load is counted once", async () => {
  const listed = { id: "101", conversation: LABEL, seq: 1, unread: 1, mentions: 0, read_upto: 4, last_seq: 5 };
  const followed = new Followed(
    appWith(storeWith([message(1)], 4), async () => {
      for (const sent of [reply(5), reply(6, { mentions: ["bob"] })]) followed.receive(frame(sent));
      return { items: [listed], next: null };
    }),
  );
  followed.start();
  await followed.loaded;
  assert.equal(followed.get(LABEL, 1).unread, 2);
});

test("only a reply that concerns the user reloads the followed threads", async () => {
  let requests = 0;
  const followed = new Followed(
    appWith(storeWith([message(1)], 4), async () => ((requests += 1), { items: [], next: null })),
  );
  followed.start();
  await followed.loaded;
  for (const [sent, expected] of [
    [reply(5), 1],
    [reply(6, { thread_author: "ann" }), 2],
    [reply(7, { mentions: ["ann"] }), 3],
    [reply(8, { thread_mentions: ["ann"] }), 4],
  ]) {
    followed.receive(frame(sent));
    await followed.loaded;
    assert.equal(requests, expected);
  }
});

test("presence watches at most the limit, and subscribes again on a new socket", () => {
  const sent = [];
  const app = { ...appWith(new Store()), live: { send: (one) => sent.push(one) } };
  app.presence = new Presence(app);
  app.presence.watch(Array.from({ length: WATCHED_MAX + 1 }, (_, index) => `user-${index}`));
  const watches = () => sent.filter(({ type }) => type === "watch").map(({ users }) => users.length);
  app.presence.sync();
  app.presence.sync();
  assert.deepEqual(watches(), [WATCHED_MAX]);
  app.presence.receive({ type: "ready" });
  app.presence.sync();
  assert.deepEqual(watches(), [WATCHED_MAX, WATCHED_MAX]);
});

test("only the latest people who were not notified are listed", () => {
  const names = Array.from({ length: NOTES_MAX + 1 }, (_, index) => `user-${index}`);
  const notes = notesAfter([], { type: "sent", message: message(1), not_notified: names });
  assert.deepEqual(
    notes.map(({ name }) => name),
    names.slice(1),
  );
});

test("people are found by any word of their name, in any script", () => {
  const finds = (display_name, query) => matchesPerson({ name: "u1", display_name }, query);
  for (const [name, query] of [
    ["Zoë Müller", "mull"],
    ["Борис Петров", "пет"],
    ["李小龙", "小龙"],
    ["김민수", "민수"],
    ["Anne-Marie", "mar"],
    ["Ann", "u"],
  ]) {
    assert.ok(finds(name, query), `${query} finds ${name}`);
  }
  assert.ok(!finds("Joanna", "ann"));
});

test("expired messages are loaded again, and an erased root keeps the way into its thread", () => {
  const store = storeWith([message(1, { replies: 3 })], 4);
  store.receive({ type: "account", cursor: "200", user: "bob", erased: true });
  assert.deepEqual([store.find(LABEL, 1).text, store.find(LABEL, 1).replies], [null, 3]);
  store.receive({ type: "expired", cursor: "201", conversation: LABEL, upto: 1 });
  assert.ok(store.conversation(LABEL).is_stale);
});

test("a direct reply counts once, whether or not it is thread-only", () => {
  for (const thread_only of [true, false]) {
    const store = new Store();
    store.me = { name: "ann", role: "member" };
    store.receive(frame(reply(2, { conversation: "@bob", thread_only })));
    const threads = new Map([["@bob/1", { conversation: "@bob", seq: 1, unread: 1, mentions: 0, read_upto: 1 }]]);
    assert.equal(totals({ store, followed: { threads }, kept: { isQuiet: () => false } }).urgent, 1);
  }
});

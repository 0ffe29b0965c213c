// Search results stay current: nothing that was edited, deleted or withdrawn remains readable.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  HITS_MAX,
  INVALIDATIONS_MAX,
  POLL_MS,
  REFRESH_MS,
  SearchResults,
} from "../../../bin/node/assets/search/search_results.js";

const settled = () => new Promise(setImmediate);
const hit = (seq, conversation = "#joined", author = "bob") => ({ id: String(seq), seq, conversation, author });
const deleted = (id) => ({ type: "deleted", message: { id } });

/** Starts a search on a mock node. The node reads its `messages` when a request arrives, and responds later. */
function search(context, messages) {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const node = { messages, error: null, requests: 0, listener: null };
  const app = {
    store: { me: { name: "ann" }, conversations: new Map([["#joined", { is_member: true }]]) },
    people: { hear() {} },
    onFrame: (listener) => ((node.listener = listener), () => (node.listener = null)),
    async get(path) {
      node.requests += 1;
      if (node.error) throw node.error;
      const query = new URLSearchParams(path.split("?")[1]);
      const rest = node.messages.filter(({ seq }) => seq < Number(query.get("next") ?? Infinity));
      const items = rest.slice(0, Number(query.get("limit")));
      return { items, next: rest.length > items.length ? items.at(-1).id : null };
    },
  };
  const results = new SearchResults(app, "word", () => {});
  const after = (ms) => (context.mock.timers.tick(ms), settled());
  return { node, results, after, seqs: () => results.hits.map(({ seq }) => seq) };
}

const FRAMES = [
  [deleted("2"), [3, 1]],
  [{ type: "edited", message: { id: "3" } }, [2, 1]],
  [{ type: "expired", conversation: "#joined", upto: 2 }, [3, 1]],
  [{ type: "member", conversation: "#joined", user: "ann", change: "left" }, [1]],
  [{ type: "member", conversation: "#joined", user: "bob", change: "left" }, [3, 2, 1]],
  [{ type: "channel_deleted", conversation: "#other" }, [3, 2]],
  [{ type: "account", user: "cy", deleted: true, erased: true }, [2, 1]],
];
for (const [frame, left] of FRAMES) {
  test(`${JSON.stringify(frame)} drops its hits at once`, async (context) => {
    const { node, seqs } = search(context, [hit(3, "#joined", "cy"), hit(2), hit(1, "#other")]);
    await settled();
    node.listener(frame);
    assert.deepEqual(seqs(), left);
  });
}

test("a response cannot bring back a message that was deleted meanwhile", async (context) => {
  const { node, seqs } = search(context, [hit(2), hit(1)]);
  node.listener(deleted("2"));
  await settled();
  assert.deepEqual(seqs(), [1]);
});

test("past the limit of invalidations, the response is discarded and the search repeated", async (context) => {
  const { node, seqs, after } = search(context, [hit(2), hit(1)]);
  for (let count = 0; count <= INVALIDATIONS_MAX; count += 1) node.listener(deleted("99"));
  await settled();
  assert.deepEqual(seqs(), []);
  await after(REFRESH_MS);
  assert.deepEqual(seqs(), [2, 1]);
});

test("hits in channels without frames are polled, and survive an outage but not a refusal", async (context) => {
  const { node, seqs, after } = search(context, [hit(2, "#other"), hit(1, "#other")]);
  await settled();
  for (const [error, left] of [
    [{ status: 503 }, [2, 1]],
    [null, [1]],
    [{ status: 404 }, []],
  ]) {
    Object.assign(node, { error, messages: [hit(1, "#other")] });
    await after(POLL_MS);
    assert.deepEqual(seqs(), left);
  }
});

test("missed frames cause one refresh, and a closed search causes none", async (context) => {
  const { node, results, seqs, after } = search(context, [hit(2), hit(1)]);
  await settled();
  node.messages = [hit(1)];
  for (let count = 0; count < 3; count += 1) node.listener({ type: "resync" });
  await after(REFRESH_MS);
  assert.deepEqual([seqs(), node.requests], [[1], 2]);
  node.listener({ type: "resync" });
  results.close();
  await after(POLL_MS);
  assert.deepEqual([node.requests, node.listener], [2, null]);
});

test("paging ends at the limit, and a refresh keeps all pages", async (context) => {
  const { node, results, after } = search(
    context,
    Array.from({ length: 300 }, (_, at) => hit(300 - at)),
  );
  await settled();
  for (let page = 0; page < 20; page += 1) await results.loadMore();
  assert.deepEqual([new Set(results.hits).size, results.hasMore], [HITS_MAX, false]);
  node.listener({ type: "resync" });
  await after(REFRESH_MS);
  assert.equal(results.hits.length, HITS_MAX);
});

// The nodes that get the session cookie, and the wording of the timeline.

import assert from "node:assert/strict";
import { test } from "node:test";

import { cookieUrl } from "../../../bin/node/assets/connection/cookie_nodes.js";
import { describeEvent, survivedFailures } from "../../../bin/node/assets/cluster/timeline.js";

const events = (...list) =>
  list.map(([kind, node, took_ms], index) => ({
    kind,
    node,
    took_ms,
    time: new Date((index + 1) * 1000).toISOString(),
  }));

test("the cookie goes only to the page's own host name, and only on its routes", () => {
  assert.equal(
    cookieUrl("https://a.example", "https://a.example:7421", "/v1/token"),
    "https://a.example:7421/v1/token",
  );
  assert.equal(
    cookieUrl("http://localhost:7411", "http://127.0.0.1:7421", "/v1/login"),
    "http://localhost:7421/v1/login",
  );
  assert.equal(cookieUrl("https://a.example", "https://b.example", "/v1/token"), null);
  assert.equal(cookieUrl("http://a.example", "http://a.example:7421", "/v1/token"), null);
  assert.equal(cookieUrl("https://a.example", "https://a.example:7421", "/v1/setup"), null);
});

test("only new failures that caused no outage count as survived", () => {
  const two = events(["failed", 4], ["failed", 1], ["took_over", 2, 240]);
  assert.deepEqual(survivedFailures(two, 0), {
    text: "Nodes 1 and 4 failed, and chat stayed up. Node 2 took over as leader in 0.2\u00a0s.",
    lastMs: 2000,
  });
  assert.equal(survivedFailures(two, 2000), null);
  assert.equal(survivedFailures(events(["took_over", 2, 0], ["stopped", 1]), 0), null);
  assert.equal(survivedFailures(events(["failed", 1], ["quorum_lost", 2], ["quorum_restored", 2, 9000]), 0), null);
  assert.equal(
    survivedFailures(events(["quorum_restored", 2, 9000], ["failed", 3]), 0).text,
    "Node 3 failed, and chat stayed up.",
  );
});

test("long outages are not given in seconds, and unknown events are left out", () => {
  assert.deepEqual(events(["quorum_restored", 2, 600_000], ["newer", 1]).map(describeEvent), [
    "Chat is back after 10\u00a0min, with node 2 as leader.",
    "",
  ]);
});

// Time limits follow the network.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Api } from "../../../bin/node/assets/api.js";
import { RoundTrip, roundTrip as shared } from "../../../bin/node/assets/connection/round_trip.js";

test("one slow response changes no limit, but a slow network does", () => {
  const roundTrip = new RoundTrip(0);
  const limits = [10, 1_500, 1_500, 1_500, 1_500, 1_500].map((ms) => {
    roundTrip.responded(ms);
    return roundTrip.extend(1_000);
  });
  assert.deepEqual(limits, [1_050, 1_050, 1_050, 1_050, 1_050, 8_500]);
});

test("timeouts raise the limits up to a maximum, and a response resets them", () => {
  const roundTrip = new RoundTrip(0);
  for (let count = 0; count < 100; count += 1) roundTrip.timedOut();
  assert.equal(roundTrip.extend(1_000), 16_000);
  roundTrip.responded(10);
  assert.equal(roundTrip.extend(1_000), 1_050);
});

test("the token request of a reloaded page sets the limit of its first WebSocket", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "fetch", async () => {
    now += 1_500;
    return new Response("{}");
  });
  await new Api({}, { hear() {} }, {}).attempt("https://node", "POST", "/v1/token", {}, "key");
  assert.equal(shared.extend(2_500), 10_000);
});

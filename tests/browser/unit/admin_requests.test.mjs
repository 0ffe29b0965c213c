// The export's filter, what confirmations promise during a legal hold, and where a repeating message resumes.

import assert from "node:assert/strict";
import { test } from "node:test";

import { exportFilter } from "../../../bin/node/assets/admin/team_export.js";
import { nextOccurrence } from "../../../bin/node/assets/time/local_time.js";
import { consequences } from "../../../bin/node/assets/undo/undo.js";

process.env.TZ = "Europe/Berlin";

test("an export's names lose their sigils, and its days begin at local midnight", () => {
  const typed = {
    from: " @Ann, ben  cleo,",
    channels: "#ops",
    after: "2027-03-01",
    before: "2027-04-01",
    private: "on",
  };
  assert.deepEqual(exportFilter(typed), {
    from: ["ann", "ben", "cleo"],
    channels: ["ops"],
    after: "2027-02-28T23:00:00.000Z",
    before: "2027-03-31T22:00:00.000Z",
    private: true,
    include_deleted: false,
  });
  assert.equal(JSON.stringify(exportFilter({ from: " , ", after: "" })), '{"private":false,"include_deleted":false}');
});

test("no confirmation promises erasure during a legal hold", async () => {
  const responses = [0, 60].map((undo_within) => async () => ({ undo_within, erase_within: 60, legal_hold: true }));
  for (const get of [...responses, () => Promise.reject(new Error("unreachable"))]) {
    const text = await consequences({ has_session: true, team: { legal_hold: true }, get }, "Forever.", "Hidden.");
    assert.match(text, /^Hidden\. A legal hold is on/);
    assert.doesNotMatch(text, /Forever|erased/);
  }
});

test("a repeating message resumes on its usual day and time", () => {
  // Noon on the Saturday before the clocks change.
  const now = new Date("2027-03-27T12:00");
  for (const [at, every, next] of [
    ["03-01T09:00", "week", "03-29T09:00"],
    ["03-06T13:00", "week", "03-27T13:00"],
    ["03-06T12:00", "week", "04-03T12:00"],
    ["03-01T13:00", "weekday", "03-29T13:00"],
    ["03-01T02:30", "weekday", "03-29T02:30"],
    ["03-01T09:00", "day", "03-28T09:00"],
  ])
    assert.deepEqual(nextOccurrence(new Date(`2027-${at}`), every, now), new Date(`2027-${next}`), `${at} ${every}`);
});

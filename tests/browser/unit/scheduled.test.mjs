// Local times, quiet hours by weekday, and retries of a scheduled message.

import assert from "node:assert/strict";
import { test } from "node:test";

import { nextClockChange } from "../../../bin/node/assets/time/clock_change.js";
import { Kept } from "../../../bin/node/assets/kept.js";
import { localTime } from "../../../bin/node/assets/time/local_time.js";
import { Scheduled } from "../../../bin/node/assets/scheduled/scheduled.js";

process.env.TZ = "Europe/Berlin";
// Noon on the Saturday before the clocks change.
const now = new Date("2027-03-27T11:00Z");

test("a time that a clock change skips is refused", () => {
  assert.throws(() => localTime("2027-03-28", "02:30"), { code: "time_skipped" });
});

test("the next clock change is found to the minute", () => {
  assert.deepEqual(nextClockChange(now.getTime()), {
    key: "clock-change:60",
    value: `${Date.parse("2027-03-28T01:00Z") / 1000} 120`,
  });
  assert.deepEqual(nextClockChange(Date.parse("2027-03-28T01:00Z")), {
    key: "clock-change:120",
    value: `${Date.parse("2027-10-31T01:00Z") / 1000} 60`,
  });
});

test("a weekday's quiet hours replace the usual ones", () => {
  const isQuiet = (items) => Object.assign(new Kept({}), { items: new Map(Object.entries(items)) }).isResting(now);
  assert.deepEqual(
    [{ "quiet:sat": "00:00-24:00" }, { "quiet:sun": "00:00-24:00" }, { quiet: "11:00-13:00", "quiet:sat": "off" }].map(
      isQuiet,
    ),
    [true, false, false],
  );
});

test("only a retry after an unknown outcome reuses the request id", async () => {
  const [keys, statuses] = [[], [504, 409, 201, 201]];
  const call = async (_method, _path, _body, { key }) => {
    const status = statuses[keys.push(key) - 1];
    if (status !== 201) throw Object.assign(new Error(), { status });
  };
  const scheduled = new Scheduled({ api: { call }, ids: { next: () => keys.length }, toast() {} });
  while (keys.length < statuses.length) await scheduled.save({ text: "tea" }, now).catch(() => {});
  assert.deepEqual(keys, [0, 0, 2, 3]);
});

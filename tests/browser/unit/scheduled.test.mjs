// Local times, keywords, quiet hours by weekday, and retries of a scheduled message.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Kept } from "../../../bin/node/assets/kept.js";
import { hasKeyword } from "../../../bin/node/assets/keywords.js";
import { localTime, parseReminder } from "../../../bin/node/assets/local_time.js";
import { Scheduled } from "../../../bin/node/assets/scheduled.js";

process.env.TZ = "Europe/Berlin";
// Noon on the Saturday before the clocks change.
const now = new Date("2027-03-27T11:00Z");

test("a reminder's time is local, at either end of its text", () => {
  for (const [typed, utc] of [
    ["in 10m tea", "27T11:10"],
    ["me to tea in 2 hours", "27T13:00"],
    ["me at 3pm to tea", "27T14:00"],
    ["at 8:00 tea", "28T06:00"],
    ["tea tomorrow at 14:30", "28T12:30"],
    ["tea at 2:30 pm tomorrow", "28T12:30"],
    ["mich morgen tea", "28T07:00"],
  ]) {
    assert.deepEqual(parseReminder(typed, now), { text: "tea", at: new Date(`2027-03-${utc}Z`) }, typed);
  }
});

test("an unclear time is not guessed, and a skipped one is refused", () => {
  for (const text of ["tea", "in 2 months tea", "tea on friday at 9:00", "tomorrow at 5 tea", "at 25:00 tea"]) assert.deepEqual(parseReminder(text, now), { text, at: null });
  assert.throws(() => localTime("2027-03-28", "02:30"), { code: "time_skipped" });
  assert.throws(() => parseReminder("at 2:30 tea", now), { code: "time_skipped" });
});

test("keywords match whole words in any script", () => {
  const matches = (text) => hasKeyword("Ops,сбой,障害,café,c++", text);
  for (const text of ["stops dev OPS!", "СБОЙ в сети", "本番で障害が", "cafe\u0301", "C++20", "ＯＰＳ"]) assert.ok(matches(text), text);
  for (const text of ["stops", "сбойный", "c"]) assert.ok(!matches(text), text);
});

test("a weekday's quiet hours replace the usual ones", () => {
  const isQuiet = (items) => Object.assign(new Kept({}), { items: new Map(Object.entries(items)) }).isResting(now);
  assert.deepEqual([{ "quiet:sat": "00:00-24:00" }, { "quiet:sun": "00:00-24:00" }, { quiet: "11:00-13:00", "quiet:sat": "off" }].map(isQuiet), [true, false, false]);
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

// `/remind` reads a time whole, or asks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { parseReminder } from "../../../bin/node/assets/scheduled/reminder_text.js";

process.env.TZ = "Europe/Berlin";
// Noon on the Saturday before the clocks change.
const NOW = new Date("2027-03-27T12:00");
const read = (typed, now = NOW) => parseReminder(typed, now, { me: "ann", isPerson: (name) => name === "bob" });

test("a time is local, at either end of the text", () => {
  for (const [typed, local, every] of [
    ["in 10m tea", "03-27T12:10"],
    ["me to tea in 2 hours", "03-27T14:00"],
    ["@ann in 1 hour 30 minutes to tea", "03-27T13:30"],
    ["tea in 1h30m", "03-27T13:30"],
    ["in half an hour tea", "03-27T12:30"],
    ["tea in a day and an hour", "03-28T13:00"],
    ["in 100 days tea", "07-05T12:00"],
    ["tea in 2 weeks at 3pm", "04-10T15:00"],
    ["me at 3pm to tea", "03-27T15:00"],
    ["tea at 3:30 p.m.", "03-27T15:30"],
    ["at 8:00 tea", "03-28T08:00"],
    ["tea at 2:30 pm tomorrow", "03-28T14:30"],
    ["tomorrow tea at noon", "03-28T12:00"],
    ["tea tonight at 8", "03-27T20:00"],
    ["tea the day after tomorrow", "03-29T09:00"],
    ["me on Friday at 3pm tea", "04-02T15:00"],
    ["tea Sat", "04-03T09:00"],
    ["tea on March 1st", "+03-01T09:00"],
    ["mich morgen tea", "03-28T09:00"],
    ["mich übermorgen um 15 Uhr tea", "03-29T15:00"],
    ["tea am 5.4. um 7.30 Uhr", "04-05T07:30"],
    ["every weekday at 9:30 tea", "03-29T09:30", "weekday"],
    ["tea every day", "03-28T09:00", "day"],
    ["every Monday at 10am to tea", "03-29T10:00", "week"],
    ["tea freitags um 16 Uhr", "04-02T16:00", "week"],
  ]) {
    const at = new Date(local.startsWith("+") ? `2028-${local.slice(1)}` : `2027-${local}`);
    assert.deepEqual(read(typed), { text: "tea", at, ...(every && { every }) }, typed);
  }
  assert.equal(read("review PR 1234 for v2.14.1 tomorrow").text, "review PR 1234 for v2.14.1");
});

test("an unclear time is not guessed", () => {
  for (const typed of [
    "tea",
    "in 2 months tea",
    "check build 2.1.",
    "tomorrow at 5 tea",
    "at 25:00 tea",
    "at 3:30 tea",
    "tea tonight",
    "tea next Friday at 3pm",
    "tea at 3pm EST",
    "tea on 3/4 at 3pm",
    "tea on February 30",
    "today at 8am tea",
    "in 1 hour 30 tea",
    "tea at midnight",
    "weekly report tomorrow",
    "finish the slides for Friday",
    "tea every other day at 3pm",
    "tomorrow at 3pm",
    "in 10m tea at 3pm",
    "tea Monday, April 6",
    "tea at 13pm",
    "tea every week at 3pm",
  ]) {
    assert.equal(read(typed).at, null, typed);
  }
  assert.deepEqual(read("tea tonight").suggestion, new Date("2027-03-27T18:00"));
  assert.throws(() => read("at 02:30 tea"), { code: "time_skipped" });
});

test("in a language that is not understood, a time is only suggested", () => {
  const { text, at, suggestion } = parseReminder("9:00 demain thé", new Date(), {
    me: "ann",
    isPerson: () => false,
    language: "fr",
  });
  assert.deepEqual([text, at, suggestion.getHours()], ["demain thé", null, 9]);
});

test("a reminder for somebody else is refused", () => {
  for (const typed of ["@bob send the report in 10m", "＠bob tea in 1h", "bob to call in 1h"])
    assert.throws(() => read(typed), { code: "remind_others" }, typed);
});

test("a reminder for a channel is a message to it", () => {
  const at = new Date("2027-03-29T09:00");
  assert.deepEqual(read("#Ops every Monday at 9:00 @here tea"), { to: "#ops", text: "@here tea", at, every: "week" });
  assert.deepEqual(read("#ops: tea on Monday at 9:00"), { to: "#ops", text: "tea", at });
  assert.deepEqual(read("#ops tea"), { to: "#ops", text: "tea", at: null });
  assert.deepEqual(read("#4711 on Monday at 9:00"), { text: "#4711", at });
});

test("every combination of a day and a time of day is read exactly or asked about", () => {
  // From a Wednesday morning. A null stands for a part that has no single meaning, or one that is not supported.
  const now = new Date("2027-06-02T07:00");
  const days = {
    today: "06-02",
    heute: "06-02",
    tomorrow: "06-03",
    "the day after tomorrow": "06-04",
    übermorgen: "06-04",
    Fri: "06-04",
    "on Monday": "06-07",
    "am Dienstag": "06-08",
    "in 2 weeks": "06-16",
    "in 3 Tagen": "06-05",
    "on 2027-07-09": "07-09",
    "on July 9th": "07-09",
    "on the 9th of July": "07-09",
    "am 9. Juli 2027": "07-09",
    "Friday, July 9": "07-09",
    "next Friday": null,
    "next week": null,
    "in 2 months": null,
    "in two days": null,
    "on 7/9": null,
    "on the 9th": null,
    "this weekend": null,
    "nächsten Montag": null,
    "in July": null,
    "a week from Friday": null,
    "the day before Friday": null,
    "every other Friday": null,
    "end of the month": null,
    "in a fortnight": null,
    "Mo": null,
  };
  const clocks = {
    "at 3pm": "15:00",
    "3 PM": "15:00",
    "at 3:30 p.m.": "15:30",
    "at 12pm": "12:00",
    "at noon": "12:00",
    "15:45": "15:45",
    "um 15 Uhr": "15:00",
    "at 9.15am": "09:15",
    "at 8 in the evening": "20:00",
    "at 3": null,
    "at 3pm PT": null,
    "at 15:00 UTC+2": null,
    "at half past 3": null,
    "um halb 4": null,
    "at 1530": null,
    "at 3 o'clock": null,
    "around 3pm": null,
    "from 3pm to 4pm": null,
    "at 15:00:30": null,
    "at three": null,
  };
  const wrong = [];
  for (const [day, date] of Object.entries(days)) {
    for (const [clock, time] of Object.entries(clocks)) {
      for (const typed of [
        `${day} ${clock} water the plants`,
        `to water the plants ${day} ${clock}`,
        `water the plants ${clock} ${day}`,
        `${day} water the plants ${clock}`,
      ]) {
        const { text, at } = read(typed, now);
        const expected = date && time ? new Date(`2027-${date}T${time}`) : null;
        if (Number(at) !== Number(expected) || (at && text !== "water the plants")) wrong.push(typed);
      }
    }
  }
  assert.deepEqual(wrong, []);
});

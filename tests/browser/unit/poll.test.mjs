// Polls, the question before `@channel`, and pinned links.

import assert from "node:assert/strict";
import { test } from "node:test";

import { PINNED_CONVERSATIONS_MAX, Pins } from "../../../bin/node/assets/pins/pins.js";
import { VOTES, changedVotes, pollParts, pollText } from "../../../bin/node/assets/polls/poll.js";
import { Store } from "../../../bin/node/assets/store.js";
import { mentionsAll } from "../../../bin/node/assets/composer/broadcast.js";
import { LINKS_MAX, bookmarks } from "../../../bin/node/assets/pins/pinned_links.js";

const paragraph = (...children) => [
  { type: "paragraph", children: children.map((it) => (it.type ? it : { type: "text", text: it })) },
];

test("a poll's parts are between bars, in quotes or on lines", () => {
  const expected = `\u{1f4ca} Lunch?\n${VOTES[0]} Pizza\n${VOTES[1]} Green salad`;
  for (const typed of [
    "Lunch? | Pizza|Green  salad |",
    '"Lunch?" "Pizza" "Green salad"',
    '\u201eLunch?\u201c \u201cPizza\u201d "Green salad"',
    "Lunch?\nPizza\n\nGreen salad",
  ])
    assert.equal(pollText(typed), expected);
  assert.equal(pollText('Is "a | b" right?\nYes\nNo').split("\n")[0], '\u{1f4ca} Is "a | b" right?');
});

test("a poll has 2 to 10 options", () => {
  const poll = (count) => pollText(`q${"|a".repeat(count)}`);
  assert.equal(pollParts(paragraph(poll(10))).options.length, 10);
  for (const count of [0, 1, 11]) assert.throws(() => poll(count), { code: "command_usage" });
  assert.throws(() => pollText('Lunch? "Pizza" "Salad"'), { code: "command_usage" });
});

test("options that are typed as a list lose their bullets, and dates keep their numbers", () => {
  const options = (typed) =>
    pollText(`q\n${typed}`)
      .split("\n")
      .slice(1)
      .map((line) => line.replace(/^\S+ /, ""));
  for (const typed of ["- Mon\n- Tue", "* Mon\n* Tue", "1. Mon\n2. Tue", "\u2022 Mon\n\u2022 Tue"])
    assert.deepEqual(options(typed), ["Mon", "Tue"]);
  for (const typed of ["1. Mai\n2. Mai", "3. Mai\n4. Juni", "- 5\n0"])
    assert.deepEqual(options(typed), typed.split("\n"));
});

test("whatever follows the options is a note, so that nothing is hidden", () => {
  const text = pollText("q|a|b");
  const bold = { type: "bold", children: [] };
  assert.deepEqual(pollParts(paragraph(`${text} `, bold)).options.at(-1).label, [{ type: "text", text: "b " }, bold]);
  assert.deepEqual(pollParts([...paragraph(`${text}\nmore\n${VOTES[2]} c`), ...paragraph("last")]).note, [
    ...paragraph("more", "\n", `${VOTES[2]} c`),
    ...paragraph("last"),
  ]);
  assert.deepEqual(
    pollParts(paragraph(text.replace(VOTES[1], VOTES[2]))).options.map(({ vote }) => vote),
    [VOTES[0], VOTES[2]],
  );
  for (const other of [`x ${text}`, text.replace(VOTES[1], VOTES[0]), text.replace("\n", "\nx\n")])
    assert.equal(pollParts(paragraph(other)), null);
});

test("an edit is questioned only if it changes an option with votes", () => {
  const message = { text: pollText("q|a|b|c"), reactions: { [VOTES[0]]: ["ann"] } };
  for (const same of [`${message.text}\nnote`, pollText("r|a|x")]) assert.deepEqual(changedVotes(message, same), []);
  for (const other of [pollText("q|b|c"), "no poll"]) assert.deepEqual(changedVotes(message, other), [`${VOTES[0]} a`]);
});

test("mentions of everyone are found outside code", () => {
  for (const text of [
    "@channel",
    "hi @Here.",
    "(\uff20all)",
    "`a` @everyone `b`",
    "``` @all",
    "```\nx\n```\n@all",
    "\\`@all`",
  ])
    assert.ok(mentionsAll(text), text);
  for (const text of ["@all-hands", "me@here.org", "`@all`", "```\n@all\n```", "https://a.test/@all", "@allan"])
    assert.ok(!mentionsAll(text), text);
});

test("pinned links are safe, distinct and few", () => {
  const link = (value) => ({ rich: paragraph({ type: "link", value, children: [{ type: "text", text: "Docs" }] }) });
  assert.deepEqual(
    bookmarks(["javascript:alert(1)", "https://a.test/x", "https://a.test/x"].map(link)).map(({ label, host }) => [
      label,
      host,
    ]),
    [["Docs", "a.test"]],
  );
  assert.equal(
    bookmarks(Array.from({ length: LINKS_MAX + 1 }, (_, index) => link(`https://a.test/${index}`))).length,
    LINKS_MAX,
  );
});

test("the pins of few conversations are cached", () => {
  const pins = new Pins({ store: new Store(), api: { get: () => new Promise(() => {}) }, pulse: {} });
  for (let index = 0; index <= PINNED_CONVERSATIONS_MAX; index += 1) pins.load(`#c${index}`);
  assert.deepEqual([pins.lists.size, pins.lists.has("#c0")], [PINNED_CONVERSATIONS_MAX, false]);
});

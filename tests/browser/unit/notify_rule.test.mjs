// The notification rule and call links, against the tables of the node's tests.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { isCallLink } from "../../../bin/node/assets/calls/call_links.js";
import { Kept } from "../../../bin/node/assets/kept.js";
import { notifyReason } from "../../../bin/node/assets/notifications/notify_rule.js";

const VALUES = ["all", "mentions", "none", "invalid", "unset"];

const linesOf = (name) =>
  readFileSync(new URL(`../../../chat/testdata/${name}`, import.meta.url), "utf8")
    .trimEnd()
    .split("\n");

test("every combination of facts and preferences is decided as on the node", () => {
  const [head, ...expected] = linesOf("notifications.txt");
  const [flags, lines] = [head.split(" ").slice(1), []];
  for (const level of VALUES.slice(0, 3)) {
    for (let bits = 0; bits < 2 ** flags.length; bits += 1) {
      const given = flags.filter((_flag, at) => (bits >> at) & 1);
      const reason = notifyReason({ level, ...Object.fromEntries(flags.map((flag) => [flag, given.includes(flag)])) });
      if (reason) lines.push(`${[level, ...given].join(" ")}: ${reason}`);
    }
  }
  for (const [kind, label] of [
    ["channel", "#ops"],
    ["direct", "@ben"],
  ]) {
    for (const [own, fallback] of VALUES.flatMap((own) => VALUES.map((it) => [own, it]))) {
      const items = new Map(
        [
          ["notify:1", own],
          ["notify", fallback],
        ].filter(([, value]) => value !== "unset"),
      );
      lines.push(
        `${kind} own=${own} default=${fallback}: ${Object.assign(new Kept({}), { items }).notifies({ id: "1", label, people: [] })}`,
      );
    }
  }
  assert.deepEqual(lines, expected);
});

test("call links are recognized as on the node", () => {
  for (const line of linesOf("call_links.txt")) {
    const [expected, call_url, url] = line.split(" ");
    assert.equal(isCallLink({ team: { call_url } }, url), expected === "call", line);
  }
});

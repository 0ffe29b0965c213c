// The tree of a formatted message: one-line summaries, large emoji, and the requests that ask for it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { inLine, isOnlyEmoji, treeOf, withRichFormat } from "../../../bin/node/assets/formatting/rich.js";

const text = (text) => ({ type: "text", text });
const markup = (text) => ({ type: "markup", text });
const paragraph = (...children) => ({ type: "paragraph", children });

test("a summary has no markup, or names the attachments", () => {
  const bold = { type: "bold", children: [markup("**"), text("Look:"), markup("**")] };
  const rich = [
    paragraph(bold),
    markup("\n"),
    paragraph(text("a\n\nb "), { type: "emoji", text: ":tada:", value: "🎉" }),
  ];
  assert.equal(inLine({ text: "unused", rich }), "Look: a · b 🎉");
  assert.equal(inLine({ text: "w".repeat(16_384) }).length, 200);
  assert.equal(inLine({ text: "", files: [{ name: "a.png" }, { name: "b.pdf" }] }), "a.png, b.pdf");
});

test("one to three emoji alone are large", () => {
  const isLarge = (text) => isOnlyEmoji(treeOf({ text }), () => false);
  for (const text of ["🎉", "❤️ 👍🏽", "👩‍👩‍👧", "🇩🇪\n", "1️⃣"]) assert.ok(isLarge(text), text);
  for (const text of ["", "1", "a", "🎉!", "🎉".repeat(4), "™", "#"]) assert.ok(!isLarge(text), text);
  const custom = [paragraph({ type: "emoji", text: ":ship:" }, text(" 🎉"))];
  assert.ok(isOnlyEmoji(custom, () => true) && !isOnlyEmoji(custom, () => false));
});

test("only requests for messages ask for the tree", () => {
  assert.equal(withRichFormat("/v1/direct/ann/messages?limit=50"), "/v1/direct/ann/messages?limit=50&format=rich");
  assert.equal(withRichFormat("/v1/messages/7"), "/v1/messages/7?format=rich");
  for (const path of ["/v1/messages/7/highlights", "/v1/channels/messages", "/v1/me"])
    assert.equal(withRichFormat(path), path);
});

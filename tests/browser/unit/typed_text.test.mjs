// Keywords, search excerpts and the encodings of text files.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { withDisplayNames } from "../../../bin/node/assets/search/excerpts.js";
import { hasKeyword, keywordRanges } from "../../../bin/node/assets/notifications/keywords.js";
import { inLine } from "../../../bin/node/assets/formatting/rich.js";
import { decodeText } from "../../../bin/node/assets/attachments/text_encoding.js";
import { reason } from "../../../bin/node/assets/words.js";

const text = (words) => ({ type: "text", text: words });
const markup = (signs) => ({ type: "markup", text: signs });

test("keywords match as on the node", () => {
  for (const [keyword, message, part] of JSON.parse(
    readFileSync(new URL("../../../bin/words/keywords.json", import.meta.url)),
  )) {
    const [range] = keywordRanges(keyword, message);
    assert.equal(range ? message.slice(...range) : null, part, `${keyword} in ${message}`);
  }
});

test("keywords count as typed and as shown", () => {
  const message = {
    text: ":fire:",
    rich: [{ type: "paragraph", children: [{ type: "emoji", text: ":fire:", value: "🔥" }] }],
  };
  assert.deepEqual(
    ["🔥", ":fire:", "ice", undefined].map((list) => hasKeyword(list, message)),
    [true, true, false, false],
  );
});

test("a heading is set apart in a summary", () => {
  const heading = { type: "heading", children: [markup("# "), text("Closed on Friday")] };
  assert.equal(
    inLine({ rich: [heading, markup("\n"), { type: "paragraph", children: [text("We are moving")] }] }),
    "Closed on Friday · We are moving",
  );
  assert.equal(inLine({ rich: [heading] }), "Closed on Friday");
});

test("a search excerpt shows display names", () => {
  const shown = (parts) => withDisplayNames(parts, ["maya"], () => "Maya Okafor");
  assert.deepEqual(shown(["ask @Maya. ", "lunch", " a@maya @mayas"]), [
    "ask @Maya Okafor. ",
    "lunch",
    " a@maya @mayas",
  ]);
  assert.deepEqual(shown(["@", "may", "a 🎉"]), ["", "@Maya Okafor", " 🎉"]);
});

test("a node's error is shown without Markdown", () => {
  assert.equal(
    reason({ code: "search_malformed", message: "`is:read` is not a known filter" }),
    "“is:read” is not a known filter.",
  );
});

test("a text file is readable or has no preview", () => {
  const decoded = (bytes) => decodeText(Buffer.from(bytes, "latin1"));
  assert.equal(decoded("\xef\xbb\xbfGr"), "Gr");
  assert.equal(decoded("Gr\xc3\xb6\xc3"), "Grö");
  assert.equal(decoded("\xff\xfeG\0r\0"), "Gr");
  assert.equal(decoded("\xfe\xff\0G\0r"), "Gr");
  // Windows-1252, Windows-1251, Shift JIS, Windows-1250, and UTF-16 without its mark.
  for (const bytes of [
    "Gr\xf6\xdfe;5 \xb5m",
    "\xd0\xe0\xe7\xec\xe5\xf0",
    "\x83\x54\x83\x43\x83\x59",
    "b\xb3\xb9d",
    "G\0r\0",
  ])
    assert.equal(decoded(bytes), null, bytes);
});

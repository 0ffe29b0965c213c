// The emoji data and its search.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { beforeEach, test } from "node:test";

import { EMOJI, emojiLike, emojiOf, searchEmoji, setEmojiData, setSkinTone } from "../../../bin/node/assets/emoji.js";
import { speak } from "../../../bin/node/assets/words.js";
import { OUTPUT } from "../emoji/generate.mjs";

const committed = readFileSync(OUTPUT, "utf8");
const signs = (text) => searchEmoji(text).map(({ sign }) => sign);
globalThis.document = { documentElement: {} };

beforeEach(() => {
  setEmojiData(JSON.parse(committed), () => true);
  setSkinTone(0);
  speak("en");
});

test("the set is complete, and spelled as nodes return it", () => {
  assert.ok([...EMOJI.values()].flat().length > 1_900);
  for (const sign of ["\u{1f44d}", "\u2764\ufe0f", "\u{1f1f3}\u{1f1f5}", "\u{1f44d}\u{1f3ff}"])
    assert.ok(emojiOf(sign), sign);
  assert.equal(emojiOf("\u{1f3ff}"), undefined, "a skin tone by itself is not offered");
});

test("shortcodes, names and keywords find an emoji, the best match first", () => {
  const best = {
    "+1": "👍",
    "-1": "👎",
    thumbs: "👍",
    "Thumbs Up": "👍",
    heart: "❤️",
    "t-rex": "🦖",
    germany: "🇩🇪",
    "🦀": "🦀",
  };
  for (const [text, sign] of Object.entries(best)) assert.equal(signs(text)[0], sign, text);
  assert.ok(signs("thanks").includes("🙏"));
  for (const text of ["", "_", "qqq", "rakete"]) assert.deepEqual(signs(text), [], text);
});

test("German users search in German and English", () => {
  speak("de");
  const best = { Rakete: "🚀", rocket: "🚀", "daumen hoch": "👍", kase: "🧀", fussball: "⚽" };
  for (const [text, sign] of Object.entries(best)) assert.equal(signs(text)[0], sign, text);
});

test("completions have a shortcode and the chosen skin tone", () => {
  setSkinTone(3);
  assert.deepEqual(emojiLike("thumbs", 1), [{ sign: "👍🏽", names: ["+1", "thumbsup"] }]);
  assert.equal(emojiLike("rocket", 1)[0].sign, "🚀");
  assert.ok(emojiLike("face", 1_000).every(({ names }) => names.length > 0));
});

test("a version that the device cannot draw is left out", () => {
  setEmojiData(JSON.parse(committed), (sign) => sign !== "\u{1fae8}");
  assert.equal(emojiOf("\u{1fa77}"), undefined, "the pink heart is as new as the shaking face");
  assert.ok(emojiOf("\u{1fae0}"));
});

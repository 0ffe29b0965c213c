// Every text of the page stands in every language, and nowhere else.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";

import { LANGUAGES, chosen, reason, t } from "../../../bin/node/assets/words.js";

const FOLDER = new URL("../../../bin/node/assets/", import.meta.url);
const sources = readdirSync(FOLDER, { recursive: true })
  .filter((name) => name.endsWith(".js") && !name.startsWith("lang"))
  .map((name) => ({ name, text: readFileSync(new URL(name, FOLDER), "utf8") }));
const english = LANGUAGES.get("en");

/** The values that a text names, in any of its forms. */
const places = (text) => [...new Set(JSON.stringify(text).match(/\{\w+\}/g))].sort();

test("every language has every text, with the same values in it", () => {
  for (const [code, texts] of LANGUAGES) {
    assert.deepEqual(Object.keys(texts), Object.keys(english), `${code}: the same keys, in the same order`);
    for (const [key, text] of Object.entries(texts)) {
      const forms = typeof text === "string" ? [text] : Object.values(text);
      assert.ok(forms.every((form) => form.trim() !== ""), `${code}: ${key} says something`);
      if (!key.startsWith("error.")) assert.deepEqual(places(text), places(english[key]), `${code}: ${key}`);
      if (typeof text !== "string") {
        const wanted = new Intl.PluralRules(code).resolvedOptions().pluralCategories;
        assert.deepEqual(Object.keys(text).sort(), [...wanted].sort(), `${code}: ${key} has the forms of the language`);
      }
    }
  }
});

test("every text that is asked for is there, and each is asked for", () => {
  const all = sources.map(({ text }) => text).join("\n");
  const asked = [...all.matchAll(/\b(?:t|maybe|section)\(\s*'([^']+)'/g)].map(([, key]) => key);
  assert.ok(asked.length > 100);
  for (const key of asked) assert.ok(key in english, `${key} is asked for`);
  // The others are put together: by their beginning, or they stand in a choice.
  const begun = [...all.matchAll(/`([a-z]+(?:\.[a-z]+)*\.)\$\{/g)].map(([, start]) => start);
  const isAsked = (key) => all.includes(`'${key}'`) || begun.some((start) => key.startsWith(start)) || /\.(text|act)$/.test(key);
  for (const key of Object.keys(english)) assert.ok(key === "language" || isAsked(key), `${key} is said nowhere`);
});

/** What stands between quotes, without what a program reads: classes, paths of pictures, patterns, comments. */
function literals(text) {
  const bare = text
    .replace(/\/\*[\s\S]*?\*\//g, "")
    .replace(/(^|\s)\/\/.*$/gm, "")
    .replace(/= \/.*\/[a-z]*;$/gm, "")
    .replace(/\bclass: (`[^`]*`|'[^']*'|[^,]*\? '[^']*' : '[^']*')/g, "")
    .replace(/\bd: '[^']*'|^ {2}\w+: 'M[^']*',$/gm, "");
  return [...bare.matchAll(/'((?:[^'\\\n]|\\.)*)'|`((?:[^`\\\n]|\\.)*)`/g)].map(([, one, other]) => (one ?? other).replace(/\$\{[^}]*\}/g, "0"));
}

test("no text stands outside the languages", () => {
  // The API's name for a deleted account, names of the product, signatures of image formats, names of keys, of errors, of headers and methods, classes, and commands that are typed as they stand.
  const known = /^(deleted user|Holdfast(-[\w-]+)?|Ctrl|Arrow(Up|Down)|Escape|Enter|Tab|Del(ete)?|Esc|(Ctrl|Alt|Shift)\+.+|Notification|TimeoutError|Authorization|Bearer 0|Content-Type|Idempotency-Key|Retry-After|chatctl .*|translate\(.*|avatar .*|node node-.*|\(hover: hover\)|noreferrer noopener|Exif(\\0)*|<x:xmpmeta .*)$/;
  const isText = (literal) => /^[A-Z][a-z]/.test(literal) || /[a-z]{2,}[,:;]? [a-z]{2,}/i.test(literal);
  const found = sources.flatMap(({ name, text }) => literals(text).filter((one) => isText(one) && !known.test(one)).map((one) => `${name}: ${one}`));
  assert.deepEqual(found, []);
});

test("a browser's languages choose, and English is there for the others", () => {
  assert.equal(chosen(["de-AT", "en"]), "de");
  assert.equal(chosen(["fr-CA", "en-GB", "de"]), "en");
  assert.equal(chosen(["fr"]), "en");
});

test("numbers choose the form, errors are told by their codes", () => {
  assert.equal(t("members", { n: 1 }), "1 member");
  assert.equal(t("members", { n: 2 }), "2 members");
  assert.equal(reason({ code: "name_taken", message: "taken" }), english["error.name_taken"]);
  assert.equal(reason({ code: "new_to_this_page", message: "the moon is full" }), "The moon is full.");
  assert.equal(reason({ message: "" }), english.error);
});

// Every text of the page stands in every language, and nowhere else.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";

import { bestOf } from "../../../bin/node/assets/language/catalogs.js";
import { fits, reason, speak, t } from "../../../bin/node/assets/words.js";
import { CATALOGS } from "../stage/catalogs.mjs";

const FOLDER = new URL("../../../bin/node/assets/", import.meta.url);
const sources = readdirSync(FOLDER, { recursive: true })
  .filter((name) => name.endsWith(".js") && !name.endsWith("time_phrases.js"))
  .map((name) => ({ name, text: readFileSync(new URL(name, FOLDER), "utf8") }));
const PLURAL = /_(zero|one|two|few|many|other)$/;
/** The English texts, with one form of each. */
const english = Object.fromEntries(Object.entries(CATALOGS.en).map(([key, text]) => [key.replace(PLURAL, ""), text]));
globalThis.document = { documentElement: {} };

test("every language has every text, with the same values in it and with its plural forms", () => {
  const plurals = Object.keys(english).filter((key) => `${key}_other` in CATALOGS.en);
  for (const [code, texts] of Object.entries(CATALOGS)) {
    const keys = Object.keys(texts);
    assert.deepEqual([...new Set(keys.map((key) => key.replace(PLURAL, "")))], Object.keys(english), `${code}: the same keys, in the same order`);
    assert.deepEqual(keys.filter((key) => !fits(key, texts[key])), [], `${code}: these are empty, or have other placeholders`);
    // The Romance languages have a form for whole millions, for which `other` stands in.
    const rules = new Intl.PluralRules(code);
    const needed = new Set(["other", ...Array.from({ length: 200 }, (_, n) => rules.select(n))]);
    for (const key of plurals) {
      const forms = ["zero", "one", "two", "few", "many", "other"].filter((form) => `${key}_${form}` in texts);
      assert.ok(needed.isSubsetOf(new Set(forms)) && forms.every((form) => rules.resolvedOptions().pluralCategories.includes(form)), `${code}: ${key} has the forms of the language`);
    }
  }
});

test("a text that is missing is English, and one of another build does not fit", () => {
  speak("fr", { members_one: "{n} membre", members_other: "{n} membres" });
  assert.deepEqual([t("members", { n: 0 }), t("members", { n: 1e6 }), t("close")], ["0 membre", "1000000 membres", english.close]);
  speak("en");
  assert.deepEqual(["{name}", "{user}", "{name} {said}", "", "Lien"].map((text) => fits("ticket.already", text)), [true, false, false, false, false]);
  assert.equal(fits("removed.key", "Text"), false);
});

test("every text that is asked for is there, and each is asked for", () => {
  const all = sources.map(({ text }) => text).join("\n");
  const asked = [...all.matchAll(/\b(?:t|maybe|section)\(\s*'([^']+)'/g)].map(([, key]) => key);
  assert.ok(asked.length > 100);
  for (const key of asked) assert.ok(key in english, `${key} is asked for`);
  // The others are put together: by their beginning, or they stand in a choice.
  const begun = [...all.matchAll(/`([a-z]+(?:\.[a-z]+)*\.)\$\{/g)].map(([, start]) => start);
  const isAsked = (key) => all.includes(`'${key}'`) || begun.some((start) => key.startsWith(start)) || /\.(text|act)$/.test(key);
  for (const key of Object.keys(english)) assert.ok(/^(language$|mail\.|notification\.)/.test(key) || isAsked(key), `${key} is said nowhere`);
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
  const chosen = (...wanted) => bestOf(wanted, Object.keys(CATALOGS));
  assert.deepEqual([chosen("de-AT", "en"), chosen("xx-CA", "en-GB", "de"), chosen("pt-PT"), chosen("", "xx")], ["de", "en", "pt-BR", "en"]);
});

test("numbers choose the form, errors are told by their codes", () => {
  assert.equal(t("members", { n: 1 }), "1 member");
  assert.equal(t("members", { n: 2 }), "2 members");
  assert.equal(reason({ code: "name_taken", message: "taken" }), english["error.name_taken"]);
  assert.equal(reason({ code: "new_to_this_page", message: "the moon is full" }), "The moon is full.");
  assert.equal(reason({ code: "no_such_user", message: "any", details: { term: "bob" } }), "There is no user named bob.");
  assert.match(reason({ code: "disk_full", details: { cause: "host", node: "2", size: "5 MB" } }), /free 5 MB on node 2/);
  assert.equal(reason({ message: "" }), english.error);
});

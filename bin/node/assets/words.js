// What the page says, in the language of whoever looks.
//
// Every text stands in a file of `lang/`, under its key; another language is another such file and a
// line in `LANGUAGES`. In a text `{name}` stands for a value, and where a text depends on a number it
// has the forms that the language has, by the names of `Intl.PluralRules`.

import { DE } from './lang/de.js';
import { EN } from './lang/en.js';

/** By their codes. @type {Map<string, Record<string, any>>} */
export const LANGUAGES = new Map([['en', EN], ['de', DE]]);
const KEPT = 'holdfast-language';
/** What nodes put into words themselves is in this language. */
const NODES_SPEAK = 'en';

const spoken = { code: 'en', locale: /** @type {string | undefined} */ (undefined), plurals: new Intl.PluralRules('en') };

/**
 * The first of these languages that the page speaks, else English.
 * @param {readonly string[]} wanted as browsers name them
 */
export function chosen(wanted) {
  return wanted.map((one) => one.toLowerCase().split('-')[0]).find((code) => LANGUAGES.has(code)) ?? 'en';
}

/**
 * From now on this language is spoken.
 * @param {string} code
 * @param {readonly string[]} wanted times and numbers are written as in the first of these that fits
 */
export function speak(code, wanted = []) {
  spoken.code = code;
  spoken.locale = wanted.find((one) => one.toLowerCase().split('-')[0] === code) ?? code;
  spoken.plurals = new Intl.PluralRules(spoken.locale);
  document.documentElement.lang = code;
}

/** What somebody chose here before, else what the browser prefers. */
export function speakAsWanted() {
  const kept = keeper()?.getItem(KEPT) ?? '';
  speak(LANGUAGES.has(kept) ? kept : chosen(navigator.languages), navigator.languages);
}

/** Chooses a language for this browser. @param {string} code */
export function keep(code) {
  keeper()?.setItem(KEPT, code);
  speakAsWanted();
}

/** A browser may allow a page to keep nothing. */
function keeper() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}

/** @returns {string} */
export function language() {
  return spoken.code;
}

/** How times and numbers are written; undefined for the browser's own way. */
export function locale() {
  return spoken.locale;
}

/**
 * The text of a key.
 * @param {string} key
 * @param {Record<string, any>} [values] `n` chooses the form
 * @returns {string}
 */
export function t(key, values = {}) {
  return filled(LANGUAGES.get(spoken.code)?.[key], values) ?? key;
}

/** The text of a key, or null where there is none. */
export function maybe(key, values = {}) {
  return filled(LANGUAGES.get(spoken.code)?.[key], values);
}

function filled(found, values) {
  if (found === undefined) return null;
  const text = typeof found === 'string' ? found : (found[spoken.plurals.select(values.n)] ?? found.other);
  return text.replace(/\{(\w+)\}/g, (_, name) => String(values[name]));
}

/** Are there words of a node's, in the language that is spoken? @param {string | undefined} said */
export function native(said) {
  return Boolean(said) && spoken.code === NODES_SPEAK;
}

/**
 * What went wrong: by its code, and in the node's own words where they say more, or the code is new to
 * this page.
 * @param {any} error
 */
export function reason(error) {
  const said = error.message ? sentence(error.message) : t('error');
  // Translations can repeat the parts of the node's message that are not words.
  const [limit, term] = [/limit is (.+)$/, /`(.+)`/].map((pattern) => pattern.exec(error.message ?? '')?.[1]);
  const key = `error.${error.code}`;
  const [, node, size] = /node (\d+) is too full .* free (.+) on its host/.exec(error.message ?? '') ?? [];
  if (size) return t('error.disk_full.host', { node, size });
  if (/because your account was rescued/.test(error.message ?? '')) return t('reset.ended.rescue');
  const [, credential, name] = /because your (password|second factor) was .*@(\S+) at /.exec(error.message ?? '') ?? [];
  if (name) return t(credential === 'password' ? 'reset.ended.password' : 'reset.ended.second_factor', { name });
  return ((limit || term) && maybe(`${key}.detail`, { said, limit, term })) || (maybe(key, { said, status: error.status }) ?? said);
}

/** With a capital letter, a full stop, and quotation marks for backticks. */
export function sentence(text) {
  const begun = (text.charAt(0).toUpperCase() + text.slice(1)).replace(/\x60([^\x60]+)\x60/g, '\u201c$1\u201d');
  return /[.!?…]$/.test(begun) ? begun : `${begun}.`;
}

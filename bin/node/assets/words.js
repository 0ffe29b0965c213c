// What the page says, in the language of whoever looks.
//
// Each language is a flat JSON file in `lang/`. In a text `{name}` stands for a value. A text that depends on the number
// `{n}` has a key for each form of the language, which ends in `_` and a category of `Intl.PluralRules`.
// `language/catalogs.js` loads them.

import ENGLISH from './lang/en.json' with { type: 'json' };

/** What nodes put into words themselves is in this language. */
const NODES_SPEAK = 'en';
const PLURAL = /_(zero|one|two|few|many|other)$/;

const spoken = { code: 'en', texts: /** @type {Record<string, string>} */ ({}), locale: /** @type {string | undefined} */ (undefined), plurals: new Intl.PluralRules('en') };
const ENGLISH_PLURALS = spoken.plurals;

/**
 * From now on this language is spoken.
 * @param {string} code
 * @param {Record<string, string>} [texts] its catalog
 * @param {readonly string[]} [wanted] times and numbers are written as in the first of these that fits
 */
export function speak(code, texts = {}, wanted = []) {
  spoken.code = code;
  spoken.texts = texts;
  spoken.locale = wanted.find((one) => one.toLowerCase().split('-')[0] === code.split('-')[0]) ?? code;
  spoken.plurals = new Intl.PluralRules(spoken.locale);
  document.documentElement.lang = code;
}

/**
 * Whether a translation has the placeholders of the English text. One from another build may not. Where English
 * repeats the node's own words, a translation can use the error's details.
 * @param {string} key
 * @param {unknown} text
 */
export function fits(key, text) {
  const forms = [ENGLISH[key.replace(PLURAL, '_one')], ENGLISH[key.replace(PLURAL, '_other')]];
  if (typeof text !== 'string' || text === '' || forms.includes(undefined)) return false;
  if (forms[0].includes('{said}')) return true;
  const [own, one, other] = [text, ...forms].map((form) => form.match(/\{\w+\}/g) ?? []);
  const isKnown = (name) => one.includes(name) || other.includes(name) || (name === '{said}' && key.startsWith('error.'));
  return own.every(isKnown) && one.every((name) => own.includes(name) || !other.includes(name) || (name === '{n}' && PLURAL.test(key)));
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
  return maybe(key, values) ?? key;
}

/** The text of a key, or null where there is none. */
export function maybe(key, values = {}) {
  const text = find(spoken.texts, spoken.plurals, key, values.n) ?? find(ENGLISH, ENGLISH_PLURALS, key, values.n);
  return text?.replace(/\{(\w+)\}/g, (_, name) => String(values[name])) ?? null;
}

function find(texts, plurals, key, n) {
  return Object.hasOwn(texts, key) ? texts[key] : (texts[`${key}_${plurals.select(n)}`] ?? texts[`${key}_other`]);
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
  const [key, { details }] = [`error.${error.code}`, error];
  return (details && maybe(`${key}.${details.cause ?? 'detail'}`, { ...details, said })) ?? maybe(key, { said, status: error.status }) ?? said;
}

/** With a capital letter, a full stop, and quotation marks for backticks. */
export function sentence(text) {
  const begun = (text.charAt(0).toUpperCase() + text.slice(1)).replace(/\x60([^\x60]+)\x60/g, '\u201c$1\u201d');
  return /[.!?…]$/.test(begun) ? begun : `${begun}.`;
}

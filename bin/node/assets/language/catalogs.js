// Chooses the page's language, and loads its catalog.
//
// The account's preference decides. Before it is known, the page uses the language that it had last, or the browser's.
// That catalog is stored in the browser, so that the page starts at once, and without a network.

import { downloadAsset } from '../connection/assets.js';
import { languageNames, pageBuild } from '../page_meta.js';
import { fits, language, speak } from '../words.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{code: string, build: string, texts: Record<string, string>}} Catalog */

export const PREFERENCE = 'language';
const LAST_CODE = 'holdfast-language';
const STORED_CATALOG = 'holdfast-catalog';
/** After this time, the page starts in English. */
const LOAD_TIMEOUT_MS = 5_000;
const RETRY_MS = 5_000;

/**
 * Returns the code of the first wanted language that has a catalog, whatever its region, or else English.
 * @param {readonly string[]} wanted
 * @param {string[]} codes
 */
export function bestOf(wanted, codes) {
  const base = (/** @type {string} */ tag) => tag.toLowerCase().split('-')[0];
  const match = (/** @type {string} */ tag) =>
    codes.find((code) => code.toLowerCase() === tag.toLowerCase()) ?? codes.find((code) => base(code) === base(tag));
  return wanted.map(match).find(Boolean) ?? 'en';
}

/** @param {string} key */
function read(key) {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** @param {string} key @param {string} value */
function write(key, value) {
  try {
    localStorage.setItem(key, value);
  } catch {
    // A browser may allow a page to keep nothing.
  }
}

/** @param {string} code @returns {Promise<Catalog | null>} */
async function download(code) {
  const asset = await downloadAsset(`lang/${code}.json`, LOAD_TIMEOUT_MS);
  const catalog = asset && { code, build: asset.build, texts: asset.json };
  if (catalog) write(STORED_CATALOG, JSON.stringify(catalog));
  return catalog;
}

/** Returns a language's texts, or null if they are neither stored nor within reach. @param {string} code */
async function textsOf(code) {
  if (code === 'en') return {};
  /** @type {Catalog | null} */
  const stored = JSON.parse(read(STORED_CATALOG) ?? 'null');
  const kept = stored?.code === code ? stored : null;
  const isCurrent = kept?.build === pageBuild();
  const catalog = isCurrent || (kept && !navigator.onLine) ? kept : ((await download(code)) ?? kept);
  return catalog && Object.fromEntries(Object.entries(catalog.texts).filter(([key, text]) => fits(key, text)));
}

/** The language that this device had last, or else the browser's. */
function deviceLanguage() {
  return bestOf([read(LAST_CODE) ?? '', ...navigator.languages], Object.keys(languageNames()));
}

/** Called before anything is drawn. */
export async function loadLanguage() {
  const code = deviceLanguage();
  const texts = await textsOf(code);
  speak(texts ? code : 'en', texts ?? {}, navigator.languages);
}

/** Keeps the page in the language of the account's preference, and sets that while it is empty. @param {App} app */
export function followLanguage(app) {
  /** The preferences that the page has last acted on. @type {{kept?: App['kept'], wanted?: string}} */
  let seen = {};
  app.watch(async () => {
    const { kept } = app;
    const wanted = kept.items.get(PREFERENCE);
    if (!app.has_session || !kept.is_there || (seen.kept === kept && seen.wanted === wanted)) return;
    const current = (seen = { kept, wanted });
    // The next session retries a failure.
    if (wanted === undefined) return void kept.put(PREFERENCE, deviceLanguage()).catch(() => {});
    const code = bestOf([wanted], Object.keys(languageNames()));
    write(LAST_CODE, code);
    const texts = code !== language() && (await textsOf(code));
    if (texts === null) setTimeout(() => seen === current && ((seen = {}), app.tell()), RETRY_MS);
    if (!texts || seen !== current) return;
    speak(code, texts, navigator.languages);
    app.onLanguage();
  });
}

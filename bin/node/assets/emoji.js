// The Unicode emoji, with their shortcodes, keywords and skin tones. The data is large, so it is loaded on first use.

import { downloadAsset } from './connection/assets.js';
import { language } from './words.js';

const DOWNLOAD_MS = 60_000;
const TONE_KEY = 'holdfast-skin-tone';
/** Shorter texts match the keywords of too many emoji to be useful while typing a message. */
const KEYWORD_CHARS_MIN = 3;
/** Every supported browser runs on a system that has the emoji of earlier versions. */
const PROBED_VERSION_MIN = 12;
const PROBE_PX = 16;

/**
 * A row of the data file: the emoji, its version, shortcodes and skin tones, then a label and keywords per language.
 * @typedef {[string, number, string[], string[], ...[string, string][]]} Row
 *
 * @typedef {object} Emoji
 * @property {string} sign
 * @property {string[]} names its shortcodes, the usual one first; the newest emoji have none
 * @property {string[]} tones its five skin tones from light to dark, or none
 * @property {Record<string, string>} labels by language
 * @property {Record<string, string>} keywords by language, normalized, with the label first and a space before each word
 */

/** By category. Empty until `loadEmoji` has succeeded. @type {Map<string, Emoji[]>} */
export const EMOJI = new Map();
/** By each of their skin tones too. @type {Map<string, Emoji>} */
const bySign = new Map();
/** @type {Promise<void> | null} */
let loading = null;
/** @type {number | null} */
let chosenTone = null;

/** Loads the data once. It also resolves if no node responds; `EMOJI` then stays empty, and the next call retries. */
export function loadEmoji() {
  loading ??= downloadAsset('data/emoji.json', DOWNLOAD_MS).then((asset) => {
    if (asset) setEmojiData(asset.json, canDraw());
    else loading = null;
  });
  return loading;
}

/**
 * Fills `EMOJI`. A version is left out if the device cannot draw its first emoji, because all would be empty boxes.
 * @param {{languages: string[], groups: Record<string, Row[]>}} data
 * @param {(sign: string) => boolean} isDrawn
 */
export function setEmojiData({ languages, groups }, isDrawn) {
  /** @type {Map<number, boolean>} */
  const versions = new Map();
  const isSupported = (/** @type {Row} */ [sign, version]) => {
    if (!versions.has(version)) versions.set(version, version < PROBED_VERSION_MIN || isDrawn(sign));
    return versions.get(version);
  };
  bySign.clear();
  for (const [group, rows] of Object.entries(groups)) {
    const members = rows.filter(isSupported).map(([sign, , names, tones, ...texts]) => ({
      sign,
      names,
      tones,
      labels: Object.fromEntries(languages.map((code, at) => [code, texts[at][0]])),
      keywords: Object.fromEntries(languages.map((code, at) => [code, ` ${normalize(texts[at].join(' '))} `])),
    }));
    EMOJI.set(group, members);
    for (const emoji of members) for (const sign of [emoji.sign, ...emoji.tones]) bySign.set(sign, emoji);
  }
}

/** Returns a test for whether the device draws an emoji as one colored glyph. If that cannot be told, all pass. */
function canDraw() {
  const context = new OffscreenCanvas(PROBE_PX, PROBE_PX).getContext('2d', { willReadFrequently: true });
  if (!context) return () => true;
  // The box for a missing glyph takes this color, which has no green. An emoji has its own colors.
  Object.assign(context, { font: context.font.replace(/\d+/, String(PROBE_PX)), textBaseline: 'top', fillStyle: '#f0f' });
  const isDrawn = (/** @type {string} */ sign) => {
    context.clearRect(0, 0, PROBE_PX, PROBE_PX);
    context.fillText(sign, 0, 0);
    const isColored = context.getImageData(0, 0, PROBE_PX, PROBE_PX).data.some((value, at) => at % 4 === 1 && value > 100);
    return isColored && context.measureText(sign).width < 2 * PROBE_PX;
  };
  return isDrawn('\u{1f600}') ? isDrawn : () => true;
}

/** Removes case and accents, and separates words by one space. @param {string} text */
function normalize(text) {
  return text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase().replaceAll('\u00df', 'ss').replace(/(?:[\s_:,.()\u201c-\u201e]|(?<=\p{L})-)+/gu, ' ').trim();
}

/** Returns the entry of an emoji in any skin tone. @param {string} sign */
export function emojiOf(sign) {
  return bySign.get(sign);
}

/** Returns the name of an emoji in the user's language. @param {Emoji} emoji */
export function emojiLabel({ labels }) {
  return labels[language()] ?? labels.en;
}

/** Returns the chosen skin tone: 0 for the default, or 1 (light) to 5 (dark). */
export function skinTone() {
  try {
    chosenTone ??= Number(localStorage.getItem(TONE_KEY));
  } catch {
    // The browser may deny storage.
  }
  return chosenTone ?? 0;
}

/** @param {number} tone */
export function setSkinTone(tone) {
  chosenTone = tone;
  try {
    localStorage.setItem(TONE_KEY, String(tone));
  } catch {
    // The choice then lasts until the next reload.
  }
}

/** Returns an emoji in the chosen skin tone, if it has tones. @param {Emoji} emoji */
export function withSkinTone({ sign, tones }) {
  return tones.length === 0 ? sign : (tones[skinTone() - 1] ?? sign);
}

/**
 * Returns the matching emoji, best first. English keywords match in every language.
 * @param {string} text
 * @param {boolean} [usesKeywords]
 * @returns {Emoji[]}
 */
export function searchEmoji(text, usesKeywords = true) {
  const pasted = bySign.get(text.trim());
  if (pasted) return [pasted];
  const [query, code] = [normalize(text), language()];
  if (query === '') return [];
  const [shortcode, words] = [text.trim().toLowerCase().replace(/\s+/g, '_'), query.split(' ')];
  const nameRank = (/** @type {string} */ name) => {
    const kind = name === shortcode ? 0 : name.startsWith(shortcode) ? 2 : name.includes(`_${shortcode}`) ? 3 : name.includes(shortcode) ? 6 : Infinity;
    // Among equal matches, the shorter name is the likelier one.
    return kind + name.length / 100;
  };
  const keywordRank = (/** @type {Emoji} */ emoji) => {
    const keywords = emoji.keywords.en + (emoji.keywords[code] ?? '');
    if (!usesKeywords || !words.every((word) => keywords.includes(word))) return Infinity;
    if (normalize(emojiLabel(emoji)) === query) return 1;
    if (words.every((word) => keywords.includes(` ${word} `))) return 4;
    return words.every((word) => keywords.includes(` ${word}`)) ? 5 : 7;
  };
  const ranked = [...EMOJI.values()].flat().map((emoji) => ({ emoji, rank: Math.min(keywordRank(emoji), ...emoji.names.map(nameRank)) }));
  return ranked.filter(({ rank }) => rank < Infinity).sort((one, other) => one.rank - other.rank).map(({ emoji }) => emoji);
}

/**
 * Returns completions for a shortcode that is being typed, in the chosen skin tone.
 * @param {string} text
 * @param {number} limit
 * @returns {{sign: string, names: string[]}[]}
 */
export function emojiLike(text, limit) {
  const found = searchEmoji(text, text.length >= KEYWORD_CHARS_MIN).filter(({ names }) => names.length > 0);
  return found.slice(0, limit).map((emoji) => ({ sign: withSkinTone(emoji), names: emoji.names }));
}

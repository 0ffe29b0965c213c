// Finds the user's keywords in a text, by the rules of the node's `bin/words/src/keywords.rs`.

import { treeOf, visibleText } from '../formatting/rich.js';
import { classOf, foldCase, normalize } from '../search/spelling.js';

/** @typedef {import('../search/spelling.js').Range} Range */
/** @typedef {{list: string, words: string[], literals: string[]}} Patterns */

/** The patterns of the user's keywords, which rarely change. */
let cached = compile('');

/**
 * Whether a message has a keyword, as it was typed or as it is shown.
 * @param {string | undefined} list the preference, with commas between the keywords
 * @param {{text: string | null, rich?: import('../formatting/rich.js').RichNode[]}} message
 */
export function hasKeyword(list, message) {
  return (
    Boolean(list) &&
    [message.text ?? '', visibleText(treeOf(message))].some((text) => keywordRanges(list, text).length > 0)
  );
}

/**
 * Returns the matches in a text, ordered by their start. They may overlap.
 * @param {string | undefined} list
 * @param {string} text
 * @returns {Range[]}
 */
export function keywordRanges(list, text) {
  if (!list) return [];
  if (cached.list !== list) cached = compile(list);
  return patternRanges(cached, text);
}

/**
 * Like `keywordRanges`, for a list that the caller has compiled.
 * @param {Patterns} patterns
 * @param {string} text
 * @returns {Range[]}
 */
export function patternRanges({ words, literals }, text) {
  // Only a text with other letters than ASCII can have a second spelling.
  const spellings = (/^[\t-~]*$/.test(text) ? [false] : [false, true]).map((isSpelledOut) =>
    normalize(text, isSpelledOut),
  );
  const ranges = spellings.flatMap((spelling) => find(spelling, words, () => true));
  if (literals.length > 0) {
    const folded = foldCase(text);
    const isBoundary = (/** @type {number} */ at) =>
      ![folded.text[at - 1], folded.text[at]].every((char) => char && classOf(char) === 'letter');
    ranges.push(...find(folded, literals, isBoundary));
  }
  return ranges.sort(([one], [other]) => one - other);
}

/** @param {string} list keywords with commas between them */
export function compile(list) {
  /** @type {Patterns} */
  const compiled = { list, words: [], literals: [] };
  for (const keyword of list.split(',').filter(Boolean)) {
    if (ends(keyword).includes('separator')) compiled.literals.push(foldCase(keyword).text);
    else
      compiled.words.push(
        ...new Set([false, true].flatMap((isSpelledOut) => wholeWords(normalize(keyword, isSpelledOut).text.trim()))),
      );
  }
  return compiled;
}

/** The classes of the first and the last character. @param {string} text */
function ends(text) {
  const chars = [...text];
  return [...chars.slice(0, 1), ...chars.slice(-1)].map(classOf);
}

/** Puts a space on each side of a normalized keyword where its script has spaces. @param {string} bare */
function wholeWords(bare) {
  const [before, after] = ends(bare).map((kind) => (kind === 'unspaced' ? '' : ' '));
  return bare === '' ? [] : [before + bare + after];
}

/**
 * @param {import('../search/spelling.js').Mapped} haystack
 * @param {string[]} patterns
 * @param {(at: number) => boolean} isBoundary
 */
function find({ text, origins }, patterns, isBoundary) {
  /** @type {Range[]} */
  const ranges = [];
  for (const pattern of patterns.filter((it) => it.trim() !== '')) {
    const [first, last] = [pattern.length - pattern.trimStart().length, pattern.trimEnd().length - 1];
    for (let at = text.indexOf(pattern); at >= 0; at = text.indexOf(pattern, at + 1)) {
      if (isBoundary(at) && isBoundary(at + pattern.length))
        ranges.push([origins[at + first][0], origins[at + last][1]]);
    }
  }
  return ranges;
}

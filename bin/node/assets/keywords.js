// Matches the user's keywords, by the same rules as the push worker.

/** A letter or digit of a script with spaces between words. */
const WORD = String.raw`(?![\u0e00-\u0eff\u2e80-\u{10ffff}])[\p{Alphabetic}\p{N}]`;
const INSIDE_WORD = new RegExp(`(?<=${WORD})${WORD}`, 'uy');

/** @param {string} text */
function normalized(text) {
  return text.normalize('NFKC').replace(/[\u206e\u206f]/g, '').toLowerCase();
}

/** @param {string | undefined} list the preference, with commas between the keywords @param {string} message */
export function hasKeyword(list, message) {
  if (!list) return false;
  const text = normalized(message);
  const isBoundary = (/** @type {number} */ lastIndex) => !Object.assign(INSIDE_WORD, { lastIndex }).test(text);
  return list.split(',').map(normalized).filter(Boolean).some((word) => {
    for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
      if (isBoundary(at) && isBoundary(at + word.length)) return true;
    }
    return false;
  });
}

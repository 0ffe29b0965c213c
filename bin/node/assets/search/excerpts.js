// Shows the mentions in a search excerpt with display names, as messages do.

/**
 * @param {string[]} parts alternately context and match
 * @param {string[]} mentions usernames
 * @param {(name: string) => string} called
 * @returns {string[]} in the same form; a name of which a part matches is a match as a whole
 */
export function withDisplayNames(parts, mentions, called) {
  const text = parts.join('');
  const isMatch = parts.flatMap((part, index) => Array(part.length).fill(index % 2 === 1));
  const shown = [''];
  for (const { 0: token, 1: name, index } of text.matchAll(/(?<![a-z0-9])[@\uff20]([\w.-]*[a-z0-9])|./gis)) {
    const isRenamed = name !== 'all' && mentions.includes(name?.toLowerCase());
    const pieces = isRenamed
      ? [
          {
            piece: `@${called(name.toLowerCase())}`,
            matches: isMatch.slice(index, index + token.length).includes(true),
          },
        ]
      : token.split('').map((piece, at) => ({ piece, matches: isMatch[index + at] }));
    for (const { piece, matches } of pieces) {
      if (matches === (shown.length % 2 === 1)) shown.push('');
      shown[shown.length - 1] += piece;
    }
  }
  return shown;
}

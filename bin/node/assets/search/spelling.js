// The definition of a word and of equal spelling. The node has the same rules in `bin/words`, and both are tested against
// its `keywords.json`.

/** Accents, Hebrew and Arabic points, and invisible characters other than the two marks of converted messages. */
const IGNORED =
  /(?![\u206e\u206f])\p{DI}|[\u0300-\u036f]|[\u0591-\u05bd\u05bf\u05c1\u05c2\u05c4\u05c5\u05c7]|\u0640|[\u064b-\u065f\u0670]/u;
const PICTOGRAPH =
  /[\u203c\u2049\u2139\u24c2\u2190-\u21ff\u2300-\u23ff\u25a0-\u27bf\u2900-\u297f\u2b00-\u2bff\u3030\u303d\u3297\u3299\u{1f000}-\u{1faff}]/u;
const LETTER = /(?!\u02bc)[\p{Alphabetic}\p{N}\p{M}]/u;
const UNSPACED =
  /[\p{sc=Hani}\p{sc=Hira}\p{sc=Kana}\p{sc=Hang}\p{sc=Bopo}\p{sc=Yiii}\p{sc=Thai}\p{sc=Laoo}\p{sc=Khmr}\p{sc=Mymr}\p{sc=Tale}\p{sc=Talu}\p{sc=Lana}\p{sc=Tavt}\u3006\u30fc]|[\u3099-\u309a]/u;
/** A character with those that may combine with it. */
const CLUSTER = /.(?:\p{M}|[\u1160-\u11ff]|[\uff9e-\uff9f])*/gsu;
/** Normalization would turn these signs into punctuation or letters. */
const NOT_DECOMPOSED = /^[\u203c\u2049\u2120\u2122]/;
/** The zero of each script whose digits count as ASCII digits. */
const ZEROS = [
  0x660, 0x6f0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xe50, 0xed0, 0x1040, 0x17e0,
];
/** The letters that are not simply stripped of their accents. @type {Record<string, string>} */
const PLAIN = { ø: 'o', ß: 'ss', æ: 'ae', œ: 'oe', þ: 'th', ð: 'd', đ: 'd', ł: 'l', ı: 'i', ς: 'σ', й: 'й' };
/** The second spelling of some letters. @type {Record<string, string>} */
const SPELLED_OUT = { ä: 'ae', ö: 'oe', ø: 'oe', ü: 'ue', å: 'aa' };
/** Arabic, Persian and Urdu keyboards write these letters with different code points. @type {[RegExp, string][]} */
const ARABIC_FORMS = [
  [/[\u06a9\u06aa]/g, '\u0643'],
  [/[\u0649\u06cc\u06d2]/g, '\u064a'],
  [/[\u0629\u06be\u06c1\u06c3\u06d5]/g, '\u0647'],
  [/\u0671/g, '\u0627'],
];

/** The start and the end of a part of a text. @typedef {[number, number]} Range */
/** A converted text, with the range in the original for each of its code units. @typedef {{text: string, origins: Range[]}} Mapped */

/** @param {string} char @returns {'separator' | 'letter' | 'unspaced' | 'ignored'} */
export function classOf(char) {
  if (IGNORED.test(char)) return 'ignored';
  if (PICTOGRAPH.test(char)) return 'unspaced';
  if (!LETTER.test(char)) return 'separator';
  return UNSPACED.test(char) ? 'unspaced' : 'letter';
}

/**
 * Converts a text to lowercase words without accents, each between single spaces.
 * @param {string} original
 * @param {boolean} isSpelledOut whether `ü` becomes `ue` instead of `u`
 * @returns {Mapped}
 */
export function normalize(original, isSpelledOut) {
  let last = 'separator';
  const { text, origins } = convert(original, (cluster) => {
    let converted = '';
    for (const char of NOT_DECOMPOSED.test(cluster) ? cluster : cluster.normalize('NFKC')) {
      const plain = asciiDigit(char) ?? char;
      const kind = classOf(plain);
      if (kind === 'ignored') continue;
      if (last !== 'separator' && last !== kind) converted += ' ';
      if (kind !== 'separator') converted += kind === 'letter' ? plainLetter(plain.toLowerCase(), isSpelledOut) : plain;
      last = kind;
    }
    return converted;
  });
  return { text: ` ${text}${last === 'separator' ? '' : ' '}`, origins: [[0, 0], ...origins] };
}

/** Converts a text to lowercase and to one width, and keeps its punctuation. @param {string} original */
export function foldCase(original) {
  return convert(original, (cluster) =>
    cluster
      .normalize('NFKC')
      .replace(/[\u206e\u206f]/g, '')
      .toLowerCase(),
  );
}

/** @param {string} original @param {(cluster: string) => string} change @returns {Mapped} */
function convert(original, change) {
  /** @type {Mapped} */
  const mapped = { text: '', origins: [] };
  for (const { 0: cluster, index } of original.matchAll(CLUSTER)) {
    mapped.text += change(cluster);
    while (mapped.origins.length < mapped.text.length) mapped.origins.push([index, index + cluster.length]);
  }
  return mapped;
}

/** @param {string} char */
function asciiDigit(char) {
  const code = char.charCodeAt(0);
  const zero = ZEROS.find((it) => it <= code && code < it + 10);
  return zero ? String(code - zero) : null;
}

/** @param {string} letter @param {boolean} isSpelledOut */
function plainLetter(letter, isSpelledOut) {
  if (letter < '\u0080' && letter.length === 1) return letter;
  const special = (isSpelledOut ? SPELLED_OUT[letter] : undefined) ?? PLAIN[letter];
  return (
    special ??
    ARABIC_FORMS.reduce(
      (text, [forms, usual]) => text.replace(forms, usual),
      [...letter.normalize('NFD')].filter((part) => !IGNORED.test(part)).join(''),
    )
  );
}

// Tells the zero-width joiners that are part of an emoji or of a word's spelling from those that only hide a difference.

const IN_WORD =
  /(?<=[\p{sc=Arab}\p{sc=Syrc}\p{sc=Nkoo}\p{sc=Mong}\p{sc=Deva}\p{sc=Beng}\p{sc=Guru}\p{sc=Gujr}\p{sc=Orya}\p{sc=Taml}\p{sc=Telu}\p{sc=Knda}\p{sc=Mlym}\p{sc=Sinh}\p{sc=Mymr}\p{sc=Khmr}\p{sc=Tibt}]\p{M}*)(?:\u200c|\u200d)/u;
const IN_EMOJI = /(?<=\p{Extended_Pictographic}(?:\ufe0f|\p{EMod})?)\u200d(?=\p{Extended_Pictographic})/u;
const NEEDED = new RegExp(`${IN_WORD.source}|${IN_EMOJI.source}`, 'uy');

/** @param {string} text @param {number} index */
export function isNeededJoiner(text, index) {
  NEEDED.lastIndex = index;
  return NEEDED.test(text);
}

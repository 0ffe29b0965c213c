// Decodes the beginning of a text file, whose encoding nothing states.

/**
 * Returns null if the encoding is unknown. Without a byte order mark, a file that is not UTF-8 is read as Windows-1252 only
 * if it looks like it: mostly ASCII, with single other letters. Other legacy encodings have long runs of such bytes.
 * @param {Uint8Array} bytes may end inside a character
 */
export function decodeText(bytes) {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : 'utf-8';
  let text;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes, { stream: true });
  } catch {
    text = new TextDecoder('windows-1252').decode(bytes);
    // The letters that Western languages hardly use are common in Central European and East Asian bytes.
    if (/[^\t-~]{3}|[\u0080-\u009f\u00a5\u00b9\u00be\u0192\u201a]|\p{L}[\u00a3\u00b1\u00b3\u00b6\u00bc\u00bf]\p{L}/u.test(text)) return null;
  }
  return text.includes('\0') ? null : text;
}

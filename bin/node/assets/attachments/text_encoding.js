// Decodes the beginning of a text file, whose encoding nothing states.

/**
 * Decodes UTF-16 if the file has its byte order mark, and otherwise UTF-8. Returns null for invalid or binary content.
 * @param {Uint8Array} bytes may end inside a character
 */
export function decodeText(bytes) {
  const encoding =
    bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : 'utf-8';
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes, { stream: true });
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}

// Recognizes images by their content. A browser takes a file's type from its extension, which may be wrong or missing.

/** @type {[string, RegExp][]} */
const SIGNATURES = [
  ['png', /^\x89PNG\r\n/],
  ['jpeg', /^\xff\xd8\xff/],
  ['gif', /^GIF8[79]a/],
  ['webp', /^RIFF....WEBP/s],
  ['avif', /^....ftypavi[fs]/s],
  ['heic', /^....ftyphe[iv][cx]/s],
];

/**
 * Returns the same bytes, with the media type of their image format if they have one.
 * @param {Blob} blob
 */
export async function withImageType(blob) {
  const head = String.fromCharCode(...new Uint8Array(await blob.slice(0, 12).arrayBuffer()));
  const format = SIGNATURES.find(([, signature]) => signature.test(head))?.[0];
  return format && blob.type !== `image/${format}` ? blob.slice(0, blob.size, `image/${format}`) : blob;
}

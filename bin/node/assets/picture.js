// A look at a picture before it goes to the nodes: how large it is, and a small one that all see at once.

/** What browsers show, and nodes give out as a picture. */
export const PICTURES = new Set(['image/png', 'image/jpeg', 'image/gif', 'image/webp', 'image/avif']);
/** Only Safari decodes these. Its thumbnail is what other browsers show. */
export const APPLE_PICTURES = new Set(['image/heic', 'image/heif']);
export const PREVIEW_BYTES_MAX = 60 << 10;
/** Nodes refuse a thumbnail, an avatar or an emoji with a longer side. */
const SIDE_PX_MAX = 4096;
/** The longer side of the small one: it is shown at half of that, for screens with fine dots. */
const PREVIEW_PX = 800;
/** The best of these that fits is taken. */
const QUALITIES = [0.85, 0.7, 0.5, 0.3];

/**
 * @param {Blob} blob
 * @returns {Promise<{width?: number, height?: number, preview?: Blob}>} nothing of what is no picture
 */
export async function look(blob) {
  if (!PICTURES.has(blob.type) && !APPLE_PICTURES.has(blob.type)) return {};
  let bitmap;
  try {
    bitmap = await createImageBitmap(blob);
  } catch {
    // It is called a picture, and goes as a file.
    return {};
  }
  const { width, height } = bitmap;
  const preview = isSmall(blob, bitmap) && PICTURES.has(blob.type) ? blob : await reduced(bitmap, PREVIEW_PX);
  bitmap.close();
  return { width, height, preview };
}

/**
 * A picture that is shown small: as it is if it may be, so that what moves in it still does.
 * @param {Blob} blob what is no picture comes back as it is
 * @param {number} longest side
 * @param {boolean} is_square its middle, where it is not one
 */
export async function small(blob, longest, is_square) {
  const bitmap = PICTURES.has(blob.type) ? await createImageBitmap(blob).catch(() => null) : null;
  if (!bitmap) return blob;
  const is_right = isSmall(blob, bitmap) && (!is_square || bitmap.width === bitmap.height);
  const made = is_right ? blob : await reduced(bitmap, longest, is_square);
  bitmap.close();
  return made ?? blob;
}

/** @param {Blob} blob @param {ImageBitmap} bitmap */
function isSmall(blob, { width, height }) {
  return blob.size <= PREVIEW_BYTES_MAX && Math.max(width, height) <= SIDE_PX_MAX;
}

/** @returns {Promise<Blob | undefined>} */
async function reduced(bitmap, longest, is_square = false) {
  const shorter = Math.min(bitmap.width, bitmap.height);
  const [width, height] = is_square ? [shorter, shorter] : [bitmap.width, bitmap.height];
  for (let side = longest; side > longest / 10; side /= 2) {
    const scale = Math.min(1, side / Math.max(width, height));
    const canvas = document.createElement('canvas');
    canvas.width = Math.max(1, Math.round(width * scale));
    canvas.height = Math.max(1, Math.round(height * scale));
    const context = canvas.getContext('2d');
    if (!context) return undefined;
    context.imageSmoothingQuality = 'high';
    context.drawImage(bitmap, (bitmap.width - width) / 2, (bitmap.height - height) / 2, width, height, 0, 0, canvas.width, canvas.height);
    for (const quality of QUALITIES) {
      const made = await encoded(canvas, 'image/webp', quality);
      // Some browsers write no webp, and give a png instead, which may be too large.
      const is_fine = made !== null && (made.type === 'image/webp' || made.size <= PREVIEW_BYTES_MAX);
      const found = is_fine ? made : await encoded(canvas, 'image/jpeg', quality);
      if (found && found.size <= PREVIEW_BYTES_MAX) return found;
    }
  }
  return undefined;
}

/** @returns {Promise<Blob | null>} */
function encoded(canvas, type, quality) {
  return new Promise((done) => canvas.toBlob(done, type, quality));
}

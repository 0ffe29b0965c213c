// Large files, which the browser fetches itself through a URL with a ticket, so that the page never holds them.

/** A smaller file is fetched by the page, which can fail over to another node in the middle of it. */
const STREAMED_BYTES_MIN = 8 << 20;

/**
 * Returns a URL from which the browser can stream a large file for a few minutes. Returns null for a small file, and if
 * the node issues no tickets because it has no seal key.
 * @param {import('../api.js').Api} api
 * @param {{id: string, bytes: number}} file
 * @param {number} [bytesMin] the size below which a file counts as small
 * @returns {Promise<string | null>}
 */
export async function streamUrl(api, { id, bytes }, bytesMin = STREAMED_BYTES_MIN) {
  if (!(bytes >= bytesMin)) return null;
  try {
    const { url } = await api.call('GET', `/v1/files/${id}/ticket`);
    return new URL(api.nodes.current + url, location.href).href;
  } catch (error) {
    const { code = '' } = /** @type {{code?: string}} */ (error);
    if (code === 'no_seal_key') return null;
    throw error;
  }
}

/**
 * Lets the browser save the file at a URL from `streamUrl`.
 * @param {string} url
 * @param {string} name
 */
export function saveStream(url, name) {
  const link = Object.assign(document.createElement('a'), { href: url, download: name, rel: 'noopener' });
  // Browsers ignore `download` for another origin, and would replace this page with an error response.
  if (link.origin !== location.origin) link.target = '_blank';
  link.click();
}

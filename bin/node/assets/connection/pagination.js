// Reads the API's paginated lists.

const PAGE = 200;

/**
 * Returns the items of a list, or of its first pages if it is longer.
 * @param {import('../app.js').App} app
 * @param {string} path
 * @param {number} pagesMax
 * @param {(items: any[]) => void} [onFirst] gets the first page at once, if more follow
 * @returns {Promise<{items: any[], isComplete: boolean}>}
 */
export async function loadPages(app, path, pagesMax, onFirst) {
  const first = `${path}${path.includes('?') ? '&' : '?'}limit=${PAGE}`;
  let { items, next } = await app.get(first);
  if (next) onFirst?.(items);
  for (let count = 1; next && count < pagesMax; count += 1) {
    const page = await app.get(`${first}&after=${encodeURIComponent(next)}`);
    items = items.concat(page.items);
    next = page.next;
  }
  return { items, isComplete: !next };
}

/**
 * Returns the pages of a list that hold at least `count` items, so that a reload keeps the rows that are shown.
 * @param {import('../app.js').App} app
 * @param {string} path with a query
 * @param {string | null} after
 * @param {number} count
 * @returns {Promise<{items: any[], next: string | null}>}
 */
export async function loadAtLeast(app, path, after, count) {
  const { items, next } = await app.get(after ? `${path}&after=${encodeURIComponent(after)}` : path);
  if (!next || items.length >= count) return { items, next };
  const rest = await loadAtLeast(app, path, next, count - items.length);
  return { items: [...items, ...rest.items], next: rest.next };
}

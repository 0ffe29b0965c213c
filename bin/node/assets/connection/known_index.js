// Requests that name the newest log index that the page knows. They spare the cluster a round of consensus.

/** @typedef {import('../app.js').App} App */

/** @param {App} app */
function knownIndex(app) {
  return String(Math.max(app.api.index, Number(app.store.cursor)));
}

/**
 * Returns the body of a read marker.
 * @param {App} app
 * @param {number} upto
 */
export function readMarker(app, upto) {
  return { upto, as_of: knownIndex(app) };
}

/**
 * Returns the options for reading data whose later changes will arrive as events.
 * @param {App} app
 * @returns {{headers?: Record<string, string>}}
 */
export function followedByEvents(app) {
  return app.is_connected ? { headers: { 'Holdfast-Min-Index': knownIndex(app) } } : {};
}

// Links to the manual, which every node serves.

/**
 * Returns the URL on the node that the page uses now, because its own may be down.
 * @param {import('../app.js').App} app
 * @param {string} [finding] the code of a finding to explain
 */
export function helpUrl(app, finding) {
  return app.nodes.current + (finding ? `/help/findings/${encodeURIComponent(finding)}` : '/help');
}

// What the node that served the page has written into its head.

/** @param {string} name */
function meta(name) {
  return globalThis.document?.querySelector(`meta[name="holdfast-${name}"]`)?.getAttribute('content') ?? '';
}

export function pageBuild() {
  return meta('page');
}

/** The nodes' client URLs. */
export function nodesOfPage() {
  return meta('nodes').split(' ').filter(Boolean);
}

/** Each language's name in that language, by its code. @returns {Record<string, string>} */
export function languageNames() {
  return JSON.parse(meta('languages'));
}

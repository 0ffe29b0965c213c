// Offers the cluster's other nodes while the page cannot start, as when the service worker opened it without its
// node. The page cannot simply use them: only its own node accepts the session cookie.

import { ApiError } from './api.js';
import { h } from './dom.js';
import { withDrafts } from './draft_handover.js';
import { countUnsent } from './outbox.js';
import { t } from './words.js';

const PROBE_TIMEOUT_MS = 2_000;

/** @param {import('./app.js').App} app */
export function offerOtherNodes(app) {
  const element = h('div', { class: 'other-nodes', role: 'status', 'data-testid': 'other-nodes' });
  let isProbing = false;
  /** @type {string | null} */
  let offered = null;
  const stop = app.watch(async () => {
    if (app.screen !== 'loading') {
      element.remove();
      stop();
      return;
    }
    // The notice reports each failed attempt to start.
    if (app.notice === '' || isProbing) return;
    isProbing = true;
    const urls = (await reachableNodes(app)).map((node) => `${node}/${location.hash}`);
    const unsent = await countUnsent();
    isProbing = false;
    if (app.screen !== 'loading' || urls.join() === offered) return;
    offered = urls.join();
    const links = urls.map((url) => h('a', { href: url, onclick: (/** @type {Event} */ event) => (event.preventDefault(), location.assign(withDrafts(url))) }, new URL(url).host));
    const notes = [t('offline.history'), unsent > 0 && t('offline.unsent', { n: unsent })].filter(Boolean);
    element.replaceChildren(h('p', {}, notes.join(' ')), ...(links.length > 0 ? [h('p', {}, t('offline.others')), ...links] : []));
    document.querySelector('.sign-card')?.append(element);
  });
}

/**
 * Returns the other nodes that respond to this browser. It may not trust their certificates, or have no network.
 * @param {import('./app.js').App} app
 */
async function reachableNodes({ api, nodes }) {
  const others = nodes.urls.filter((url) => url !== nodes.own);
  const probe = (/** @type {string} */ node) => api.attempt(node, 'GET', '/v1/setup', undefined, null, { open: true, try_ms: PROBE_TIMEOUT_MS });
  const responses = await Promise.all(others.map(probe));
  return others.filter((_node, index) => !(responses[index] instanceof ApiError));
}

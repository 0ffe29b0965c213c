// Loads the files that the page needs only later. Every node has them.

import { Nodes } from '../nodes.js';
import { roundTrip } from './round_trip.js';

/** How long one node may take to start its response. */
const RESPONSE_MS = 2_000;

/**
 * Tries the node that served the page first, then the others. Returns null if none responds.
 * @param {string} name its path below `/assets/`
 * @param {number} timeoutMs for all attempts together
 * @returns {Promise<{json: any, build: string} | null>} only the page's own node reveals its build
 */
export async function downloadAsset(name, timeoutMs) {
  const urls = document.querySelector('meta[name="holdfast-nodes"]')?.getAttribute('content') ?? '';
  const deadline = AbortSignal.timeout(timeoutMs);
  for (const node of new Nodes(location.origin, urls.split(' ')).urls) {
    const unresponsive = new AbortController();
    const timer = setTimeout(() => unresponsive.abort(), roundTrip.extend(RESPONSE_MS));
    try {
      const response = await fetch(`${node}/assets/${name}`, {
        signal: AbortSignal.any([unresponsive.signal, deadline]),
      });
      clearTimeout(timer);
      if (response.ok) return { json: await response.json(), build: response.headers.get('holdfast-page') ?? '' };
    } catch {
      // The next node has the same file.
    }
  }
  return null;
}

// Loads the files that the page needs only later. Every node has them.

import { Nodes } from '../nodes.js';
import { nodesOfPage } from '../page_meta.js';
import { roundTrip } from './round_trip.js';

/** @typedef {{json: any, build: string}} Asset only the page's own node reveals its build */

/** The next node is asked too if one has not started its response after this time. */
const RESPONSE_MS = 2_000;

/**
 * Requests the URLs in turn, and returns the first complete response. A slow request stays open, because the network
 * may be the cause.
 * @param {string[]} urls
 * @param {AbortSignal} signal
 * @returns {Promise<Asset>}
 */
function firstOf([url, ...others], signal) {
  if (!url || signal.aborted) return Promise.reject(signal.reason);
  let askNext = () => {};
  const fromOthers = new Promise((resolve) => (askNext = () => resolve(null))).then(() => firstOf(others, signal));
  const timer = setTimeout(askNext, roundTrip.extend(RESPONSE_MS));
  const own = fetch(url, { signal }).then(async (response) => {
    clearTimeout(timer);
    if (!response.ok) throw new Error(response.statusText);
    return { json: await response.json(), build: response.headers.get('holdfast-page') ?? '' };
  });
  own.catch(askNext);
  return Promise.any([own, fromOthers]);
}

/**
 * Tries the node that served the page first, then the others. Returns null if none responds.
 * @param {string} name its path below `/assets/`
 * @param {number} timeoutMs for all attempts together
 */
export async function downloadAsset(name, timeoutMs) {
  const urls = new Nodes(location.origin, nodesOfPage()).urls.map((node) => `${node}/assets/${name}`);
  const requests = new AbortController();
  const timer = setTimeout(() => requests.abort(), roundTrip.extend(timeoutMs));
  const asset = await firstOf(urls, requests.signal).catch(() => null);
  clearTimeout(timer);
  requests.abort();
  return asset;
}

// Takes drafts along to another node's address, whose browser storage is separate. They travel in the URL's fragment,
// which no server receives. Anybody can write such a link, so it only fills empty message boxes and sends nothing.

import { read } from './drafts.js';

const MARK = '&drafts=';
/** In `sessionStorage`, which survives the trip to a single sign-on provider. */
const RECEIVED = 'holdfast-received-drafts';
/** A conversation or a thread, without the keys for edits and replies. */
const DRAFT_KEY = /^[#@][a-z0-9._-]+(?:\/\d+)?$/;
/** Browsers limit the length of a URL. */
export const HANDOVER_CHARS_MAX = 60_000;

/**
 * Adds as many of this browser's drafts to a URL as fit.
 * @param {string} url
 */
export function withDrafts(url) {
  const stored = read();
  let left = HANDOVER_CHARS_MAX;
  const fits = (/** @type {string[]} */ entry) => DRAFT_KEY.test(entry[0]) && (left -= encodeURIComponent(JSON.stringify(entry)).length) >= 0;
  const entries = Object.entries(stored?.texts ?? {}).sort(([, one], [, other]) => one.length - other.length).filter(fits);
  if (entries.length === 0) return url;
  return `${url}${url.includes('#') ? '' : '#/'}${MARK}${encodeURIComponent(JSON.stringify({ owner: stored?.owner, texts: Object.fromEntries(entries) }))}`;
}

/** Removes the drafts from the page's address, and keeps them until their author has signed in. */
export function receiveDrafts() {
  const [hash, encoded] = location.hash.split(MARK);
  if (encoded === undefined) return;
  history.replaceState(history.state, '', hash);
  try {
    sessionStorage.setItem(RECEIVED, encoded);
  } catch {
    // The browser may forbid storage.
  }
}

/** @param {import('./drafts.js').Drafts} drafts */
export function adoptDrafts(drafts) {
  try {
    const encoded = sessionStorage.getItem(RECEIVED) ?? '{}';
    sessionStorage.removeItem(RECEIVED);
    const { owner, texts } = JSON.parse(decodeURIComponent(encoded));
    if (owner !== drafts.owner) return;
    for (const [key, text] of Object.entries(texts)) if (DRAFT_KEY.test(key) && typeof text === 'string' && !drafts.has(key)) drafts.set(key, text);
  } catch {
    // The link was malformed, or the browser forbids storage.
  }
}

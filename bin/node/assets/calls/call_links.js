// Recognizes the links that the call button posts, as the node's `chat/src/calls.rs` does.

import { t } from '../words.js';

/** The name is all that keeps strangers out of a room. */
export const ROOM_BYTES = 16;

/**
 * Whether a URL leads to a room that the call button has made.
 * @param {{team: {call_url: string}}} app
 * @param {string} url
 */
export function isCallLink({ team }, url) {
  const start = team.call_url.indexOf('{room}');
  const room = url.slice(start, start + 2 * ROOM_BYTES);
  return (
    start >= 0 &&
    room.length === 2 * ROOM_BYTES &&
    /^[0-9a-f]+$/.test(room) &&
    url === team.call_url.replaceAll('{room}', room)
  );
}

/**
 * Returns the first URL that a message shows as a "Join call" button.
 * @param {{team: {call_url: string}}} app
 * @param {import('../formatting/rich.js').RichNode[]} nodes
 * @returns {string | undefined}
 */
export function findCallLink(app, nodes) {
  const urlIn = (/** @type {import('../formatting/rich.js').RichNode} */ { type, value = '', children }) => {
    if (children) return findCallLink(app, children);
    return type === 'link' && isCallLink(app, value) ? value : undefined;
  };
  return nodes.map(urlIn).find(Boolean);
}

/**
 * Replaces the links of calls in the summary of a message.
 * @param {{team: {call_url: string}}} app
 * @param {string} line
 */
export function nameCalls(app, line) {
  return line.replace(/\S+/g, (word) => (isCallLink(app, word) ? t('call.listed') : word));
}

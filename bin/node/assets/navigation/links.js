// Links within the page. A browser reports only a change of the address, but following a link counts without one.

import { revisit } from '../messages/visits.js';
import { placeOf, routeOf } from '../route.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/** @param {App} app @param {string} hash */
export function followLink(app, hash) {
  if (location.hash !== hash) return void (location.hash = hash);
  revisit(history);
  app.follow();
}

/** Follows a click on a link to the message that the address names already. @param {App} app @param {MouseEvent} event */
export function followOwnAddress(app, event) {
  const { target, ctrlKey, metaKey, shiftKey, defaultPrevented } = event;
  const { seq, reply } = routeOf(location.hash);
  const isOwn = target instanceof Element && target.closest('a')?.href === location.href;
  if (!isOwn || !(seq ?? reply) || ctrlKey || metaKey || shiftKey || defaultPrevented) return;
  event.preventDefault();
  followLink(app, location.hash);
}

/**
 * Replaces a message's link by its place, or tells why it cannot.
 * @param {App} app
 * @param {string} id
 * @param {boolean} isFromPage whether the previous entry of the history is this page's
 */
export async function resolveMessageLink(app, id, isFromPage) {
  const { hash } = location;
  try {
    const message = await app.get(`/v1/messages/${id}`);
    if (location.hash === hash) location.replace(placeOf(message));
  } catch (error) {
    app.toast(/** @type {{status?: number}} */ (error).status === 404 ? t('message.nowhere') : error);
    if (location.hash !== hash) return;
    if (isFromPage) history.back();
    else location.replace('#/');
  }
}

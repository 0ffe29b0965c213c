// Presence dots on avatars, and the "is typing" line.

import { say, set } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { pauseText } from '../notifications/notification_controls.js';

const NAMED_TYPISTS_MAX = 2;

/**
 * Keeps the dot of every avatar with `data-presence` current, and watches exactly those users.
 * @param {import('../app.js').App} app
 * @returns {() => void} stops it
 */
export function showPresence(app) {
  return app.watch(() => {
    if (app.screen !== 'main') return;
    const avatars = /** @type {HTMLElement[]} */ ([...document.querySelectorAll('.avatar[data-presence]')]);
    for (const avatar of avatars) {
      const status = app.presence.statuses.get(avatar.dataset.person ?? '');
      set(avatar, 'data-presence', status ?? '');
      set(avatar, 'title', status && t(`presence.${status}`));
    }
    // Dialogs and cards come last in the document, and matter most when there are too many.
    app.presence.watch(avatars.reverse().map(({ dataset }) => dataset.person ?? ''));
  });
}

/**
 * A user's presence in words; empty while it is unknown.
 * @param {import('../app.js').App} app
 * @param {string} name
 */
export function presenceText(app, name) {
  if (app.people.isSuspended(name)) return t('person.suspended');
  const status = app.presence.statuses.get(name);
  return [status && t(`presence.${status}`), pauseText(app, name)].filter(Boolean).join(' \u00b7 ');
}

/**
 * @param {HTMLElement} element
 * @param {import('../app.js').App} app
 * @param {string[]} typists
 */
export function showTyping(element, app, typists) {
  const [name, other] = typists.map((typist) => visible(app.people.called(typist)));
  if (typists.length > NAMED_TYPISTS_MAX) say(element, t('typing.several'));
  else if (other) say(element, t('typing.two', { name, other }));
  else say(element, name ? t('typing.one', { name }) : '');
}

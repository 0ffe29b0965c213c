// The tags that mark the names of bots and guests.

import { h } from '../dom.js';
import { t } from '../words.js';

/**
 * Returns the tag, which is hidden unless the account is a bot.
 * @param {boolean} [isBot]
 * @returns {HTMLElement}
 */
export function botTag(isBot = false) {
  return h('small', { class: 'bot-tag', 'data-testid': 'bot-tag', hidden: !isBot }, t('bot.tag'));
}

/**
 * Returns the tag for a bot or a guest, and null for anybody else.
 * @param {import('../people.js').People} people
 * @param {string} name with or without `@`
 */
export function personTag(people, name) {
  return authorTag({ bot: people.isBot(name), guest: people.isGuest(name) });
}

/**
 * Like `personTag`, for the author of a message.
 * @param {{bot?: boolean, guest?: boolean}} message
 */
export function authorTag({ bot, guest }) {
  return bot ? botTag(true) : guest ? guestTag(true) : null;
}

/**
 * Returns the tag, which is hidden unless the account is a guest.
 * @param {boolean} [isGuest]
 * @returns {HTMLElement}
 */
export function guestTag(isGuest = false) {
  return h('small', { class: 'bot-tag guest-tag', 'data-testid': 'guest-tag', hidden: !isGuest }, t('guest.tag'));
}

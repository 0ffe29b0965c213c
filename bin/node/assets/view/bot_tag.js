// The tag that marks a bot's name.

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
 * Returns the tag for a bot, and null for a person.
 * @param {import('../people.js').People} people
 * @param {string} name with or without `@`
 */
export function tagIfBot(people, name) {
  return people.isBot(name) ? botTag(true) : null;
}

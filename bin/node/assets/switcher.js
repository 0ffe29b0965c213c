// The quick switcher's suggestions that need no request.

import { matchesPerson } from './people_search.js';
import { urgentIn } from './unread.js';
import { t } from './words.js';

/** @typedef {import('./app.js').App} App */

/**
 * Returns the conversations with mentions, then the other unread ones, then the most recently active.
 * @param {App} app
 * @param {number} limit
 */
export function recentConversations(app, limit) {
  const rank = (/** @type {import('./conversation.js').Conversation} */ one) => {
    if (one.label === app.route.label) return 3;
    return urgentIn(app, one) > 0 ? 0 : one.unread > 0 && !app.kept.isQuiet(one) ? 1 : 2;
  };
  const open = app.store.list().filter(({ label }) => !app.channels.get(label)?.archived);
  return open.sort((one, other) => rank(one) - rank(other)).slice(0, limit).map(({ label, people, unread }) => ({
    key: `recent-${label}`,
    label,
    called: app.called(label) === label.slice(1) ? '' : app.called(label),
    note: unread > 0 ? t('talk.jump', { n: unread }) : '',
    is_group: people.length > 0,
    is_private: app.channels.get(label)?.private,
  }));
}

/**
 * Returns the loaded channels in whose title a word begins with the query.
 * @param {App} app
 * @param {string} query
 * @param {number} limit
 */
export function channelsByTitle(app, query, limit) {
  const matches = (/** @type {{title?: string}} */ { title }) => query !== '' && title && matchesPerson({ name: '', display_name: title }, query);
  return [...app.channels.values()].filter(matches).slice(0, limit);
}

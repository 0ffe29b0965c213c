// The quick switcher's suggestions that need no request.

import { matchesPerson } from '../people/people_search.js';
import { urgentIn } from '../unread/unread.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/**
 * Returns the conversations with mentions, then the other unread ones, then the most recently active.
 * @param {App} app
 * @param {number} limit
 */
export function recentConversations(app, limit) {
  const rank = (/** @type {import('../messages/conversation.js').Conversation} */ one) => {
    if (one.label === app.route.label) return 3;
    return urgentIn(app, one) > 0 ? 0 : one.unread > 0 && !app.kept.isQuiet(one) ? 1 : 2;
  };
  const open = app.store.list().filter(({ label }) => !app.channels.get(label)?.archived);
  return open
    .sort((one, other) => rank(one) - rank(other))
    .slice(0, limit)
    .map(({ label, people, unread }) => ({
      key: `recent-${label}`,
      label,
      called: app.called(label) === label.slice(1) ? '' : app.called(label),
      note: unread > 0 ? t('talk.jump', { n: unread }) : '',
      is_group: people.length > 0,
      is_private: app.channels.get(label)?.private,
    }));
}

/**
 * Whether each word of the query begins a word of the channel's name or title.
 * @param {{name: string, title?: string}} channel
 * @param {string} query
 */
export function matchesChannel({ name, title = '' }, query) {
  const words = query.split(/[\s#._-]+/).filter(Boolean);
  return (
    words.length > 0 &&
    words.every((word) => matchesPerson({ name, display_name: `${name} ${title}`.replace(/[._]/g, ' ') }, word))
  );
}

/**
 * Returns the loaded channels that match, the user's own first.
 * @param {App} app
 * @param {string} query
 * @param {number} limit
 */
export function knownChannels(app, query, limit) {
  const joined = app.channelNames
    .joined()
    .map(
      (name) => app.channels.get(`#${name}`) ?? { name, title: app.store.conversation(`#${name}`).title, member: true },
    );
  return [...new Set([...joined, ...app.channels.values()])]
    .filter((channel) => !channel.people && matchesChannel(channel, query))
    .slice(0, limit);
}

/**
 * Returns the people who match among those with whom the user has a DM.
 * @param {App} app
 * @param {string} query
 */
export function directPartners({ store, people }, query) {
  const names = store
    .list()
    .filter(({ label }) => label.startsWith('@'))
    .map(({ label }) => label.slice(1));
  return names
    .filter((name) => people.isListed(name))
    .map((name) => ({ ...people.known.get(name), name }))
    .filter((person) => matchesPerson(person, query));
}

/** Returns the views whose names begin with the query, which needs three letters. @param {string} query */
export function matchingViews(query) {
  const views = ['unreads', 'threads', 'activity', 'scheduled'].map((view) => ({
    view,
    label: `/${view}`,
    called: t(`feed.${view}`),
  }));
  return views.filter(
    ({ view, called }) => query.length >= 3 && matchesPerson({ name: view, display_name: called }, query),
  );
}

// Collects what the notification rule needs to know about a message.

import { hasKeyword } from './keywords.js';

/** @typedef {import('../app.js').App} App */

/**
 * A message's conversation. A new group DM gets its people from its `channel` frame, until the list is loaded again.
 * @param {App} app
 * @param {{conversation: string}} message
 * @returns {import('../messages/conversation.js').Conversation}
 */
export function conversationOf({ store, channels }, { conversation }) {
  const one = store.conversation(conversation);
  return one.people.length > 0 ? one : { ...one, people: channels.get(conversation)?.people ?? [] };
}

/**
 * @param {App} app
 * @param {any} message
 * @returns {import('./notify_rule.js').Facts}
 */
export function factsOf(app, message) {
  const [one, me] = [conversationOf(app, message), app.store.me?.name];
  const { mentions = [], groups = [], thread_only: isThreadOnly = false } = message;
  const thread = isThreadOnly ? app.followed.get(one.label, message.thread) : undefined;
  const isHere = groups.includes('here');
  return {
    level: app.kept.notifies(one),
    isOwn: message.author === me,
    isDeleted: Boolean(message.deleted),
    isRead: message.seq <= (thread ?? one).read_upto,
    isThreadOnly,
    isFollowing: thread !== undefined,
    isMentioned: mentions.includes(me) || (mentions.includes('all') && !isHere),
    hasKeyword: hasKeyword(app.kept.items.get('keywords'), message),
    isHereWhileOnline: isHere && !app.attention.isIdle,
  };
}

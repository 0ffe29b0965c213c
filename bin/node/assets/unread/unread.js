// What the badges count, and marking conversations as read or unread.

import { isDirect } from '../messages/conversation.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/**
 * The number on a conversation's red badge: its direct messages or its mentions.
 * @param {App} app
 * @param {import('../messages/conversation.js').Conversation} conversation
 */
export function urgentIn(app, conversation) {
  return isDirect(conversation) && !app.kept.isQuiet(conversation) ? conversation.unread : conversation.mentions;
}

/**
 * Counts the followed threads with unread replies, and the replies in them that are direct messages or mentions.
 * @param {App} app
 */
export function threadCounts(app) {
  const counts = { unread: 0, urgent: 0, mentions: 0 };
  for (const thread of app.followed.threads.values()) {
    if (thread.unread === 0) continue;
    const conversation = app.store.conversation(thread.conversation);
    const isAllUrgent = isDirect(conversation) && !app.kept.isQuiet(conversation);
    counts.unread += 1;
    counts.urgent += isAllUrgent
      ? Math.max(thread.mentions, thread.unread - alsoSent(conversation, thread))
      : thread.mentions;
    counts.mentions += thread.mentions;
  }
  return counts;
}

/**
 * Counts a thread's unread replies that are known to be in the conversation too, whose badge counts them.
 * @param {import('../messages/conversation.js').Conversation} conversation
 * @param {import('../threads/followed.js').FollowedThread} thread
 */
function alsoSent({ messages, last }, { seq, read_upto }) {
  const known = last && last.seq !== messages.at(-1)?.seq ? [...messages, last] : messages;
  return known.filter(
    (message) => message.thread === seq && message.seq > read_upto && !message.thread_only && !message.deleted,
  ).length;
}

/**
 * The totals for the tab's title and icon.
 * @param {App} app
 * @param {string} [except] a conversation that does not count
 */
export function totals(app, except) {
  let { unread, urgent } = threadCounts(app);
  for (const conversation of app.store.conversations.values()) {
    if (!conversation.is_member || conversation.label === except) continue;
    unread += app.kept.isQuiet(conversation) ? conversation.mentions : conversation.unread;
    urgent += urgentIn(app, conversation);
  }
  return { unread, urgent };
}

/**
 * @param {App} app
 * @param {import('../histories.js').Source} source
 */
export function markRead(app, source) {
  const list = app.histories.list(source);
  list.is_left = false;
  app.seen(source, list.last_seq);
  app.tell();
}

/**
 * Marks a message and all later ones as unread, on all devices.
 * @param {App} app
 * @param {import('../store.js').Message} message
 */
export async function markUnread(app, { id, conversation: label, seq }) {
  const { marks, store } = app;
  const conversation = store.conversation(label);
  const { is_left } = conversation;
  // A read marker that overlaps the request would hide its event or undo it. So stop making them, and finish the rest.
  conversation.is_left = true;
  await marks.hurry();
  const has_marker_failed = marks.isAhead(label);
  marks.forget(label);
  try {
    await app.api.post(`/v1/messages/${id}/unread`);
  } catch (error) {
    conversation.is_left = is_left;
    throw error;
  }
  if (!has_marker_failed) return;
  // To the nodes the message may still have been unread, and then they send no event.
  conversation.read_upto = Math.min(conversation.read_upto, seq - 1);
  conversation.unread = store.countUnread(conversation, conversation.unread);
  store.is_dirty = true;
  app.settle();
  app.tell();
}

/**
 * Marks a reply and all later ones as unread in their thread, and follows that.
 * @param {App} app
 * @param {import('../store.js').Message} reply
 */
export async function markReplyUnread(app, { id, conversation, thread: root }) {
  const { followed } = app;
  const open = followed.opened(conversation, root) ?? { is_left: false };
  const { is_left } = open;
  // As in a conversation, no read marker may overlap the request.
  open.is_left = true;
  await followed.marks.hurry();
  followed.marks.forget(followed.get(conversation, root)?.id ?? '');
  try {
    await app.api.post(`/v1/threads/${id}/unread`);
  } catch (error) {
    open.is_left = is_left;
    throw error;
  } finally {
    // If a marker has failed, the page is ahead of the nodes, and they send no event.
    followed.reload();
  }
}

/**
 * Marks every conversation and followed thread as read.
 * @param {App} app
 */
export async function markAllRead(app) {
  if (app.snapshots.shown) return app.toast(t('snapshot.offline'));
  const conversations = app.store.list();
  for (const conversation of conversations) conversation.is_left = false;
  app.activity.markAdditionsRead();
  app.scheduled.markRead();
  app.pending.markRead();
  await app.api.post('/v1/read-all').catch((error) => app.toast(error));
}

/**
 * The number on the Activity badge.
 * @param {App} app
 */
export function activityCount(app) {
  let count =
    threadCounts(app).mentions + app.activity.unread.length + app.pending.unread.length + app.scheduled.unread.length;
  for (const { is_member, mentions } of app.store.conversations.values()) count += is_member ? mentions : 0;
  return count;
}

/**
 * Whether a conversation has something new. A muted one needs a mention.
 * @param {App} app
 * @param {import('../messages/conversation.js').Conversation} conversation
 */
export function hasNews(app, conversation) {
  return (
    conversation.is_member && conversation.unread > 0 && (conversation.mentions > 0 || !app.kept.isQuiet(conversation))
  );
}

// What hangs on messages beside their text: reactions, pins, answers. Pure: a message goes in, and comes out as
// it is now. To hear of anything twice changes nothing.

/** The number of avatars in a thread's summary. */
const REPLIERS_MAX = 3;

/** Somebody reacted, or took that back. @param {any} message @param {{user: string, emoji: string, given: boolean}} what */
export function reacted(message, { user, emoji, given }) {
  const reactions = { ...message.reactions };
  const others = (reactions[emoji] ?? []).filter((one) => one !== user);
  if (given || others.length > 0) reactions[emoji] = given ? [...others, user] : others;
  else delete reactions[emoji];
  return { ...message, reactions };
}

/** An account is gone, with its reactions. @param {any} message @param {string} user */
export function without(message, user) {
  const emoji = Object.entries(message?.reactions ?? {}).flatMap(([one, users]) => (users.includes(user) ? [one] : []));
  return emoji.reduce((left, one) => reacted(left, { user, emoji: one, given: false }), message);
}

/** These are pinned now. @param {any} message @param {string[]} ids */
export function pinned(message, ids) {
  const is_pinned = ids.includes(message.id);
  return is_pinned === Boolean(message.pinned) ? message : { ...message, pinned: is_pinned };
}

/**
 * Whether a root already counts a reply. It counts those up to `last_reply_seq`.
 * @param {any} root
 * @param {any} reply
 */
export function isCounted(root, reply) {
  return root.last_reply_seq !== undefined && reply.seq <= root.last_reply_seq;
}

/** So many more answers stand under it. @param {any} message @param {number} by @param {any} [reply] the new one */
export function answered(message, by, reply) {
  const latest = reply?.author && { repliers: [...new Set([reply.author, ...(message.repliers ?? [])])].slice(0, REPLIERS_MAX), last_reply: reply.time, last_reply_seq: reply.seq };
  return { ...message, replies: Math.max(0, (message.replies ?? 0) + by), ...latest };
}

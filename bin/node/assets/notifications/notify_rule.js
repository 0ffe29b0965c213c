// The rule that decides which messages notify. The node's `chat/src/notifications.rs` has the same one and describes the
// facts. Both are tested against `chat/testdata/notifications.txt`.

/** @typedef {'all' | 'mentions' | 'none'} Level */
/** @typedef {'isOwn' | 'isDeleted' | 'isRead' | 'isThreadOnly' | 'isFollowing' | 'isMentioned' | 'hasKeyword' | 'isHereWhileOnline'} Flag */
/** @typedef {{level: Level} & Record<Flag, boolean>} Facts */

/** @type {Level[]} */
const LEVELS = ['all', 'mentions', 'none'];

/**
 * Chooses a conversation's level. An invalid value counts as not set.
 * @param {string | undefined} own the preference `notify:ID`
 * @param {string | undefined} fallback the preference `notify`
 * @param {boolean} isDirect whether it is a DM or a group DM
 * @returns {Level}
 */
export function chooseLevel(own, fallback, isDirect) {
  const parse = (/** @type {string | undefined} */ value) => LEVELS.find((level) => level === value);
  return parse(own) ?? (isDirect ? 'all' : parse(fallback)) ?? 'mentions';
}

/**
 * Returns the most specific reason why a message notifies, or null. Pauses and quiet hours apply afterwards.
 * @param {Facts} facts
 */
export function notifyReason(facts) {
  if (facts.isOwn || facts.isDeleted || facts.isRead || facts.level === 'none') return null;
  if (facts.isThreadOnly) return facts.isFollowing ? 'thread' : null;
  if (facts.isMentioned || facts.isHereWhileOnline) return 'mention';
  if (facts.hasKeyword) return 'keyword';
  return facts.level === 'all' ? 'level' : null;
}

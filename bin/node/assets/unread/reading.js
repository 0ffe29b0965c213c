// How far the rows that a user has seen advance a read marker. One marker cannot skip a message, so it stays before the
// first unread one that was not seen.

/**
 * @typedef {import('../store.js').Message} Message
 * @typedef {import('../messages/conversation.js').MessageRange & {read_upto: number, unread: number}} ReadRange
 * @typedef {{from: number, to: number}} Span consecutive rows, by their seqs
 */

/**
 * Returns the rows that were seen without a break, now that `shown` is on the screen.
 * @param {Span | null} seen
 * @param {Span} shown
 * @param {boolean} hasScrolled whether the user has scrolled there, and so through all rows in between
 * @returns {Span}
 */
export function seenAfter(seen, shown, hasScrolled) {
  if (seen === null || !(hasScrolled || (shown.from <= seen.to && shown.to >= seen.from))) return shown;
  return { from: Math.min(seen.from, shown.from), to: Math.max(seen.to, shown.to) };
}

/**
 * Whether an unread message that has a row comes before `seq`.
 * @param {ReadRange} list
 * @param {number} seq
 * @param {(message: Message) => boolean} isUnread
 */
export function hasUnreadBefore({ messages, more_before, more_after, read_upto, unread }, seq, isUnread) {
  if (seq <= read_upto + 1) return false;
  const loaded = messages.filter(isUnread);
  if (loaded[0]?.seq < seq) return true;
  // The seqs before the loaded ones may all be replies in threads. Only the count can show that.
  return more_before && messages[0]?.seq > read_upto + 1 && unread > (more_after ? 0 : loaded.length);
}

// Holds a new message until the database has it. Unlike the database, `localStorage` is synchronous, so the message
// box can be cleared at once, and a tab that closes a moment later loses nothing.

export const JOURNAL_PREFIX = 'holdfast-unsent:';

/** @typedef {import('./merge.js').StoredMessage} StoredMessage */

/**
 * Returns whether the message was stored.
 * @param {StoredMessage} record
 */
export function writeJournal(record) {
  try {
    localStorage.setItem(JOURNAL_PREFIX + record.key, JSON.stringify(record));
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns the messages of all accounts, oldest first.
 * @returns {StoredMessage[]}
 */
export function readJournal() {
  try {
    const keys = Object.keys(localStorage).filter((key) => key.startsWith(JOURNAL_PREFIX));
    return keys.sort().flatMap((key) => JSON.parse(localStorage.getItem(key) ?? '[]'));
  } catch {
    return [];
  }
}

/** @param {string} key of a message that is in the journal */
export function removeFromJournal(key) {
  localStorage.removeItem(JOURNAL_PREFIX + key);
}

// The people whom the user has mentioned, but who were not notified.

/** @typedef {{conversation: string, thread?: number, name: string}} Missed */

/** Only the latest notes are kept. */
const NOTES_MAX = 10;

/**
 * Returns the notes after a frame.
 * @param {Missed[]} notes
 * @param {any} frame
 * @returns {Missed[]}
 */
export function notesAfter(notes, frame) {
  if (frame.type === 'member' && frame.change === 'joined') {
    return notes.filter(({ conversation, name }) => conversation !== frame.conversation || name !== frame.user);
  }
  if (frame.type !== 'sent' || !frame.not_notified) return notes;
  const { conversation, thread, thread_only } = frame.message;
  const others = notes.filter((note) => note.conversation !== conversation || !frame.not_notified.includes(note.name));
  const added = frame.not_notified.map((/** @type {string} */ name) => ({ conversation, thread: thread_only ? thread : undefined, name }));
  return [...others, ...added].slice(-NOTES_MAX);
}

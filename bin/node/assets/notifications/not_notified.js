// The people whom the user has mentioned, but who were not notified.

/** @typedef {{conversation: string, thread?: number, name: string}} Missed */

/** Only the latest notes are kept. One message reports at most this many people. */
export const NOTES_MAX = 1_000;

/**
 * Returns the notes after a frame.
 * @param {Missed[]} notes
 * @param {import('../../types/frames.js').Frame} frame
 * @returns {Missed[]}
 */
export function notesAfter(notes, frame) {
  if (frame.type === 'member' && frame.change === 'joined') {
    return notes.filter(({ conversation, name }) => conversation !== frame.conversation || name !== frame.user);
  }
  if (frame.type !== 'sent' || !frame.not_notified) return notes;
  const { conversation, thread, thread_only } = frame.message;
  return withNotes(notes, { conversation, thread: (thread_only && thread) || undefined }, frame.not_notified);
}

/**
 * @param {Missed[]} notes
 * @param {{conversation: string, thread?: number}} place
 * @param {string[]} names
 * @returns {Missed[]}
 */
export function withNotes(notes, place, names) {
  const others = notes.filter((note) => note.conversation !== place.conversation || !names.includes(note.name));
  return [...others, ...names.map((name) => ({ ...place, name }))].slice(-NOTES_MAX);
}

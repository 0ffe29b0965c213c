// Bounds the messages that the page holds of one conversation. The others load again when the user scrolls to them.

export const MESSAGES_HELD_MAX = 250;
/** The messages that remain, so that not every new one causes a trim. */
const MESSAGES_KEPT = 200;
/** A message in use keeps all up to the visible ones loaded, but only within this distance. */
export const IN_USE_DISTANCE_MAX = 2_000;

/**
 * @param {import('./conversation.js').Conversation} conversation
 * @param {number} [center] the seq that the user looks at
 * @param {() => number[]} [inUse] returns the seqs that must stay
 */
export function trimMessages(conversation, center = Infinity, inUse = () => []) {
  const { messages } = conversation;
  if (messages.length <= MESSAGES_HELD_MAX) return;
  const indexOf = (/** @type {number} */ seq) => Math.max(0, messages.findLastIndex((message) => message.seq <= seq));
  const middle = indexOf(center);
  const used = inUse().map(indexOf).filter((index) => Math.abs(index - middle) <= IN_USE_DISTANCE_MAX);
  const start = Math.min(Math.max(0, middle - MESSAGES_KEPT / 2), messages.length - MESSAGES_KEPT);
  // The first row has a header, so a message in use would be rebuilt if it became the first.
  const first = Math.max(0, Math.min(start, ...used.map((index) => index - 1)));
  const last = Math.max(start + MESSAGES_KEPT - 1, ...used);
  conversation.messages = messages.slice(first, last + 1);
  conversation.more_before ||= first > 0;
  if (last < messages.length - 1) Object.assign(conversation, { more_after: true, loaded_upto: messages[last].seq });
  for (const seq of conversation.begun) if (seq < messages[first].seq || seq > messages[last].seq) conversation.begun.delete(seq);
}

/**
 * The seqs of the rows with the focus, an end of the selection, or playing media.
 * @param {HTMLElement} list
 */
export function rowsInUse(list) {
  const selection = getSelection();
  const playing = [...list.querySelectorAll('audio'), ...list.querySelectorAll('video')].filter(({ paused }) => !paused);
  const nodes = [document.activeElement, ...playing, ...(selection?.isCollapsed === false ? [selection.anchorNode, selection.focusNode] : [])];
  const rows = nodes.filter((node) => list.contains(node)).map((node) => (node instanceof Element ? node : node?.parentElement)?.closest('[data-seq]'));
  return rows.flatMap((row) => (row ? Number(row.getAttribute('data-seq')) : []));
}

// Bounds the messages that the page holds of one conversation or thread. The others load again when the user scrolls to them.

/** The messages that remain after a trim, and how many more are held before the next. */
const MESSAGES_KEPT = 200;
const SURPLUS = 50;
export const MESSAGES_HELD_MAX = MESSAGES_KEPT + SURPLUS;
/** A message in use keeps all up to the visible ones loaded, but only within this distance. */
export const IN_USE_DISTANCE_MAX = 2_000;

/**
 * @param {import('./conversation.js').MessageRange} conversation
 * @param {number} [center] the seq that the user looks at
 * @param {() => number[]} [inUse] returns the seqs that must stay
 * @param {number} [kept]
 */
export function trimMessages(conversation, center = Infinity, inUse = () => [], kept = MESSAGES_KEPT) {
  const { messages } = conversation;
  if (messages.length <= kept + SURPLUS) return;
  const indexOf = (/** @type {number} */ seq) =>
    Math.max(
      0,
      messages.findLastIndex((message) => message.seq <= seq),
    );
  const middle = indexOf(center);
  const used = inUse()
    .map(indexOf)
    .filter((index) => Math.abs(index - middle) <= IN_USE_DISTANCE_MAX);
  const start = Math.min(Math.max(0, middle - (kept >> 1)), messages.length - kept);
  // The first row has a header, so a message in use would be rebuilt if it became the first.
  const first = Math.max(0, Math.min(start, ...used.map((index) => index - 1)));
  const last = Math.max(start + kept - 1, ...used);
  conversation.messages = messages.slice(first, last + 1);
  conversation.more_before ||= first > 0;
  if (last < messages.length - 1) Object.assign(conversation, { more_after: true, loaded_upto: messages[last].seq });
  for (const seq of conversation.begun)
    if (seq < messages[first].seq || seq > messages[last].seq) conversation.begun.delete(seq);
}

/**
 * The seqs of the rows with the focus, an end of the selection, or playing media.
 * @param {HTMLElement} list
 */
export function rowsInUse(list) {
  const selection = getSelection();
  const playing = [...list.querySelectorAll('audio'), ...list.querySelectorAll('video')].filter(
    ({ paused }) => !paused,
  );
  const nodes = [
    document.activeElement,
    ...playing,
    ...(selection?.isCollapsed === false ? [selection.anchorNode, selection.focusNode] : []),
  ];
  const rows = nodes
    .filter((node) => list.contains(node))
    .map((node) => (node instanceof Element ? node : node?.parentElement)?.closest('[data-seq]'));
  return rows.flatMap((row) => (row ? Number(row.getAttribute('data-seq')) : []));
}

// A conversation as the store holds it: its counts, and one contiguous range of its messages.

/**
 * @typedef {import('../store.js').Message} Message
 *
 * @typedef {Pick<Conversation, 'messages' | 'begun' | 'more_before' | 'more_after' | 'loaded_upto' | 'is_loaded' | 'is_stale'>} MessageRange
 *   the loaded part of a conversation or a thread
 *
 * @typedef {object} Conversation
 * @property {string} label
 * @property {string} [id] unchanged by a rename
 * @property {string} [title] a channel's title
 * @property {string[]} people the other members of a group DM
 * @property {number} unread without thread-only replies
 * @property {number} mentions the unread messages that mention the user
 * @property {number} read_upto
 * @property {Message | null} last
 * @property {number} last_seq
 * @property {number} loaded_upto `messages` is complete up to this seq, which may be a thread-only reply's
 * @property {string} activity the log index by which the list is ordered
 * @property {number} place its position in the list that a node returned
 * @property {boolean} is_left marked as unread; it stays unread until it is opened again
 * @property {number} unread_tick the store's tick when it was last marked as unread; older lists must not undo that
 * @property {boolean} is_closed a direct conversation that the user has hidden until its next message
 * @property {number} closed_tick the store's tick when a frame last changed that
 * @property {boolean} is_member
 * @property {boolean} is_loaded
 * @property {boolean | 'behind'} is_stale an event was missed, so it must be reloaded; or only newer messages are missing
 * @property {boolean} more_before
 * @property {boolean} more_after
 * @property {Message[]} messages
 * @property {Set<number>} begun the first seq of each loaded page; those keep their header, so that nothing moves
 */

/**
 * @param {string} label
 * @returns {Conversation}
 */
export function newConversation(label) {
  return {
    label,
    people: [],
    unread: 0,
    mentions: 0,
    read_upto: 0,
    last: null,
    last_seq: 0,
    loaded_upto: 0,
    activity: '0',
    place: 0,
    is_left: false,
    unread_tick: 0,
    is_closed: false,
    closed_tick: 0,
    is_member: false,
    is_loaded: false,
    is_stale: false,
    more_before: false,
    more_after: false,
    messages: [],
    begun: new Set(),
  };
}

/**
 * Forgets the loaded messages, so that the conversation is loaded again when it is opened.
 * @param {Conversation} conversation
 */
export function dropMessages(conversation) {
  Object.assign(conversation, {
    messages: [],
    is_loaded: false,
    is_stale: false,
    more_before: false,
    more_after: false,
  });
}

/**
 * Whether it is a direct conversation or a group DM.
 * @param {Conversation} conversation
 */
export function isDirect({ label, people }) {
  return label.startsWith('@') || people.length > 0;
}

/**
 * Binary search. Returns -1 if the message is not there.
 * @param {Message[]} messages
 * @param {number | undefined} seq
 */
export function indexOfSeq(messages, seq = 0) {
  let [low, high] = [0, messages.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (messages[middle].seq < seq) low = middle + 1;
    else high = middle;
  }
  return messages[low]?.seq === seq ? low : -1;
}

/**
 * Whether a page continues the loaded messages without a gap. Thread-only replies leave gaps in `seq`, so a page
 * also continues them if it was requested from their edge.
 * @param {MessageRange} range
 * @param {Message[]} items
 * @param {'fresh' | 'before' | 'after'} how
 * @param {number} [from]
 */
export function continues({ messages, is_loaded }, items, how, from) {
  if (how === 'fresh') return true;
  if (messages.length === 0 || items.length === 0) return is_loaded;
  const [edge, step] = how === 'before' ? [messages[0].seq, -1] : [messages[messages.length - 1].seq, 1];
  return from === edge || items.some(({ seq }) => seq === edge + step);
}

/**
 * Adds a page that continues the loaded messages, or replaces them with a fresh one.
 * @param {MessageRange} range
 * @param {{items: Message[], more_before: boolean, more_after: boolean}} page
 * @param {'fresh' | 'before' | 'after'} how
 */
export function mergePage(range, { items, more_before, more_after }, how) {
  const { messages } = range;
  if (how === 'fresh' || messages.length === 0) {
    Object.assign(range, { messages: items, more_before, more_after, is_loaded: true, is_stale: false });
    range.begun.clear();
  } else if (how === 'before') {
    const first = messages[0].seq;
    range.begun.add(first);
    Object.assign(range, { messages: [...items.filter(({ seq }) => seq < first), ...messages], more_before });
  } else {
    const last = messages[messages.length - 1].seq;
    Object.assign(range, { messages: [...messages, ...items.filter(({ seq }) => seq > last)], more_after });
    // Newer messages do not repair an edit or a deletion that was missed meanwhile.
    if (range.is_stale === 'behind') range.is_stale = false;
  }
}

/**
 * The user's latest message in a list, unless a later one is not sent or not loaded.
 * @param {MessageRange} range
 * @param {unknown[]} unsent
 * @param {string | undefined} me
 */
export function lastOwn({ messages, more_after }, unsent, me) {
  return more_after || unsent.length > 0
    ? undefined
    : messages.findLast(({ author, deleted }) => author === me && !deleted);
}

// Tells which copies of messages, such as search results, a frame makes outdated or unreadable.

/** @typedef {{id: string, conversation: string, seq: number, author?: string}} MessageRef */

/**
 * Returns a test for the affected messages, or null if the frame affects none.
 * @param {import('../../types/frames.js').Frame} frame
 * @param {string | undefined} me the signed-in user
 * @returns {((message: MessageRef) => boolean) | null}
 */
export function invalidatedBy(frame, me) {
  const isInConversation = (/** @type {MessageRef} */ { conversation }) => conversation === frame.conversation;
  switch (frame.type) {
    case 'edited':
    case 'deleted':
      return ({ id }) => id === frame.message.id;
    case 'expired':
      return (message) => isInConversation(message) && message.seq <= frame.upto;
    case 'member':
      return frame.user === me && frame.change !== 'joined' ? isInConversation : null;
    case 'channel_deleted':
      return isInConversation;
    case 'account':
      return ({ author }) => author === frame.user;
    default:
      return null;
  }
}

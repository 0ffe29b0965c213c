// Ephemeral messages: a bot's replies that only this user sees. They are kept in memory, and lost on reload.

/**
 * @typedef {object} Ephemeral
 * @property {number} number increases with each message that this page receives
 * @property {string} [id] by which its bot can replace or delete it
 * @property {import('../integrations/buttons.js').Button[]} [buttons]
 * @property {string} conversation
 * @property {number} [thread] the seq of the thread's root
 * @property {string} bot
 * @property {string} text
 * @property {import('../formatting/rich.js').RichNode[]} rich
 * @property {import('../integrations/cards.js').Card[]} [cards]
 */

export const EPHEMERAL_MAX = 100;
/** The limit for one conversation or thread, so that a busy one does not evict the messages of all others. */
export const EPHEMERAL_PER_PLACE_MAX = 5;

export class EphemeralMessages {
  constructor() {
    /** Oldest first. @type {Ephemeral[]} */
    this.all = [];
    this.received = 0;
  }

  /**
   * @param {string | null} conversation
   * @param {number} [thread]
   */
  in(conversation, thread) {
    return this.all.filter((it) => it.conversation === conversation && it.thread === thread);
  }

  /** @param {Ephemeral | undefined} message */
  dismiss(message) {
    this.all = this.all.filter((it) => it !== message);
  }

  /**
   * @param {import('../../types/frames.js').Frame} frame
   * @param {string | undefined} me the signed-in user
   */
  receive(frame, me) {
    const { type, conversation } = frame;
    // The document allows null for the keys that nodes omit.
    const message = /** @type {Omit<Ephemeral, 'number'>} */ (frame);
    const known = this.all.find(({ id }) => id !== undefined && id === frame.id);
    if (type === 'ephemeral_deleted') {
      this.dismiss(known);
    } else if (type === 'ephemeral' && known) {
      this.all[this.all.indexOf(known)] = { ...message, thread: known.thread, number: (this.received += 1) };
    } else if (type === 'ephemeral') {
      this.dismiss(this.in(conversation, message.thread).at(-EPHEMERAL_PER_PLACE_MAX));
      this.all = [...this.all, { ...message, number: (this.received += 1) }].slice(-EPHEMERAL_MAX);
    } else if (type === 'renamed') {
      for (const it of this.all) if (it.conversation === conversation) it.conversation = frame.label;
    } else if (type === 'discarded' || (type === 'member' && frame.user === me && frame.change !== 'joined')) {
      this.all = this.all.filter((it) => it.conversation !== conversation);
    }
  }
}

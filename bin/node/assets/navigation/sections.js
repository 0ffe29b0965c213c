// The user's own sections of the sidebar. They are preferences, so every device shows the same.
//
// `section:ID` holds a section's position and name, and `in-section:CONVERSATION_ID` the section of a conversation. Two
// devices that move different conversations therefore never overwrite each other.

import { ApiError } from '../api.js';
import { wellFormed } from '../text.js';

export const SECTIONS_MAX = 20;
export const NAME_CHARS_MAX = 40;
const SECTION = 'section:';
const MEMBER = 'in-section:';

/** @typedef {{id: string, position: number, name: string}} Section */
/** @typedef {import('../messages/conversation.js').Conversation} Conversation */

/** The key and the value that store a section. @param {Section} section */
function preferenceOf({ id, position, name }) {
  return [SECTION + id, `${position} ${wellFormed(name)}`];
}

export class Sections {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
  }

  /** In their order. @returns {Section[]} */
  get all() {
    const sections = [...this.app.kept.items]
      .filter(([key]) => key.startsWith(SECTION))
      .map(([key, value]) => {
        const [position, ...name] = value.split(' ');
        return { id: key.slice(SECTION.length), position: Number(position) || 0, name: name.join(' ') };
      });
    return sections.sort((one, other) => one.position - other.position || one.id.localeCompare(other.id));
  }

  /** The id of a conversation's section, unless that was deleted. @param {Conversation} conversation */
  of({ id }) {
    const { items } = this.app.kept;
    const section = items.get(MEMBER + id);
    return section !== undefined && items.has(SECTION + section) ? section : undefined;
  }

  /** @param {string} name @param {Conversation} [first] a conversation to move into it */
  async create(name, first) {
    const { all } = this;
    if (all.length >= SECTIONS_MAX) throw new ApiError(400, 'too_many_sections');
    const section = { id: this.app.ids.next().slice(-8), position: (all.at(-1)?.position ?? 0) + 1, name };
    await (first ? this.move(first, section.id, [preferenceOf(section)]) : this.save(section));
  }

  /** @param {Section} section */
  save(section) {
    return this.app.kept.putAll([preferenceOf(section)]);
  }

  /** @param {string} id @param {-1 | 1} step */
  async shift(id, step) {
    const { all } = this;
    const from = all.findIndex((section) => section.id === id);
    if (!all[from + step]) return;
    all.splice(from + step, 0, ...all.splice(from, 1));
    await this.app.kept.putAll(
      all.flatMap((section, position) =>
        section.position === position ? [] : [preferenceOf({ ...section, position })],
      ),
    );
  }

  /** Its conversations return to their usual places. @param {string} id */
  async remove(id) {
    const members = [...this.app.kept.items].filter(([key, value]) => key.startsWith(MEMBER) && value === id);
    for (const key of [SECTION + id, ...members.map(([key]) => key)]) await this.app.kept.put(key, '');
  }

  /**
   * @param {Conversation} conversation
   * @param {string} section its id, or empty for the usual place
   * @param {string[][]} others preferences to store together with the move
   */
  async move({ id }, section, others = []) {
    const { kept, store, listing, pending } = this.app;
    // The entry of a permanently deleted channel is still stored.
    const mayPrune =
      section !== '' && listing.is_loaded && !pending.items.some(({ action }) => action === 'delete_channel');
    const current = new Set(store.list().map((conversation) => MEMBER + conversation.id));
    const stale = mayPrune ? [...kept.items.keys()].filter((key) => key.startsWith(MEMBER) && !current.has(key)) : [];
    for (const key of stale) await kept.put(key, '');
    return kept.putAll([...others, [MEMBER + id, section]]);
  }

  /** An account has few preferences, so a conversation that the user has left gives up its own. @param {import('../../types/frames.js').Frame} frame */
  async receive({ type, user, change, conversation }) {
    const { store, kept, pending } = this.app;
    const left =
      type === 'member' && user === store.me?.name && change !== 'joined' && store.conversations.get(conversation);
    if (!left || !kept.items.has(MEMBER + left.id)) return;
    // A deleted channel may be restored.
    await pending.load();
    if (!pending.find('delete_channel', conversation)) this.move(left, '').catch(() => {});
  }
}

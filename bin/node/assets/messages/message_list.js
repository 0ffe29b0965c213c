// The list of messages in a conversation, a thread, or a card of Unreads or Threads: its rows, their toolbar, its keys and copying.

import { h, reconcile } from '../dom.js';
import { t } from '../words.js';
import { Actions } from '../view/actions.js';
import { rights } from '../view/acts.js';
import { make, rows, update } from '../view/message.js';
import { Steps } from '../view/steps.js';
import { copied } from '../view/written.js';

/**
 * @typedef {object} Options
 * @property {() => string} label returns the conversation that the list shows
 * @property {import('../view/composer.js').Composer} composer the message box in which its messages are edited
 * @property {Record<string, any>} on the actions on a message, and `leave`, which takes the focus out of the list
 * @property {Record<string, string>} attributes
 * @property {boolean} [is_thread]
 */

export class MessageList {
  /** @param {import('../app.js').App} app @param {Options} options */
  constructor(app, { label, composer, on, attributes, is_thread = false }) {
    this.app = app;
    this.label = label;
    this.composer = composer;
    // A reply that was also sent to the conversation is marked in the list that shows it.
    const unread = (/** @type {any} */ message) =>
      (message.thread && (is_thread || message.thread_only) ? on.unreadReply : on.unread)(message);
    /** @type {Record<string, any>} */
    this.on = { ...on, unread, pick: () => this.actions.react() };
    this.list = h('ol', { class: 'items', oncopy: (/** @type {ClipboardEvent} */ event) => this.copy(event) });
    // New messages are announced separately, so that a screen reader does not read every loaded page.
    this.element = h('div', { role: 'log', 'aria-live': 'off', tabindex: '0', ...attributes }, this.list);
    /** @type {Actions} */
    this.actions = new Actions(
      this.list,
      this.on,
      () => ({ ...rights(app, label()), is_thread }),
      () => app.people,
    );
    this.steps = new Steps(this.element, this.list, this.on);
  }

  /**
   * @param {import('../view/message.js').Row[]} shown
   * @param {number | null} target the seq of the highlighted message
   * @param {string} [root] the id of the thread's root, in a thread
   */
  draw(shown, target, root) {
    const { app } = this;
    /** @type {import('../view/message.js').How} */
    const how = {
      app,
      target,
      root,
      on: this.on,
      people: app.people,
      me: app.store.me?.name ?? '',
      day: new Date().toDateString(),
      editing: this.composer.editing?.id ?? null,
      is_held_up: app.pulse.state !== 'connected',
      original: (id) => app.talk.original(this.label(), id),
      isCall: (message) => app.store.isCall(message),
    };
    reconcile(
      this.list,
      shown,
      (row) => row.key,
      make,
      (element, row) => update(element, row, how) && this.actions.renewed(element),
    );
  }

  /**
   * Draws the few messages of a card, which needs no separator if all are from today.
   * @param {import('../store.js').Message[]} messages
   * @param {import('../store.js').Outgoing[]} unsent
   * @param {number | null} target
   * @param {string} [root]
   */
  drawCard(messages, unsent, target, root) {
    const all = rows({ messages }, unsent, { me: this.app.store.me?.name ?? '', marker: null, may_group: false });
    this.draw(
      all.filter((row, index) => index > 0 || row.text !== t('day.today')),
      target,
      root,
    );
  }

  clear() {
    this.draw([], null);
  }

  /** Copies the selection as it was typed. @param {ClipboardEvent} event */
  copy(event) {
    const text = copied(getSelection(), this.list);
    if (text === null) return;
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  }
}

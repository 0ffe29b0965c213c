// Tells the sender that a mentioned person was not notified, and offers to add them to the channel.

import { h, iconButton, reconcile } from '../dom.js';
import { address } from '../histories.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { dialog } from '../view/dialogs.js';
import { button } from '../ui/forms.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('./not_notified.js').Missed} Missed */

/** More people share one line. */
const ROWS_MAX = 2;

export class NotNotified {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.element = h('div', { class: 'not-notified', role: 'status' });
  }

  /**
   * @param {string | null} label
   * @param {number} [thread]
   */
  update(label, thread) {
    const notes = this.app.not_notified.filter((note) => note.conversation === label && note.thread === thread);
    const rows = notes.length > ROWS_MAX ? [notes] : notes.map((note) => [note]);
    reconcile(
      this.element,
      rows,
      (row) => `${label} ${row.map(({ name }) => name)}`,
      (row) => this.row(row),
      () => {},
    );
  }

  /** @param {Missed[]} notes */
  row(notes) {
    const { app } = this;
    const [{ conversation, name }] = notes;
    const names = notes.map((note) => note.name);
    const isChannel = conversation.startsWith('#') && !app.channels.get(conversation)?.people;
    const addable = names.filter((user) => isChannel && !app.team.is_guest && !app.people.isSuspended(user));
    const describe = (/** @type {string} */ user) =>
      t(app.people.isSuspended(user) ? 'missed.suspended' : 'missed.outside', {
        name: visible(app.people.called(user)),
      });
    const list = () =>
      dialog('not-notified-dialog', t('missed.title'), ...names.map((user) => h('p', {}, describe(user))));
    const isOne = notes.length === 1;
    return h(
      'p',
      { 'data-testid': 'not-notified', 'data-user': isOne && name },
      h('span', {}, isOne ? describe(name) : t('missed.many', { count: notes.length })),
      !isOne && button('show-mentioned', t('missed.show'), list),
      addable.length > 0 &&
        button('add-mentioned', t(isOne ? 'missed.add' : 'missed.all'), () => this.add(conversation, addable)),
      iconButton('close', t('close'), { onclick: () => this.dismiss(conversation, names) }),
    );
  }

  /** Adds people one by one. Those who are left after a failure stay listed. @param {string} conversation @param {string[]} names */
  async add(conversation, names) {
    try {
      for (const user of names) {
        await this.app.api.post(`${address(conversation)}/invites`, { user });
        this.dismiss(conversation, [user]);
      }
    } catch (error) {
      this.app.toast(error);
    }
  }

  /** @param {string} conversation @param {string[]} names */
  dismiss(conversation, names) {
    const { app } = this;
    app.not_notified = app.not_notified.filter(
      (note) => note.conversation !== conversation || !names.includes(note.name),
    );
    app.tell();
  }
}

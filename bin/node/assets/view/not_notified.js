// Tells the sender that a mentioned person was not notified, and offers to add them to the channel.

import { h, iconButton, reconcile } from '../dom.js';
import { address } from '../histories.js';
import { visible } from '../text.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('../not_notified.js').Missed} Missed */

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
    reconcile(this.element, notes, ({ name }) => `${label} ${name}`, (note) => this.row(note), () => {});
  }

  /** @param {Missed} note */
  row(note) {
    const { app } = this;
    const { conversation, name } = note;
    const dismiss = () => {
      app.not_notified = app.not_notified.filter((other) => other.conversation !== conversation || other.name !== name);
      app.tell();
    };
    const add = () => app.api.post(`${address(conversation)}/invites`, { user: name }).then(dismiss, (error) => app.toast(error));
    const isSuspended = app.people.isSuspended(name);
    const isChannel = conversation.startsWith('#') && !app.channels.get(conversation)?.people;
    return h(
      'p',
      { 'data-testid': 'not-notified', 'data-user': name },
      h('span', {}, t(isSuspended ? 'missed.suspended' : 'missed.outside', { name: visible(app.people.called(name)) })),
      isChannel && !isSuspended && h('button', { type: 'button', 'data-testid': 'add-mentioned', onclick: add }, t('missed.add')),
      iconButton('close', t('close'), { onclick: dismiss }),
    );
  }
}

// The one message box of the Unreads view. It moves to the conversation or the message that the user answers.

import { h, say } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { Composer } from '../view/composer.js';
import { GuestNote } from '../guests/guests_view.js';

export class UnreadReply {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {{reply_to?: string, thread_only?: boolean}} */
    this.place = {};
    /** @type {Composer} */
    this.composer = new Composer(app, {
      send: (message) => app.outbox.add({ ...message, ...this.place, to: this.composer.label ?? '' }),
      last: () => null,
      up: () => false,
      place: () => this.place,
    });
    this.guests = new GuestNote(app);
    this.heading = h('small', { class: 'muted' });
    this.composer.element.prepend(this.guests.element, this.heading);
  }

  /**
   * @param {HTMLElement} card
   * @param {string} label
   * @param {import('../store.js').Message} [message] the reply goes into its thread
   */
  open(card, label, message) {
    this.place = message ? { reply_to: message.id, thread_only: true } : {};
    this.composer.use(label, message && (message.thread ?? message.seq));
    say(
      this.heading,
      message ? t('feed.unreads.thread', { name: visible(this.app.people.called(message.author ?? '')) }) : '',
    );
    card.append(this.composer.element);
    this.composer.input.focus();
    this.app.tell();
  }

  /** The box goes with its card, and its text remains as a draft. */
  update() {
    const { label, element } = this.composer;
    if (label === null) return;
    if (!element.isConnected) return this.composer.forget();
    this.composer.update();
    this.guests.update(label);
  }
}

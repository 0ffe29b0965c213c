// Replies that only the user sees: those of slash commands, and bots' ephemeral messages.

import { h, iconButton, reconcile } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { botTag } from '../integrations/bot_tag.js';
import { messageButtons } from '../integrations/buttons.js';
import { messageBody } from '../integrations/cards.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('./ephemeral.js').Ephemeral} Ephemeral */

/**
 * @param {App} app
 * @param {string | undefined} bot
 * @param {HTMLElement} body
 * @param {() => void} dismiss
 * @returns {HTMLElement}
 */
export function privateReply(app, bot, body, dismiss) {
  const author = bot ? [h('bdi', { class: 'author' }, visible(app.people.called(bot))), botTag(true)] : [];
  const head = h('p', { class: 'head' }, ...author, h('small', { class: 'muted' }, t('command.private')));
  return h(
    'div',
    { class: 'command-reply', 'data-testid': 'command-reply' },
    h('div', { tabindex: '0' }, head, body),
    iconButton('close', t('close'), { onclick: dismiss }),
  );
}

/**
 * Points to an ephemeral message that is not in the open conversation or thread.
 * @param {App} app
 * @param {Ephemeral} message
 */
export function announceElsewhere(app, { conversation, thread, bot }) {
  if (conversation === app.route.label && thread === app.route.thread) return;
  app.toast(
    t(thread ? 'ephemeral.in_thread' : 'ephemeral.in', {
      name: visible(app.people.called(bot)),
      place: visible(app.placeName(conversation)),
    }),
  );
}

/** The ephemeral messages of one conversation or thread. It is outside the composer, which announcement channels hide. */
export class EphemeralList {
  /**
   * @param {App} app
   * @param {import('../view/composer.js').Composer} composer
   * @param {HTMLElement} messages gets the focus after a dismissal if the composer does not
   */
  constructor(app, composer, messages) {
    this.app = app;
    this.refocus = () => {
      messages.focus({ preventScroll: true });
      composer.focus();
    };
    this.element = h('div', { class: 'ephemeral', 'data-testid': 'ephemeral', 'aria-live': 'polite' });
  }

  /**
   * @param {string | null} label null clears the list
   * @param {number} [thread]
   */
  update(label, thread) {
    const { app, element } = this;
    const { ephemeral } = app.presence;
    let hasNew = false;
    const buttonsOf = (/** @type {HTMLElement} */ reply, /** @type {Ephemeral} */ message) =>
      messageButtons(app, reply, { ...message, id: `e${message.id}` });
    const make = (/** @type {Ephemeral} */ message) => {
      hasNew = true;
      const body = h('div', {});
      const reply = privateReply(app, message.bot, body, () => {
        ephemeral.dismiss(message);
        this.refocus();
        app.tell();
      });
      const rows = buttonsOf(reply, message)?.rows;
      body.append(
        messageBody({ ...message, id: app.ids.next() }, { app, me: app.store.me?.name ?? '' }, rows),
        rows?.get(undefined) ?? '',
      );
      return reply;
    };
    const hadFocus = element.contains(document.activeElement);
    reconcile(element, ephemeral.in(label, thread), ({ number }) => String(number), make, buttonsOf);
    if (hadFocus && !element.contains(document.activeElement)) this.refocus();
    if (hasNew) element.scrollTop = element.lastElementChild.offsetTop;
  }
}

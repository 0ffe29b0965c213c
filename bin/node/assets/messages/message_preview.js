// The preview under a link to a message, and forwarding, which posts such a link.

import { h } from '../dom.js';
import { messageLink } from './message_links.js';
import { inLine } from '../formatting/rich.js';
import { messagePath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { authorTag } from '../integrations/bot_tag.js';
import { openFinder } from '../view/finder.js';
import { field, input, openForm } from '../ui/forms.js';
import { GuestNote } from '../guests/guests_view.js';
import { shortTime } from '../threads/thread_summary.js';

/** @typedef {import('../app.js').App} App */

/**
 * @param {App} app
 * @param {any} message
 * @returns {HTMLElement}
 */
export function messagePreview(app, message) {
  const { id, author, author_name, conversation, time } = message;
  const place = conversation.startsWith('@') ? t('talk.direct') : visible(app.placeName(conversation));
  const head = [
    h('bdi', { class: 'author' }, visible(author_name ?? author)),
    authorTag(message),
    h('small', { class: 'muted' }, `${place} \u00b7 ${shortTime(time)}`),
  ];
  return h(
    'a',
    { class: 'message-preview', href: messagePath(id), 'data-testid': 'message-preview' },
    h('span', {}, ...head),
    h('span', { dir: 'auto' }, visible(inLine(message, (name) => app.people.called(name)))),
  );
}

/**
 * @param {App} app
 * @param {any} message
 */
export function openForward(app, message) {
  openFinder(app, '', (to) => {
    const name = visible(app.placeName(to));
    const isPublic = app.channels.get(message.conversation)?.private === false;
    const hasGuests = to !== message.conversation && (app.channels.get(to)?.has_guests || app.people.isGuest(to));
    const note = [!isPublic && t('forward.private'), hasGuests && t('forward.guests')].filter(Boolean).join(' ');
    const comment = field(
      t('forward.comment'),
      input('comment', { required: false, autocapitalize: 'sentences', dir: 'auto' }),
      note,
    );
    const preview = messagePreview(app, message);
    preview.removeAttribute('href');
    const guests = new GuestNote(app);
    guests.update(to);
    openForm(
      { title: t('forward.to', { name }), action: t('message.forward') },
      [guests.element, preview, comment],
      async (values) => {
        if (app.outbox.add({ to, text: `${values.comment}\n${messageLink(app, message.id)}`.trim() })) app.go(to);
      },
    );
  });
}

/**
 * Hides the link on the last line of a forwarded message, because its preview leads to the same place.
 * @param {HTMLElement} row
 * @param {{text: string}} message
 * @param {{id: string}[]} previews
 */
export function hideForwardedLink(row, { text }, previews) {
  const link = [...row.querySelectorAll('.text a')].at(-1);
  if (
    link &&
    link.textContent === text.split('\n').at(-1) &&
    previews.some(({ id }) => link.getAttribute('href') === messagePath(id))
  )
    link.classList.add('mark');
}

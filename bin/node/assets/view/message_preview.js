// The preview under a link to a message, and forwarding, which posts such a link.

import { h } from '../dom.js';
import { messageLink } from '../message_links.js';
import { inLine } from '../rich.js';
import { messagePath } from '../route.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { authorTag } from './bot_tag.js';
import { openFinder } from './finder.js';
import { field, input, openForm } from './forms.js';
import { shortTime } from './thread_summary.js';

/** @typedef {import('../app.js').App} App */

/**
 * @param {App} app
 * @param {any} message
 * @returns {HTMLElement}
 */
export function messagePreview(app, message) {
  const { id, author, author_name, conversation, time } = message;
  const place = conversation.startsWith('@') ? t('talk.direct') : visible(app.placeName(conversation));
  const head = [h('bdi', { class: 'author' }, visible(author_name ?? author)), authorTag(message), h('small', { class: 'muted' }, `${place} \u00b7 ${shortTime(time)}`)];
  return h('a', { class: 'message-preview', href: messagePath(id), 'data-testid': 'message-preview' }, h('span', {}, ...head), h('span', { dir: 'auto' }, visible(inLine(message, (name) => app.people.called(name)))));
}

/**
 * @param {App} app
 * @param {any} message
 */
export function openForward(app, message) {
  openFinder(app, '', (to) => {
    const name = visible(app.placeName(to));
    const isPublic = app.channels.get(message.conversation)?.private === false;
    const comment = field(t('forward.comment'), input('comment', { required: false, autocapitalize: 'sentences', dir: 'auto' }), isPublic ? undefined : t('forward.private'));
    const preview = messagePreview(app, message);
    preview.removeAttribute('href');
    openForm({ title: t('forward.to', { name }), action: t('message.forward') }, [preview, comment], async (values) => {
      if (app.outbox.add({ to, text: `${values.comment}\n${messageLink(app, message.id)}`.trim() })) app.go(to);
    });
  });
}

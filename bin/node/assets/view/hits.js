// Messages that a search has found: an excerpt with the matches marked, and the names of the attachments.

import { h, icon } from '../dom.js';
import { withDisplayNames } from '../search/excerpts.js';
import { messagePath, path } from '../route.js';
import { clockTime, dayName, visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from './avatar.js';
import { authorTag } from '../integrations/bot_tag.js';
import { fileName } from '../attachments/file_name.js';
import { tagIfImported } from '../import/imported_tag.js';

/** Returns the link to a hit. A thread-only reply has no position in its conversation. @param {any} message */
export function hitPath({ id, conversation, seq, thread_only }) {
  return thread_only ? messagePath(id) : path(conversation, seq);
}

/** @param {import('../app.js').App} app @param {any} message @param {boolean} [hasProfile] @returns {HTMLElement[]} */
export function hitContent(app, message, hasProfile = false) {
  const { author, time, excerpt, files = [] } = message;
  const when = new Date(time);
  const called = message.sender_name ?? app.people.called(author);
  const place = [visible(app.placeName(message.conversation)), message.thread_only && t('search.thread')].filter(Boolean).join(' ');
  // Every second part was looked for.
  const parts = withDisplayNames(excerpt, message.mentions ?? [], (name) => app.people.called(name)).map((part) => part.replace(/\s+/g, ' ')).map((part, at) => (at % 2 === 1 ? h('mark', {}, visible(part)) : visible(part)));
  // If only a file name matches, the excerpt is that name, and is not shown twice.
  const matched = files.find(({ name }) => name === excerpt.join(''));
  const attachment = (file) => h('span', { class: 'hit-file', 'data-testid': 'hit-file' }, icon('clip', 14), file === matched ? h('bdi', { class: 'gist' }, ...parts) : fileName(file.name));
  const profile = { 'data-profile': hasProfile && author };
  return [
    h('span', profile, avatar(author, { called })),
    h(
      'span',
      { class: 'card-text' },
      h('small', { class: 'muted' }, h('b', profile, h('bdi', {}, visible(called))), authorTag(message), ' \u00b7 ', h('bdi', { class: 'hit-place' }, place), ` \u00b7 ${dayName(when)} \u00b7 ${clockTime(when)}`, tagIfImported(message)),
      !matched && h('span', { class: 'gist', dir: 'auto' }, ...parts),
      ...files.map(attachment),
    ),
  ];
}

/** A hit in the quick switcher. @param {import('../app.js').App} app @param {any} message @param {any} attributes */
export function hit(app, message, attributes) {
  return h('li', { ...attributes, 'data-testid': 'finder-text', 'data-id': message.id }, ...hitContent(app, message));
}

/** What stands above the messages. */
export function heading() {
  return h('li', { role: 'presentation', class: 'finder-head' }, t('find.texts'));
}

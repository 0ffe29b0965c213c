// The line under a thread's root: the latest repliers, the number of replies, and the time of the last one.

import { h } from '../dom.js';
import { clockTime, dayName } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';

/**
 * The time of day for today, otherwise the day.
 * @param {string} time
 */
export function shortTime(time) {
  const date = new Date(time);
  return date.toDateString() === new Date().toDateString() ? clockTime(date) : dayName(date);
}

/**
 * @param {import('../app.js').App} app
 * @param {{replies: number, repliers?: string[], last_reply?: string}} root
 * @param {number} unread
 * @param {() => void} onclick
 * @returns {HTMLElement}
 */
export function threadSummary(app, { replies, repliers = [], last_reply }, unread, onclick) {
  const count = t('message.replies', { n: replies });
  return h(
    'button',
    {
      type: 'button',
      class: 'thread-summary',
      'data-testid': 'replies',
      'data-count': count,
      'data-unread': unread,
      onclick,
    },
    ...repliers.map((name) => avatar(name, { size: 'tiny', called: app.people.called(name) })),
    h('b', {}, count),
    unread > 0 && h('span', { class: 'unread' }, t('talk.jump', { n: unread })),
    last_reply &&
      h('time', { class: 'muted', datetime: last_reply }, t('thread.last', { time: shortTime(last_reply) })),
  );
}

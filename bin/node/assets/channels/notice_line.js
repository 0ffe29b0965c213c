// The text of consecutive notices, which share one line.

import { visible } from '../text.js';
import { locale, t } from '../words.js';

/** @typedef {import('./channel_notices.js').Notice} Notice */

/**
 * Every name is listed, because the line shows who can read along.
 * @param {Notice[]} notices
 * @param {(name: string) => string} called returns a display name
 */
export function noticeText(notices, called) {
  const nameOf = (/** @type {string} */ user) =>
    user === 'deleted user' ? t('message.by.deleted') : visible(called(user));
  /** @type {{key: string, last: Notice, people: Set<string>}[]} */
  const runs = [];
  for (const notice of notices) {
    const key =
      notice.change === 'joined' || notice.change === 'left' ? notice.change : `${notice.change}/${notice.by}`;
    if (runs.at(-1)?.key !== key) runs.push({ key, last: notice, people: new Set() });
    Object.assign(runs[runs.length - 1], { last: notice }).people.add(notice.user ?? notice.by);
  }
  const list = (/** @type {string[]} */ names) =>
    names.length === 1 ? names[0] : new Intl.ListFormat(locale()).format(names);
  const sentences = runs.map(({ last, people }) =>
    t(`change.${last.change}`, {
      by: nameOf(last.by),
      people: list([...people].map(nameOf)),
      n: people.size,
      name: last.name,
    }),
  );
  // Somebody who joins and leaves again and again does not fill the screen.
  return sentences.filter((sentence, at) => sentences.lastIndexOf(sentence) === at).join(' ');
}

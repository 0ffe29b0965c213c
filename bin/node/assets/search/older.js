// Finding old things in a conversation: its files, and the messages of a day.

import { h } from '../dom.js';
import { address } from '../histories.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { fieldsOf } from '../time/local_time.js';
import { placeOf } from '../route.js';
import { seek } from '../seek.js';
import { datedTime, visible } from '../text.js';
import { t } from '../words.js';
import { thumbnails } from '../view/files.js';
import { field, input, openForm } from '../ui/forms.js';
import { PagedList } from '../ui/paged_list.js';

/** @typedef {import('../app.js').App} App */

/** @param {App} app @param {string} label */
export function openFileList(app, label) {
  const row = (/** @type {any} */ message) => {
    const about = `${visible(message.author_name ?? message.author)} \u00b7 ${datedTime(new Date(message.time))}`;
    const cards = thumbnails(message.files ?? [], app);
    const link = h('a', { href: placeOf(message) }, about);
    return Object.assign(h('li', { class: 'file-row', hidden: cards.length === 0 }, ...cards, link), { message });
  };
  const files = new PagedList(
    t('older.files.filter'),
    (query, next, isWanted) => seek(app, `in:${label} has:file ${query}`, next, isWanted),
    row,
  );
  const receive = (/** @type {import('../../types/frames.js').Frame} */ frame) => {
    const isGone = frame.type !== 'edited' && invalidatedBy(frame, app.store.me?.name);
    for (const item of [...files.list.children]) if (isGone && isGone(item.message)) item.remove();
  };
  app.listPanel.open({ name: 'files', title: t('older.files'), label, element: files.element, receive });
}

/**
 * Shows the first message from a day on, or else the last one.
 * @param {App} app
 * @param {string} label
 * @param {(seq: number) => void} showMessage
 */
export function openJumpToDate(app, label, showMessage) {
  const [today] = fieldsOf(new Date(app.clock.now()));
  const date = field(
    t('older.day'),
    input('day', { type: 'date', value: today, min: '1970-01-02', max: today, 'data-testid': 'jump-day' }),
  );
  const form = openForm({ title: t('older.date'), action: t('older.jump') }, [date], async ({ day }) => {
    const [before] = (await seek(app, `in:${label} before:${day}`, null, () => form.isConnected, 1)).items;
    const first = async (/** @type {string} */ query) =>
      (await app.get(`${address(label)}/messages?limit=1&collapsed=true${query}`)).items[0];
    const message = (await first(`&after=${before?.seq ?? 0}`)) ?? (await first(''));
    if (message && form.isConnected) showMessage(message.seq);
  });
}

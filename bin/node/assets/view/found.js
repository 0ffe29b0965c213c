// Messages from here and there in a list, each of which leads to where it stands.

import { h, say } from '../dom.js';
import { placeOf } from '../route.js';
import { clockTime, dayName, visible } from '../text.js';
import { t } from '../words.js';
import { inLine } from '../rich.js';
import { avatar } from './avatar.js';
import { authorTag } from './bot_tag.js';
import { dialog } from './dialogs.js';
import { tagIfImported } from './imported_tag.js';

/** What is pinned in a conversation. @param {import('../app.js').App} app @param {string} label */
export function openPins(app, label) {
  return open(app, 'pins', t('pins.title'), t('pins.none'), app.talk.pins(label));
}

/** What somebody has saved for later. @param {import('../app.js').App} app */
export function openSaved(app) {
  return open(app, 'saved', t('saved.title'), t('saved.none'), app.talk.allSaved());
}

async function open(app, testid, title, none, asked) {
  const note = h('p', { class: 'muted', role: 'status' }, t('loading'));
  const list = h('ul', { class: 'found' });
  const element = dialog(testid, title, note, list);
  try {
    const items = (await asked).filter((one) => !one.deleted);
    app.people.hear(items);
    say(note, items.length === 0 ? none : '');
    list.replaceChildren(...items.map((message) => row(app, message, () => element.close())));
  } catch (error) {
    element.close();
    app.toast(error);
  }
}

function row(app, message, onTake) {
  const { conversation, author, time } = message;
  const when = new Date(time);
  const called = message.sender_name ?? app.people.called(author);
  const place = visible(app.placeName(conversation));
  return h(
    'li',
    {},
    h(
      'a',
      { href: placeOf(message), 'data-testid': 'found', 'data-id': message.id, onclick: onTake },
      h('span', { 'data-profile': author }, avatar(author, { called })),
      h('span', { class: 'card-text' }, h('span', {}, h('b', { 'data-profile': author }, visible(called)), authorTag(message), tagIfImported(message)), h('span', { class: 'gist', dir: 'auto' }, visible(inLine(message, (name) => app.people.called(name)))), h('small', { class: 'muted' }, [place, dayName(when), clockTime(when)].join(' \u00b7 '))),
    ),
  );
}

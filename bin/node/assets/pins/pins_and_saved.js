// The side panel's lists of pinned and saved messages. Each entry leads to its message.

import { h, reconcile, say, show } from '../dom.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { inLine } from '../formatting/rich.js';
import { placeOf } from '../route.js';
import { POLL_MS } from '../search/search_results.js';
import { clockTime, dayName, visible } from '../text.js';
import { reason, t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { authorTag } from '../integrations/bot_tag.js';
import { tagIfImported } from '../import/imported_tag.js';

/** @typedef {import('../app.js').App} App */

/** @param {App} app @param {string} label */
export function openPins(app, label) {
  const list = messageLinks(app, t('pins.none'));
  app.listPanel.open({
    name: 'pins',
    title: t('pins.title'),
    label,
    element: list.element,
    draw: () => list.draw(app.pins.of(label)),
  });
}

/** @param {App} app */
export function openSaved(app) {
  const list = messageLinks(app, t('saved.none'));
  /** @type {any[] | null} */
  let items = null;
  let [error, latest] = ['', 0];
  const draw = () => list.draw(items, error);
  const load = async () => {
    const request = (latest += 1);
    const loaded = await app.talk.allSaved().catch((caught) => void (error = reason(caught)));
    if (request !== latest) return;
    if (loaded) [items, error] = [loaded, ''];
    app.people.hear(items ?? []);
    draw();
  };
  const receive = (/** @type {import('../../types/frames.js').Frame} */ frame) => {
    const isInvalid = invalidatedBy(frame, app.store.me?.name);
    const isAffected = isInvalid !== null && (items?.some(isInvalid) ?? true);
    if (isAffected && frame.type !== 'edited') items = items?.filter((message) => !isInvalid(message)) ?? null;
    if (isAffected || ['saved', 'resync', 'renamed', 'ready'].includes(frame.type)) load();
  };
  // Only members get a channel's frames.
  const timer = setInterval(
    () => items?.some(({ conversation }) => !app.store.conversations.get(conversation)?.is_member) && load(),
    POLL_MS,
  );
  app.listPanel.open({
    name: 'saved',
    title: t('saved.title'),
    element: list.element,
    draw,
    receive,
    stop: () => clearInterval(timer),
  });
  load();
}

/** @param {App} app @param {string} none the note for an empty list */
function messageLinks(app, none) {
  const [note, list] = [h('p', { class: 'muted', role: 'status' }), h('ul', { class: 'found' })];
  /** @param {any[] | null} messages null while they load */
  const draw = (messages, error = '') => {
    const entries = (messages ?? []).filter(({ deleted }) => !deleted).map((message) => describe(app, message));
    say(note, error || (messages === null ? t('loading') : entries.length === 0 ? none : ''));
    show(note, note.textContent !== '');
    reconcile(
      list,
      entries,
      ({ message, called, text, place }) => [message.id, called, text, place].join('\n'),
      row,
      () => {},
    );
  };
  return { element: h('div', {}, note, list), draw };
}

/** @param {App} app @param {any} message */
function describe(app, message) {
  const when = new Date(message.time);
  const place = [visible(app.placeName(message.conversation)), dayName(when), clockTime(when)].join(' \u00b7 ');
  return {
    message,
    place,
    called: message.sender_name ?? app.people.called(message.author),
    text: inLine(message, (name) => app.people.called(name)),
  };
}

/** @param {ReturnType<typeof describe>} entry */
function row({ message, place, called, text }) {
  const { id, author } = message;
  const head = h(
    'span',
    {},
    h('b', { 'data-profile': author }, visible(called)),
    authorTag(message),
    tagIfImported(message),
  );
  const content = h(
    'span',
    { class: 'card-text' },
    head,
    h('span', { class: 'gist', dir: 'auto' }, visible(text)),
    h('small', { class: 'muted' }, place),
  );
  return h(
    'li',
    {},
    h(
      'a',
      { href: placeOf(message), 'data-testid': 'found', 'data-id': id },
      h('span', { 'data-profile': author }, avatar(author, { called })),
      content,
    ),
  );
}

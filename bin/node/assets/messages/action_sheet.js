// A message's actions on a touch screen, and the one-click reactions that the toolbar shares with them.

import { h, icon, iconButton } from '../dom.js';
import { inLine } from '../formatting/rich.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { dialog } from '../view/dialogs.js';
import { ownEmoji } from '../view/faces.js';
import { openPicker } from '../view/picker.js';

/** They never change, so that a finger finds them without looking. */
const QUICK_REACTIONS = ['\u{1f44d}', '\u2705', '\u{1f440}', '\u2764\ufe0f', '\u{1f602}'];
/** The most used actions, in the order of the sheet's first row. */
const PRIMARY = ['reply', 'thread', 'edit', 'copy-text', 'forward'];
/** The actions that concern only the user. They come before those that others notice. */
const PERSONAL = ['unread-again', 'save', 'remind', 'follow'];

/** @typedef {{sign: any, text: string, testid: string, act: () => void}} MenuItem */

/**
 * @param {(emoji: string) => void} react
 * @returns {HTMLElement[]}
 */
export function quickReactions(react) {
  return QUICK_REACTIONS.map((emoji) =>
    h('button', {
      type: 'button',
      class: 'icon-button quick',
      'data-testid': 'quick-reaction',
      'data-sign': emoji,
      'aria-label': t('message.react.with', { emoji }),
      onclick: () => react(emoji),
    }),
  );
}

/**
 * @param {{row: {message: any}}} line the message's element
 * @param {MenuItem[]} items
 * @param {((emoji: string) => void) | null} react null if the user cannot react
 * @param {(name: string) => string} called returns a display name
 */
export function openActionSheet(line, items, react, called) {
  const closeAnd = (/** @type {() => void} */ act) => {
    element.close();
    act();
  };
  const reactions =
    react &&
    h(
      'div',
      { class: 'sheet-reactions' },
      ...quickReactions((emoji) => closeAnd(() => react(emoji))),
      iconButton('smile', t('message.react'), {
        'data-testid': 'react',
        onclick: () => closeAnd(() => openPicker(line, react)),
      }),
    );
  const group = (/** @type {string} */ name, /** @type {MenuItem[]} */ members) =>
    members.length > 0 &&
    h(
      'div',
      { class: `menu ${name}` },
      ...members.map(({ sign, text, testid, act }) =>
        h(
          'button',
          { type: 'button', 'data-testid': testid, onclick: () => closeAnd(act) },
          icon(sign),
          h('span', {}, text),
        ),
      ),
    );
  const among = (/** @type {string[]} */ names) =>
    names.flatMap((name) => items.filter(({ testid }) => testid === name));
  const others = items.filter(({ testid }) => ![...PRIMARY, ...PERSONAL].includes(testid));
  const excerpt = h('p', { class: 'topic', dir: 'auto' }, visible(inLine(line.row.message, called)));
  const element = dialog(
    'action-sheet',
    t('message.actions'),
    excerpt,
    reactions,
    group('tiles', among(PRIMARY)),
    group('pairs', among(PERSONAL)),
    group('pairs', others),
  );
  element.classList.add('sheet');
}

/**
 * Shows who has reacted to a message.
 * @param {{reactions?: Record<string, string[]>}} message
 * @param {(name: string) => string} called
 */
export function openReactions({ reactions = {} }, called) {
  const rows = Object.entries(reactions).map(([emoji, users]) =>
    h(
      'div',
      {},
      h('dt', {}, ownEmoji(emoji) ?? emoji),
      h('dd', {}, users.map((name) => visible(called(name))).join(', ')),
    ),
  );
  dialog('reactions-sheet', t('message.reactions'), h('dl', { class: 'reacted' }, ...rows)).classList.add('sheet');
}

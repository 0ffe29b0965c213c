// A message's actions on a touch screen, and the one-click reactions that the toolbar shares with them.

import { h, icon, iconButton } from '../dom.js';
import { inLine } from '../rich.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { dialog } from './dialogs.js';
import { openPicker } from './picker.js';

/** They never change, so that a finger finds them without looking. */
const QUICK_REACTIONS = ['\u{1f44d}', '\u2705', '\u{1f440}', '\u2764\ufe0f', '\u{1f602}'];

/** @typedef {{sign: any, text: string, testid: string, act: () => void}} MenuItem */

/**
 * @param {(emoji: string) => void} react
 * @returns {HTMLElement[]}
 */
export function quickReactions(react) {
  return QUICK_REACTIONS.map((emoji) =>
    h('button', { type: 'button', class: 'icon-button quick', 'data-testid': 'quick-reaction', 'data-sign': emoji, 'aria-label': t('message.react.with', { emoji }), onclick: () => react(emoji) }));
}

/**
 * @param {{row: {message: any}}} line the message's element
 * @param {MenuItem[]} items
 * @param {((emoji: string) => void) | null} react null if the user cannot react
 */
export function openActionSheet(line, items, react) {
  const closeAnd = (/** @type {() => void} */ act) => {
    element.close();
    act();
  };
  const reactions = react && h(
    'div',
    { class: 'sheet-reactions' },
    ...quickReactions((emoji) => closeAnd(() => react(emoji))),
    iconButton('smile', t('message.react'), { 'data-testid': 'react', onclick: () => closeAnd(() => openPicker(line, react)) }),
  );
  const buttons = items.map(({ sign, text, testid, act }) => h('button', { type: 'button', 'data-testid': testid, onclick: () => closeAnd(act) }, icon(sign), h('span', {}, text)));
  const excerpt = h('p', { class: 'topic', dir: 'auto' }, visible(inLine(line.row.message)));
  const element = dialog('action-sheet', t('message.actions'), excerpt, reactions, h('div', { class: 'menu' }, ...buttons));
  element.classList.add('sheet');
}

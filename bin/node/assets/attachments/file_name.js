// A file name that is shortened in the middle when it does not fit, so that its extension stays visible.

import { h } from '../dom.js';
import { visible } from '../text.js';

/** The extension, and a few Latin letters or digits before it. Splitting other scripts could break up a character. */
const ENDING = /[\w -]{0,4}(?:\.tar)?\.[a-z\d]{1,10}$/i;

/**
 * @param {string} name
 * @returns {HTMLElement}
 */
export function fileName(name) {
  const text = visible(name);
  const split = ENDING.exec(text)?.index ?? text.length;
  return h(
    'span',
    { class: 'file-name', dir: 'ltr', title: text },
    h('bdi', {}, text.slice(0, split)),
    h('span', {}, text.slice(split)),
  );
}

// What helps with writing, below the text: emoji, names, and marks for what is selected. The text keeps the
// focus, and keys do the same.

import { h, iconButton } from '../dom.js';
import { t } from '../words.js';
import { begin, codify, put, wrap } from './field.js';
import { openPicker } from './picker.js';
import { shortcut } from '../ui/shortcut.js';

/** @type {Record<string, (input: any) => void>} */
const FORMATS = {
  bold: (input) => wrap(input, '**'),
  italic: (input) => wrap(input, '_'),
  strike: (input) => wrap(input, '~~'),
  code: codify,
  list: (input) => begin(input, '- '),
  quote: (input) => begin(input, '> '),
};
/** With Ctrl or Cmd. */
const KEYS = new Map([['b', 'bold'], ['i', 'italic'], ['e', 'code']]);

export class Tools {
  /** @param {any} input */
  constructor(input) {
    this.input = input;
    const keys = new Map([...KEYS].map(([key, name]) => [name, shortcut(` (Ctrl+${key.toUpperCase()})`)]));
    const button = (name, sign, act) => {
      const label = t(`write.${name}`);
      return iconButton(sign, label, { 'data-testid': `write-${name}`, title: label + (keys.get(name) ?? ''), onmousedown: (event) => event.preventDefault(), onclick: act });
    };
    const emoji = button('emoji', 'smile', () => openPicker(emoji, (sign) => this.insert(sign)));
    this.element = h(
      'div',
      { class: 'tools', role: 'toolbar', 'aria-label': t('write.tools') },
      emoji,
      button('mention', 'at', () => this.insert('@')),
      h('span', { class: 'rule' }),
      ...Object.entries(FORMATS).map(([name, act]) => button(name, name, () => act(input))),
    );
  }

  /** Behind what is selected; a name begins a word, and so does an emoji that is written as one. */
  insert(text) {
    const { value, selectionEnd: at } = this.input;
    const is_joined = /^[@:]/.test(text) && /[\p{L}\p{N}@]$/u.test(value.slice(0, at));
    put(this.input, at, at, is_joined ? ` ${text}` : text);
  }

  /** @returns {boolean} whether the key was meant for it */
  key(event) {
    const name = (event.ctrlKey || event.metaKey) && !event.altKey && !event.shiftKey ? KEYS.get(event.key.toLowerCase()) : undefined;
    if (!name) return false;
    event.preventDefault();
    FORMATS[name](this.input);
    return true;
  }
}

// Offers to turn a long pasted text into an attachment.

import { h, iconButton, show } from '../dom.js';
import { FILES_MAX } from '../files.js';
import { t } from '../words.js';
import { put } from '../view/field.js';

const LONG_CHARS = 4_000;
const LONG_LINES = 40;

export class LongPaste {
  /** @param {import('../view/composer.js').Composer} composer */
  constructor(composer) {
    this.composer = composer;
    /** The pasted text, for as long as it is offered. */
    this.text = '';
    this.element = h(
      'div',
      { class: 'reply-bar', role: 'status', hidden: true },
      h('span', {}, t('paste.long')),
      h(
        'button',
        { type: 'button', class: 'link', 'data-testid': 'paste-as-file', onclick: () => this.attach() },
        t('paste.attach'),
      ),
      iconButton('close', t('close'), { onclick: () => this.update('') }),
    );
  }

  /** @param {string} pasted */
  pasted(pasted) {
    // A text area normalizes line ends.
    const text = pasted.replace(/\r\n?/g, '\n');
    if (text.length > LONG_CHARS || text.split('\n').length > LONG_LINES) this.text = text;
  }

  update(text = this.text) {
    this.text = this.composer.input.value.includes(text) ? text : '';
    show(this.element, this.text !== '');
  }

  attach() {
    const [{ input, tray }, { text }] = [this.composer, this];
    const [start, hasRoom] = [input.value.indexOf(text), tray.uploads.length < FILES_MAX];
    tray.add([new File([text], t('paste.name'), { type: 'text/plain' })]);
    if (hasRoom) put(input, start, start + text.length, '');
  }
}

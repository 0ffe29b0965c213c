// The side panel with pinned messages, saved messages or files.

import { h, say, set } from '../dom.js';
import { SidePanel } from './side_panel.js';

/**
 * @typedef {object} Content
 * @property {string} name
 * @property {string} title
 * @property {HTMLElement} element
 * @property {() => void} [draw] called whenever the app's state has changed
 * @property {(frame: import('../../types/frames.js').Frame) => void} [receive]
 * @property {() => void} [stop]
 * @property {string} [label] its conversation; the panel closes when the user loses that
 */

export class ListPanel extends SidePanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    super(app, 'list');
    /** @type {Content | null} */
    this.content = null;
    this.body = h('div', { class: 'list-body' });
    this.element.append(this.body);
  }

  /** @param {Content} content */
  open(content) {
    this.content?.stop?.();
    this.content = content;
    say(this.title, content.title);
    set(this.element, 'aria-label', content.title);
    set(this.body, 'data-testid', content.name);
    this.body.replaceChildren(content.element);
    this.show();
    this.update();
    this.element.focus();
  }

  close() {
    this.content?.stop?.();
    this.content = null;
    this.body.replaceChildren();
    say(this.title, '');
    super.close();
  }

  draw() {
    if (this.app.closed.has(this.content?.label ?? '')) this.forget();
    else this.content?.draw?.();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    if ((frame.type === 'renamed' || frame.type === 'discarded') && frame.conversation === this.content?.label)
      this.forget();
    else this.content?.receive?.(frame);
  }
}

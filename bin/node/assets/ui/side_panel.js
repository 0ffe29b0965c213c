// A panel beside the main view, which stays open while the user follows its entries. On a phone it covers the screen,
// gives way to an entry, and returns when the user goes back. One panel is open at a time.

import { h, iconButton, show } from '../dom.js';
import { t } from '../words.js';
import { NARROW } from '../navigation/phone_navigation.js';

/** @type {SidePanel | null} */
let openPanel = null;

/** The panel that the user sees in front, if any. */
export function frontPanel() {
  return openPanel?.element.classList.contains('behind') ? null : openPanel;
}

export class SidePanel {
  /** @param {import('../app.js').App} app @param {string} name @param {string} closeLabel */
  constructor(app, name, closeLabel = t('close')) {
    this.app = app;
    /** The location at which the panel was opened. @type {string | null} */
    this.origin = null;
    /** The element that gets the focus back. @type {Element | null} */
    this.opener = null;
    this.title = h('h1');
    const close = iconButton('close', closeLabel, { 'data-testid': `${name}-close`, onclick: () => this.close() });
    this.element = h(
      'section',
      {
        class: 'side-panel',
        tabindex: '-1',
        'data-testid': `${name}-panel`,
        hidden: true,
        onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event),
        onclick: (/** @type {Event} */ event) => this.onClick(event),
      },
      h('div', { class: 'pane-head' }, h('div', { class: 'titles' }, this.title), close),
    );
  }

  get isOpen() {
    return openPanel === this;
  }

  show() {
    const opener = openPanel?.element.contains(document.activeElement) ? openPanel.opener : document.activeElement;
    if (openPanel !== this) openPanel?.close();
    [openPanel, this.opener, this.origin] = [this, opener, location.hash];
    show(this.element, true);
    this.app.tell();
  }

  close() {
    if (this.isOpen) openPanel = null;
    show(this.element, false);
    if (this.opener instanceof HTMLElement) this.opener.focus();
    this.opener = null;
    this.app.tell();
  }

  /** Called when the user has signed out, and before the page is rebuilt in another language. */
  forget() {
    this.opener = null;
    this.close();
  }

  /** Called whenever the app's state has changed. */
  update() {
    if (!this.isOpen) return;
    const { view, message } = this.app.route;
    const isInFront = location.hash === this.origin || (view === 'list' && !message);
    const hasReturned = isInFront && this.element.classList.contains('behind');
    this.element.classList.toggle('behind', !isInFront);
    // On a phone, the view that had the focus is now covered.
    if (hasReturned && matchMedia(NARROW).matches)
      (this.element.querySelector('[aria-current]') ?? this.element).focus({ preventScroll: true });
    this.draw();
  }

  draw() {}

  /** An entry that leads to the panel's own location must uncover it too. @param {Event} event */
  onClick({ target }) {
    if (!(target instanceof Element) || target.closest('a')?.getAttribute('href') !== this.origin) return;
    this.origin = null;
    this.update();
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    if (event.key !== 'Escape' || event.shiftKey) return;
    // Outside the panel, Esc marks the conversation as read.
    event.stopPropagation();
    if (event.defaultPrevented || event.isComposing || event.keyCode === 229) return;
    event.preventDefault();
    this.close();
  }
}

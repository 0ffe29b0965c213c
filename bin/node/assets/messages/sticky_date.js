// The day of the topmost message, shown while its separator is above the view. It opens "Jump to date".

import { h, icon, say, show } from '../dom.js';
import { t } from '../words.js';

export class StickyDate {
  /** @param {HTMLElement} scroller @param {() => void} onclick */
  constructor(scroller, onclick) {
    this.scroller = scroller;
    this.separators = scroller.getElementsByClassName('date');
    this.element = h(
      'button',
      {
        type: 'button',
        class: 'sticky-date',
        title: t('older.date'),
        'aria-haspopup': 'dialog',
        'data-testid': 'sticky-date',
        hidden: true,
        onclick,
      },
      h('span'),
      icon('fold', 14),
    );
    scroller.addEventListener(
      'click',
      ({ target }) => target instanceof Element && target.matches('.date > span') && onclick(),
    );
  }

  update() {
    const { top } = this.scroller.getBoundingClientRect();
    const separator = [...this.separators].findLast((it) => it.getBoundingClientRect().top < top);
    show(this.element, separator !== undefined);
    if (separator) say(this.element.firstChild, separator.textContent);
  }
}

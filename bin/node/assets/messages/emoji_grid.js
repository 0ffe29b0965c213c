// The scrolling part of the emoji picker. A section gets its buttons only when it is about to be seen, so that the
// picker opens at once. The whole grid is one tab stop, and arrow keys move within it.

import { h } from '../dom.js';
import { ownEmoji } from '../view/faces.js';

/** Also in `styles/emoji.css`. */
const COLUMNS = 8;
/** @type {Record<string, [number, number]>} */
const ARROWS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

/**
 * @typedef {{sign: string, label: string, shortcode?: string}} Choice
 * @typedef {{id: string, title: string, choices: Choice[]}} Section
 */

export class EmojiGrid {
  /** @param {{pick: (sign: string) => void, preview: (choice: Choice) => void, leave: () => void}} handlers */
  constructor(handlers) {
    this.handlers = handlers;
    /** @type {(Section & {element: HTMLElement, grid: HTMLElement})[]} */
    this.sections = [];
    /** @type {HTMLElement | null} */
    this.tabStop = null;
    /** @type {HTMLElement} */
    this.element = h('div', { class: 'picker-body' });
    const onVisible = (/** @type {IntersectionObserverEntry[]} */ entries) => {
      for (const { isIntersecting, target } of entries)
        if (isIntersecting) this.fill(this.sections.findIndex(({ grid }) => grid === target));
    };
    this.observer = new IntersectionObserver(onVisible, { root: this.element, rootMargin: '100px' });
  }

  /** @param {Section[]} sections */
  show(sections) {
    const focused = this.element.contains(document.activeElement) ? this.tabStop?.dataset.emoji : undefined;
    this.observer.disconnect();
    this.sections = sections
      .filter(({ choices }) => choices.length > 0)
      .map((section) => {
        const grid = h('div', { class: 'emoji-grid' });
        grid.style.setProperty('--rows', Math.ceil(section.choices.length / COLUMNS));
        this.observer.observe(grid);
        return { ...section, grid, element: h('div', {}, h('h2', {}, section.title), grid) };
      });
    this.element.replaceChildren(...this.sections.map(({ element }) => element));
    this.setTabStop(this.button(0, 0));
    if (focused)
      this.button(
        0,
        Math.max(
          0,
          this.sections[0]?.choices.findIndex(({ sign }) => sign === focused),
        ),
      )?.focus();
  }

  /** @param {HTMLElement | null} button */
  setTabStop(button) {
    this.tabStop?.setAttribute('tabindex', '-1');
    button?.setAttribute('tabindex', '0');
    this.tabStop = button;
  }

  /** Creates the buttons of a section. @param {number} section */
  fill(section) {
    const { grid, choices } = this.sections[section] ?? {};
    if (!grid || grid.childElementCount > 0) return;
    const make = (/** @type {Choice} */ choice, /** @type {number} */ index) => {
      const button = h(
        'button',
        {
          type: 'button',
          tabindex: '-1',
          'data-testid': 'emoji',
          'data-emoji': choice.sign,
          'aria-label': choice.label,
          onclick: () => this.handlers.pick(choice.sign),
          onpointerenter: () => this.handlers.preview(choice),
          onfocus: () => (this.setTabStop(button), this.handlers.preview(choice)),
          onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event, section, index),
        },
        ownEmoji(choice.sign, { is_far: true, is_drawn: true }) ?? choice.sign,
      );
      return button;
    };
    grid.append(...choices.map(make));
  }

  /** @param {number} section @param {number} index */
  button(section, index) {
    this.fill(section);
    return /** @type {HTMLElement | null} */ (this.sections[section]?.grid.children[index] ?? null);
  }

  /** Scrolls to a section, and makes its first emoji the tab stop. @param {string} id */
  scrollTo(id) {
    const section = this.sections.findIndex((one) => one.id === id);
    if (section < 0) return;
    this.setTabStop(this.button(section, 0));
    this.element.scrollTop = this.sections[section].element.offsetTop;
  }

  /** Returns the id of the section at the top. */
  topSection() {
    return this.sections.findLast(({ element }) => element.offsetTop <= this.element.scrollTop + 1)?.id;
  }

  /** @param {KeyboardEvent} event @param {number} section @param {number} index */
  onKey(event, section, index) {
    if (!(event.key in ARROWS) || event.altKey) return;
    event.preventDefault();
    const [across, down] = ARROWS[event.key];
    const last = (/** @type {number} */ at) => (this.sections[at]?.choices.length ?? 0) - 1;
    const rowStart = (/** @type {number} */ at) => at - (at % COLUMNS);
    const [target, column] = [index + across + down * COLUMNS, index % COLUMNS];
    if (target < 0 && section === 0) {
      this.handlers.leave();
    } else if (target < 0) {
      const end = last(section - 1);
      this.button(section - 1, down ? Math.min(end, rowStart(end) + column) : end)?.focus();
    } else if ((down ? rowStart(target) : target) > last(section)) {
      this.button(section + 1, down ? Math.min(column, last(section + 1)) : 0)?.focus();
    } else {
      this.button(section, Math.min(target, last(section)))?.focus();
    }
  }
}

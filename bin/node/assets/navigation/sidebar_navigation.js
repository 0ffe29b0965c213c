// Getting around a long sidebar: arrow keys, collapsed sections, and the pointers to unread rows that are out of view.

import { h, icon, say, set, show } from '../dom.js';
import { t } from '../words.js';

/** The preference with the names of the collapsed sections. */
const COLLAPSED = 'collapsed-sections';
const POINTER_GAP_PX = 4;

/** @param {import('../app.js').App} app */
export function collapsedSections({ kept }) {
  return kept.items.get(COLLAPSED)?.split(' ') ?? [];
}

/** @param {import('../app.js').App} app @param {string} name */
export function toggleSection(app, name) {
  const exists = (/** @type {string} */ other) =>
    !other.startsWith(':') || app.sections.all.some(({ id }) => `:${id}` === other);
  const names = new Set(collapsedSections(app).filter(exists));
  if (!names.delete(name)) names.add(name);
  return app.kept.set(COLLAPSED, [...names].join(' '));
}

export class SidebarScroller {
  /** @param {HTMLElement[]} views the links that stay at the top @param {HTMLElement[]} children */
  constructor(views, ...children) {
    this.views = h('div', { class: 'sidebar-views' }, ...views);
    /** @type {HTMLElement} */
    this.body = h(
      'div',
      {
        class: 'sidebar-body',
        onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event),
        onscroll: () => this.update(),
      },
      this.views,
      ...children,
    );
    this.pointers = /** @type {const} */ (['up', 'down']).map((way) =>
      h(
        'button',
        { type: 'button', class: 'unread-pointer', 'data-testid': `unread-${way}`, hidden: true },
        icon(way, 14),
        h('span'),
      ),
    );
    this.element = h('div', { class: 'sidebar-scroller' }, this.body, ...this.pointers);
    this.isDue = false;
    new ResizeObserver(() => this.update()).observe(this.body);
  }

  /** Measures in the next frame, which needs the layout anyway. */
  update() {
    if (!this.isDue) requestAnimationFrame(() => this.point());
    this.isDue = true;
  }

  point() {
    this.isDue = false;
    const { top: edge, bottom } = this.body.getBoundingClientRect();
    const top = Math.max(edge, this.views.getBoundingClientRect().bottom);
    const open = this.body.querySelector('[data-conversation][aria-current]')?.getBoundingClientRect();
    const rows = [...this.body.querySelectorAll('[data-conversation]:is(.has-unread, [data-called])')].map((row) => ({
      row,
      box: row.getBoundingClientRect(),
    }));
    for (const [side, hidden] of [
      rows.filter(({ box }) => box.bottom < top).reverse(),
      rows.filter(({ box }) => box.top > bottom),
    ].entries()) {
      const [pointer, urgent] = [this.pointers[side], hidden.find(({ row }) => row.hasAttribute('data-called'))];
      show(pointer, hidden.length > 0);
      set(pointer, 'data-urgent', urgent !== undefined);
      say(pointer.lastChild, t(urgent ? 'side.more_urgent' : 'side.more_unread'));
      // It makes way for the open conversation's row.
      const [near, far] = !open
        ? [0, 0]
        : side === 0
          ? [open.top - top, open.bottom - top]
          : [bottom - open.bottom, bottom - open.top];
      const gap =
        POINTER_GAP_PX + (hidden.length > 0 && far > 0 && near < pointer.offsetHeight + POINTER_GAP_PX ? far : 0);
      pointer.style[side === 0 ? 'top' : 'bottom'] = `${gap + (side === 0 ? top - edge : 0)}px`;
      pointer.onclick = () => {
        const row = /** @type {HTMLElement} */ ((urgent ?? hidden[0]).row);
        row.focus({ preventScroll: true });
        row.scrollIntoView({ block: 'center' });
      };
    }
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const rows = /** @type {HTMLElement[]} */ ([...this.body.querySelectorAll('.row-link, .section-toggle')]).filter(
      ({ offsetParent }) => offsetParent !== null,
    );
    const index = rows.findIndex((row) => row === event.target);
    const next = { ArrowDown: index + 1, ArrowUp: index - 1, Home: 0, End: rows.length - 1 }[event.key];
    if (index < 0 || next === undefined) return;
    event.preventDefault();
    rows[next]?.focus();
  }
}

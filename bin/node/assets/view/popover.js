// What opens beside a button, over the page: a menu, or something to choose from. A click elsewhere or Esc
// closes it, and the focus goes back to where it was.

import { h, icon } from '../dom.js';
import { visibleArea } from '../ui/viewport.js';

const GAP_PX = 6;
/** A click on the button of what is open closes it first: it is not opened again by the same click. */
const SAME_CLICK_MS = 300;

const last = { anchor: /** @type {any} */ (null), at_ms: 0 };

/**
 * @param {any} anchor the button that it belongs to
 * @param {Record<string, any>} attributes
 * @param {...any} children
 * @returns {any} nothing if it was open
 */
export function popover(anchor, attributes, ...children) {
  if (last.anchor === anchor && performance.now() - last.at_ms < SAME_CLICK_MS) return null;
  const element = h('div', { popover: 'auto', ...attributes }, ...children);
  element.classList.add('popover');
  // Unlike a dialog, a menu needs a landmark for screen readers to find it.
  const outer = attributes.role === 'menu' ? h('div', { class: 'popover-region', role: 'region', 'aria-label': attributes['aria-label'] }, element) : element;
  // Outside an open modal dialog it would be inert.
  (anchor.closest('dialog') ?? document.body).append(outer);
  element.addEventListener('toggle', (event) => {
    if (event.newState !== 'closed') return;
    Object.assign(last, { anchor, at_ms: performance.now() });
    anchor.removeAttribute('aria-expanded');
    outer.remove();
  });
  if (anchor.matches('button, a')) anchor.setAttribute('aria-expanded', 'true');
  element.showPopover();
  place(element, anchor.getBoundingClientRect());
  return element;
}

/** Below the button or above it, wherever there is room, and within the window. */
function place(element, { left, right, top, bottom }) {
  const { width, height } = element.getBoundingClientRect();
  const area = visibleArea();
  const is_below = bottom + GAP_PX + height < area.bottom || top - area.top < height + GAP_PX;
  const start = left + width + GAP_PX < area.right ? left : right - width;
  element.style.left = `${Math.max(area.left + GAP_PX, Math.min(start, area.right - width - GAP_PX))}px`;
  element.style.top = `${Math.max(area.top + GAP_PX, Math.min(is_below ? bottom + GAP_PX : top - height - GAP_PX, area.bottom - height - GAP_PX))}px`;
}

/**
 * A list of things to do.
 * @param {any} anchor
 * @param {string} label
 * @param {{sign: any, text: string, testid: string, act: () => void, is_on?: boolean}[]} items `is_on`: of a choice, the one that holds
 */
export function menu(anchor, label, items) {
  const make = ({ sign, text, testid, act, is_on }) => {
    const role = is_on === undefined ? 'menuitem' : 'menuitemradio';
    const take = () => (element.hidePopover(), act());
    return h('button', { type: 'button', role, 'aria-checked': is_on === undefined ? null : String(is_on), 'data-testid': testid, onclick: take }, icon(sign, 18), h('span', {}, text));
  };
  const element = popover(anchor, { class: 'menu', role: 'menu', 'aria-label': label, onkeydown: (event) => step(element, event) }, ...items.map(make));
  (element?.querySelector('[aria-checked="true"]') ?? element?.firstElementChild)?.focus();
}

function step(element, event) {
  const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!by) return;
  event.preventDefault();
  const items = [...element.children];
  items[(items.indexOf(document.activeElement) + by + items.length) % items.length].focus();
}

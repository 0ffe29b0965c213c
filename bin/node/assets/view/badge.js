// How much is unread, where somebody sees it who looks elsewhere: in the title of the tab, and on its icon.

import { s } from '../dom.js';

const COUNT_MAX = 99;
const BUBBLE = 'M14 20a6 6 0 0 1 6-6h24a6 6 0 0 1 6 6v16a6 6 0 0 1-6 6H32l-9.600 8.200c-1 .800-2.400.100-2.400-1.200V42a6 6 0 0 1-6-6z';

let shown = '';

/**
 * @param {string} team
 * @param {number} unread in all
 * @param {number} calls so many are meant for whoever looks
 */
export function showBadge(team, unread, calls) {
  const title = calls > 0 ? `(${calls}) ${team}` : unread > 0 ? `\u2022 ${team}` : team;
  if (document.title !== title) document.title = title;
  const text = calls > COUNT_MAX ? `${COUNT_MAX}+` : calls > 0 ? String(calls) : unread > 0 ? '\u2022' : '';
  if (text === shown) return;
  shown = text;
  document.querySelector('link[rel="icon"]')?.setAttribute('href', text === '' ? '/assets/icon.svg' : picture(text, calls > 0));
  const badge = /** @type {any} */ (navigator);
  // The icon of a page that is installed.
  (calls > 0 ? badge.setAppBadge?.(calls) : badge.clearAppBadge?.())?.catch(() => {});
}

function picture(text, is_call) {
  const drawn = s(
    'svg',
    { xmlns: 'http://www.w3.org/2000/svg', viewBox: '0 0 64 64' },
    s('rect', { width: 64, height: 64, rx: 15, fill: '#2f6f62' }),
    s('path', { d: BUBBLE, fill: '#fff' }),
    s('circle', { cx: 44, cy: 44, r: 20, fill: is_call ? '#c62f26' : '#f0c46c' }),
    is_call && s('text', { x: 44, y: 53, 'text-anchor': 'middle', 'font-family': 'sans-serif', 'font-weight': 700, 'font-size': text.length > 2 ? 17 : 25, fill: '#fff' }, text),
  );
  return `data:image/svg+xml,${encodeURIComponent(new XMLSerializer().serializeToString(drawn))}`;
}

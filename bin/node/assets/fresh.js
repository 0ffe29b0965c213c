// Whether the nodes have another page by now than this one: then it is offered to load it.
//
// While a cluster is upgraded both are served behind one address, and a reload may bring either. One
// that this window has had already is not offered again.

import { h } from './dom.js';
import { pageBuild } from './page_meta.js';
import { t } from './words.js';

const HAD = 'holdfast-pages';
const KEPT_MAX = 9;

/** @param {import('./app.js').App} app */
export function offerFresh(app) {
  const own = pageBuild();
  if (!own) return;
  const had = new Set([own]);
  try {
    for (const one of (sessionStorage.getItem(HAD) ?? '').split(' ')) had.add(one);
    sessionStorage.setItem(HAD, [...had].filter(Boolean).slice(0, KEPT_MAX).join(' '));
  } catch {
    // A browser may allow a page to keep nothing.
  }
  const stop = app.watch(() => {
    const served = app.pulse.cluster?.page;
    if (!served || had.has(served)) return;
    stop();
    document.body.append(offer());
  });
}

function offer() {
  const reload = h('button', { type: 'button', class: 'link', onclick: () => location.reload() }, t('fresh.reload'));
  const later = h('button', { type: 'button', class: 'link', onclick: () => element.remove() }, t('fresh.later'));
  const text = h('p', { class: 'toast' }, `${t('fresh.newer')} `, reload, ' ', later);
  const element = h('div', { class: 'toasts', role: 'status', 'data-testid': 'fresh' }, text);
  // Other notices let a click through.
  text.style.pointerEvents = 'auto';
  for (const button of [reload, later]) button.style.color = 'inherit';
  return element;
}

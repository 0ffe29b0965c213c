// Tells an owner, once and briefly, that the cluster has survived a failure. Members are not disturbed.

import { h, say } from '../dom.js';
import { survivedFailures } from './timeline.js';
import { t } from '../words.js';

const SHOWN_MS = 12_000;
/** Nodes date the same failure slightly differently. */
const SAME_FAILURE_MS = 1_000;
/** The time up to which this browser has shown the failures. */
const NOTICED = 'holdfast-noticed-failures';

/** @param {import('../app.js').App} app */
export function noticeSurvivedFailures(app) {
  const [text, link] = [h('span', {}), h('a', { href: '#/cluster' })];
  const notice = h('p', { class: 'toast', 'data-testid': 'failure-notice' }, text, ' ', link);
  const region = h('div', { class: 'toasts failure-notice', role: 'status' });
  let sinceMs = 0;
  let shownUntilMs = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  const hide = () => {
    sinceMs = Math.max(sinceMs, shownUntilMs);
    notice.remove();
  };
  link.addEventListener('click', hide);
  app.watch(() => {
    if (app.screen !== 'main' || app.team.role !== 'owner') return hide();
    sinceMs ||= noticedUntil(app.clock.now());
    if (!region.isConnected) document.body.append(region);
    app.timeline.refresh();
    const survived = survivedFailures(app.timeline.events, sinceMs);
    if (!survived) return hide();
    if (document.hidden || !app.pulse.cluster?.serves || (notice.isConnected && text.textContent === survived.text))
      return;
    shownUntilMs = survived.lastMs + SAME_FAILURE_MS;
    remember(shownUntilMs);
    say(text, survived.text);
    say(link, t('timeline.open'));
    region.append(notice);
    clearTimeout(timer);
    timer = setTimeout(hide, SHOWN_MS);
  });
}

/**
 * A browser's first visit shows no earlier failures.
 * @param {number} nowMs
 */
function noticedUntil(nowMs) {
  try {
    return remember(Math.min(Number(localStorage.getItem(NOTICED)) || nowMs, nowMs));
  } catch {
    return nowMs;
  }
}

/** @param {number} ms */
function remember(ms) {
  try {
    localStorage.setItem(NOTICED, String(ms));
  } catch {
    // The browser may forbid storage.
  }
  return ms;
}

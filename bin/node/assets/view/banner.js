// The line at the top, there only while something is wrong: messages do not get through, or bear the
// wrong time, or the cluster needs an owner.
// It always carries which node is in use, for whoever asks the document.

import { h, say, set, show } from '../dom.js';
import { headline } from '../cluster/findings.js';
import { standing, standsHow } from '../standing.js';
import { locale, t } from '../words.js';

/** A node that dies is followed by the next within this time, and nobody needs to hear of it. */
const SILENT_MS = 1_000;

export class Banner {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.since_ms = 0;
    this.text = h('span', { class: 'banner-text' });
    this.command = h('code', {});
    this.more = h('span', { class: 'banner-more' });
    this.element = h(
      'a',
      { class: 'banner', 'data-testid': 'banner' },
      h('span', { class: 'dot', 'aria-hidden': 'true' }),
      h('span', { class: 'banner-body' }, this.text, this.command, this.more),
    );
    this.frame = h('div', { class: 'banner-frame', role: 'status' }, this.element);
  }

  update() {
    const { app } = this;
    const { state, node, cluster } = app.pulse;
    set(this.element, 'href', !app.team.is_guest && !app.snapshots.shown && '#/cluster');
    set(this.element, 'data-state', state);
    set(this.element, 'data-node', node?.id);
    set(this.element, 'data-endpoint', app.live.node);
    // Members cannot act on a finding.
    const found = state === 'connected' && app.team.role === 'owner' ? headline(cluster) : null;
    const text = found?.text ?? (state === 'connected' ? standing(cluster) : words(state, app));
    show(this.element, text !== '' && this.lasts(state));
    say(this.text, text);
    say(this.command, found?.command ?? '');
    say(this.more, found?.more ? t('state.more', { n: found.more }) : '');
  }

  /** Has it been so for long enough to be told? */
  lasts(state) {
    if (state === 'connected') {
      this.since_ms = 0;
      return true;
    }
    const now_ms = performance.now();
    if (this.since_ms === 0) {
      this.since_ms = now_ms;
      setTimeout(() => this.app.tell(), SILENT_MS + 1);
    }
    return now_ms - this.since_ms >= SILENT_MS;
  }
}

function words(state, app) {
  if (state === 'waiting') {
    const { cluster } = app.pulse;
    return cluster?.needs?.length > 0 ? t('state.waits', { how: standsHow(cluster) }) : t('state.waiting');
  }
  if (app.snapshots.shown) return t('snapshot.banner', { age: ago(Date.now() - app.snapshots.shown.contactMs) });
  if (app.fault) return app.fault;
  if (!navigator.onLine) return t('state.offline');
  return t(app.was_connected ? 'state.reconnecting' : 'state.connecting');
}

/** "5 minutes ago". @param {number} ms */
function ago(ms) {
  const [unit, length] = [['day', 86_400_000], ['hour', 3_600_000], ['minute', 60_000]].find(([, it]) => ms >= it) ?? ['second', 1_000];
  return new Intl.RelativeTimeFormat(locale()).format(-Math.max(1, Math.floor(ms / length)), unit);
}

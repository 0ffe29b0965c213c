// The cluster's timeline of failures and failovers. It is loaded only while it is needed, and only when the cluster
// status shows that it has changed.

import { pause } from '../api.js';
import { locale, maybe, t } from '../words.js';

const RETRY_MS = 2_000;

/** @typedef {{time: string, kind: string, node: number, took_ms?: number}} TimelineEvent */

export class Timeline {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Oldest first. @type {TimelineEvent[]} */
    this.events = [];
    /** The `timeline_tag` for which they were loaded. @type {number | undefined} */
    this.tag = undefined;
    this.isLoading = false;
  }

  async refresh() {
    const { app } = this;
    const tag = app.pulse.cluster?.timeline_tag;
    if (tag === undefined || tag === this.tag || this.isLoading) return;
    this.isLoading = true;
    try {
      this.events = (await app.get('/v1/cluster/timeline')).items;
      this.tag = tag;
    } catch {
      await pause(RETRY_MS);
    }
    this.isLoading = false;
    app.tell();
  }
}

/**
 * Returns an event as a sentence, or '' if it is of an unknown kind.
 * @param {TimelineEvent} event
 * @returns {string}
 */
export function describeEvent({ kind, node, took_ms: tookMs = 0 }) {
  return maybe(`timeline.${kind}`, { id: node, time: duration(tookMs) }) ?? '';
}

/**
 * Describes the failures after `sinceMs`, if there were any and chat stayed up.
 * @param {TimelineEvent[]} events
 * @param {number} sinceMs
 * @returns {{text: string, lastMs: number} | null}
 */
export function survivedFailures(events, sinceMs) {
  const isOutage = (/** @type {TimelineEvent} */ { kind }) => kind.startsWith('quorum_');
  const recent = events
    .slice(events.map(isOutage).lastIndexOf(true) + 1)
    .filter(({ time }) => Date.parse(time) > sinceMs);
  const failures = recent.filter(({ kind }) => kind === 'failed');
  if (failures.length === 0) return null;
  const ids = [...new Set(failures.map(({ node }) => node))].sort((one, other) => one - other);
  const failover = recent
    .slice(recent.indexOf(failures[0]))
    .filter(({ kind }) => kind === 'took_over')
    .slice(-1);
  const summary = t('timeline.survived', {
    n: ids.length,
    ids: new Intl.ListFormat(locale()).format(ids.map(String)),
  });
  return {
    text: [summary, ...failover.map(describeEvent)].join(' '),
    lastMs: Date.parse(failures[failures.length - 1].time),
  };
}

/** @param {number} ms */
function duration(ms) {
  const [size, unit] = ms < 120_000 ? [1_000, 's'] : ms < 7_200_000 ? [60_000, 'min'] : [3_600_000, 'h'];
  // Nodes observe every 50 ms, so a tenth of a second is the precision.
  return `${Math.max(ms / size, 0.1).toLocaleString(locale(), { maximumFractionDigits: ms < 10_000 ? 1 : 0 })}\u00a0${unit}`;
}

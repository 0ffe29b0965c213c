// The table of links on the cluster page: each node's fsync time, and its round trip and loss to every other node.

import { h, show } from '../dom.js';
import { locale, maybe, t } from '../words.js';

/**
 * @typedef {{node: number, up: boolean, rtt_ms: number, loss_percent: number, cause: string | null}} Link
 * @typedef {{id: number, fsync_ms?: number, links?: Link[]}} MeasuredNode
 */

export class ClusterLinks {
  constructor() {
    /** @type {MeasuredNode[] | undefined} */
    this.nodes = undefined;
    this.element = h('div', {
      class: 'table-box',
      tabindex: '0',
      role: 'region',
      'aria-label': t('links.title'),
      'data-testid': 'cluster-links',
    });
  }

  /** @param {MeasuredNode[]} nodes */
  update(nodes = []) {
    if (nodes === this.nodes) return;
    this.nodes = nodes;
    const measured = nodes.filter((node) => node.links !== undefined || node.fsync_ms !== undefined);
    show(this.element, measured.length > 0);
    const targets = nodes.length > 1 ? nodes.map(({ id }) => id) : [];
    const titles = [t('node.id'), t('links.fsync'), ...targets.map((id) => t('links.to', { id }))];
    const head = h('thead', {}, h('tr', {}, ...titles.map((title) => h('th', { scope: 'col' }, title))));
    const body = h('tbody', {}, ...measured.map((node) => row(node, targets)));
    this.element.replaceChildren(h('table', {}, h('caption', { class: 'unseen' }, t('links.title')), head, body));
  }
}

/**
 * @param {MeasuredNode} node
 * @param {number[]} targets
 */
function row({ id, fsync_ms: fsyncMs, links = [] }, targets) {
  const cells = [
    fsyncMs === undefined ? '' : millis(fsyncMs),
    ...targets.map((target) => describe(links.find(({ node }) => node === target))),
  ];
  return h('tr', {}, h('th', { scope: 'row' }, String(id)), ...cells.map((text) => h('td', {}, text)));
}

/** @param {Link | undefined} link */
function describe(link) {
  if (!link) return '–';
  if (!link.up) return maybe(`links.down.${link.cause}`) ?? t('links.silent');
  return t('links.up', { rtt: millis(link.rtt_ms), loss: link.loss_percent.toLocaleString(locale()) });
}

/** @param {number} ms */
function millis(ms) {
  return `${ms.toLocaleString(locale(), { maximumFractionDigits: ms < 10 ? 1 : 0 })} ms`;
}

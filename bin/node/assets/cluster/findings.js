// The findings that the node reports, for the owners' banner and the cluster view.

import { maybe, native, sentence, t } from '../words.js';

/**
 * @typedef {object} Finding
 * @property {string} code
 * @property {string} severity
 * @property {number | null} node
 * @property {string} [detail] in English
 * @property {string} [fix] in English
 * @property {string | null} [command]
 */

/** @typedef {{kind: string, severity: string, node: number | null, text: string, detail: string, command: string}} Remark */

const SEVERITIES = ['notice', 'warning', 'serious'];

/**
 * Returns the findings, the most urgent first.
 * @param {{findings: Finding[]}} cluster the cluster status
 * @returns {Finding[]}
 */
function findings(cluster) {
  return cluster.findings.toSorted((a, b) => SEVERITIES.indexOf(b.severity) - SEVERITIES.indexOf(a.severity));
}

/**
 * Translates a finding. A code of a later release gets the node's own text.
 * @param {Finding} finding
 * @returns {string}
 */
function title({ code, node, detail = code }) {
  return maybe(`finding.${code}`, { id: node }) ?? sentence(detail);
}

/**
 * Returns the finding for the banner, with the number of further ones.
 * @param {any} cluster the cluster status, or null
 * @returns {{text: string, command: string, more: number} | null}
 */
export function headline(cluster) {
  const [first, ...rest] = cluster ? findings(cluster).filter((one) => one.severity !== 'notice') : [];
  return first ? { text: title(first), command: first.command ?? '', more: rest.length } : null;
}

/**
 * Lists the findings, and the progress of each learner.
 * @param {{nodes: any[], findings: Finding[]}} cluster the cluster status
 * @returns {Remark[]}
 */
export function remarks(cluster) {
  const found = findings(cluster).map((one) => {
    // Each alternative gets its own line.
    const steps = one.fix?.replace(/\. (?=If |Otherwise, )/g, '.\n');
    const [problem, fix] = [one.detail, steps].map((text) => (text ? sentence(text) : ''));
    const [text, detail] = native(problem) ? [problem, fix] : [title(one), `${problem} ${fix}`.trim()];
    return { kind: one.code, severity: one.severity, node: one.node, text, detail, command: one.command ?? '' };
  });
  for (const { id, lag } of cluster.nodes.filter((one) => one.part === 'learner' && one.reachable && !one.too_old)) {
    const text = t(lag === 0 ? 'remark.ready' : 'remark.learns', { id, n: lag });
    found.push({ kind: 'learner', severity: 'notice', node: id, text, detail: '', command: '' });
  }
  return found;
}

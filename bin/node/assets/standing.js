// The cluster in words: which losses it survives.

import { locale, native, t } from './words.js';

/**
 * Which losses are survived.
 * @param {number[][]} sets the maximal sets of nodes whose loss at once is survived
 * @param {number[]} voters the nodes that live
 */
export function survives(sets, voters) {
  if (sets.length === 0) return t('survives.none');
  const sizes = new Set(sets.map((set) => set.length));
  const [size] = sizes;
  if (sizes.size === 1 && sets.length === choose(voters.length, size)) return t('survives.any', { n: size });
  const how = t('survives.of', { nodes: sets.map((set) => nodes(set)).join(t('survives.or')) });
  const safe = new Set(sets.flat());
  const fatal = voters.filter((voter) => !safe.has(voter));
  return fatal.length > 0 ? t('survives.not', { how, nodes: nodes(fatal, 'nodes.or') }) : how;
}

/**
 * How the cluster stands: which losses are survived, or what would bring chat back.
 * @param {any} cluster as a node tells it
 */
export function standsHow(cluster) {
  const live = cluster.nodes.filter((one) => one.reachable && one.part === 'voter').map((one) => one.id);
  if (cluster.survives.length > 0) return survives(cluster.survives, live);
  // With a fork the summary starts with a warning, which does not fit into a sentence. A remark shows it.
  if (native(cluster.summary) && !cluster.forks?.length) return cluster.summary;
  return cluster.needs?.length > 0 ? toStart(cluster) : survives([], live);
}

/** Which nodes bring chat back. */
export function toStart({ needs, needs_recovery: needsRecovery, lost_disks: lostDisks, problems = [] }) {
  if (needsRecovery) return t('down.recover', { nodes: nodes(lostDisks) });
  const needed = [...new Set(needs.flat())];
  const mayBeRunning = ({ node, cause }) => needed.includes(node) && cause !== 'process';
  if (problems.some(mayBeRunning)) return t('down.unreachable', { nodes: nodes(needed, 'nodes.or') });
  return t('down.start', { nodes: needs.map((set) => nodes(set)).join(t('survives.or')) });
}

/**
 * Is there something to look after? Then a loss could end chat that would not in a cluster which is whole.
 * @param {any} cluster as a node tells it
 */
export function isWhole(cluster) {
  return cluster.serves && !cluster.problems && cluster.nodes.every((one) => one.reachable && one.part === 'voter' && !(one.faulty > 0));
}

/**
 * Why the times of new messages stand still, and until when; nothing where they go on.
 * @param {any} cluster as a node tells it
 */
export function standing(cluster) {
  const until = new Date(cluster?.times_stand?.until ?? NaN);
  if (Number.isNaN(until.getTime())) return '';
  return t('state.clocks', { time: until.toLocaleString(locale(), { dateStyle: 'medium', timeStyle: 'short' }) });
}

/** The sentence that names the nodes which are down, if there are any. */
export function unreachable(cluster) {
  const down = cluster.nodes.filter((one) => !one.reachable).map((one) => one.id);
  return down.length === 0 ? '' : `${t('cluster.down', { nodes: nodes(down) })} `;
}

function nodes(ids, several = 'nodes.and') {
  const last = ids[ids.length - 1];
  return ids.length === 1 ? t('nodes.one', { id: last }) : t(several, { first: ids.slice(0, -1).join(', '), last });
}

function choose(n, k) {
  let ways = 1;
  for (let i = 1; i <= k; i += 1) ways = (ways * (n - k + i)) / i;
  return ways;
}

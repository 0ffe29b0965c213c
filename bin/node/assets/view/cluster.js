// The cluster as the node in use sees it: a live picture, the same in a table, and which losses are
// survived now.

import { h, icon, reconcile, s, say, set, show } from '../dom.js';
import { remarks } from '../cluster/findings.js';
import { helpUrl } from '../ui/help.js';
import { isWhole, standsHow, toStart, unreachable } from '../standing.js';
import { maybe, native, sentence, t } from '../words.js';
import { ClusterLinks } from '../cluster/cluster_links.js';
import { ClusterTimeline } from '../cluster/cluster_timeline.js';
import { showOffsite } from '../cluster/offsite.js';

const WIDTH = 460;
const HEIGHT = 320;
const COLUMNS = ['id', 'role', 'reachable', 'term', 'commit', 'applied', 'durable', 'lag', 'version'];

export class ClusterView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.words = h('p', { class: 'survives', 'data-testid': 'survives', role: 'status' });
    this.remarks = h('ul', { class: 'remarks', 'data-testid': 'remarks', 'aria-label': t('cluster.remarks') });
    const fact = (id) => {
      const value = h('dd', { 'data-testid': `cluster-${id}` });
      return { value, element: h('div', {}, h('dt', {}, t(`cluster.${id}`)), value) };
    };
    this.facts = {
      name: fact('name'),
      leader: fact('leader'),
      term: fact('term'),
      commit: fact('commit'),
      mode: fact('mode'),
      copies: fact('copies'),
      offsite: fact('offsite'),
    };
    this.links = s('g', { class: 'links' });
    this.dots = s('g', {});
    this.picture = s('svg', { class: 'picture', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img', 'data-testid': 'cluster-picture' }, this.links, this.dots);
    this.measurements = new ClusterLinks();
    this.timeline = new ClusterTimeline();
    this.rows = h('tbody', {});
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'cluster-view', 'aria-label': t('cluster.title') },
      h(
        'header',
        { class: 'pane-head' },
        h('a', { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') }, icon('back')),
        h('div', { class: 'titles' }, h('h1', {}, t('cluster.title'))),
      ),
      h(
        'div',
        { class: 'scroll' },
        h(
          'div',
          { class: 'wide-view' },
          this.words,
          this.remarks,
          h('dl', { class: 'facts' }, ...Object.values(this.facts).map((one) => one.element)),
          h('div', { class: 'cluster-overview' }, h('figure', { class: 'figure' }, this.picture), this.timeline.element),
          h(
            'div',
            { class: 'table-box', tabindex: '0', role: 'region', 'aria-label': t('cluster.nodes') },
            h('table', {}, h('caption', { class: 'unseen' }, t('cluster.caption')), h('thead', {}, h('tr', {}, ...COLUMNS.map((name) => h('th', { scope: 'col' }, t(`node.${name}`))))), this.rows),
          ),
          this.measurements.element,
        ),
      ),
    );
  }

  hidden() {}

  update() {
    const { pulse } = this.app;
    const cluster = pulse.is_unheard ? unheard(pulse.cluster) : pulse.cluster;
    this.measurements.update(pulse.is_unheard ? [] : pulse.polled?.nodes);
    this.timeline.update(this.app.timeline);
    if (!cluster) {
      say(this.words, t('cluster.asking'));
      return;
    }
    const is_served = !pulse.is_unheard && cluster.serves;
    say(this.words, pulse.is_unheard ? t('cluster.silent') : is_served ? unreachable(cluster) + t('cluster.how', { how: standsHow(cluster) }) : outage(cluster));
    set(this.words, 'data-state', !is_served ? 'lost' : cluster.survives.length === 0 || !isWhole(cluster) ? 'edge' : 'good');
    const { facts } = this;
    say(facts.name.value, cluster.cluster);
    say(facts.leader.value, cluster.leader === null ? t('cluster.none') : t('cluster.node', { id: cluster.leader }));
    say(facts.term.value, String(cluster.term));
    say(facts.commit.value, String(Math.max(...cluster.nodes.map((one) => one.commit))));
    say(facts.mode.value, maybe(`mode.${cluster.mode}`) ?? cluster.mode);
    say(facts.copies.value, t('cluster.disks', { n: cluster.copies }));
    showOffsite(facts.offsite, cluster.offsite);
    this.list(pulse.is_unheard ? [] : remarks(cluster));
    this.draw(cluster);
    this.table(cluster);
  }

  list(found) {
    show(this.remarks, found.length > 0);
    const make = (one) => h('li', { 'data-testid': 'remark', 'data-kind': one.kind, 'data-severity': one.severity, 'data-node': one.node }, h('span', {}), h('span', { class: 'remark-detail', lang: 'en' }), h('code', {}), h('a', { target: '_blank', rel: 'noopener', 'data-testid': 'remark-help' }, t('help.more')));
    reconcile(this.remarks, found, (one) => `${one.kind} ${one.node} ${one.text} ${one.detail}`, make, ({ children: [text, detail, command, help] }, one) => {
      say(text, one.text);
      say(detail, one.detail);
      show(detail, one.detail !== '');
      say(command, one.command);
      show(command, one.command !== '');
      set(help, 'href', helpUrl(this.app, one.kind));
      show(help, one.kind !== 'learner');
    });
  }

  draw(cluster) {
    const nodes = cluster.nodes.map((one) => `${t('cluster.node', { id: one.id })} ${named(one.role)}`).join(', ');
    set(this.picture, 'aria-label', t('cluster.picture', { n: cluster.nodes.length, nodes }));
    const places = place(cluster.nodes.length);
    const leader = cluster.nodes.findIndex((one) => one.role === 'leader');
    const spokes = leader < 0 ? [] : cluster.nodes.map((one, index) => ({ ...one, index })).filter((one) => one.index !== leader);
    reconcile(this.links, spokes, (one) => String(one.id), () => s('line', {}), (line, one) => {
      const [from, to] = [places[leader], places[one.index]];
      for (const [name, value] of Object.entries({ x1: from.x, y1: from.y, x2: to.x, y2: to.y })) set(line, name, value);
      set(line, 'class', !one.reachable ? 'link-gone' : one.lag > 0 ? 'link-lagging' : 'link-good');
    });
    reconcile(this.dots, cluster.nodes, (one) => String(one.id), makeDot, (dot, one, index) => {
      fillDot(dot, one, places[index], one.id === this.app.pulse.node?.id);
    });
  }

  table(cluster) {
    const make = (one) => {
      const cells = Array.from({ length: 9 }, (_, index) => h(index === 0 ? 'th' : 'td', index === 0 ? { scope: 'row' } : {}));
      const row = h('tr', { 'data-testid': 'node-row', 'data-node': one.id }, ...cells);
      row.cells_held = cells;
      return row;
    };
    reconcile(this.rows, cluster.nodes, (one) => String(one.id), make, (row, one) => {
      const is_used = one.id === this.app.pulse.node?.id;
      set(row, 'data-role', one.role);
      set(row, 'data-reachable', String(one.reachable));
      set(row, 'data-connected', String(is_used));
      const numbers = one.reachable ? [one.term, one.commit, one.applied, one.durable, one.lag] : ['', '', '', '', ''];
      const texts = [is_used ? t('cluster.used', { what: one.id }) : one.id, part(one), t(one.reachable ? 'node.yes' : 'node.no'), ...numbers, one.version];
      texts.forEach((text, index) => say(row.cells_held[index], String(text)));
    });
  }
}

/** The cluster of which nothing is heard: what was last heard is not shown as if it were so. */
function unheard(cluster) {
  const nodes = cluster.nodes.map((one) => ({ ...one, role: 'absent', reachable: false }));
  return { ...cluster, leader: null, survives: [], nodes };
}

function outage(cluster) {
  if (native(cluster.summary)) return sentence(cluster.summary);
  return cluster.needs?.length > 0 ? sentence(toStart(cluster)) : t('cluster.lost');
}

/** What a node is, or is to be, in words. */
function named(role) {
  return maybe(`part.${role}`) ?? role;
}

/** Its role, and what is special about it. */
function part(one) {
  const special = [one.part !== 'voter' && one.part !== one.role && one.part, one.draining && 'drained'].filter(Boolean);
  return [one.role, ...special].map(named).join(', ');
}

/** Places on an ellipse, the first at the top. */
function place(count) {
  return Array.from({ length: count }, (_, index) => {
    const angle = (2 * Math.PI * index) / count - Math.PI / 2;
    const [rx, ry] = count < 2 ? [0, 0] : [WIDTH / 2 - 82, HEIGHT / 2 - 66];
    return { x: Math.round(WIDTH / 2 + rx * Math.cos(angle)), y: Math.round(HEIGHT / 2 - 6 + ry * Math.sin(angle)) };
  });
}

function makeDot(one) {
  const dot = s(
    'g',
    { 'data-testid': 'picture-node', 'data-node': one.id },
    s('circle', { class: 'ring', r: 35 }),
    s('circle', { class: 'disc', r: 29 }),
    s('path', { class: 'crown', d: 'M-11 6h22l3-13-7 5-7-9-7 9-7-5z', transform: 'translate(0 -41)' }),
    s('text', { class: 'number', y: 7 }, String(one.id)),
    s('text', { class: 'role', y: 54 }),
    s('text', { class: 'index', y: 70 }),
  );
  [, , , , dot.role_text, dot.index_text] = dot.children;
  return dot;
}

function fillDot(dot, one, { x, y }, is_used) {
  set(dot, 'transform', `translate(${x} ${y})`);
  set(dot, 'class', `node node-${one.role}${is_used ? ' node-used' : ''}`);
  set(dot, 'data-role', one.role);
  set(dot, 'data-reachable', String(one.reachable));
  say(dot.role_text, one.role === 'absent' ? t('node.gone') : is_used ? t('cluster.used', { what: named(one.role) }) : named(one.role));
  say(dot.index_text, one.reachable ? (one.lag > 0 ? t('cluster.behind', { n: one.lag }) : t('cluster.at', { n: one.applied })) : '');
}

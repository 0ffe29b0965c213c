// The team page's usage: recent activity, and the space that files take. A node scans the team for it.

import { h, say, show } from '../dom.js';
import { hasLevel19 } from '../connection/levels.js';
import { size, visible } from '../text.js';
import { locale, reason, t } from '../words.js';
import { button } from '../ui/forms.js';

/** @typedef {{name: string, files: number, bytes: number}} Share */

const FIRST_ROWS = 10;
const MORE_ROWS = 100;
const SCAN_MS = 30_000;

export class UsagePanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Identifies the latest request; older responses are dropped. */
    this.request = 0;
    this.element = h('div', { class: 'stack', 'data-testid': 'usage-details' });
  }

  get isOffered() {
    return hasLevel19(this.app);
  }

  update() {}

  forget() {
    this.request += 1;
    this.element.replaceChildren();
  }

  async load() {
    const request = (this.request += 1);
    const note = h('p', { class: 'empty muted', role: 'status' }, t('loading'));
    this.element.replaceChildren(note);
    try {
      const usage = await this.app.api.get('/v1/admin/usage/details', { try_ms: SCAN_MS });
      if (request === this.request) this.draw(usage);
    } catch (error) {
      say(note, reason(error));
    }
  }

  /** @param {{periods: {days: number, messages: number, active_people: number}[], channels: Share[], people: Share[], private: Share, other: Share}} usage */
  draw({ periods, channels, people, private: hidden, other }) {
    const count = (/** @type {number} */ number) => number.toLocaleString(locale());
    const row = (/** @type {string} */ name, /** @type {Share} */ { files, bytes }) => [
      name,
      count(files),
      size(bytes),
    ];
    this.element.replaceChildren(
      table('activity', ['period', 'messages', 'active'], periods, ({ days, messages, active_people: active }) => [
        t('stats.last', { n: days }),
        count(messages),
        count(active),
      ]),
      table('channels', ['channel', 'files', 'size'], channels, (it) => row(`#${it.name}`, it)),
      table('elsewhere', ['place', 'files', 'size'], Object.entries({ private: hidden, other }), ([key, it]) =>
        row(t(`stats.${key}`), it),
      ),
      table('people', ['person', 'files', 'size'], people, (it) => row(this.app.people.called(it.name), it)),
    );
  }
}

/**
 * A panel with a table that shows its first rows, and more on request.
 * @template Item
 * @param {string} name
 * @param {string[]} columns
 * @param {Item[]} items
 * @param {(item: Item) => string[]} cells
 */
function table(name, columns, items, cells) {
  const body = h('tbody');
  const add = (/** @type {number} */ count) => {
    const { length } = body.children;
    for (const [title, ...numbers] of items.slice(length, length + count).map(cells)) {
      const head = h('th', { scope: 'row' }, h('bdi', {}, visible(title)));
      body.append(h('tr', {}, head, ...numbers.map((text) => h('td', {}, text))));
    }
    show(more, body.children.length < items.length);
  };
  const more = button('usage-more', t('more'), () => add(MORE_ROWS));
  add(FIRST_ROWS);
  const head = h('tr', {}, ...columns.map((column) => h('th', { scope: 'col' }, t(`stats.${column}`))));
  return h(
    'div',
    { class: 'panel usage-table', 'data-testid': `usage-${name}` },
    h('h2', {}, t(`stats.${name}`)),
    h('p', { class: 'muted' }, t(items.length > 0 ? `stats.${name}.text` : 'stats.none')),
    items.length > 0 && h('table', {}, h('thead', {}, head), body),
    more,
  );
}

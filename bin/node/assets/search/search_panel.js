// The search panel. It keeps its query and results while a hit is open.

import { h, reconcile, say, set, show } from '../dom.js';
import { SearchResults } from './search_results.js';
import { searchError } from '../seek.js';
import { dayName } from '../text.js';
import { t } from '../words.js';
import { hitContent, hitPath } from '../view/hits.js';
import { SearchBox } from './search_box.js';
import { SidePanel } from '../ui/side_panel.js';

export class SearchPanel extends SidePanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    super(app, 'search', t('search.close'));
    /** @type {SearchResults | null} */
    this.results = null;
    /** The id of the hit that was opened last. @type {string | null} */
    this.openHit = null;
    this.box = new SearchBox(app, { submit: (query) => this.search(query), down: () => this.links()[0]?.focus() });
    this.status = h('p', { class: 'muted search-status', role: 'status', 'data-testid': 'search-status' });
    this.list = h('ul', {
      class: 'search-hits',
      'aria-label': t('find.list'),
      onkeydown: (/** @type {KeyboardEvent} */ event) => this.onListKey(event),
    });
    this.older = h(
      'button',
      { type: 'button', class: 'wide', 'data-testid': 'search-older', onclick: () => this.showOlder() },
      t('search.older'),
    );
    this.limit = h('p', { class: 'muted search-status' }, t('search.limit'));
    this.help = this.makeHelp();
    this.body = h('div', { class: 'search-body' }, this.help, this.status, this.list, this.older, this.limit);
    say(this.title, t('search.title'));
    set(this.element, 'role', 'search');
    set(this.element, 'aria-label', t('search.title'));
    this.element.append(this.box.element, this.body);
  }

  makeHelp() {
    const now = new Date();
    const today = [now.getFullYear(), now.getMonth() + 1, now.getDate()]
      .map((part) => String(part).padStart(2, '0'))
      .join('-');
    const filters = {
      from: 'from:',
      me: 'from:me',
      in: 'in:',
      on: `on:${today}`,
      before: `before:${today}`,
      after: `after:${today}`,
      file: 'has:file',
      link: 'has:link',
    };
    const row = (/** @type {string} */ name, /** @type {HTMLElement} */ term) =>
      h('div', {}, h('dt', {}, term), h('dd', {}, t(`search.${name}`)));
    const rows = [
      ...['phrase', 'not', 'or'].map((name) => row(name, h('code', {}, t(`search.${name}.example`)))),
      ...Object.entries(filters).map(([name, term]) =>
        row(name, h('button', { type: 'button', onclick: () => this.box.append(term) }, h('code', {}, term))),
      ),
    ];
    return h(
      'details',
      { class: 'search-help', 'data-testid': 'search-help', open: true },
      h('summary', {}, t('search.help')),
      h('dl', {}, ...rows),
    );
  }

  /** @param {string} [query] by default, the previous one */
  open(query) {
    if (document.querySelector('dialog[open]')) return;
    const { input } = this.box;
    this.show();
    if (query !== undefined) input.value = query;
    if (query !== undefined || !this.results) this.search(input.value.trim());
    this.update();
    // On a touch screen, the keyboard would cover the results.
    if (this.results && !matchMedia('(hover: hover)').matches) return this.element.focus();
    input.focus();
    input.select();
  }

  close() {
    this.search('');
    super.close();
  }

  forget() {
    this.box.input.value = '';
    this.box.dismiss();
    super.forget();
  }

  /** @param {string} query */
  search(query) {
    this.results?.close();
    this.results = query === '' ? null : new SearchResults(this.app, query, () => this.draw());
    this.openHit = null;
    this.help.open = query === '';
    this.body.scrollTop = 0;
    this.draw();
  }

  draw() {
    const { results, app } = this;
    const hits = results?.hits ?? [];
    // A row is rebuilt when a refresh, a new name or a new day changes what it shows.
    const key = (/** @type {any} */ hit) =>
      [
        hit.id,
        app.placeName(hit.conversation),
        app.people.called(hit.author),
        dayName(new Date(hit.time)),
        hit.files?.length,
        ...hit.excerpt,
      ].join('\n');
    reconcile(
      this.list,
      hits,
      key,
      (hit) => this.makeRow(hit),
      (row, hit) => set(row.firstChild, 'aria-current', hit.id === this.openHit && 'true'),
    );
    say(this.status, results ? statusOf(results) : '');
    show(this.older, results?.hasMore ?? false);
    show(this.limit, Boolean(results?.next) && !results?.hasMore);
  }

  /** @param {any} hit */
  makeRow(hit) {
    const href = hitPath(hit);
    const open = () => {
      this.openHit = hit.id;
      this.update();
    };
    return h(
      'li',
      {},
      h(
        'a',
        { class: 'search-hit', href, 'data-testid': 'search-hit', 'data-id': hit.id, onclick: open },
        ...hitContent(this.app, hit, true),
      ),
    );
  }

  /** @returns {HTMLElement[]} */
  links() {
    return [...this.list.querySelectorAll('.search-hit')];
  }

  async showOlder() {
    const { results } = this;
    const count = this.links().length;
    await results?.loadMore();
    const isFocusFree = [this.older, document.body].includes(document.activeElement);
    if (results === this.results && isFocusFree) this.links()[count]?.focus();
  }

  /** @param {KeyboardEvent} event */
  onListKey(event) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!step || event.altKey) return;
    event.preventDefault();
    const stops = [this.box.input, ...this.links(), this.older];
    stops[stops.indexOf(event.target) + step]?.focus();
  }
}

/** @param {SearchResults} results */
function statusOf({ hits, next, isLoading, error }) {
  if (isLoading) return t('find.looking');
  if (error) return searchError(error);
  if (hits.length === 0) return t('find.nothing');
  return next === null ? t('search.count', { n: hits.length }) : t('search.more', { n: hits.length });
}

// A list with a search field, whose items a node finds page by page.

import { h, say, show } from '../dom.js';
import { reason, t } from '../words.js';
import { button, searchField } from './forms.js';

const TYPING_MS = 150;

export class PagedList {
  /**
   * @param {string} label of the search field
   * @param {(query: string, next: string | null, isWanted: () => boolean) => Promise<{items: any[], next: string | null}>} find
   * @param {(item: any) => HTMLElement} row
   */
  constructor(label, find, row) {
    this.find = find;
    this.row = row;
    /** @type {string | null} */
    this.next = null;
    /** Identifies the latest request; older responses are dropped. */
    this.request = 0;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer;
    this.input = searchField('list-filter', label, () => {
      clearTimeout(timer);
      timer = setTimeout(() => this.load(null), TYPING_MS);
    });
    this.note = h('p', { class: 'muted', role: 'status' }, t('loading'));
    this.list = h('ul', { class: 'people' });
    this.more = button('list-more', t('more'), () => this.load(this.next));
    this.element = h('div', { class: 'paged-list' }, this.input, this.note, this.list, this.more);
    this.load(null);
  }

  /** @param {string | null} after */
  async load(after) {
    const request = (this.request += 1);
    const isWanted = () => request === this.request && this.element.isConnected;
    show(this.more, false);
    try {
      const { items, next } = await this.find(this.input.value.trim(), after, isWanted);
      if (!isWanted()) return;
      if (after === null) this.list.replaceChildren();
      this.list.append(...items.map(this.row));
      this.next = next;
      say(this.note, this.list.children.length === 0 ? t('list.none') : '');
    } catch (error) {
      if (isWanted()) say(this.note, reason(error));
    }
    show(this.more, this.next !== null);
  }
}

// The search panel's input, which completes the values of `from:`, `in:` and `has:`.

import { h, set, show } from '../dom.js';
import { findPeople } from '../people/people_search.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { personTag } from '../integrations/bot_tag.js';

const SUGGESTIONS_MAX = 8;
/** A filter that ends at the caret. */
const FILTER = /(?:^|\s)(from|in|has):(\S*)$/i;

/** @typedef {{value: string, label: string, note?: string, icon?: HTMLElement, tag?: HTMLElement | null}} Suggestion */

export class SearchBox {
  /**
   * @param {import('../app.js').App} app
   * @param {{submit: (query: string) => void, down: () => void}} handlers
   */
  constructor(app, handlers) {
    this.app = app;
    this.handlers = handlers;
    /** @type {Suggestion[]} */
    this.suggestions = [];
    this.selected = 0;
    /** Counts lookups. Only the latest is shown. */
    this.lookup = 0;
    /** Resolves when the suggestions fit the text. */
    this.suggested = Promise.resolve();
    /** @type {HTMLInputElement} */
    this.input = h('input', {
      type: 'search',
      role: 'combobox',
      'data-testid': 'search-input',
      'aria-label': t('search.input'),
      'aria-autocomplete': 'list',
      'aria-controls': 'search-suggestions',
      placeholder: t('search.input'),
      enterkeyhint: 'search',
      autocapitalize: 'none',
      autocomplete: 'off',
      spellcheck: 'false',
      oninput: () => (this.suggested = this.suggest()),
      onblur: () => this.dismiss(),
      onclick: () => this.dismiss(),
      onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event),
    });
    this.list = h('ul', {
      class: 'hints',
      id: 'search-suggestions',
      role: 'listbox',
      'aria-label': t('search.suggestions'),
    });
    this.element = h('div', { class: 'search-box' }, this.input, this.list);
    this.draw();
  }

  /** Appends a term, ready to be completed. @param {string} term */
  append(term) {
    this.input.value = `${this.input.value.trim()} ${term}`.trim();
    this.input.focus();
    this.suggested = this.suggest();
  }

  filterAtCaret() {
    const caret = this.input.selectionStart ?? 0;
    const [, name, typed] = FILTER.exec(this.input.value.slice(0, caret)) ?? [];
    return name ? { name: name.toLowerCase(), typed: typed.toLowerCase(), start: caret - typed.length } : null;
  }

  async suggest() {
    const lookup = (this.lookup += 1);
    const filter = this.filterAtCaret();
    const found = filter ? await this.find(filter.name, filter.typed) : [];
    if (lookup !== this.lookup) return;
    // Enter must not replace a complete name with a longer one.
    const isExact = (/** @type {Suggestion} */ { value }) =>
      Number(value.replace(/^[@#]/, '') === filter?.typed.replace(/^[@#]/, ''));
    this.suggestions = found.sort((one, other) => isExact(other) - isExact(one)).slice(0, SUGGESTIONS_MAX);
    this.selected = 0;
    this.draw();
  }

  /**
   * @param {string} filter
   * @param {string} typed
   * @returns {Promise<Suggestion[]>}
   */
  async find(filter, typed) {
    const keywords = (/** @type {string[]} */ ...values) =>
      values
        .filter((value) => value.startsWith(typed))
        .map((value) => ({ value, label: `${filter}:${value}`, note: t(`search.${value}`) }));
    if (filter === 'has') return keywords('file', 'link');
    if (filter === 'from') return [...keywords('me'), ...(await this.people(typed, ''))];
    if (typed.startsWith('@')) return this.people(typed, '@');
    const { channelNames } = this.app;
    channelNames.refresh();
    await channelNames.loaded;
    return channelNames.matching(typed.replace(/^#/, '')).map((name) => ({ value: `#${name}`, label: `#${name}` }));
  }

  /** @param {string} typed @param {string} prefix */
  async people(typed, prefix) {
    const people = await findPeople(this.app, typed.replace(/^@/, ''), SUGGESTIONS_MAX);
    return people.map(({ name, display_name, suspended }) => ({
      // Without its `@`, a user named `me` would mean the signed-in user.
      value: (name === 'me' ? '@' : prefix) + name,
      label: display_name || name,
      tag: personTag(this.app.people, name),
      note: suspended ? `@${name} \u00b7 ${t('find.suspended')}` : `@${name}`,
      icon: avatar(name, { called: display_name || name, size: 'tiny' }),
    }));
  }

  draw() {
    const option = (/** @type {Suggestion} */ suggestion, /** @type {number} */ index) => {
      const choose = (/** @type {MouseEvent} */ event) => {
        // The input keeps the focus.
        event.preventDefault();
        this.complete(suggestion);
        this.submit();
      };
      const attributes = {
        id: `search-suggestion-${index}`,
        role: 'option',
        'aria-selected': String(index === this.selected),
        'data-testid': 'search-suggestion',
        onmousedown: choose,
      };
      return h(
        'li',
        attributes,
        suggestion.icon,
        h('bdi', {}, visible(suggestion.label)),
        suggestion.tag,
        h('small', { class: 'muted' }, suggestion.note),
      );
    };
    const isOpen = this.suggestions.length > 0;
    this.list.replaceChildren(...this.suggestions.map(option));
    show(this.list, isOpen);
    set(this.input, 'aria-expanded', String(isOpen));
    set(this.input, 'aria-activedescendant', isOpen && `search-suggestion-${this.selected}`);
  }

  dismiss() {
    this.lookup += 1;
    this.suggestions = [];
    this.draw();
  }

  /** Replaces the value of the filter at the caret. @param {Suggestion} suggestion */
  complete({ value }) {
    const start = this.filterAtCaret()?.start;
    if (start !== undefined) {
      const length = /^\S*\s?/.exec(this.input.value.slice(start))?.[0].length ?? 0;
      this.input.setRangeText(`${value} `, start, start + length, 'end');
    }
    this.dismiss();
  }

  submit() {
    this.handlers.submit(this.input.value.trim());
  }

  /** @param {KeyboardEvent} event */
  async onKey(event) {
    // Enter and Esc belong to an input method while it composes.
    if (event.isComposing || event.keyCode === 229) return;
    const count = this.suggestions.length;
    if (event.key === 'Enter') {
      event.preventDefault();
      await this.suggested;
      if (this.suggestions.length > 0) this.complete(this.suggestions[this.selected]);
      this.submit();
    } else if (count === 0) {
      if (event.key !== 'ArrowDown' || event.altKey) return;
      event.preventDefault();
      this.handlers.down();
    } else if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
      event.preventDefault();
      this.selected = (this.selected + (event.key === 'ArrowDown' ? 1 : count - 1)) % count;
      this.draw();
    } else if (event.key === 'Tab' && !event.shiftKey) {
      event.preventDefault();
      this.complete(this.suggestions[this.selected]);
    } else if (event.key === 'Escape') {
      event.preventDefault();
      this.dismiss();
    }
  }
}

// Suggests people for a text field, by username or display name.

import { h, set, show } from '../dom.js';
import { findPeople } from './people_search.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { personTag } from '../integrations/bot_tag.js';

const LIMIT = 6;

export class PersonPicker {
  /**
   * @param {import('../app.js').App} app
   * @param {HTMLInputElement} input choosing a person puts their username here and submits the form
   * @param {(name: string) => boolean} isOffered
   */
  constructor(app, input, isOffered) {
    this.app = app;
    this.input = input;
    this.isOffered = isOffered;
    /** @type {string[]} */
    this.names = [];
    this.chosen = 0;
    this.element = h('ul', {
      class: 'hints person-picker',
      id: 'person-picker',
      role: 'listbox',
      'aria-label': t('write.hints'),
    });
    for (const [name, value] of Object.entries({
      role: 'combobox',
      autocomplete: 'off',
      'aria-controls': this.element.id,
    }))
      set(input, name, value);
    input.addEventListener('input', () => this.search());
    input.addEventListener('keydown', (event) => this.key(event));
    input.addEventListener('blur', () => this.list([]));
    this.list([]);
  }

  async search() {
    const { value } = this.input;
    const query = value.trim().replace(/^@/, '');
    // Some of the matches may not be offered.
    const found = query === '' ? [] : await findPeople(this.app, query, 5 * LIMIT);
    if (this.input.value !== value || document.activeElement !== this.input) return;
    const names = found.filter(({ name, suspended }) => !suspended && this.isOffered(name)).map(({ name }) => name);
    this.list(names.sort((one, other) => Number(other === query) - Number(one === query)).slice(0, LIMIT));
  }

  /** @param {string[]} names */
  list(names, chosen = 0) {
    Object.assign(this, { names, chosen });
    this.element.replaceChildren(...names.map((name, index) => this.option(name, index)));
    show(this.element, names.length > 0);
    set(this.input, 'aria-expanded', String(names.length > 0));
    set(this.input, 'aria-activedescendant', names.length > 0 && `${this.element.id}-${chosen}`);
  }

  /**
   * @param {string} name
   * @param {number} index
   */
  option(name, index) {
    const called = this.app.people.called(name);
    const onmousedown = (/** @type {Event} */ event) => this.choose(event, name);
    return h(
      'li',
      {
        id: `${this.element.id}-${index}`,
        role: 'option',
        'aria-selected': String(index === this.chosen),
        'data-testid': 'person-option',
        'data-user': name,
        onmousedown,
      },
      avatar(name, { called, size: 'tiny' }),
      h('bdi', {}, visible(called)),
      personTag(this.app.people, name),
      h('small', { class: 'muted' }, `@${name}`),
    );
  }

  /** @param {KeyboardEvent} event */
  key(event) {
    const { names, chosen } = this;
    if (names.length === 0 || event.isComposing || event.keyCode === 229) return;
    if (event.key === 'Enter') return this.choose(event, names[chosen]);
    const step = { ArrowDown: 1, ArrowUp: names.length - 1 }[event.key];
    if (step === undefined && event.key !== 'Escape') return;
    event.preventDefault();
    if (step === undefined) this.list([]);
    else this.list(names, (chosen + step) % names.length);
  }

  /**
   * @param {Event} event
   * @param {string} name
   */
  choose(event, name) {
    event.preventDefault();
    this.input.value = name;
    this.list([]);
    this.input.form?.requestSubmit();
  }
}

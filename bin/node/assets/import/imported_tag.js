// What marks imported messages, whose authors did not write them here.

import { h } from '../dom.js';
import { t } from '../words.js';
import { popover } from '../view/popover.js';

/**
 * Returns the line below the last imported message of a list.
 * @returns {HTMLElement}
 */
export function importEnd() {
  return h(
    'li',
    { class: 'import-end' },
    h('button', { type: 'button', ...attributes('import.end.text') }, t('import.end')),
  );
}

/**
 * Returns the tag for a message in a list of links. A link cannot contain a button, so screen readers get a short
 * explanation as part of the link's name.
 * @param {{imported?: boolean}} message
 * @returns {HTMLElement | null} null unless the message was imported
 */
export function tagIfImported({ imported }) {
  return imported
    ? h(
        'span',
        attributes('import.explanation'),
        t('import.tag'),
        h('span', { class: 'unseen' }, ` ${t('import.tag.source')}`),
      )
    : null;
}

/** @param {string} explanation */
function attributes(explanation) {
  return { class: 'imported-tag', 'data-testid': 'imported-tag', title: t(explanation), onclick: explain };
}

/** Touch screens have no tooltips. @param {MouseEvent} event */
function explain(event) {
  event.preventDefault();
  event.stopPropagation();
  const note = {
    class: 'imported-note',
    'data-testid': 'imported-note',
    role: 'dialog',
    'aria-label': t('import.tag'),
    tabindex: '-1',
  };
  const tag = /** @type {HTMLElement} */ (event.currentTarget);
  popover(tag, note, tag.title)?.focus();
}

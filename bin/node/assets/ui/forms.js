// Building blocks for settings: form dialogs, secrets and list rows.

import { h, reconcile, say } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { dialog, keepOpen, tellError } from '../view/dialogs.js';

/** A value that is shown only once. @typedef {{label: string, value: string}} Secret */

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [note]
 * @returns {HTMLElement}
 */
export function field(label, control, note) {
  return h(
    'label',
    { class: 'field' },
    h('span', {}, label),
    control,
    note ? h('small', { class: 'muted' }, note) : null,
  );
}

/**
 * @param {string} name
 * @param {Record<string, any>} [attributes]
 * @returns {HTMLInputElement}
 */
export function input(name, attributes = {}) {
  return h('input', {
    name,
    required: true,
    autocomplete: 'off',
    autocapitalize: 'none',
    spellcheck: 'false',
    ...attributes,
  });
}

/**
 * @param {string} name
 * @param {string[][]} options pairs of value and label
 * @param {string} [selected]
 * @returns {HTMLSelectElement}
 */
export function select(name, options, selected) {
  return h(
    'select',
    { name },
    ...options.map(([value, label]) => h('option', { value, selected: value === selected }, label)),
  );
}

/**
 * @param {string} testid
 * @param {string} label
 * @param {() => unknown} onclick
 * @returns {HTMLElement}
 */
export function button(testid, label, onclick) {
  return h('button', { type: 'button', 'data-testid': testid, onclick }, label);
}

/**
 * The field above a list. Enter in it submits no form.
 * @param {string} testid
 * @param {string} label
 * @param {() => unknown} oninput
 */
export function searchField(testid, label, oninput) {
  const onkeydown = (/** @type {KeyboardEvent} */ event) => event.key === 'Enter' && event.preventDefault();
  return input('', {
    type: 'search',
    class: 'list-filter',
    required: false,
    placeholder: label,
    'aria-label': label,
    'data-testid': testid,
    oninput,
    onkeydown,
  });
}

/**
 * Opens a dialog with a form. An error leaves it open. `submit` may return secrets to show next, or a function
 * to call once the dialog has closed.
 * @param {{title: string, action: string, isDangerous?: boolean}} labels
 * @param {HTMLElement[]} fields
 * @param {(values: Record<string, string>) => Promise<Secret[] | (() => void) | void>} submit
 * @returns {HTMLElement} the dialog
 */
export function openForm({ title, action, isDangerous }, fields, submit) {
  const error = h('p', { class: 'error', role: 'alert', 'data-testid': 'form-error' });
  const submitButton = h(
    'button',
    { type: 'submit', class: isDangerous ? 'danger' : 'primary', 'data-testid': 'form-submit' },
    action,
  );
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    submitButton.disabled = true;
    tellError(error, null);
    try {
      const next = await submit(
        Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()])),
      );
      element.close();
      if (typeof next === 'function') next();
      else if (next) showSecrets(title, next);
    } catch (caught) {
      tellError(error, caught);
      submitButton.disabled = false;
    }
  };
  const form = h('form', { onsubmit }, ...fields, error, h('div', { class: 'dialog-foot' }, submitButton));
  const element = dialog('form-dialog', title, form);
  // A key that is still held must not confirm something dangerous.
  if (!isDangerous || form.elements[0] !== submitButton) form.elements[0].focus();
  return element;
}

/**
 * @param {string} title
 * @param {Secret[]} secrets
 * @param {HTMLElement[]} notes shown below the secrets
 */
export function showSecrets(title, secrets, ...notes) {
  const rows = secrets.map(({ label, value }) => {
    const attributes = {
      readonly: true,
      'data-testid': 'secret',
      'aria-label': label,
      onfocus: () => text.setSelectionRange(0, value.length, 'backward'),
    };
    const lines = value.split('\n').length;
    /** @type {HTMLInputElement | HTMLTextAreaElement} */
    const text =
      lines > 1
        ? h('textarea', { ...attributes, rows: lines, wrap: 'off' }, value)
        : h('input', { ...attributes, value });
    const status = h('small', { class: 'muted', role: 'status' });
    const copy = button('copy-secret', t('link.copy'), async () => {
      text.focus();
      // A page without TLS has no clipboard API, and copies the selection instead.
      const isCopied = await navigator.clipboard?.writeText(value).then(
        () => true,
        () => false,
      );
      if (isCopied || document.execCommand('copy')) say(status, t('link.copied'));
    });
    return h('div', { class: 'made-link' }, h('b', {}, label), h('div', { class: 'inline-form' }, text, copy), status);
  });
  const done = h(
    'button',
    { type: 'button', class: 'primary', 'data-testid': 'secret-done', onclick: () => element.close() },
    t('secret.done'),
  );
  const element = dialog(
    'secret-dialog',
    title,
    h('p', {}, t('secret.once')),
    ...rows,
    ...notes,
    h('div', { class: 'dialog-foot' }, done),
  );
  keepOpen(element);
  element.querySelector('[data-testid="copy-secret"]').focus();
}

/** @typedef {{id: string, title: string, details: (string | false | undefined)[], actions: () => (HTMLElement | false)[]}} Row */

/**
 * Updates a list. Rows keep their elements, and so the focus, while only their texts change.
 * @param {HTMLElement} list
 * @param {string} testid
 * @param {Row[]} rows
 */
export function showRows(list, testid, rows) {
  const make = (/** @type {Row} */ row) =>
    h(
      'li',
      { class: 'integration-row', 'data-testid': testid },
      h('div', { class: 'card-text' }, h('bdi', {}), h('small', { class: 'muted' })),
      h('div', { class: 'acts' }, ...row.actions()),
    );
  reconcile(
    list,
    rows,
    (row) => row.id,
    make,
    (element, { title, details }) => {
      say(element.querySelector('bdi'), visible(title));
      say(element.querySelector('small'), visible(details.filter(Boolean).join(' \u00b7 ')));
    },
  );
}

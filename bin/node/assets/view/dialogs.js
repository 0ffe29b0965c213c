// Dialogs: one question at a time, over the page. Esc closes them, and the focus goes back to where
// it was.

import { h, iconButton, say, set } from '../dom.js';
import { reason, t } from '../words.js';

let titles = 0;

/**
 * Opens a dialog; it is gone when it is closed.
 * @param {string} testid
 * @param {string} title
 * @param {...any} children
 */
export function dialog(testid, title, ...children) {
  const id = `dialog-title-${(titles += 1)}`;
  const element = h('dialog', { 'data-testid': testid, 'aria-labelledby': id });
  const close = iconButton('close', t('close'), { class: 'icon-button close', onclick: () => element.close() });
  element.append(h('header', {}, h('h2', { id }, title), close), ...children.filter(Boolean));
  element.addEventListener('close', () => {
    element.remove();
    restoreCaret();
  });
  // A click beside it closes it.
  element.addEventListener('mousedown', (event) => event.target === element && !element.hasAttribute('closedby') && element.close());
  document.body.append(element);
  element.showModal();
  return element;
}

/** After a dialog with a text field, Chromium often returns the focus without the caret, and then ignores typing. */
function restoreCaret() {
  const field = document.activeElement;
  if (!(field instanceof HTMLTextAreaElement || field instanceof HTMLInputElement)) return;
  if (field.parentElement?.contains(getSelection()?.anchorNode ?? null)) return;
  field.blur();
  field.focus({ preventScroll: true });
}

/**
 * Lets only a dialog's buttons close it, because its content is shown only once.
 * @param {HTMLDialogElement} element
 */
export function keepOpen(element) {
  element.setAttribute('closedby', 'none');
  element.addEventListener('keydown', (event) => event.key === 'Escape' && event.preventDefault());
  element.addEventListener('cancel', (event) => event.preventDefault());
}

/** Opens a dialog that only reports a result. @param {string} title @param {string} text */
export function inform(title, text) {
  const done = h('button', { type: 'button', class: 'primary', 'data-testid': 'info-done', onclick: () => element.close() }, t('secret.done'));
  const element = dialog('info-dialog', title, h('p', {}, text), h('div', { class: 'dialog-foot' }, done));
  done.focus();
}

export function closeAll() {
  for (const element of document.querySelectorAll('dialog[open]')) element.close();
}

/**
 * @param {{title: string, text: string, act: string, is_safe?: boolean}} question
 * @returns {Promise<boolean>}
 */
export async function confirm(question) {
  return (await choose(question)) === 'act';
}

/**
 * Asks like `confirm`, and may offer a second choice.
 * @param {{title: string, text: string, act: string, is_safe?: boolean}} question
 * @param {string} [other] what is on the button for that
 * @returns {Promise<'act' | 'other' | null>}
 */
export function choose({ title, text, act, is_safe = false }, other = '') {
  return new Promise((answer) => {
    const element = dialog(
      'confirm-dialog',
      title,
      h('p', {}, text),
      h(
        'div',
        { class: 'dialog-foot' },
        h('button', { type: 'button', 'data-testid': 'cancel', onclick: () => element.close() }, t('cancel')),
        other !== '' && h('button', { type: 'button', 'data-testid': 'confirm-other', onclick: () => (answer('other'), element.close()) }, other),
        h('button', { type: 'button', class: is_safe ? 'primary' : 'danger', 'data-testid': 'confirm', onclick: () => (answer('act'), element.close()) }, act),
      ),
    );
    element.addEventListener('close', () => answer(null));
    element.querySelector('[data-testid="confirm"]').focus();
  });
}

/** @param {any} element @param {any} error */
export function tellError(element, error) {
  say(element, error === null ? '' : reason(error));
  set(element, 'data-code', error?.code);
}

// Confirming one's identity before a sensitive change: with the password, or a fresh sign-in at the provider.

import { h, icon, say, show } from '../dom.js';
import { t } from '../words.js';
import { dialog, tellError } from '../view/dialogs.js';
import { DirectoryFields } from './directory_fields.js';
import { field } from '../ui/forms.js';

/** @typedef {import('../app.js').App} App */

/** The part of a form that asks for the password. */
export class Reauthentication {
  /**
   * @param {App} app
   * @param {string} action names the form, so that it continues after the trip to the provider
   * @param {{testid?: string, label?: string, save?: () => Record<string, any>, restore?: (values: Record<string, any>) => void}} [options]
   *   `save` and `restore` carry the form's other input across that trip
   */
  constructor(app, action, { testid = 'confirm-password', label = t('account.delete.password'), save, restore } = {}) {
    this.app = app;
    this.action = action;
    this.restore = restore;
    this.input = h('input', {
      type: 'password',
      'data-testid': testid,
      required: true,
      autocomplete: 'current-password',
      maxlength: '128',
    });
    this.field = field(label, this.input);
    this.note = h('p', { class: 'muted' }, t('reauth.needed'));
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'sso-confirm-error' });
    const leave = () => {
      tellError(this.error, null);
      if (app.auth.hasDirectory)
        confirmWithDirectory(app).then(() => focusFirst(this.element.closest('form') ?? this.element));
      else
        app.auth
          .startSso({ purpose: 'confirm', action, values: save?.() })
          .catch((error) => tellError(this.error, error));
    };
    this.button = h('button', { type: 'button', 'data-testid': 'sso-confirm', onclick: leave });
    this.confirmed = h('p', { class: 'confirmed', 'data-testid': 'confirmed' }, icon('check', 18), t('reauth.done'));
    this.element = h(
      'div',
      { class: 'reauthentication' },
      this.field,
      this.note,
      this.button,
      this.confirmed,
      this.error,
    );
    this.update();
  }

  /** The password, or undefined if the request relies on the provider. @returns {string | undefined} */
  get password() {
    return this.input.disabled ? undefined : this.input.value;
  }

  clear() {
    this.input.value = '';
    tellError(this.error, null);
  }

  update() {
    const { security, provider } = this.app.auth;
    const isConfirmed = security?.confirmed === true;
    const asksPassword = !isConfirmed && security?.has_password !== false;
    // A hidden input that is required would block the form.
    this.input.disabled = !asksPassword;
    show(this.field, asksPassword);
    show(this.note, !isConfirmed && !asksPassword);
    show(this.confirmed, isConfirmed);
    show(this.button, !isConfirmed && security?.sso_linked === true && provider !== undefined);
    for (const name of ['link', 'alternative']) this.button.classList.toggle(name, asksPassword);
    say(this.button, t(asksPassword ? 'reauth.instead' : 'reauth.provider', { provider }));
  }

  /**
   * Continues after the trip to the provider, if this form started it.
   * @returns {boolean} whether it did
   */
  resume() {
    const outcome = this.app.auth.takeOutcome(this.action);
    if (!outcome) return false;
    tellError(this.error, outcome.error);
    if (outcome.values) this.restore?.(outcome.values);
    return true;
  }

  /** Asks again if the form's request failed because the confirmation has expired. @param {any} error */
  failed(error) {
    if (error.code === 'confirmation_required') this.app.auth.loadSecurity();
    if (error.code === 'bad_credentials') this.input.select();
  }
}

/** @param {App} app */
function confirmWithDirectory(app) {
  const fields = new DirectoryFields(app.api.user ?? undefined);
  const form = {
    name: 'ldap-confirm',
    title: t('reauth.provider', { provider: app.auth.provider }),
    action: t('totp.continue'),
    content: [fields.element],
  };
  return askInDialog(app, form, () => app.auth.proveToDirectory({ purpose: 'confirm', ...fields.credentials }));
}

/** Focuses the first input that is shown, or else the first button. @param {HTMLElement} form */
export function focusFirst(form) {
  const controls = /** @type {HTMLElement[]} */ ([...form.querySelectorAll('input,button')]);
  controls.find((control) => !control.closest('[hidden]'))?.focus();
}

/**
 * Opens a dialog with a form. An error leaves it open.
 * @template T
 * @param {App} app
 * @param {object} form
 * @param {string} form.name the prefix of the test ids
 * @param {string} [form.testid] the dialog's test id
 * @param {string} form.title
 * @param {string} form.action the label of the submit button
 * @param {boolean} [form.isDangerous]
 * @param {(HTMLElement | false)[]} form.content
 * @param {Reauthentication} [form.reauthentication] if it is part of the content
 * @param {import('./code_field.js').CodeField} [form.code] if it is part of the content
 * @param {() => Promise<T>} submit
 * @returns {Promise<T | undefined>} the result of `submit` once the dialog has closed, or undefined if it was dismissed
 */
export function askInDialog(
  app,
  { name, testid = `${name}-dialog`, title, action, isDangerous, content, reauthentication, code },
  submit,
) {
  const error = h('p', { class: 'error', role: 'alert', 'data-testid': `${name}-error` });
  const button = h(
    'button',
    { type: 'submit', class: isDangerous ? 'danger' : 'primary', 'data-testid': `${name}-submit` },
    action,
  );
  /** A request may still succeed after the dialog was dismissed, and its result may be shown only once. @type {Promise<T | undefined> | undefined} */
  let result;
  const run = async () => {
    button.disabled = true;
    tellError(error, null);
    try {
      const value = await submit();
      element.close();
      return value;
    } catch (caught) {
      tellError(error, caught);
      button.disabled = false;
      button.focus();
      reauthentication?.failed(caught);
      if (/** @type {any} */ (caught).code?.startsWith('second_factor_')) code?.select();
      return undefined;
    }
  };
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    result = run();
  };
  const form = h('form', { onsubmit }, ...content, error, h('div', { class: 'dialog-foot' }, button));
  const element = dialog(testid, title, form);
  const unwatch = app.watch(() => reauthentication?.update());
  reauthentication?.resume();
  focusFirst(form);
  return new Promise((resolve) => {
    element.addEventListener('close', () => {
      unwatch();
      resolve(result);
    });
  });
}

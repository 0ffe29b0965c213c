// The LDAP directory's form on the sign-in screen.

import { h, say, set, show } from '../dom.js';
import { t } from '../words.js';
import { signInError } from '../import/claim.js';
import { tellError } from '../view/dialogs.js';
import { DirectoryFields } from './directory_fields.js';

export class DirectoryForm {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.isBusy = false;
    this.title = h('h2');
    this.fields = new DirectoryFields();
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'ldap-error' });
    this.button = h('button', { type: 'submit', class: 'primary wide', 'data-testid': 'ldap-submit' }, t('sign.in'));
    const onsubmit = (/** @type {Event} */ event) => this.submit(event);
    const attributes = { class: 'sign-form sign-step directory', 'data-testid': 'ldap-form', hidden: true, onsubmit };
    this.element = h('form', attributes, this.title, this.fields.element, this.error, this.button);
  }

  /** @param {boolean} isShown */
  update(isShown) {
    // The sign-in screen itself may not be shown yet.
    if (isShown && this.element.hidden) queueMicrotask(() => this.focus());
    show(this.element, isShown);
    say(this.title, t('sso.sign_in', { provider: this.app.auth.provider }));
  }

  reset() {
    this.fields.name.value = '';
    this.fields.password.value = '';
    tellError(this.error, null);
  }

  focus() {
    (this.fields.name.value === '' ? this.fields.name : this.fields.password).focus();
  }

  /** @param {boolean} isBusy */
  setBusy(isBusy) {
    this.isBusy = isBusy;
    this.button.disabled = isBusy;
    say(this.button, t(isBusy ? 'moment' : 'sign.in'));
  }

  /** @param {Event} event */
  async submit(event) {
    event.preventDefault();
    if (this.isBusy) return;
    this.setBusy(true);
    tellError(this.error, null);
    await this.app.auth.signInWithDirectory(this.fields.credentials).catch((error) => {
      // The user canceled the second factor.
      if (error.code === 'left') return;
      say(this.error, error.code === 'bad_credentials' ? t('ldap.refused') : signInError(this.app, error));
      set(this.error, 'data-code', error.code);
    });
    this.fields.password.value = '';
    this.setBusy(false);
    if (!this.element.hidden) this.focus();
  }
}

// The account settings' form that changes the password, or sets the first one.

import { checkNewPassword } from '../sign_in/common_passwords.js';
import { h, say } from '../dom.js';
import { t } from '../words.js';
import { tellError } from '../view/dialogs.js';
import { field } from '../ui/forms.js';
import { Reauthentication, focusFirst } from '../sign_in/reauthentication.js';

export class PasswordForm {
  /**
   * @param {import('../app.js').App} app
   * @param {() => unknown} onChange
   */
  constructor(app, onChange) {
    this.app = app;
    this.onChange = onChange;
    this.title = h('h2');
    this.text = h('p', { class: 'muted' });
    // Password managers need the username.
    this.username = h('input', { type: 'text', autocomplete: 'username', readonly: true, hidden: true });
    this.reauthentication = new Reauthentication(app, 'password', {
      testid: 'password-current',
      label: t('account.password.old'),
    });
    this.password = h('input', {
      type: 'password',
      'data-testid': 'password-new',
      required: true,
      autocomplete: 'new-password',
      minlength: '8',
      maxlength: '128',
    });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'password-error' });
    this.done = h('p', { class: 'done', role: 'status', 'data-testid': 'password-done' });
    this.button = h('button', { type: 'submit', class: 'primary', 'data-testid': 'password-submit' });
    const fields = [this.username, this.reauthentication.element, field(t('account.password.new'), this.password)];
    const onsubmit = (/** @type {Event} */ event) => this.submit(event);
    this.element = h(
      'form',
      { class: 'panel', onsubmit },
      this.title,
      this.text,
      ...fields,
      this.error,
      this.done,
      this.button,
    );
  }

  clear() {
    this.reauthentication.clear();
    this.username.value = '';
    this.password.value = '';
    tellError(this.error, null);
    say(this.done, '');
  }

  update() {
    const { auth, store } = this.app;
    const isFirst = auth.security?.has_password === false;
    const isUnusable =
      auth.security !== null &&
      auth.setup?.password_login === false &&
      store.me?.role !== 'owner' &&
      !auth.security.password_login;
    for (const element of [this.title, this.button]) say(element, t(isFirst ? 'password.first' : 'account.password'));
    say(this.text, [t('account.password.text'), isUnusable && t('password.unusable')].filter(Boolean).join(' '));
    this.username.value = store.me?.name ?? '';
    this.reauthentication.update();
    if (auth.security && this.reauthentication.resume()) focusFirst(this.element);
  }

  /** @param {Event} event */
  async submit(event) {
    event.preventDefault();
    const { api, auth } = this.app;
    const isFirst = auth.security?.has_password === false;
    tellError(this.error, null);
    say(this.done, '');
    try {
      checkNewPassword(this.password.value, this.username.value);
      await api.call('PUT', '/v1/me/password', {
        password: this.reauthentication.password,
        new_password: this.password.value,
      });
      this.reauthentication.clear();
      this.password.value = '';
      say(this.done, t(isFirst ? 'password.first.done' : 'account.password.done'));
      auth.loadSecurity();
      this.onChange();
    } catch (error) {
      tellError(this.error, error);
      this.reauthentication.failed(error);
    }
  }
}

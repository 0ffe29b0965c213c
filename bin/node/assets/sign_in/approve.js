// The page that approves a session for `chatctl login --sso`.
//
// The link's creator gets the session. The page therefore never shows the check code: the user has to copy it from
// their own terminal.

import { ApiError } from '../api.js';
import { h, icon, say, show } from '../dom.js';
import { t } from '../words.js';
import { CodeField } from './code_field.js';
import { tellError } from '../view/dialogs.js';
import { field, input } from '../ui/forms.js';
import { Reauthentication } from './reauthentication.js';

/** The check code is this many leading hex digits of the token's hash. */
const CHECK_CODE_DIGITS = 8;

export class ApproveView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The hash that the form is shown for. @type {string | undefined} */
    this.tokenHash = undefined;
    this.isLoaded = false;
    this.text = h('p');
    this.code = input('check', {
      class: 'one-time-code',
      'data-testid': 'approve-code',
      autocapitalize: 'characters',
      placeholder: 'XXXX-XXXX',
    });
    this.secondFactor = new CodeField({ allowsRecovery: true });
    this.share = h('input', { type: 'checkbox', 'data-testid': 'approve-share' });
    this.shareField = h('label', { class: 'check' }, this.share, h('span', {}, t('approve.share')));
    this.reauthentication = new Reauthentication(app, 'approve', {
      save: () => ({ code: this.code.value, share: this.share.checked }),
      restore: ({ code, share }) => {
        this.code.value = code;
        this.share.checked = share;
      },
    });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'approve-error' });
    this.code.addEventListener('input', () => tellError(this.error, null));
    this.button = h('button', { type: 'submit', class: 'primary', 'data-testid': 'approve-submit' }, t('approve.act'));
    this.form = h(
      'form',
      { class: 'panel', onsubmit: (/** @type {Event} */ event) => this.submit(event) },
      this.text,
      h('p', { class: 'notice warning' }, t('approve.warning')),
      field(t('approve.code'), this.code),
      this.reauthentication.element,
      this.secondFactor.element,
      this.shareField,
      this.error,
      h('div', { class: 'dialog-foot' }, h('a', { class: 'button', href: '#/' }, t('cancel')), this.button),
    );
    this.done = h(
      'p',
      { class: 'panel confirmed', tabindex: '-1', 'data-testid': 'approve-done', hidden: true },
      icon('check'),
      t('approve.done'),
    );
    const back = h(
      'a',
      { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') },
      icon('back'),
    );
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'approve-view', 'aria-label': t('approve.title') },
      h('header', { class: 'pane-head' }, back, h('div', { class: 'titles' }, h('h1', {}, t('approve.title')))),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.form, this.done)),
    );
  }

  hidden() {
    if (this.tokenHash !== undefined) this.forget();
  }

  forget() {
    this.tokenHash = undefined;
    this.isLoaded = false;
    this.code.value = '';
    this.secondFactor.reset();
    this.share.checked = false;
    this.reauthentication.clear();
    tellError(this.error, null);
    say(this.text, '');
    show(this.form, true);
    show(this.done, false);
  }

  update() {
    const { app } = this;
    if (this.tokenHash !== app.route.token_hash) {
      this.forget();
      this.tokenHash = app.route.token_hash;
      this.reauthentication.resume();
      this.code.focus();
    }
    if (app.has_session && !this.isLoaded) {
      this.isLoaded = true;
      app.auth.loadSecurity();
    }
    say(this.text, t('approve.text', { name: app.store.me?.name }));
    this.reauthentication.update();
    const hasTotp = app.auth.security?.totp === true;
    // A hidden input that is required would block the form.
    this.secondFactor.input.disabled = !hasTotp;
    show(this.secondFactor.element, hasTotp);
    // Only a confirmation at the provider can be shared, not a password.
    show(this.shareField, this.reauthentication.password === undefined);
  }

  /** @param {Event} event */
  async submit(event) {
    event.preventDefault();
    const { tokenHash } = this;
    tellError(this.error, null);
    if (this.code.value.replace(/[\s-]/g, '').toLowerCase() !== tokenHash?.slice(0, CHECK_CODE_DIGITS)) {
      tellError(this.error, new ApiError(0, 'check_code_wrong'));
      this.code.select();
      return;
    }
    this.button.disabled = true;
    try {
      const { password } = this.reauthentication;
      const code = this.secondFactor.input.disabled ? undefined : this.secondFactor.value;
      await this.app.api.post('/v1/me/approvals', {
        token_hash: tokenHash,
        password,
        code,
        share_confirmation: password === undefined && this.share.checked,
      });
      if (tokenHash !== this.tokenHash) return;
      this.secondFactor.reset();
      this.reauthentication.clear();
      show(this.form, false);
      show(this.done, true);
      this.done.focus();
    } catch (error) {
      tellError(this.error, error);
      this.reauthentication.failed(error);
      if (error instanceof ApiError && error.code.startsWith('second_factor_')) this.secondFactor.select();
    } finally {
      this.button.disabled = false;
    }
  }
}

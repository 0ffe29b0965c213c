// Parts of the sign-in screen: the single sign-on button, the second factor's code, and the forced enrollment.

import { h, say, set, show } from '../dom.js';
import { t } from '../words.js';
import { signInError } from '../import/claim.js';
import { CodeField } from './code_field.js';
import { closeAll, tellError } from '../view/dialogs.js';
import { setUpTwoFactor } from './two_factor.js';

/** @typedef {import('../app.js').App} App */

export class SsoChoice {
  /**
   * @param {App} app
   * @param {() => void} onPassword called when the user shows or hides the password form
   */
  constructor(app, onPassword) {
    this.app = app;
    this.onPassword = onPassword;
    /** Null until the user chooses. @type {boolean | null} */
    this.wantsPassword = null;
    this.button = h('button', {
      type: 'button',
      class: 'wide',
      'data-testid': 'sign-sso',
      onclick: () => this.start(),
    });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'sign-sso-error' });
    this.divider = h('p', { class: 'muted divider' }, t('sso.or'));
    const reveal = () => {
      this.wantsPassword = true;
      onPassword();
    };
    this.reveal = h(
      'button',
      { type: 'button', class: 'link alternative', 'data-testid': 'sign-with-password', onclick: reveal },
      t('sso.owner'),
    );
    this.element = h('div', { class: 'sso-choice' }, this.button, this.error, this.divider, this.reveal);
  }

  /** The first owner needs a password, so that the team does not depend on the provider. */
  get isOffered() {
    return this.app.auth.provider !== undefined && this.app.ticket?.kind !== 'setup';
  }

  /** Whether only owners and guests can use a password, and this is no invite for a guest. */
  get isRequired() {
    return this.isOffered && this.app.auth.setup?.password_login === false && !this.invitesGuest;
  }

  get invitesGuest() {
    const { auth, ticket } = this.app;
    return ticket?.kind === 'invite' && auth.setup?.invitation?.guest === true;
  }

  /** Whether the directory's form takes the place of the password form. */
  get showsDirectory() {
    return this.isOffered && this.app.auth.hasDirectory && !(this.wantsPassword ?? this.invitesGuest);
  }

  get hidesPassword() {
    return this.app.auth.hasDirectory ? this.showsDirectory : this.isRequired && !this.wantsPassword;
  }

  reset() {
    this.wantsPassword = null;
    tellError(this.error, null);
    this.app.auth.loadSetup();
  }

  update() {
    const { auth, screen } = this.app;
    const failed = screen === 'sign' && auth.takeOutcome('login');
    if (failed) this.showError(failed.error);
    say(this.button, t('sso.sign_in', { provider: auth.provider }));
    this.button.classList.toggle('primary', this.hidesPassword);
    show(this.button, this.isOffered && !this.showsDirectory);
    say(this.reveal, t(this.isRequired ? 'sso.owner' : 'ldap.local'));
    show(this.divider, this.isOffered && !this.hidesPassword);
    const wasHiding = !this.reveal.hidden;
    show(this.reveal, this.hidesPassword);
    if (this.hidesPassword && !wasHiding && !this.showsDirectory) this.button.focus();
  }

  /** @param {{code: string}} error */
  showError(error) {
    say(this.error, signInError(this.app, error));
    set(this.error, 'data-code', error.code);
  }

  async start() {
    const { auth, ticket } = this.app;
    if (auth.hasDirectory) {
      this.wantsPassword = false;
      return this.onPassword();
    }
    tellError(this.error, null);
    this.button.disabled = true;
    await auth
      .startSso({ purpose: 'login', action: 'login' }, { token: ticket?.token })
      .catch((error) => this.showError(error));
    // Also after success: the Back button may restore this page as it is.
    this.button.disabled = false;
    this.button.focus();
  }
}

export class CodeStep {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.code = new CodeField({ allowsRecovery: true });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'code-error' });
    this.button = h(
      'button',
      { type: 'submit', class: 'primary wide', 'data-testid': 'code-submit' },
      t('totp.verify'),
    );
    this.back = h(
      'button',
      {
        type: 'button',
        class: 'link alternative',
        'data-testid': 'code-cancel',
        onclick: () => app.auth.challenge?.cancel(),
      },
      t('back'),
    );
    const onsubmit = (/** @type {Event} */ event) => this.submit(event);
    const content = [
      h('h2', {}, t('totp.title')),
      h('p', { class: 'muted' }, t('totp.prompt')),
      this.code.element,
      this.error,
      this.button,
      this.back,
    ];
    this.element = h(
      'form',
      { class: 'sign-form sign-step', 'data-testid': 'code-form', hidden: true, onsubmit },
      ...content,
    );
  }

  get isShown() {
    return this.app.screen === 'sign' && this.app.auth.challenge !== null;
  }

  update() {
    if (this.isShown !== this.element.hidden) return;
    show(this.element, this.isShown);
    this.code.reset();
    this.setBusy(false);
    tellError(this.error, null);
    // The sign-in screen itself may not be shown yet.
    if (this.isShown) queueMicrotask(() => this.code.input.focus());
  }

  /** @param {boolean} isBusy */
  setBusy(isBusy) {
    this.button.disabled = isBusy;
    this.back.disabled = isBusy;
  }

  /** @param {Event} event */
  async submit(event) {
    event.preventDefault();
    this.setBusy(true);
    tellError(this.error, null);
    try {
      await this.app.auth.challenge?.submit(this.code.value);
    } catch (error) {
      tellError(this.error, error);
      this.setBusy(false);
      this.code.select();
    }
  }
}

export class EnrollmentStep {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.text = h('p', { class: 'muted' });
    this.button = h(
      'button',
      { type: 'button', class: 'primary wide', 'data-testid': 'enroll-start', onclick: () => this.start() },
      t('totp.set_up'),
    );
    const signOut = () => app.signingOut.signOut().catch((error) => app.toast(error));
    const leave = h(
      'button',
      { type: 'button', class: 'link alternative', 'data-testid': 'enroll-sign-out', onclick: signOut },
      t('account.out'),
    );
    this.element = h(
      'div',
      { class: 'sign-form sign-step', 'data-testid': 'enroll', hidden: true },
      h('h2', {}, t('totp.setup')),
      this.text,
      this.button,
      leave,
    );
  }

  update() {
    const { api, auth, screen } = this.app;
    const isShown = screen === 'enroll';
    if (isShown !== this.element.hidden) return;
    show(this.element, isShown);
    if (!isShown) return closeAll();
    say(this.text, t('totp.enroll', { name: api.who?.name }));
    queueMicrotask(() => this.button.focus());
    if (auth.outcome?.action === 'totp-setup') this.start();
  }

  async start() {
    const { auth } = this.app;
    this.button.disabled = true;
    await auth.loadSecurity();
    this.button.disabled = false;
    this.button.focus();
    if (!auth.security) return;
    // Another tab may have completed the enrollment.
    if (auth.security.totp || (await setUpTwoFactor(this.app))) auth.endEnrollment?.(true);
  }
}

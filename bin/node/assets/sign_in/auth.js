// Signing in: with a password, a reset link or the single sign-on provider, followed by the second factor and, if the
// team requires one, its enrollment.

import { keyOf } from '../account/account_key.js';
import { ApiError, isPassing, pause } from '../api.js';
import { checkNewPassword } from './common_passwords.js';
import { redirect, takeCallback } from './sso_redirect.js';
import { t } from '../words.js';

/** Covers the node's requests to the provider, and an election. */
const SSO_TIMEOUT_MS = 30_000;
const SETUP_RETRY_MS = 3_000;

/** The response of `GET /v1/setup`. @typedef {{has_owner?: boolean, password_login?: boolean, sso?: {label: string}, ldap?: {label: string}, email?: boolean, invitation?: {team: string | null, inviter: string, guest?: boolean, until?: string}}} Setup */

/** A reset by another person. @typedef {{kind: string, by?: string, time: string}} Reset */

/**
 * The response of `GET /v1/me/security`.
 * @typedef {object} Security
 * @property {boolean} has_password
 * @property {boolean} password_login
 * @property {boolean} sso_linked
 * @property {boolean} [must_stay_linked]
 * @property {boolean} confirmed
 * @property {boolean} totp
 * @property {number} recovery_codes_left
 * @property {boolean} second_factor_required
 * @property {Reset[]} [resets]
 */

/** The outcome of a trip to the provider. @typedef {{action: string, values?: Record<string, any>, error: any}} Outcome */

export class Auth {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Setup | null} */
    this.setup = null;
    /** @type {Security | null} */
    this.security = null;
    /** A sign-in that waits for a code. @type {{submit: (code: string) => Promise<void>, cancel: () => void} | null} */
    this.challenge = null;
    /** Ends the forced enrollment. @type {((isEnrolled: boolean) => void) | null} */
    this.endEnrollment = null;
    /** @type {import('./sso_redirect.js').Callback | null} */
    this.callback = takeCallback();
    /** Kept until the form that it belongs to takes it. @type {Outcome | null} */
    this.outcome = null;
  }

  /** The provider's name, if there is one. */
  get provider() {
    return (this.setup?.sso ?? this.setup?.ldap)?.label;
  }

  /** Whether the provider is an LDAP directory, whose password is entered here. */
  get hasDirectory() {
    return this.setup?.ldap !== undefined;
  }

  /** Called when a session ends. */
  forget() {
    this.security = null;
    if (this.outcome?.action !== 'login') this.outcome = null;
    this.endEnrollment?.(false);
  }

  /** Loads the team's sign-in methods. The sign-in screen keeps trying, because it may have nothing else to offer. */
  async loadSetup() {
    const { app } = this;
    for (;;) {
      try {
        const headers = app.ticket?.kind === 'invite' ? { Authorization: `Bearer ${app.ticket.token}` } : undefined;
        this.setup = await app.api.call('GET', '/v1/setup', undefined, { open: true, headers });
        return app.tell();
      } catch (error) {
        if (app.screen !== 'sign' || !isPassing(/** @type {ApiError} */ (error))) return;
        await pause(SETUP_RETRY_MS);
      }
    }
  }

  /** Says that an invite or a reset link no longer works, before its form is filled in. */
  async checkTicket() {
    const { app } = this;
    const { ticket } = app;
    if (ticket === null || ticket.kind === 'setup') return;
    const how = { open: true, headers: { Authorization: `Bearer ${ticket.token}` } };
    const path = `/v1/setup?link=${ticket.kind === 'invite' ? 'invite' : 'reset'}`;
    const setup = await app.api.call('GET', path, undefined, how).catch(() => null);
    if (setup?.link_works !== false || app.ticket !== ticket || app.screen !== 'sign') return;
    app.useTicket();
    app.notice = t({ invite: 'sign.invite_unknown', claim: 'claim.void' }[ticket.kind] ?? 'error.reset_unknown');
  }

  /** Loads the user's own sign-in methods. */
  async loadSecurity() {
    const { app } = this;
    if (!app.has_session && app.screen !== 'enroll') return;
    try {
      [this.security] = await Promise.all([app.api.get('/v1/me/security'), this.setup ?? this.loadSetup()]);
      app.tell();
    } catch (error) {
      app.toast(error);
    }
  }

  /** @param {string} name @param {string} password */
  async signIn(name, password) {
    const { ticket, entry } = this.app;
    await this.open(await this.post('/v1/login', { name, password }));
    if (ticket !== null) await entry.redeem(ticket);
  }

  /** @param {string} name @param {string} password @param {string} invite @param {string} displayName */
  async signUp(name, password, invite, displayName) {
    checkNewPassword(password, name);
    const isSetup = this.app.ticket?.kind === 'setup';
    await this.open(await this.post('/v1/register', { name, password, invite: invite || undefined }), displayName);
    await this.app.entry.registered(isSetup);
  }

  /** Uses a password-reset link or a claim link. @param {string} password */
  async resetPassword(password) {
    checkNewPassword(password);
    const { ticket, entry } = this.app;
    await this.open(await this.post('/v1/reset', { token: ticket?.token ?? '', new_password: password }));
    if (ticket?.kind !== 'claim') return;
    await entry.registered(false);
    entry.onClaimed();
  }

  /**
   * Sends a request that opens a session, and repeats it with a code if the account has a second factor.
   * @param {string} path
   * @param {object} body
   */
  async post(path, body) {
    try {
      return await this.postOnce(path, body);
    } catch (error) {
      if (/** @type {ApiError} */ (error).code !== 'second_factor_required') throw error;
      return this.postWithCode(path, body);
    }
  }

  /** @param {string} path @param {object} body */
  async postOnce(path, body) {
    const { api, nodes, signingOut } = this.app;
    // The new cookie replaces the only key to the previous session.
    await signingOut.finish().catch(() => {});
    // Only the page's own host can set the cookie, so its node is tried first.
    nodes.current = nodes.own;
    return api.call('POST', path, body, { open: true });
  }

  /**
   * Asks for codes until one is accepted. Fails if the user cancels, or if another code would not help.
   * @param {string} path
   * @param {object} body
   * @returns {Promise<{token: string}>}
   */
  postWithCode(path, body) {
    return new Promise((resolve, reject) => {
      const fail = (/** @type {ApiError} */ error) => {
        this.challenge = null;
        this.app.tell();
        reject(error);
      };
      const submit = (/** @type {string} */ code) =>
        this.postOnce(path, { ...body, code }).then(resolve, (error) => {
          if (error.code.startsWith('second_factor_') || error.code === 'malformed' || isPassing(error)) throw error;
          fail(error);
        });
      this.challenge = { submit, cancel: () => fail(canceled()) };
      this.app.tell();
    });
  }

  /**
   * Enters a session that was just opened.
   * @param {{token: string}} session
   */
  async open({ token }, displayName = '') {
    const { app } = this;
    try {
      app.useTicket();
      await app.api.open(token);
      if (!(await this.enroll())) throw canceled();
      if (displayName !== '')
        await app.api.call('PATCH', '/v1/me', { display_name: displayName }).catch((error) => app.toast(error));
      await app.enter();
    } finally {
      this.challenge = null;
      app.tell();
    }
  }

  /** Enters the session that the browser's cookie resumed. */
  async resume() {
    const { app, callback } = this;
    this.callback = null;
    if (callback) {
      const error =
        callback.error ??
        (await this.sendOnce('/v1/sso/finish', callback.grant).then(
          () => null,
          (caught) => caught,
        ));
      this.outcome = { action: callback.action, values: callback.values, error };
    }
    const failedLogin = this.takeOutcome('login');
    if (await this.enroll()) await app.enter();
    if (failedLogin) app.toast(failedLogin.error);
  }

  /**
   * Shows the enrollment screen if the team requires a second factor that the account lacks.
   * @returns {Promise<boolean>} false if the session ended instead
   */
  async enroll() {
    const { app } = this;
    if (!app.api.who?.must_enroll) return true;
    if (app.snapshots.shown) app.close('loading', '');
    app.api.user = keyOf(app.api.who);
    app.screen = 'enroll';
    app.notice = '';
    this.challenge = null;
    app.tell();
    const isEnrolled = await new Promise((resolve) => (this.endEnrollment = resolve));
    this.endEnrollment = null;
    return isEnrolled;
  }

  /**
   * Leaves for the provider.
   * @param {import('./sso_redirect.js').Intent} intent
   * @param {{password?: string, token?: string}} [credentials]
   */
  async startSso(intent, credentials) {
    const { purpose } = intent;
    redirect(await this.sendOnce('/v1/sso/start', { purpose, ...credentials }, purpose === 'login'), intent);
  }

  /**
   * Finishes a sign-in at the provider, if this page load is the return from one.
   * @returns {Promise<boolean>} whether the user is now signed in
   */
  async finishSsoLogin() {
    const { app, callback } = this;
    if (callback?.purpose !== 'login') return false;
    this.callback = null;
    const { ticket } = app;
    try {
      if (callback.error) throw callback.error;
      // This request is repeated until a node is ready. The next one cannot be.
      await this.loadSetup();
      let session = await this.sendOnce('/v1/sso/finish', callback.grant, true);
      if (session.second_factor_ticket) {
        app.leave('');
        session = await this.postWithCode('/v1/sso/verify', { ticket: session.second_factor_ticket });
      }
      await this.open(session);
    } catch (error) {
      if (/** @type {ApiError} */ (error).code !== 'left') this.outcome = { action: 'login', error };
      app.tell();
      return false;
    }
    await this.finishTicket(ticket);
    return true;
  }

  /** Completes the link with which a sign-in at the provider began. @param {{kind: string, token: string} | null} ticket */
  async finishTicket(ticket) {
    const { app } = this;
    // An existing account joins the invite's channels. A new one is in them already, and may have used the invite up.
    if (ticket?.kind === 'invite') await app.api.post('/v1/me/invites', { token: ticket.token }).catch(() => {});
    if (ticket?.kind === 'invite' || ticket?.kind === 'claim') await app.entry.registered(false);
  }

  /** @param {{name: string, password: string}} credentials */
  async signInWithDirectory(credentials) {
    const { api, nodes, ticket } = this.app;
    nodes.current = nodes.own;
    let session = await api.call(
      'POST',
      '/v1/ldap/login',
      { ...credentials, token: ticket?.token },
      { open: true, try_ms: SSO_TIMEOUT_MS },
    );
    if (session.second_factor_ticket)
      session = await this.postWithCode('/v1/sso/verify', { ticket: session.second_factor_ticket });
    await this.open(session);
    await this.finishTicket(ticket);
  }

  /**
   * Links the account to an entry of the directory, or confirms the session.
   * @param {{purpose: 'link' | 'confirm', name: string, password: string, account_password?: string}} body
   */
  async proveToDirectory(body) {
    await this.app.api.call('POST', '/v1/ldap/login', body, { try_ms: SSO_TIMEOUT_MS });
    await this.loadSecurity();
  }

  /**
   * Sends a single sign-on request to the page's own origin, which has the ticket and gets the cookie. It is never
   * retried: an authorization code works once, so a retry would only replace the real error with "invalid code".
   * @param {string} path
   * @param {object | undefined} body
   */
  async sendOnce(path, body, isAnonymous = false) {
    const { api, ids, nodes } = this.app;
    const response = await api.attempt(nodes.own, 'POST', path, body, ids.next(), {
      open: isAnonymous,
      try_ms: SSO_TIMEOUT_MS,
    });
    if (!(response instanceof ApiError)) return response.json;
    throw response.status === 0 ? new ApiError(0, 'sso_interrupted') : response;
  }

  /**
   * Returns the outcome of the trip to the provider once, if it belongs to this form.
   * @param {string} action
   */
  takeOutcome(action) {
    const { outcome } = this;
    if (outcome?.action !== action) return null;
    this.outcome = null;
    return outcome;
  }
}

/** Views do not report this error. */
function canceled() {
  return new ApiError(401, 'left');
}

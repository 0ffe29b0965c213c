// The account settings' Security panel: two-factor authentication, and the link to the single sign-on provider.

import { h, say, set, show } from '../dom.js';
import { t } from '../words.js';
import { showResets } from '../account/account_notices.js';
import { openDeleteAccount } from '../account/delete_account.js';
import { tellError } from '../view/dialogs.js';
import { DirectoryFields } from './directory_fields.js';
import { removeAddress, setAddress } from '../email/email_view.js';
import { button } from '../ui/forms.js';
import { Reauthentication, askInDialog } from './reauthentication.js';
import { replaceRecoveryCodes, setUpTwoFactor, turnOffTwoFactor } from './two_factor.js';

/** @typedef {import('../app.js').App} App */

/** With this many recovery codes or fewer, their count is shown as a warning. */
const FEW_RECOVERY_CODES = 2;

/** The dialogs by the action of their `Reauthentication`. @type {Map<string, (app: App) => Promise<unknown>>} */
const DIALOGS = new Map(
  Object.entries({
    'totp-setup': setUpTwoFactor,
    'totp-codes': replaceRecoveryCodes,
    'totp-off': turnOffTwoFactor,
    'sso-link': linkProvider,
    'sso-unlink': unlinkProvider,
    'email-set': setAddress,
    'email-remove': removeAddress,
    delete: openDeleteAccount,
  }),
);

export class SecurityPanel {
  /**
   * @param {App} app
   * @param {() => unknown} onChange called when sessions may have ended
   */
  constructor(app, onChange) {
    this.app = app;
    this.onChange = onChange;
    this.isLoaded = false;
    const opener = (/** @type {string} */ action, label = '') => button(action, label, () => this.open(action));
    this.setUp = opener('totp-setup');
    this.turnOff = opener('totp-off', t('totp.turn_off'));
    this.link = opener('sso-link', t('sso.link'));
    this.unlink = opener('sso-unlink', t('sso.unlink'));
    this.totp = row('totp-status', t('totp.title'), this.setUp, this.turnOff);
    this.codes = row('recovery-status', t('totp.codes'), opener('totp-codes', t('totp.codes.replace')));
    this.sso = row('sso-status', t('sso.title'), this.link, this.unlink);
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'security-error' });
    this.resets = h('div', { class: 'muted' });
    this.history = h(
      'div',
      { class: 'reset-history', 'data-testid': 'security-resets', hidden: true },
      h('h3', {}, t('reset.history')),
      this.resets,
    );
    const rows = h('ul', { class: 'integration-rows' }, this.totp.element, this.codes.element, this.sso.element);
    this.element = h(
      'div',
      { class: 'panel security', 'data-testid': 'security', hidden: true },
      h('h2', {}, t('security.title')),
      rows,
      this.history,
      this.error,
    );
  }

  /** Makes the next update reload. */
  forget() {
    this.isLoaded = false;
    tellError(this.error, null);
  }

  update() {
    const { app } = this;
    const { security, provider } = app.auth;
    if (app.has_session && !this.isLoaded) this.load();
    show(this.element, security !== null);
    showResets(this.resets, security?.resets ?? []);
    show(this.history, Boolean(security?.resets?.length));
    if (!security) return;
    const { totp, sso_linked, recovery_codes_left, second_factor_required } = security;
    say(this.totp.status, t(!totp ? 'totp.is_off' : second_factor_required ? 'totp.is_required' : 'totp.is_on'));
    set(this.totp.status, 'data-on', String(totp));
    say(this.setUp, t(totp ? 'totp.replace' : 'totp.set_up'));
    show(this.turnOff, totp && !second_factor_required);
    show(this.codes.element, totp);
    say(this.codes.status, t('totp.codes.left', { n: recovery_codes_left }));
    set(this.codes.element, 'data-failing', recovery_codes_left <= FEW_RECOVERY_CODES);
    // An identity can be unlinked after the provider was removed from the configuration.
    show(this.sso.element, provider !== undefined || sso_linked);
    const canUnlink = security.has_password && security.password_login;
    const status = !sso_linked ? 'sso.is_unlinked' : canUnlink ? 'sso.is_linked' : 'sso.is_only';
    say(this.sso.status, t(status, { provider: provider ?? t('sso.title') }));
    set(this.sso.status, 'data-on', String(sso_linked));
    show(this.link, !sso_linked);
    show(this.unlink, sso_linked && canUnlink && !security.must_stay_linked);
  }

  /** Loads the status, and continues where the user left for the provider. */
  async load() {
    const { auth } = this.app;
    this.isLoaded = true;
    await auth.loadSecurity();
    if (!this.isLoaded) return;
    const linked = auth.takeOutcome('linked');
    if (linked) {
      tellError(this.error, linked.error);
      this.element.scrollIntoView({ block: 'center' });
    } else if (auth.outcome && DIALOGS.has(auth.outcome.action)) {
      this.open(auth.outcome.action);
    }
  }

  /** @param {string} action */
  async open(action) {
    const { app } = this;
    const { store } = app;
    tellError(this.error, null);
    await DIALOGS.get(action)?.(app);
    // The session may have ended meanwhile.
    if (store !== app.store) return;
    app.auth.loadSecurity();
    this.onChange();
  }
}

/**
 * @param {string} testid
 * @param {string} title
 * @param {...HTMLElement} actions
 */
function row(testid, title, ...actions) {
  const status = h('small', { class: 'muted', 'data-testid': testid });
  const element = h(
    'li',
    { class: 'integration-row' },
    h('div', { class: 'card-text' }, h('b', {}, title), status),
    h('div', { class: 'acts' }, ...actions),
  );
  return { element, status };
}

/** @param {App} app */
function linkProvider(app) {
  const { auth } = app;
  if (auth.hasDirectory) return linkDirectory(app);
  const values = { provider: auth.provider };
  const reauthentication = new Reauthentication(app, 'sso-link');
  const content = [h('p', {}, t('sso.link.text', values)), reauthentication.element];
  const form = {
    name: 'sso-link',
    title: t('sso.link.ask', values),
    action: t('totp.continue'),
    content,
    reauthentication,
  };
  return askInDialog(app, form, () =>
    auth.startSso({ purpose: 'link', action: 'linked' }, { password: reauthentication.password }),
  );
}

/** @param {App} app */
function linkDirectory(app) {
  const values = { provider: app.auth.provider };
  const fields = new DirectoryFields();
  const reauthentication = new Reauthentication(app, 'sso-link', { label: t('ldap.link.password') });
  const content = [h('p', {}, t('ldap.link.text', values)), fields.element, reauthentication.element];
  const form = { name: 'sso-link', title: t('sso.link.ask', values), action: t('sso.link'), content };
  return askInDialog(app, form, () =>
    app.auth.proveToDirectory({ purpose: 'link', ...fields.credentials, account_password: reauthentication.password }),
  );
}

/** @param {App} app */
function unlinkProvider(app) {
  const values = { provider: app.auth.provider ?? t('sso.title') };
  const reauthentication = new Reauthentication(app, 'sso-unlink');
  const content = [h('p', {}, t('sso.unlink.text')), reauthentication.element];
  const form = {
    name: 'sso-unlink',
    title: t('sso.unlink.ask', values),
    action: t('sso.unlink'),
    isDangerous: true,
    content,
    reauthentication,
  };
  return askInDialog(app, form, () =>
    app.api.call('DELETE', '/v1/me/identity', { password: reauthentication.password }),
  );
}

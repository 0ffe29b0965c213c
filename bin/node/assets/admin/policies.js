// The team settings for signing in, push notifications, e-mail and devices. Admins see them, and owners can change them.

import { h, show } from '../dom.js';
import { t } from '../words.js';
import { confirm, tellError } from '../view/dialogs.js';
import { field, input, select } from '../ui/forms.js';
import { affectedPeople } from './problems.js';
import { RelayPanel } from '../email/relay.js';

/** @typedef {'require_second_factor' | 'password_login' | 'push' | 'push_text' | 'email' | 'email_text' | 'device_snapshots'} Switch */
/** @typedef {Partial<Record<Switch | 'sso_signup', boolean>> & {sso_group?: string}} Settings */

/** The values that can lock people out, and so need a confirmation. @type {Settings} */
const RISKY = { require_second_factor: true, password_login: false };
const SIGNUP_RULES = ['off', 'everyone', 'group'];
const GROUP_CHARS_MAX = 256;

export class Policies {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Settings} */
    this.settings = {};
    /** @type {Map<Switch, HTMLInputElement>} */
    this.switches = new Map();
    this.signInError = h('p', { class: 'error', role: 'alert', 'data-testid': 'sign-in-policy-error' });
    this.pushError = h('p', { class: 'error', role: 'alert', 'data-testid': 'push-policy-error' });
    this.emailError = h('p', { class: 'error', role: 'alert', 'data-testid': 'email-policy-error' });
    this.devicesError = h('p', { class: 'error', role: 'alert' });
    this.relay = new RelayPanel(app);
    this.noProvider = h('p', { class: 'muted' }, t('policy.no_provider'));
    this.rule = select(
      'sso_signup',
      SIGNUP_RULES.map((rule) => [rule, t(`policy.signup.${rule}`)]),
    );
    this.rule.addEventListener('change', () => this.showGroup());
    this.group = input('sso_group', { maxlength: GROUP_CHARS_MAX });
    this.groupField = field(t('policy.group'), this.group, t('policy.group.text'));
    this.saved = h('small', { class: 'done', role: 'status', 'data-testid': 'sso-signup-saved' });
    // Rule and group are saved together, so that nobody outside the group can sign up in between.
    const save = h(
      'div',
      { class: 'acts' },
      h('button', { type: 'submit', 'data-testid': 'sso-signup-save' }, t('channel.save')),
      this.saved,
    );
    const listeners = {
      onsubmit: (/** @type {Event} */ event) => this.saveSignup(event),
      oninput: () => this.saved.replaceChildren(),
    };
    this.signup = h(
      'form',
      listeners,
      field(t('policy.signup'), this.rule, t('policy.signup.text')),
      this.groupField,
      save,
    );
    this.passwordLogin = this.addSwitch('password_login', this.signInError);
    const panel = (/** @type {string} */ title, /** @type {HTMLElement[]} */ ...content) =>
      h('fieldset', { class: 'panel ways policies' }, h('legend', {}, title), ...content);
    this.email = panel(
      t('policy.mail'),
      this.addSwitch('email', this.emailError),
      this.addSwitch('email_text', this.emailError),
      this.emailError,
    );
    this.devices = panel(t('policy.devices'), this.addSwitch('device_snapshots', this.devicesError), this.devicesError);
    this.panels = [
      panel(
        t('policy.sign_in'),
        this.addSwitch('require_second_factor', this.signInError),
        this.passwordLogin,
        this.signup,
        this.noProvider,
        this.signInError,
      ),
      panel(
        t('policy.notifications'),
        this.addSwitch('push', this.pushError),
        this.addSwitch('push_text', this.pushError),
        this.pushError,
      ),
      this.devices,
      this.email,
    ];
    this.element = h(
      'div',
      { class: 'stack', 'data-testid': 'policies', hidden: true },
      ...this.panels,
      this.relay.element,
    );
  }

  /**
   * @param {Switch} key
   * @param {HTMLElement} error
   */
  addSwitch(key, error) {
    const onchange = async () => {
      const { checked } = box;
      const affected =
        RISKY[key] === checked
          ? await affectedPeople(this.app, key === 'password_login' ? 'password_only' : 'no_second_factor')
          : '';
      const isMeant =
        RISKY[key] !== checked ||
        (await confirm({
          title: t(`policy.${key}.ask`),
          text: [t(`policy.${key}.warning`), affected].join(' ').trim(),
          act: t(`policy.${key}.act`),
        }));
      if (isMeant) await this.save({ [key]: checked }, error);
      else box.checked = !checked;
    };
    const box = h('input', { type: 'checkbox', 'data-testid': `policy-${key}`, onchange });
    this.switches.set(key, box);
    return h(
      'label',
      { class: 'check' },
      box,
      h('span', {}, h('b', {}, t(`policy.${key}`)), h('small', { class: 'muted' }, t(`policy.${key}.text`))),
    );
  }

  forget() {
    for (const error of [this.signInError, this.pushError, this.devicesError, this.emailError]) tellError(error, null);
    this.relay.forget();
    this.saved.replaceChildren();
    show(this.element, false);
  }

  /** @param {Settings} settings */
  draw(settings) {
    this.settings = settings;
    show(this.element, true);
    // Only a node with a relay reports these settings.
    show(this.email, settings.email !== undefined);
    if (settings.email !== undefined) this.relay.load();
    for (const [key, box] of this.switches) box.checked = settings[key] === true;
    this.rule.value = !settings.sso_signup ? 'off' : settings.sso_group ? 'group' : 'everyone';
    this.group.value = settings.sso_group ?? '';
    this.showGroup();
    this.update();
  }

  update() {
    const { auth, team } = this.app;
    const hasProvider = auth.provider !== undefined;
    for (const panel of this.panels) panel.disabled = team.role !== 'owner';
    // A setting that outlived its provider stays visible, so that it can be undone.
    show(this.passwordLogin, hasProvider || this.settings.password_login === false);
    show(this.signup, hasProvider || this.settings.sso_signup === true);
    show(this.noProvider, auth.setup !== null && !hasProvider);
  }

  showGroup() {
    this.group.disabled = this.rule.value !== 'group';
    show(this.groupField, !this.group.disabled);
  }

  /** @param {Event} event */
  async saveSignup(event) {
    event.preventDefault();
    const { value } = this.rule;
    const group = this.group.value.trim();
    // An empty name would admit everyone.
    if (value === 'group' && group === '') return this.group.select();
    const change =
      value === 'off' ? { sso_signup: false } : { sso_signup: true, sso_group: value === 'group' ? group : '' };
    if (await this.save(change, this.signInError)) this.saved.replaceChildren(t('channel.saved'));
  }

  /**
   * @param {Settings} change
   * @param {HTMLElement} error
   * @returns {Promise<boolean>} whether it was saved
   */
  async save(change, error) {
    const { auth, team } = this.app;
    tellError(error, null);
    try {
      this.draw(await team.set(change));
      auth.loadSetup();
      return true;
    } catch (caught) {
      tellError(error, caught);
      this.draw(await team.settings().catch(() => this.settings));
      return false;
    }
  }
}

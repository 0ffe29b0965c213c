// The team settings for signing in, push notifications, e-mail and devices. Admins see them, and owners can change them.

import { h, show } from '../dom.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { field, input, select } from '../ui/forms.js';
import { LiveForm, checkField, textField } from '../ui/live_form.js';
import { affectedPeople } from './problems.js';
import { RelayPanel } from '../email/relay.js';

/** @typedef {'require_second_factor' | 'password_login' | 'push' | 'push_text' | 'email' | 'email_text' | 'device_snapshots'} Switch */
/** @typedef {Partial<Record<Switch | 'sso_signup', boolean>> & {sso_group?: string}} Settings */

/** The values that can lock people out, and so need a confirmation. @type {Settings} */
const RISKY = { require_second_factor: true, password_login: false };
const SIGNUP_RULES = ['off', 'everyone', 'group'];
const GROUP_CHARS_MAX = 256;

export class Policies {
  /** @param {import('../app.js').App} app @param {(settings: Settings) => Promise<unknown>} save */
  constructor(app, save) {
    this.app = app;
    this.save = save;
    /** @type {Settings} */
    this.settings = {};
    /** @type {Map<Switch, LiveForm>} */
    this.switches = new Map();
    this.relay = new RelayPanel(app);
    this.noProvider = h('p', { class: 'muted' }, t('policy.no_provider'));
    this.rule = select(
      'sso_signup',
      SIGNUP_RULES.map((rule) => [rule, t(`policy.signup.${rule}`)]),
    );
    this.rule.addEventListener('change', () => this.showGroup());
    this.group = input('sso_group', { maxlength: GROUP_CHARS_MAX });
    this.groupField = field(t('policy.group'), this.group, t('policy.group.text'));
    const fields = { rule: textField(this.rule), group: textField(this.group) };
    this.signupForm = new LiveForm('sso-signup', fields, () => this.saveSignup());
    this.signup = h(
      'form',
      this.signupForm.onSubmit,
      field(t('policy.signup'), this.rule, t('policy.signup.text')),
      this.groupField,
      h('div', { class: 'acts' }, h('button', { type: 'submit', 'data-testid': 'sso-signup-save' }, t('channel.save'))),
      this.signupForm.result,
    );
    this.passwordLogin = this.addSwitch('password_login');
    const panel = (/** @type {string} */ title, /** @type {HTMLElement[]} */ ...content) =>
      h('fieldset', { class: 'panel ways policies' }, h('legend', {}, title), ...content);
    this.email = panel(t('policy.mail'), this.addSwitch('email'), this.addSwitch('email_text'));
    this.panels = [
      panel(
        t('policy.sign_in'),
        this.addSwitch('require_second_factor'),
        this.passwordLogin,
        this.signup,
        this.noProvider,
      ),
      panel(t('policy.notifications'), this.addSwitch('push'), this.addSwitch('push_text')),
      panel(t('policy.devices'), this.addSwitch('device_snapshots')),
      this.email,
    ];
    this.element = h(
      'div',
      { class: 'stack', 'data-testid': 'policies', hidden: true },
      ...this.panels,
      this.relay.element,
    );
  }

  get forms() {
    return [...this.switches.values(), this.signupForm];
  }

  /** @param {Switch} key */
  addSwitch(key) {
    const box = h('input', { type: 'checkbox', 'data-testid': `policy-${key}` });
    const form = new LiveForm(
      `policy-${key}`,
      { isOn: checkField(box) },
      async ({ isOn }) => (RISKY[key] !== isOn || (await this.confirmRisk(key))) && this.save({ [key]: isOn }),
    );
    this.switches.set(key, form);
    const text = h('span', {}, h('b', {}, t(`policy.${key}`)), h('small', { class: 'muted' }, t(`policy.${key}.text`)));
    return h('div', form.onChange, h('label', { class: 'check' }, box, text), form.result);
  }

  /** @param {Switch} key */
  async confirmRisk(key) {
    const affected = await affectedPeople(this.app, key === 'password_login' ? 'password_only' : 'no_second_factor');
    return confirm({
      title: t(`policy.${key}.ask`),
      text: [t(`policy.${key}.warning`), affected].join(' ').trim(),
      act: t(`policy.${key}.act`),
    });
  }

  forget() {
    this.relay.forget();
    show(this.element, false);
  }

  /** @param {Settings} settings */
  draw(settings) {
    this.settings = settings;
    show(this.element, true);
    // Only a node with a relay reports these settings.
    show(this.email, settings.email !== undefined);
    if (settings.email !== undefined) this.relay.load();
    for (const [key, form] of this.switches) form.draw({ isOn: settings[key] === true });
    const rule = !settings.sso_signup ? 'off' : settings.sso_group ? 'group' : 'everyone';
    this.signupForm.draw({ rule, group: settings.sso_group ?? '' });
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
    this.showGroup();
  }

  showGroup() {
    this.group.disabled = this.rule.value !== 'group';
    show(this.groupField, !this.group.disabled);
  }

  /** Rule and group are saved together, so that nobody outside the group can sign up in between. */
  async saveSignup() {
    const { value } = this.rule;
    const group = this.group.value.trim();
    // An empty name would admit everyone.
    if (value === 'group' && group === '') return (this.group.select(), false);
    return this.save(
      value === 'off' ? { sso_signup: false } : { sso_signup: true, sso_group: value === 'group' ? group : '' },
    );
  }
}

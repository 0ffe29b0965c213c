// Sign in, or make an account; by a link that somebody was given, come in or set a new password.

import { ApiError } from '../api.js';
import { h, say, set, show } from '../dom.js';
import { visible } from '../text.js';
import { maybe, t } from '../words.js';
import { signInError } from '../import/claim.js';
import { DirectoryForm } from '../sign_in/directory.js';
import { openResetRequest } from '../email/email_view.js';
import { time } from './invite.js';
import { CodeStep, EnrollmentStep, SsoChoice } from '../sign_in/sign_steps.js';

/** What the form is for: its button, and what the password is to a browser. */
const MODES = {
  in: { act: 'sign.in', testid: 'sign-in', password: 'current-password' },
  up: { act: 'sign.up', testid: 'sign-up', password: 'new-password' },
  reset: { act: 'sign.reset', testid: 'sign-reset', password: 'new-password' },
  claim: { act: 'claim.submit', testid: 'sign-claim', password: 'new-password' },
};

export class SignView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {'in' | 'up' | 'reset' | 'claim'} */
    this.mode = 'in';
    this.is_busy = false;
    this.name = field('sign-name', t('sign.name'), { name: 'username', autocomplete: 'username', required: true, maxlength: '32' });
    this.display = field('sign-display-name', t('profile.name'), { name: 'name', autocomplete: 'name', autocapitalize: 'words', maxlength: '100', dir: 'auto' }, t('sign.display.note'));
    this.password = field('sign-password', t('sign.password'), {
      name: 'password', type: 'password', autocomplete: 'current-password', required: true, maxlength: '128',
    });
    this.invite = field('sign-invite', t('sign.invite'), { name: 'invite', autocomplete: 'off', maxlength: '256' }, t('sign.invite.note'));
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'sign-error' });
    this.submit = h('button', { type: 'submit', class: 'primary wide' });
    const tab = (mode, label) => h('button', { type: 'button', role: 'tab', 'data-testid': `sign-tab-${mode}`, onclick: () => this.turn(mode) }, label);
    this.tabs = [tab('in', t('sign.in')), tab('up', t('sign.up'))];
    this.tab_list = h('div', { class: 'tabs', role: 'tablist', 'aria-label': t('sign.tabs') }, ...this.tabs);
    this.forgotten = h('details', { class: 'forgotten muted' }, h('summary', {}, t('sign.forgotten')), t('sign.forgotten.text'));
    this.request = h('button', { type: 'button', class: 'link forgotten', 'data-testid': 'sign-forgotten', onclick: () => openResetRequest(app) }, t('sign.forgotten'));
    this.guest = h('p', { class: 'notice warning', 'data-testid': 'sign-guest' });
    this.fields = h('div', {}, this.tab_list, this.name, this.display, this.password, this.invite, this.error, this.submit, this.forgotten, this.request);
    this.sso = new SsoChoice(app, () => (this.update(), this.focus()));
    this.directory = new DirectoryForm(app);
    this.code = new CodeStep(app);
    this.enrollment = new EnrollmentStep(app);
    this.claimed = h('button', { type: 'button', class: 'link alternative', 'data-testid': 'sign-claimed', onclick: () => app.useTicket() }, t('claim.sign_in'));
    this.form = h(
      'form',
      { class: 'sign-form', 'data-testid': 'sign-form', onsubmit: (event) => this.go(event) },
      this.sso.element, this.fields, this.claimed,
    );
    this.notice = h('p', { class: 'notice', role: 'status', 'data-testid': 'sign-notice' });
    this.element = h(
      'main',
      { class: 'sign' },
      h(
        'div',
        { class: 'sign-card' },
        h('img', { src: '/assets/icon.svg', alt: '', width: '56', height: '56' }),
        h('h1', {}, 'Holdfast'),
        h('p', { class: 'muted' }, t('sign.claim')),
        this.notice,
        this.guest,
        this.directory.element,
        this.form,
        this.code.element,
        this.enrollment.element,
        h('a', { class: 'sign-help', href: '/help', target: '_blank', rel: 'noopener', 'data-testid': 'sign-help' }, t('help.title')),
      ),
    );
  }

  /** Whether a link identifies the account, so that only a new password is asked for. */
  get has_account_link() {
    return this.mode === 'reset' || this.mode === 'claim';
  }

  update() {
    const { app } = this;
    const was_shown = this.is_shown;
    this.is_shown = app.screen === 'sign';
    // A link may be opened while the form is there.
    if (this.is_shown && (!was_shown || this.ticket !== app.ticket)) this.begin();
    // Nobody can register with a password if only owners may use one.
    if (this.sso.isRequired && this.mode === 'up') this.mode = 'in';
    if (this.was_sso_required && !this.sso.isRequired && app.ticket?.kind === 'invite') this.mode = 'up';
    this.was_sso_required = this.sso.isRequired;
    const { act, testid, password } = MODES[this.mode];
    const is_new = this.mode !== 'in';
    show(this.form, this.is_shown && !this.code.isShown);
    show(this.fields, !this.sso.hidesPassword);
    this.directory.update(!this.form.hidden && this.sso.showsDirectory);
    for (const part of [this.sso, this.code, this.enrollment]) part.update();
    say(this.notice, this.told());
    show(this.notice, this.notice.textContent !== '');
    this.tabs.forEach((tab, index) => set(tab, 'aria-selected', String((index === 1) === is_new)));
    show(this.tab_list, !this.has_account_link && !this.sso.isRequired);
    show(this.name, !this.has_account_link);
    show(this.claimed, this.mode === 'claim');
    this.input(this.name).required = !this.has_account_link;
    const { email, invitation } = app.auth.setup ?? {};
    const can_mail = email === true;
    show(this.forgotten, this.mode === 'in' && !can_mail);
    show(this.request, this.mode === 'in' && can_mail);
    const { guest = false, until } = (!this.form.hidden && app.ticket?.kind === 'invite' && invitation) || {};
    show(this.guest, guest);
    say(this.guest, [guest && t('guest.invited'), until && t('guest.invited.until', { time: time(until) })].filter(Boolean).join(' '));
    show(this.display, this.mode === 'up');
    say(this.invite.lastElementChild, t(app.auth.setup?.has_owner === false ? 'sign.invite.ownerless' : 'sign.invite.note'));
    show(this.invite, this.mode === 'up' && app.ticket === null);
    set(this.submit, 'data-testid', testid);
    say(this.submit, t(this.is_busy ? 'moment' : act));
    say(this.password.firstElementChild, t(this.mode === 'reset' ? 'account.password.new' : 'sign.password'));
    set(this.input(this.password), 'autocomplete', password);
    set(this.input(this.password), 'minlength', is_new ? '8' : null);
    this.submit.disabled = this.is_busy;
  }

  told() {
    const { notice, route, screen, ticket } = this.app;
    if (screen === 'loading') return notice || t('moment');
    if (screen === 'enroll' || this.code.isShown) return '';
    if (route.mail?.kind === 'confirm-email') return t('email.link.sign_in');
    if (route.view === 'approve') return notice || t('approve.sign_in');
    if (ticket?.kind === 'reset' && this.sso.isOffered) return notice || t(this.sso.hidesPassword ? 'sso.reset' : 'sso.reset_or_password', { provider: this.app.auth.provider });
    if (ticket?.kind === 'claim' && this.sso.isOffered) return notice || t(this.sso.hidesPassword ? 'claim.sso' : 'claim.sso_or_password', { provider: this.app.auth.provider });
    const invitation = ticket?.kind === 'invite' && this.app.auth.setup?.invitation;
    if (invitation) return notice || t('ticket.invite.by', { name: visible(invitation.inviter), team: visible(invitation.team ?? 'Holdfast') });
    return notice || (ticket === null ? '' : t(`ticket.${ticket.kind}`));
  }

  /** A fresh form: whoever was here has an account now, or none. */
  begin() {
    this.ticket = this.app.ticket;
    this.mode = this.ticket === null ? 'in' : ['reset', 'claim'].includes(this.ticket.kind) ? this.ticket.kind : 'up';
    this.form.reset();
    this.fail(null);
    this.sso.reset();
    this.directory.reset();
    this.app.auth.checkTicket();
    // Once it is shown.
    queueMicrotask(() => this.focus());
  }

  focus() {
    if (this.sso.showsDirectory) return this.directory.focus();
    (this.sso.hidesPassword ? this.sso.button : this.input(this.has_account_link ? this.password : this.name)).focus();
  }

  input(label) {
    return label.querySelector('input');
  }

  turn(mode) {
    this.mode = mode;
    this.fail(null);
    this.update();
    // A founder who signs up without the owner token would become an ordinary member.
    if (mode === 'up') this.app.auth.loadSetup();
  }

  fail(error) {
    (error?.code?.startsWith('name_') ? this.name : this.invite).after(this.error);
    say(this.error, error === null ? '' : (maybe(`sign.${error.code}`) ?? signInError(this.app, error)));
    set(this.error, 'data-code', error?.code);
  }

  async go(event) {
    event.preventDefault();
    if (this.is_busy) return;
    this.is_busy = true;
    this.fail(null);
    this.update();
    const { app } = this;
    const [name, password, invite] = [this.name, this.password, this.invite].map((one) => this.input(one).value);
    try {
      if (this.has_account_link) await app.auth.resetPassword(password);
      else if (this.mode === 'up') await app.auth.signUp(name.trim(), password, app.ticket?.token ?? invite.trim(), this.input(this.display).value.trim());
      else if (/\S@\S/.test(name)) throw new ApiError(400, 'name_is_address');
      else await app.auth.signIn(name.trim(), password);
      for (const one of [this.password, this.invite]) this.input(one).value = '';
    } catch (error) {
      // The user canceled the second factor.
      if (error.code === 'left') this.input(this.password).value = '';
      else this.fail(error);
    }
    this.is_busy = false;
    this.update();
    if (this.is_shown && !this.form.contains(document.activeElement)) this.focus();
  }
}

function field(id, label, attributes, note) {
  return h(
    'label',
    { class: 'field' },
    h('span', {}, label),
    h('input', { 'data-testid': id, autocapitalize: 'none', spellcheck: 'false', ...attributes }),
    note && h('small', { class: 'muted' }, note),
  );
}

// Sign in, or make an account; by a link that somebody was given, come in or set a new password.

import { h, say, set, show } from '../dom.js';
import { maybe, reason, t } from '../words.js';

/** What the form is for: its button, and what the password is to a browser. */
const MODES = {
  in: { act: 'sign.in', testid: 'sign-in', password: 'current-password' },
  up: { act: 'sign.up', testid: 'sign-up', password: 'new-password' },
  reset: { act: 'sign.reset', testid: 'sign-reset', password: 'new-password' },
};

export class SignView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {'in' | 'up' | 'reset'} */
    this.mode = 'in';
    this.is_busy = false;
    this.name = field('sign-name', t('sign.name'), { name: 'username', autocomplete: 'username', required: true, maxlength: '32' });
    this.display = field('sign-display-name', t('profile.name'), { name: 'name', autocomplete: 'name', autocapitalize: 'words', maxlength: '64', dir: 'auto' }, t('sign.display.note'));
    /** Whether the team is known to have no owner. */
    this.is_ownerless = false;
    this.password = field('sign-password', t('sign.password'), {
      name: 'password', type: 'password', autocomplete: 'current-password', required: true, maxlength: '128',
    });
    this.invite = field('sign-invite', t('sign.invite'), { name: 'invite', autocomplete: 'off', maxlength: '256' }, t('sign.invite.note'));
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'sign-error' });
    this.submit = h('button', { type: 'submit', class: 'primary wide' });
    const tab = (mode, label) => h('button', { type: 'button', role: 'tab', 'data-testid': `sign-tab-${mode}`, onclick: () => this.turn(mode) }, label);
    this.tabs = [tab('in', t('sign.in')), tab('up', t('sign.up'))];
    this.tab_list = h('div', { class: 'tabs', role: 'tablist', 'aria-label': t('sign.tabs') }, ...this.tabs);
    this.form = h(
      'form',
      { class: 'sign-form', 'data-testid': 'sign-form', onsubmit: (event) => this.go(event) },
      this.tab_list, this.name, this.display, this.password, this.invite, this.error, this.submit,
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
        this.form,
      ),
    );
  }

  update() {
    const { app } = this;
    const was_shown = this.is_shown;
    this.is_shown = app.screen === 'sign';
    // A link may be opened while the form is there.
    if (this.is_shown && (!was_shown || this.ticket !== app.ticket)) this.begin();
    const { act, testid, password } = MODES[this.mode];
    const is_new = this.mode !== 'in';
    show(this.form, this.is_shown);
    say(this.notice, this.told());
    show(this.notice, this.notice.textContent !== '');
    this.tabs.forEach((tab, index) => set(tab, 'aria-selected', String((index === 1) === is_new)));
    show(this.tab_list, this.mode !== 'reset');
    show(this.name, this.mode !== 'reset');
    this.input(this.name).required = this.mode !== 'reset';
    show(this.display, this.mode === 'up');
    say(this.invite.lastElementChild, t(this.is_ownerless ? 'sign.invite.ownerless' : 'sign.invite.note'));
    show(this.invite, this.mode === 'up' && app.ticket === null);
    set(this.submit, 'data-testid', testid);
    say(this.submit, t(this.is_busy ? 'moment' : act));
    say(this.password.firstElementChild, t(this.mode === 'reset' ? 'account.password.new' : 'sign.password'));
    set(this.input(this.password), 'autocomplete', password);
    set(this.input(this.password), 'minlength', is_new ? '8' : null);
    this.submit.disabled = this.is_busy;
  }

  told() {
    const { notice, screen, ticket } = this.app;
    if (screen === 'loading') return notice || t('moment');
    return notice || (ticket === null ? '' : t(`ticket.${ticket.kind}`));
  }

  /** A fresh form: whoever was here has an account now, or none. */
  begin() {
    this.ticket = this.app.ticket;
    this.mode = this.ticket === null ? 'in' : this.ticket.kind === 'reset' ? 'reset' : 'up';
    this.form.reset();
    this.fail(null);
    // Once it is shown.
    queueMicrotask(() => this.input(this.mode === 'reset' ? this.password : this.name).focus());
  }

  input(label) {
    return label.querySelector('input');
  }

  turn(mode) {
    this.mode = mode;
    this.fail(null);
    this.update();
    if (mode === 'up') this.askForOwner();
  }

  /** A founder who signs up without the owner token would become an ordinary member. */
  async askForOwner() {
    const setup = await this.app.api.call('GET', '/v1/setup', undefined, { open: true }).catch(() => null);
    this.is_ownerless = setup?.has_owner === false;
    this.update();
  }

  fail(error) {
    say(this.error, error === null ? '' : (maybe(`sign.${error.code}`) ?? reason(error)));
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
      if (this.mode === 'reset') await app.resetPassword(password);
      else if (this.mode === 'up') await app.signUp(name.trim(), password, app.ticket?.token ?? invite.trim(), this.input(this.display).value.trim());
      else await app.signIn(name.trim(), password);
      for (const one of [this.password, this.invite]) this.input(one).value = '';
    } catch (error) {
      this.fail(error);
    }
    this.is_busy = false;
    this.update();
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

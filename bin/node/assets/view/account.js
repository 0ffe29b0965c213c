// One's account: password, sessions, the way out.

import { h, icon, reconcile, say, show } from '../dom.js';
import { visible } from '../text.js';
import { language, locale, t } from '../words.js';
import { PREFERENCE } from '../language/catalogs.js';
import { languageNames } from '../page_meta.js';
import { avatar } from './avatar.js';
import { Calling } from './calling.js';
import { HoldNote } from '../admin/legal_hold.js';
import { openDeleteAccount } from '../account/delete_account.js';
import { confirm } from './dialogs.js';
import { EmailSettings } from '../email/email_view.js';
import { ExportPanel } from '../account/export_panel.js';
import { NotificationControls } from '../notifications/notification_controls.js';
import { PasswordForm } from '../account/password_form.js';
import { Profile } from './profile.js';
import { PushPanel } from '../notifications/push_view.js';
import { SecurityPanel } from '../sign_in/security.js';
import { Setting } from '../ui/live_form.js';
import { SnapshotChoice } from '../offline/snapshot_choice.js';
import { Tabs } from '../ui/tabs.js';
import { themeChoice } from '../account/theme.js';
import { assistantPanel } from '../integrations/assistant.js';
import { TokenPanel } from '../integrations/tokens.js';

export class AccountView {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.is_shown = false;
    this.who = h('div', { class: 'who' });
    this.profile = new Profile(app);
    this.controls = new NotificationControls(app);
    this.calling = new Calling(app, this.controls.daysRow);
    this.push = new PushPanel(app);
    this.email = new EmailSettings(app);
    this.tokens = new TokenPanel(app);
    this.assistant = assistantPanel(app, () => this.tokens.load());
    this.export = new ExportPanel(app);
    const offline = h('input', { type: 'checkbox', 'data-testid': 'appear-offline' });
    this.hiding = new Setting(offline, { title: t('presence.hide'), note: t('presence.hide.text') }, (is_on) => app.kept.put('presence', is_on ? 'hidden' : ''));
    this.languages = languageNames();
    this.language = this.languageChoice();
    this.sessions = h('ul', { class: 'cards' });
    this.security = new SecurityPanel(app, () => this.load());
    this.password = new PasswordForm(app, () => this.load());
    this.snapshot = new SnapshotChoice(app);
    const sections = {
      profile: [this.profile.element, this.email.address, this.hiding.element, this.language.element, themeChoice(), this.snapshot.element],
      notifications: [this.calling.element, this.controls.element, this.calling.quiet, this.email.notifications.element, this.push.element],
      security: [this.security.element, this.password.element, this.sessionList()],
      advanced: [this.assistant, this.tokens.element, this.export.element, this.danger()],
    };
    const tabs = Object.entries(sections).map(([name, content]) => ({ name, text: t(`account.tab.${name}`), content }));
    // The address names the section, so that a return from the single sign-on provider opens it again.
    this.tabs = new Tabs(t('account.title'), tabs, (name) => app.entry.replace(`#/account/${name}`));
    this.element = h(
      'section',
      { class: 'page-view', 'data-testid': 'account-view', 'aria-label': t('account.title') },
      h(
        'header',
        { class: 'pane-head' },
        h('a', { class: 'icon-button back', href: '#/', 'data-testid': 'back', 'aria-label': t('back') }, icon('back')),
        h('div', { class: 'titles' }, h('h1', {}, t('account.title'))),
      ),
      h('div', { class: 'scroll' }, h('div', { class: 'narrow' }, this.who, ...this.tabs.elements)),
    );
  }

  /** Every language under its own name, for whoever ended up in another. */
  languageChoice() {
    const options = Object.entries(this.languages).map(([code, name]) => h('option', { value: code, lang: code }, name));
    const look = { title: t('account.language'), note: t('account.language.text') };
    return new Setting(h('select', { 'data-testid': 'language' }, ...options), look, (code) => this.app.kept.put(PREFERENCE, code));
  }

  sessionList() {
    return h('div', { class: 'panel' }, h('h2', {}, t('account.sessions')), h('p', { class: 'muted' }, t('account.sessions.text')), this.sessions);
  }

  danger() {
    this.hold = new HoldNote(this.app, `${t('hold.kept')} ${t('hold.accounts')}`);
    return h(
      'div',
      { class: 'panel danger-zone' },
      h('h2', {}, t('account.delete')),
      h('p', { class: 'muted' }, t('account.delete.text')),
      this.hold.element,
      h('button', { type: 'button', class: 'danger', 'data-testid': 'account-delete', onclick: () => openDeleteAccount(this.app) }, t('account.delete.open')),
    );
  }

  hidden() {
    this.is_shown = false;
    this.security.forget();
    this.email.forget();
    this.tokens.forget();
    this.push.forget();
  }

  /** Clears the view: the user has signed out. */
  forget() {
    this.is_shown = false;
    this.security.forget();
    this.email.forget();
    this.password.clear();
    this.export.cancel();
    this.controls.keywords.replaceChildren();
    this.tokens.forget();
    this.push.forget();
    reconcile(this.sessions, [], (item) => item.id, (item) => this.session(item), () => {});
    this.who.replaceChildren();
    delete this.who.dataset.name;
  }

  update() {
    const { name = '', role = '' } = this.app.store.me ?? {};
    const called = this.app.people.called(name);
    this.tabs.select(this.app.route.section);
    show(this.profile.element, this.app.has_session && this.app.people.isListed(name));
    this.profile.update();
    this.calling.update();
    this.controls.update();
    this.push.update();
    this.email.update();
    this.tokens.update();
    show(this.assistant, this.app.has_session && !this.app.team.is_guest);
    this.export.update();
    this.hold.update();
    this.snapshot.update();
    show(this.hiding.element, this.app.has_session);
    this.hiding.show(this.app.kept.items.get('presence') === 'hidden');
    const chosen = this.app.kept.items.get(PREFERENCE);
    this.language.show(Object.hasOwn(this.languages, chosen) ? chosen : language());
    if (this.who.dataset.name !== `${name} ${called}`) {
      this.who.dataset.name = `${name} ${called}`;
      const out = () => this.signOut().catch((error) => this.app.toast(error));
      this.who.replaceChildren(
        avatar(name, { size: 'large', called }),
        h('div', {}, h('h2', {}, h('bdi', {}, visible(called))), h('p', { class: 'muted' }, [called !== name && `@${name}`, role && t(`role.${role}`)].filter(Boolean).join(' \u00b7 '))),
        h('button', { type: 'button', class: 'push', 'data-testid': 'sign-out', onclick: out }, t('account.out')),
      );
    }
    if (!this.is_shown) {
      this.is_shown = true;
      this.password.clear();
      for (const form of [this.profile.form, this.hiding, this.language, this.snapshot.setting, this.controls.level, this.controls.sound, this.calling.form, this.email.notifications]) form.reset();
      this.load();
    }
    this.security.update();
    this.password.update();
  }

  /** Signing out discards what is not sent yet, as somebody else may use this browser next. */
  async signOut() {
    const { drafts, store, files } = this.app;
    const has_unsent = drafts.labels().size + store.outbox.length + files.uploads.length > 0;
    if (!has_unsent || (await confirm({ title: t('account.out.ask'), text: t('account.out.text'), act: t('account.out') }))) await this.app.signingOut.signOut();
  }

  async load() {
    try {
      const { items } = await this.app.get('/v1/me/sessions');
      reconcile(this.sessions, items.reverse(), (item) => item.id, (item) => this.session(item), () => {});
    } catch (error) {
      this.app.toast(error);
    }
  }

  session(item) {
    const time = (text) => new Date(text).toLocaleString(locale(), { dateStyle: 'medium', timeStyle: 'short' });
    return h(
      'li',
      { class: 'card', 'data-testid': 'session-row', 'data-id': item.id, 'data-current': String(item.current) },
      h(
        'div',
        { class: 'card-text' },
        h('span', {}, [visible(item.device ?? ''), item.current && t('account.session.this')].filter(Boolean).join(' \u00b7 ') || t('account.session.other', { id: item.id })),
        h('small', { class: 'muted' }, t('account.session.time', { from: time(item.opened), to: time(item.expires) })),
      ),
      !item.current && h('button', { type: 'button', class: 'push', 'data-testid': 'session-end', onclick: () => this.end(item) }, t('account.session.end')),
    );
  }

  async end(item) {
    const ask = { title: t('account.session.ask'), text: t('account.session.text'), act: t('account.session.act') };
    if (!(await confirm(ask))) return;
    try {
      await this.app.api.call('DELETE', `/v1/me/sessions/${item.id}`);
    } catch (error) {
      this.app.toast(error);
    }
    await this.load();
  }
}

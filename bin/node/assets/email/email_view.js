// The user's side of e-mail: the address in the account settings, password resets, and the links in mails.

import { h, say, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { inform } from '../view/dialogs.js';
import { button, field, input, openForm } from '../ui/forms.js';
import { Setting } from '../ui/live_form.js';
import { Reauthentication, askInDialog } from '../sign_in/reauthentication.js';

/** @typedef {import('../app.js').App} App */

const ADDRESS_CHARS_MAX = 254;

/**
 * It is a text input, because browsers reject international addresses in an e-mail input.
 * @param {Record<string, any>} [attributes]
 */
export function addressInput(attributes) {
  return input('email', {
    inputmode: 'email',
    maxlength: ADDRESS_CHARS_MAX,
    'data-testid': 'email-address',
    ...attributes,
  });
}

/** Asks for a password-reset link. @param {App} app */
export function openResetRequest(app) {
  const fields = [
    h('p', {}, t('email.reset.text')),
    field(t('email.address'), addressInput({ autocomplete: 'email' })),
  ];
  openForm({ title: t('team.reset'), action: t('email.reset.act') }, fields, async ({ email }) => {
    await app.api.call('POST', '/v1/reset/request', { email }, { open: true });
    return () => inform(t('email.check'), t('email.reset.done', { email: visible(email) }));
  });
}

/** @param {App} app */
export function setAddress(app) {
  const address = addressInput({ autocomplete: 'email', value: app.email.status?.unconfirmed });
  const reauthentication = new Reauthentication(app, 'email-set', {
    save: () => ({ email: address.value }),
    restore: ({ email }) => (address.value = email),
  });
  // The invite's address is not filled in, because an admin may have mailed it to themselves.
  const isInvited = app.email.status?.invited === true;
  const content = [
    field(t('email.address'), address, t(isInvited ? 'email.invited.text' : 'email.set.text')),
    reauthentication.element,
  ];
  const form = {
    name: 'email-set',
    title: t('email.address'),
    action: t(isInvited ? 'email.add' : 'email.set.act'),
    content,
    reauthentication,
  };
  return askInDialog(app, form, () =>
    app.email.change('PUT', { email: address.value.trim(), password: reauthentication.password }),
  );
}

/** @param {App} app */
export function removeAddress(app) {
  const reauthentication = new Reauthentication(app, 'email-remove');
  const content = [h('p', {}, t('email.remove.text')), reauthentication.element];
  const form = {
    name: 'email-remove',
    title: t('email.remove.ask'),
    action: t('email.remove'),
    isDangerous: true,
    content,
    reauthentication,
  };
  return askInDialog(app, form, () => app.email.change('DELETE', { password: reauthentication.password }));
}

/** The account settings' panel for the address, and their switch for notifications. */
export class EmailSettings {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.isLoaded = false;
    this.current = h('bdi', { 'data-testid': 'email-current' });
    this.pending = h('p', { class: 'notice', 'data-testid': 'email-pending' });
    this.set = button('email-set', '', () => setAddress(app));
    this.remove = button('email-remove', t('email.remove'), () => removeAddress(app));
    const row = h('div', { class: 'choice' }, this.current, h('div', { class: 'acts' }, this.set, this.remove));
    this.address = h(
      'div',
      { class: 'panel email-panel', 'data-testid': 'email-settings' },
      h('h2', {}, t('email.address')),
      h('p', { class: 'muted' }, t('email.address.text')),
      row,
      this.pending,
    );
    this.box = h('input', { type: 'checkbox', 'data-testid': 'email-notifications' });
    this.notifications = new Setting(this.box, { title: t('email.notifications') }, (notifications) =>
      app.email.change('PATCH', { notifications }),
    );
  }

  /** Makes the next update reload, and removes the addresses from the document. */
  forget() {
    this.isLoaded = false;
    for (const element of [this.current, this.pending]) say(element, '');
  }

  update() {
    const { isAvailable, status } = this.app.email;
    if (isAvailable && !this.isLoaded) {
      this.isLoaded = true;
      this.app.email.load();
    }
    for (const element of [this.address, this.notifications.element]) show(element, isAvailable && status !== null);
    const { email, unconfirmed, directory_email, notifications } = status ?? {};
    const recipient = email ?? directory_email;
    say(
      this.current,
      email ? visible(email) : recipient ? t('email.directory', { email: visible(recipient) }) : t('email.none'),
    );
    say(this.set, t(email || unconfirmed ? 'email.change' : 'email.add'));
    show(this.remove, Boolean(email || unconfirmed));
    say(this.pending, unconfirmed ? t('email.pending', { email: visible(unconfirmed) }) : '');
    show(this.pending, Boolean(unconfirmed));
    say(this.notifications.note, t(recipient ? 'email.notifications.text' : 'email.notifications.none'));
    this.box.disabled = !recipient;
    this.notifications.show(Boolean(recipient && notifications));
  }
}

/**
 * Opens a dialog for a confirmation or unsubscribe link. Only its button uses the link, because mail scanners open
 * links too. The link stays in the address until then, and so survives a sign-in.
 */
export class MailLinkDialog {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    /** The token whose dialog is open. @type {string | null} */
    this.token = null;
  }

  update() {
    const { app } = this;
    const { mail } = app.route;
    if (!mail || this.token === mail.token) return;
    const { kind, token } = mail;
    const isUnsubscribe = kind === 'unsubscribe';
    if (app.screen !== 'main' && !(isUnsubscribe && app.screen === 'sign')) return;
    this.token = token;
    const [title, text] = [
      t(`email.link.${kind}`),
      h('p', {}, t(`email.link.${kind}.text`, { name: app.store.me?.name })),
    ];
    const element = openForm({ title, action: t(`email.link.${kind}.act`) }, [text], async () => {
      if (isUnsubscribe) await app.api.call('POST', `/v1/email/unsubscribe/${token}`, undefined, { open: true });
      else await app.email.change('POST', { token }, '/confirm');
      return () => inform(title, t(`email.link.${kind}.done`));
    });
    element.addEventListener('close', () => {
      if (this.token === token) this.token = null;
      if (app.route.mail?.token === token) app.entry.replace('#/');
    });
  }
}

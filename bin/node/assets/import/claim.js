// Claim links, with which people take over their imported accounts.

import { h } from '../dom.js';
import { visible } from '../text.js';
import { reason, t } from '../words.js';
import { choose, dialog } from '../view/dialogs.js';
import { addressInput } from '../email/email_view.js';
import { field, openForm } from '../ui/forms.js';
import { link } from '../view/invite.js';

/** @typedef {import('../app.js').App} App */

/**
 * Describes why a sign-in failed. Nodes report a void claim link as a void password-reset link.
 * @param {App} app
 * @param {{code: string}} error
 */
export function signInError(app, error) {
  return app.ticket?.kind === 'claim' && error.code === 'reset_unknown' ? t('claim.void') : reason(error);
}

/**
 * Shows the username of the account that was just claimed. The import may have changed it, and the next sign-in
 * needs it.
 * @param {App} app
 */
export function openClaimed(app) {
  const done = h(
    'button',
    { type: 'button', class: 'primary', 'data-testid': 'claimed-done', onclick: () => element.close() },
    t('claim.done.act'),
  );
  const name = h('p', { class: 'claimed-name', 'data-testid': 'claimed-name' }, app.store.me?.name);
  const element = dialog(
    'claimed-dialog',
    t('claim.done'),
    h('p', {}, t('claim.done.text')),
    name,
    h('div', { class: 'dialog-foot' }, done),
  );
  done.focus();
}

/**
 * Creates one person's claim link after a confirmation, and shows or mails it.
 * @param {App} app
 * @param {string} name
 */
export async function openClaimLink(app, name) {
  const choice = await choose(
    { title: t('claim.link.ask', { name }), text: t('claim.link.text'), act: t('claim.link.act') },
    app.email.isAvailable ? t('email.claim') : '',
  );
  if (choice === 'other') mailClaimLink(app, name);
  if (choice !== 'act') return;
  try {
    const [issued] = (await app.api.post('/v1/admin/claim-links', { users: [name] })).items;
    if (!issued) return app.toast(t('claim.link.none', { name }));
    const shown = link(t('team.reset.link', { name }));
    dialog('claim-link-dialog', t('claim.link'), shown.element);
    shown.tell({ link: issued.url, expires: issued.expires });
  } catch (error) {
    app.toast(error);
  }
}

/**
 * @param {App} app
 * @param {string} name
 */
function mailClaimLink(app, name) {
  const fields = [field(t('email.address'), addressInput(), t('email.claim.text', { name }))];
  openForm({ title: t('claim.link'), action: t('email.claim') }, fields, async ({ email }) => {
    const [{ error }] = (await app.api.post('/v1/admin/claim-links/email', { recipients: [{ user: name, email }] }))
      .items;
    if (error) throw error;
    app.toast(t('email.claim.done', { email: visible(email) }));
  });
}

// The dialog that deletes the user's own account.

import { h } from '../dom.js';
import { t } from '../words.js';
import { refuseDuringHold } from '../admin/legal_hold.js';
import { Reauthentication, askInDialog } from '../sign_in/reauthentication.js';

/** @param {import('../app.js').App} app */
export async function openDeleteAccount(app) {
  const { store } = app;
  const { unread } = await app.get('/v1/me').catch(() => ({ unread: 0 }));
  if (store !== app.store || refuseDuringHold(app, t('account.delete.title'))) return;
  const erase = h('input', { type: 'checkbox', 'data-testid': 'delete-erase' });
  const reauthentication = new Reauthentication(app, 'delete', {
    testid: 'delete-password',
    save: () => ({ erase: erase.checked }),
    restore: (values) => (erase.checked = values.erase),
  });
  const content = [
    h(
      'p',
      { 'data-testid': 'delete-unread' },
      unread === 0 ? t('account.delete.read') : t('account.delete.unread', { n: unread }),
    ),
    h('p', {}, t('account.delete.what')),
    h('p', {}, t('account.delete.stays')),
    h('label', { class: 'check' }, erase, h('span', {}, t('account.delete.erase'))),
    reauthentication.element,
  ];
  const form = {
    name: 'delete',
    testid: 'delete-account-dialog',
    title: t('account.delete.title'),
    action: t('account.delete.act'),
    isDangerous: true,
  };
  const closed = askInDialog(app, { ...form, content, reauthentication }, () =>
    app.deleteAccount(reauthentication.password, erase.checked),
  );
  reauthentication.input.focus();
  await closed;
}

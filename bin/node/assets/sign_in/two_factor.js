// The dialogs of two-factor authentication: setup, recovery codes, turning it off, and an admin's removal.

import { h, s, say } from '../dom.js';
import { t } from '../words.js';
import { CodeField } from './code_field.js';
import { confirm, dialog, keepOpen } from '../view/dialogs.js';
import { button } from '../ui/forms.js';
import { Reauthentication, askInDialog } from './reauthentication.js';

/** @typedef {import('../app.js').App} App */

/** The blank margin that the QR standard requires, in modules. */
const QUIET_ZONE = 4;
const QR_PIXELS_MAX = 240;
const DOWNLOAD_LIFETIME_MS = 60_000;

/**
 * Sets up a second factor, or replaces the current one.
 * @param {App} app
 * @returns {Promise<boolean>} whether the new factor is on
 */
export async function setUpTwoFactor(app) {
  const isReplacing = app.auth.security?.totp === true;
  const title = t(isReplacing ? 'totp.replace' : 'totp.setup');
  const labels = { title, text: t(isReplacing ? 'totp.replace.text' : 'totp.setup.text'), action: t('totp.continue') };
  const seed = await askForProof(app, 'totp-setup', labels, (proof) => app.api.post('/v1/me/totp', proof));
  if (!seed) return false;
  const code = new CodeField({ allowsRecovery: false });
  const content = [
    h('p', {}, t('totp.scan')),
    qrCode(seed.qr),
    h('p', { class: 'muted totp-manual' }, t('totp.manual')),
    h(
      'p',
      { class: 'totp-secret' },
      h(
        'code',
        { 'data-testid': 'totp-secret', translate: 'no' },
        ...seed.secret.match(/.{1,4}/g).map((/** @type {string} */ group) => h('span', {}, group)),
      ),
    ),
    code.element,
    // A phone cannot scan its own screen.
    h('a', { class: 'alternative totp-open', href: seed.uri }, t('totp.open')),
  ];
  const form = { name: 'totp-scan', title, action: t('totp.turn_on'), content, code };
  const enrolled = await askInDialog(app, form, () => app.api.call('PUT', '/v1/me/totp', { code: code.value }));
  if (!enrolled) return false;
  await showRecoveryCodes(app, enrolled.recovery_codes);
  return true;
}

/** @param {App} app */
export async function replaceRecoveryCodes(app) {
  const labels = { title: t('totp.codes.replace'), text: t('totp.codes.replace.text'), action: t('totp.continue') };
  const replaced = await askForProof(app, 'totp-codes', labels, (proof) =>
    app.api.post('/v1/me/totp/recovery-codes', proof),
  );
  if (replaced) await showRecoveryCodes(app, replaced.recovery_codes);
}

/** @param {App} app */
export async function turnOffTwoFactor(app) {
  const labels = { title: t('totp.off.ask'), text: t('totp.off.text'), action: t('totp.turn_off'), isDangerous: true };
  await askForProof(app, 'totp-off', labels, (proof) => app.api.call('DELETE', '/v1/me/totp', proof));
}

/**
 * Removes the second factor of another user.
 * @param {App} app
 * @param {string} name
 */
export async function removeTwoFactor(app, name) {
  const path = `/v1/admin/users/${name}/totp`;
  try {
    if (!(await app.get(path)).totp) return app.toast(t('totp.remove.none', { name }));
    if (
      !(await confirm({
        title: t('totp.remove.ask', { name }),
        text: t('totp.remove.text'),
        act: t('members.remove.act'),
      }))
    )
      return;
    await app.api.call('DELETE', path);
    app.toast(t('totp.remove.done', { name }));
  } catch (error) {
    app.toast(error);
  }
}

/**
 * Asks for the password and, if the account has a second factor, for a code.
 * @param {App} app
 * @param {string} name
 * @param {{title: string, text: string, action: string, isDangerous?: boolean}} labels
 * @param {(proof: {password?: string, code?: string}) => Promise<any>} submit
 */
function askForProof(app, name, { text, ...labels }, submit) {
  const reauthentication = new Reauthentication(app, name);
  const code = app.auth.security?.totp ? new CodeField({ allowsRecovery: true }) : undefined;
  const content = [h('p', {}, text), reauthentication.element, code?.element];
  return askInDialog(app, { name, ...labels, content, reauthentication, code }, () =>
    submit({ password: reauthentication.password, code: code?.value }),
  );
}

/**
 * Draws a QR code. It is black on white in both themes, and each module is a whole number of pixels.
 * @param {string[]} rows `1` is a dark module
 */
function qrCode(rows) {
  const size = rows.length + 2 * QUIET_ZONE;
  const pixels = size * Math.max(2, Math.floor(QR_PIXELS_MAX / size));
  const runs = rows.flatMap((row, y) =>
    [...row.matchAll(/1+/g)].map(
      (run) => `M${run.index + QUIET_ZONE} ${y + QUIET_ZONE}h${run[0].length}v1h-${run[0].length}z`,
    ),
  );
  const attributes = {
    class: 'qr-code',
    'data-testid': 'totp-qr',
    role: 'img',
    'aria-label': t('totp.qr'),
    viewBox: `0 0 ${size} ${size}`,
    width: pixels,
    height: pixels,
  };
  return s(
    'svg',
    attributes,
    s('rect', { width: size, height: size, fill: '#fff' }),
    s('path', { d: runs.join(''), fill: '#000' }),
  );
}

/**
 * @param {App} app
 * @param {string[]} codes
 * @returns {Promise<unknown>} resolves when the dialog closes
 */
function showRecoveryCodes(app, codes) {
  const text = `${codes.join('\n')}\n`;
  const list = h(
    'ul',
    { class: 'recovery-codes', 'data-testid': 'recovery-codes', translate: 'no' },
    ...codes.map((code) => h('li', {}, code)),
  );
  const status = h('small', { class: 'muted', role: 'status' });
  const copy = button('recovery-copy', t('link.copy'), async () => {
    const isCopied = await navigator.clipboard?.writeText(text).then(
      () => true,
      () => false,
    );
    // A page without TLS has no clipboard API, and copies the selection instead.
    if (!isCopied) getSelection()?.selectAllChildren(list);
    if (isCopied || document.execCommand('copy')) say(status, t('link.copied'));
  });
  const download = button('recovery-download', t('totp.codes.download'), () => {
    const url = URL.createObjectURL(new Blob([text], { type: 'text/plain' }));
    h('a', { href: url, download: `holdfast-recovery-codes-${app.api.who?.name}.txt` }).click();
    setTimeout(() => URL.revokeObjectURL(url), DOWNLOAD_LIFETIME_MS);
  });
  const done = h(
    'button',
    { type: 'button', class: 'primary', 'data-testid': 'recovery-done', onclick: () => element.close() },
    t('totp.codes.saved'),
  );
  const content = [
    h('p', {}, t('totp.codes.once')),
    list,
    h('div', { class: 'acts recovery-actions' }, copy, download, status),
    h('div', { class: 'dialog-foot' }, done),
  ];
  const element = dialog('recovery-dialog', t('totp.codes'), ...content);
  keepOpen(element);
  copy.focus();
  return new Promise((resolve) => element.addEventListener('close', resolve));
}

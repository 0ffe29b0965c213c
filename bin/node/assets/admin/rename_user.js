// The form with which an admin changes a username.

import { h } from '../dom.js';
import { t } from '../words.js';
import { field, input, openForm } from '../ui/forms.js';

/** @typedef {import('../app.js').App} App */

const NAME_CHARS_MAX = 32;

/** @param {App} app @param {{name: string, bot?: boolean}} user */
export function mayRename(app, user) {
  const isOwn = app.team.is_mine && user.name === app.store.me?.name;
  return !user.bot && (isOwn || app.team.mayHelp(user));
}

/** @param {App} app @param {string} old @param {() => void} onDone */
export function openRename(app, old, onDone) {
  const name = input('name', {
    value: old,
    maxlength: NAME_CHARS_MAX,
    autocapitalize: 'none',
    spellcheck: 'false',
    'data-testid': 'new-username',
  });
  const fields = [h('p', {}, t('rename.text', { name: old })), field(t('rename.name'), name)];
  openForm({ title: t('rename.title'), action: t('channel.save') }, fields, async (change) => {
    await app.team.change(old, change);
    return onDone;
  });
}

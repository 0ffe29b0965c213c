// The set-up of a new team: its name, who can join, a default channel, and link previews.

import { h } from '../dom.js';
import { t } from '../words.js';
import { dialog, tellError } from '../view/dialogs.js';
import { openNextSteps } from './onboarding.js';

/** The preference that records that this owner has finished the set-up. */
export const SET_UP = 'joining';
export const TEAM_NAME_MAX = 64;
const DEFAULT_CHANNEL = 'general';
const POLICIES = ['invite', 'open', 'closed'];

/** @param {import('../app.js').App} app */
export async function openSetup(app) {
  const settings = await app.team.settings().catch((error) => app.toast(error));
  if (!settings || document.querySelector('[data-testid="setup"]')) return;
  const name = h('input', {
    'data-testid': 'setup-name',
    required: true,
    maxlength: TEAM_NAME_MAX,
    dir: 'auto',
    value: app.team.given_name,
    placeholder: t('setup.name.hint'),
  });
  const policies = POLICIES.map((policy) =>
    h(
      'label',
      { class: 'check' },
      h('input', {
        type: 'radio',
        name: 'registration',
        value: policy,
        checked: policy === (settings.registration === 'closed' ? 'closed' : 'invite'),
        'data-testid': `setup-${policy}`,
      }),
      h('span', {}, h('b', {}, t(`rules.${policy}`)), h('small', { class: 'muted' }, t(`rules.${policy}.text`))),
    ),
  );
  const general = h('input', { type: 'checkbox', checked: true, 'data-testid': 'setup-general' });
  const previews =
    settings.link_previews === 'off' ? h('input', { type: 'checkbox', 'data-testid': 'setup-previews' }) : null;
  const error = h('p', { class: 'error', role: 'alert' });
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    try {
      const registration = new FormData(form).get('registration');
      await app.team.set({
        registration,
        name: name.value.trim(),
        ...(previews?.checked && { link_previews: 'public' }),
      });
      if (general.checked) await makeDefaultChannel(app);
      await app.kept.set(SET_UP, '1');
      element.close();
      if (general.checked) app.go(`#${DEFAULT_CHANNEL}`);
      openNextSteps(app);
    } catch (caught) {
      tellError(error, caught);
    }
  };
  const form = h(
    'form',
    { onsubmit },
    h('label', { class: 'field' }, h('span', {}, t('setup.name')), name),
    h('fieldset', { class: 'field ways' }, h('legend', {}, t('account.joining')), ...policies),
    h('label', { class: 'check setup-general' }, general, h('span', {}, t('setup.general'))),
    previews && h('label', { class: 'check setup-general' }, previews, h('span', {}, t('setup.previews'))),
    h(
      'div',
      { class: 'setup-foot' },
      error,
      h('button', { type: 'submit', class: 'primary wide', 'data-testid': 'setup-finish' }, t('setup.finish')),
    ),
  );
  const element = dialog('setup', t('start.setup'), form);
  name.focus();
}

/**
 * The channel may exist already, from an earlier attempt or from `chatctl`.
 * @param {import('../app.js').App} app
 */
async function makeDefaultChannel(app) {
  const label = `#${DEFAULT_CHANNEL}`;
  const { items } = await app.get(`/v1/channels?match=${DEFAULT_CHANNEL}&limit=1`);
  if (items.length === 0) await app.createChannel(DEFAULT_CHANNEL, '', false);
  else if (!items[0].member) await app.join(label);
  await app.team.setChannel(label, { newcomers: true });
}

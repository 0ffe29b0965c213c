// The dialog that creates a channel. Text that is not a valid name becomes its title, and a node derives the name.

import { h, say } from '../dom.js';
import { wellFormed } from '../text.js';
import { t } from '../words.js';
import { dialog, tellError } from '../view/dialogs.js';
import { field } from '../ui/forms.js';

export const TITLE_CHARS_MAX = 80;
const NAME = /^[a-z0-9][a-z0-9._-]{0,31}$/;
const PREVIEW_MS = 200;

/** @typedef {import('../app.js').App} App */

/**
 * @param {App} app
 * @param {string} typed
 * @returns {Promise<{name: string, title: string}>}
 */
async function namesFor(app, typed) {
  const text = wellFormed(typed).trim().replace(/^#/, '');
  if (text === '' || NAME.test(text)) return { name: text, title: '' };
  return { name: (await app.get(`/v1/channel-name?title=${encodeURIComponent(text)}`)).name, title: text };
}

/** @param {App} app */
export function openChannelDialog(app) {
  const help = t('channel.title.note');
  const preview = async (/** @type {string} */ typed) => {
    const names = input.value === typed && (await namesFor(app, typed).catch(() => null));
    if (input.value === typed)
      say(nameField.lastElementChild, names && names.name ? t('channel.address', names) : help);
  };
  const input = h('input', {
    'data-testid': 'channel-name',
    required: true,
    maxlength: TITLE_CHARS_MAX,
    dir: 'auto',
    spellcheck: 'false',
  });
  input.addEventListener('input', () => setTimeout(preview, PREVIEW_MS, input.value));
  const nameField = field(t('channel.name'), input, help);
  const topic = h('input', { 'data-testid': 'channel-topic', maxlength: '250' });
  const isPrivate = h('input', { type: 'checkbox', 'data-testid': 'channel-private' });
  const error = h('p', { class: 'error', role: 'alert', 'data-testid': 'channel-error' });
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    try {
      const { name, title } = await namesFor(app, input.value);
      const channel = await app.createChannel(name, topic.value.trim(), isPrivate.checked, title);
      element.close();
      app.go(`#${channel.name}`);
    } catch (caught) {
      tellError(error, caught);
    }
  };
  const form = h(
    'form',
    { onsubmit },
    nameField,
    field(t('channel.topic'), topic),
    h('label', { class: 'check' }, isPrivate, h('span', {}, t('channel.private'))),
    error,
    h(
      'div',
      { class: 'dialog-foot' },
      h('button', { type: 'submit', class: 'primary', 'data-testid': 'channel-submit' }, t('channel.create')),
    ),
  );
  const element = dialog('channel-dialog', t('channel.new'), form);
  input.focus();
}

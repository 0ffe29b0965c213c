// The account's panel that connects an AI assistant: it creates an API token, and shows the settings for MCP.

import { h } from '../dom.js';
import { teamOrigin } from '../messages/message_links.js';
import { t } from '../words.js';
import { button, field, input, openForm, select, showSecrets } from '../ui/forms.js';
import { LABEL_CHARS_MAX, expiryOptions } from './tokens.js';

/** @typedef {import('../app.js').App} App */

const DEFAULT_EXPIRY_S = 90 * 86_400;

/**
 * @param {App} app
 * @param {() => unknown} onChange called once the token exists
 * @returns {HTMLElement}
 */
export function assistantPanel(app, onChange) {
  const connect = button('assistant-connect', t('assistant.connect'), () => openAssistantForm(app, onChange));
  return h(
    'div',
    { class: 'panel', 'data-testid': 'assistants' },
    h('h2', {}, t('assistant.title')),
    h('p', { class: 'muted' }, t('assistant.title.text')),
    connect,
  );
}

/**
 * @param {App} app
 * @param {() => unknown} onChange
 */
function openAssistantForm(app, onChange) {
  const scopes = ['read', 'write'].map((scope) => [scope, t(`token.scope.${scope}`)]);
  const fields = [
    field(t('token.label'), input('label', { maxlength: LABEL_CHARS_MAX, value: t('assistant.label') })),
    field(t('token.scope'), select('scope', scopes), t('assistant.scope.text')),
    field(t('invite.lasts'), select('expiry', expiryOptions(), String(DEFAULT_EXPIRY_S))),
    h('p', { class: 'notice warning' }, t('assistant.warning')),
  ];
  openForm({ title: t('assistant.connect'), action: t('token.create') }, fields, async ({ label, scope, expiry }) => {
    const { token } = await app.api.post('/v1/tokens', {
      label,
      scope,
      expires_in: expiry ? Number(expiry) : undefined,
    });
    onChange();
    const url = `${teamOrigin(app)}/mcp`;
    const configuration = {
      mcpServers: { holdfast: { type: 'http', url, headers: { Authorization: `Bearer ${token}` } } },
    };
    const secrets = [
      { label: t('assistant.url'), value: url },
      { label: t('token.secret'), value: token },
      { label: t('assistant.configuration'), value: JSON.stringify(configuration, null, 2) },
    ];
    return () => showSecrets(t('assistant.connect'), secrets, h('p', { class: 'muted' }, t('assistant.oauth')));
  });
}

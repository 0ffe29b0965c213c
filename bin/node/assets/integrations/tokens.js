// API tokens: the panel in the account settings, and the parts that it shares with the admins' list of bots.

import { h, show } from '../dom.js';
import { loadPages } from '../connection/pagination.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { button, field, input, openForm, select, showRows } from '../ui/forms.js';
import { time } from '../view/invite.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{id: string, label: string, scope: string, bot?: string, created: string, expires?: string, last_used?: string}} Token */

const DAY_S = 86_400;
const EXPIRY_DAYS = [7, 30, 90, 365];
const PAGES_MAX = 100;
export const LABEL_CHARS_MAX = 64;

/**
 * Returns the user's own tokens, and those of the bots that they manage.
 * @param {App} app
 * @returns {Promise<Token[]>}
 */
export async function loadTokens(app) {
  return (await loadPages(app, '/v1/tokens', PAGES_MAX)).items;
}

/** The lifetimes of a new token, as pairs of seconds and label. */
export function expiryOptions() {
  return [...EXPIRY_DAYS.map((n) => [String(n * DAY_S), t('invite.days', { n })]), ['', t('token.never')]];
}

/** @param {{last_used?: string}} credential */
export function lastUsed({ last_used }) {
  return last_used ? t('token.used', { time: time(last_used) }) : t('token.unused');
}

/**
 * @param {App} app
 * @param {string | undefined} bot
 * @param {() => unknown} onChange
 */
export function openTokenForm(app, bot, onChange) {
  const scopes = ['write', 'read'].map((scope) => [scope, t(`token.scope.${scope}`)]);
  const fields = [
    field(t('token.label'), input('label', { maxlength: LABEL_CHARS_MAX })),
    field(t('token.scope'), select('scope', scopes)),
    field(t('invite.lasts'), select('expiry', expiryOptions(), '')),
  ];
  openForm({ title: t('token.create'), action: t('integrations.create') }, fields, async ({ label, scope, expiry }) => {
    const { token } = await app.api.post('/v1/tokens', {
      label,
      scope,
      bot,
      expires_in: expiry ? Number(expiry) : undefined,
    });
    onChange();
    return [{ label: t('token.secret'), value: token }];
  });
}

/**
 * @param {App} app
 * @param {HTMLElement} list
 * @param {Token[]} tokens
 * @param {() => unknown} onChange
 */
export function showTokens(app, list, tokens, onChange) {
  const revoke = async (/** @type {Token} */ { id, label }) => {
    if (
      !(await confirm({
        title: t('token.revoke.ask', { label }),
        text: t('token.revoke.text'),
        act: t('invite.revoke'),
      }))
    )
      return;
    await app.api.call('DELETE', `/v1/tokens/${id}`).catch((error) => app.toast(error));
    onChange();
  };
  const expiry = (/** @type {string} */ expires) =>
    t(Date.parse(expires) > app.clock.now() ? 'token.expires' : 'token.expired', { time: time(expires) });
  const rows = tokens.map((token) => ({
    id: token.id,
    title: token.label,
    details: [t(`token.scope.${token.scope}`), token.expires && expiry(token.expires), lastUsed(token)],
    actions: () => [button('token-revoke', t('invite.revoke'), () => revoke(token))],
  }));
  showRows(list, 'token', rows);
}

export class TokenPanel {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.isLoaded = false;
    /** Counts loads. Only the latest is shown. */
    this.version = 0;
    this.list = h('ul', { class: 'integration-rows' });
    const create = button('token-create', t('token.create'), () => openTokenForm(app, undefined, () => this.load()));
    this.element = h(
      'div',
      { class: 'panel', 'data-testid': 'tokens' },
      h('h2', {}, t('token.title')),
      h('p', { class: 'muted' }, t('token.title.text')),
      this.list,
      create,
    );
  }

  /** Clears the list, so that the next update reloads it. */
  forget() {
    if (!this.isLoaded) return;
    this.isLoaded = false;
    this.version += 1;
    showRows(this.list, 'token', []);
  }

  update() {
    const isOffered = this.app.has_session && !this.app.team.is_guest;
    show(this.element, isOffered);
    if (isOffered && !this.isLoaded) this.load();
  }

  async load() {
    this.isLoaded = true;
    const version = (this.version += 1);
    try {
      const own = (await loadTokens(this.app)).filter(({ bot }) => !bot);
      if (version === this.version) showTokens(this.app, this.list, own, () => this.load());
    } catch (error) {
      if (version === this.version) this.app.toast(error);
    }
  }
}

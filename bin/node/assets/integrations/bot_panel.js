// One bot on the Integrations page, with its tokens, outgoing webhook and slash commands.

import { h, say, set, show } from '../dom.js';
import { teamOrigin } from '../messages/message_links.js';
import { loadPages } from '../connection/pagination.js';
import { isAdmin } from '../team.js';
import { visible } from '../text.js';
import { maybe, t } from '../words.js';
import { avatar } from '../view/avatar.js';
import { botTag } from './bot_tag.js';
import { confirm, inform } from '../view/dialogs.js';
import { button, field, input, openForm, select, showRows, showSecrets } from '../ui/forms.js';
import { openLiveForm, textField } from '../ui/live_form.js';
import { refuseDuringHold } from '../admin/legal_hold.js';
import { problemLine, showProblem } from '../admin/problems.js';
import { time } from '../view/invite.js';
import { openTokenForm, showTokens } from './tokens.js';

/** @typedef {{time: string, ok: boolean, status?: number, error?: string}} Result */
/** @typedef {{on: string, paused: boolean, last_result?: Result, failing_since?: string}} Webhook */
/** @typedef {{name: string, display_name?: string, manager: string, unmanaged?: boolean, suspended?: boolean, webhook?: Webhook, unknown_methods?: string[], stopped_hooks?: number, problem?: import('../admin/problems.js').Problem}} Bot */

const WORD_PREFIX = 'word:';
const USER_PAGES_MAX = 50;

export class BotPanel {
  /**
   * @param {import('../app.js').App} app
   * @param {Bot} bot
   * @param {() => unknown} reload
   */
  constructor(app, bot, reload) {
    this.app = app;
    this.bot = bot;
    this.reload = reload;
    this.title = h('bdi', { 'data-profile': bot.name });
    this.details = h('small', { class: 'muted' });
    this.problem = problemLine();
    this.stoppedHooks = h('p', { class: 'notice warning compact', 'data-testid': 'stopped-hooks', hidden: true });
    this.suspend = button('bot-suspend', '', () => this.toggleSuspended());
    this.transfer = button('bot-transfer', t('bot.transfer'), () =>
      this.openTransferForm().catch((error) => app.toast(error)),
    );
    this.remove = button('bot-delete', t('integrations.delete'), () => this.delete());
    this.tokens = listSection(t('token.title'));
    this.webhook = listSection(t('webhook.title'));
    this.commands = listSection(t('command.title'));
    this.methods = listSection(t('slack.methods'));
    this.isConnecting = false;
    this.connect = button('slack-connect', t('slack.connect'), () => this.connectSlackBot());
    this.addWebhook = button('webhook-set', t('webhook.add'), () => this.openWebhookForm());
    this.additions = h(
      'div',
      { class: 'acts' },
      this.connect,
      button('token-create', t('token.create'), () => openTokenForm(app, bot.name, reload)),
      this.addWebhook,
      button('command-add', t('command.add'), () => this.openCommandForm()),
    );
    const head = h(
      'div',
      { class: 'integration-row' },
      avatar(bot.name, { called: bot.display_name }),
      h('div', { class: 'card-text' }, h('h3', {}, this.title, botTag(true)), this.details, this.problem),
      h('div', { class: 'acts' }, this.suspend, this.transfer, this.remove),
    );
    this.element = h(
      'li',
      { class: 'bot-panel', 'data-testid': 'bot', 'data-user': bot.name },
      head,
      this.stoppedHooks,
      this.tokens.section,
      this.webhook.section,
      this.commands.section,
      this.methods.section,
      this.additions,
    );
  }

  get isManager() {
    return this.bot.manager === this.app.store.me?.name;
  }

  /**
   * @param {Bot} bot
   * @param {import('./tokens.js').Token[]} tokens
   * @param {import('../commands/slash_commands.js').Command[]} commands
   */
  update(bot, tokens, commands) {
    this.bot = bot;
    const { app, isManager } = this;
    const isOwner = app.team.role === 'owner';
    const manager = bot.unmanaged ? t('bot.unmanaged') : t('bot.manager', { name: app.people.called(bot.manager) });
    say(this.title, visible(bot.display_name || bot.name));
    say(
      this.details,
      visible([`@${bot.name}`, manager, bot.suspended && t('team.suspended')].filter(Boolean).join(' \u00b7 ')),
    );
    showProblem(this.problem, bot.problem);
    say(this.stoppedHooks, bot.stopped_hooks ? t('bot.stopped_hooks', { n: bot.stopped_hooks }) : '');
    show(this.stoppedHooks, Boolean(bot.stopped_hooks));
    say(this.suspend, t(bot.suspended ? 'team.readmit' : 'team.suspend'));
    show(this.transfer, isManager || (isOwner && bot.unmanaged === true));
    show(this.remove, isManager || isOwner);
    show(this.additions, isManager && !bot.suspended);
    show(this.addWebhook, !bot.webhook);
    showTokens(app, this.tokens.list, tokens, this.reload);
    showRows(this.webhook.list, 'webhook', bot.webhook ? [this.webhookRow(bot.webhook)] : []);
    set(this.webhook.list, 'data-failing', bot.webhook?.last_result?.ok === false);
    showRows(
      this.commands.list,
      'command',
      commands.map((command) => this.commandRow(command)),
    );
    const methods = bot.unknown_methods?.join(', ');
    showRows(
      this.methods.list,
      'unknown-methods',
      methods ? [{ id: '', title: methods, details: [t('slack.methods.text')], actions: () => [] }] : [],
    );
    for (const { list, section } of [this.tokens, this.webhook, this.commands, this.methods])
      show(section, list.childElementCount > 0);
  }

  /**
   * @param {Webhook} webhook
   * @returns {import('../ui/forms.js').Row}
   */
  webhookRow({ on, paused, last_result: result, failing_since: failingSince }) {
    const path = `/v1/bots/${this.bot.name}/webhook`;
    const question = { title: t('webhook.remove.ask'), text: t('webhook.remove.text'), act: t('integrations.remove') };
    const actions = () => [
      button('webhook-pause', t(paused ? 'webhook.resume' : 'webhook.pause'), () =>
        this.request('PATCH', path, { paused: !paused }),
      ),
      button('webhook-edit', t('webhook.edit'), () => this.openWebhookForm()),
      button(
        'webhook-remove',
        t('integrations.remove'),
        async () => (await confirm(question)) && this.request('DELETE', path),
      ),
    ];
    return {
      id: `${paused} ${this.isManager}`,
      title: on.startsWith(WORD_PREFIX)
        ? t('webhook.trigger.word', { word: on.slice(WORD_PREFIX.length) })
        : t(`webhook.on.${on}`),
      details: [
        paused && t('webhook.paused'),
        describeResult(result),
        failingSince && t('webhook.failing', { time: time(failingSince) }),
      ],
      actions: this.isManager ? actions : () => [],
    };
  }

  /**
   * @param {import('../commands/slash_commands.js').Command} command
   * @returns {import('../ui/forms.js').Row}
   */
  commandRow({ name, description }) {
    const question = {
      title: t('command.remove.ask', { name }),
      text: t('command.remove.text'),
      act: t('integrations.remove'),
    };
    const remove = async () => (await confirm(question)) && this.request('DELETE', `/v1/commands/${name}`);
    return {
      id: `${name} ${this.isManager}`,
      title: `/${name}`,
      details: [description],
      actions: () => [this.isManager && button('command-remove', t('integrations.remove'), remove)],
    };
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} [body]
   */
  async request(method, path, body) {
    await this.app.api.call(method, path, body).catch((error) => this.app.toast(error));
    this.reload();
  }

  /** Creates a token, and shows the settings that point Slack's libraries at this team. */
  async connectSlackBot() {
    const { app } = this;
    if (this.isConnecting) return;
    this.isConnecting = true;
    try {
      const { token } = await app.api.post('/v1/tokens', {
        label: t('slack.token'),
        scope: 'write',
        bot: this.bot.name,
      });
      // Some libraries accept only Slack's prefixes, and no underscore.
      const hex = [...new TextEncoder().encode(token)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
      const value = `SLACK_API_URL=${teamOrigin(app)}/slack/api/\nSLACK_BOT_TOKEN=xoxb-${hex}\nSLACK_APP_TOKEN=xapp-${hex}`;
      showSecrets(
        t('slack.connect'),
        [{ label: t('slack.settings'), value }],
        h('p', { class: 'notice warning' }, t('slack.warning')),
      );
    } catch (error) {
      app.toast(error);
    }
    this.isConnecting = false;
    this.reload();
  }

  async toggleSuspended() {
    const { name, suspended } = this.bot;
    const question = { title: t('team.suspend.ask', { name }), text: t('bot.suspend.text'), act: t('team.suspend') };
    if (suspended || (await confirm(question)))
      await this.request('PATCH', `/v1/admin/users/${name}`, { suspended: !suspended });
  }

  async delete() {
    const { name } = this.bot;
    const question = {
      title: t('bot.delete.ask', { name }),
      text: t('bot.delete.text'),
      act: t('integrations.delete'),
    };
    if (refuseDuringHold(this.app, question.title)) return;
    if (await confirm(question)) await this.request('DELETE', `/v1/bots/${name}`);
  }

  async openTransferForm() {
    const { app, bot } = this;
    const { items } = await loadPages(app, '/v1/users', USER_PAGES_MAX);
    const admins = items.filter(
      ({ name, role, suspended, deleted }) => isAdmin(role) && !suspended && !deleted && name !== bot.manager,
    );
    if (admins.length === 0) return app.toast(t('bot.transfer.nobody'));
    const options = admins.map(({ name, display_name: shown }) => [
      name,
      shown ? `${visible(shown)} (@${name})` : `@${name}`,
    ]);
    const fields = [field(t('bot.transfer.to'), select('manager', options), t('bot.transfer.text'))];
    openForm(
      { title: t('bot.transfer.title', { name: bot.name }), action: t('bot.transfer') },
      fields,
      async ({ manager }) => {
        const { stopped_hooks: n } = await app.api.call('PATCH', `/v1/bots/${bot.name}`, { manager });
        this.reload();
        if (n > 0) return () => inform(t('bot.transfer.title', { name: bot.name }), t('bot.stopped_hooks', { n }));
      },
    );
  }

  openWebhookForm() {
    const trigger = select(
      'on',
      ['mention', 'word', 'all'].map((on) => [on, t(`webhook.on.${on}`)]),
    );
    const [url, wordInput] = [input('url', { type: 'url' }), input('word')];
    const wordField = field(t('webhook.word'), wordInput);
    const showWord = () => {
      wordInput.disabled = trigger.value !== 'word';
      show(wordField, !wordInput.disabled);
    };
    trigger.addEventListener('change', showWord);
    const write = (/** @type {unknown} */ on) => ((trigger.value = String(on)), showWord());
    const form = {
      title: t('webhook.title'),
      action: t('integrations.save'),
      content: [field(t('webhook.url'), url, t('webhook.url.text')), field(t('webhook.trigger'), trigger), wordField],
      fields: { on: { read: () => trigger.value, write }, word: textField(wordInput) },
      current: () => {
        const on = this.bot.webhook?.on ?? 'mention';
        return on.startsWith(WORD_PREFIX) ? { on: 'word', word: on.slice(WORD_PREFIX.length) } : { on, word: '' };
      },
    };
    // A webhook is replaced as a whole, and no node reveals its URL.
    openLiveForm(this.app, form, async () => {
      const { secret } = await this.app.api.call('PUT', `/v1/bots/${this.bot.name}/webhook`, {
        url: url.value.trim(),
        on: trigger.value === 'word' ? WORD_PREFIX + wordInput.value.trim() : trigger.value,
      });
      this.reload();
      return [{ label: t('webhook.secret'), value: secret }];
    });
  }

  openCommandForm() {
    const fields = [
      field(
        t('command.name'),
        input('name', { placeholder: '/deploy', pattern: '/?[A-Za-z0-9][A-Za-z0-9._\\-]*' }),
        t('command.name.text'),
      ),
      field(t('command.url'), input('url', { type: 'url', required: false }), t('command.url.text')),
      field(t('command.description'), input('description', { required: false, maxlength: 128 })),
    ];
    openForm(
      { title: t('command.add'), action: t('integrations.save') },
      fields,
      async ({ name, url, description }) => {
        const path = `/v1/commands/${name.replace(/^\//, '').toLowerCase()}`;
        const { secret, token } = await this.app.api.call('PUT', path, {
          bot: this.bot.name,
          url: url || undefined,
          description,
        });
        this.reload();
        return url
          ? [
              { label: t('webhook.secret'), value: secret },
              { label: t('command.token'), value: token },
            ]
          : undefined;
      },
    );
  }
}

/** @param {string} title */
function listSection(title) {
  const list = h('ul', { class: 'integration-rows' });
  return { list, section: h('div', { class: 'bot-section' }, h('h4', {}, title), list) };
}

/** @param {Result | undefined} result */
function describeResult(result) {
  if (!result) return t('webhook.unused');
  const at = time(result.time);
  if (result.ok) return t('webhook.delivered', { time: at });
  const why = result.status
    ? t('webhook.status', { status: result.status })
    : (maybe(`webhook.error.${result.error}`) ?? result.error);
  return t('webhook.failed', { time: at, why });
}

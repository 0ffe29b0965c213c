// The admins' Integrations page: incoming webhooks and bots.

import { h, reconcile } from '../dom.js';
import { loadPages } from '../connection/pagination.js';
import { t } from '../words.js';
import { BotPanel } from './bot_panel.js';
import { confirm } from '../view/dialogs.js';
import { button, field, input, openForm, select, showRows } from '../ui/forms.js';
import { LABEL_CHARS_MAX, lastUsed, loadTokens } from './tokens.js';

/** @typedef {import('./bot_panel.js').Bot} Bot */
/** @typedef {{id: string, label: string, bot: string, channel?: string, active: boolean, last_used?: string}} Hook */

/** No frame reports a delivery's result, so the page polls while it is visible. */
const REFRESH_MS = 10_000;
const PAGES_MAX = 100;

export class Integrations {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Bot[]} */
    this.bots = [];
    /** Counts loads. Only the latest is shown. */
    this.version = 0;
    this.membersVersion = -1;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    /** @type {WeakMap<HTMLElement, BotPanel>} */
    this.panels = new WeakMap();
    this.hookList = h('ul', { class: 'integration-rows' });
    this.botList = h('ul', { class: 'cards' });
    const createHook = button('hook-create', t('hook.create'), () => this.openHookForm());
    const createBot = button('bot-create', t('bot.create'), () => this.openBotForm());
    this.element = h(
      'div',
      { class: 'stack', 'data-testid': 'integrations' },
      h(
        'div',
        { class: 'panel' },
        h('h2', {}, t('hook.title')),
        h('p', { class: 'muted' }, t('hook.title.text')),
        this.hookList,
        createHook,
      ),
      h(
        'div',
        { class: 'panel' },
        h('h2', {}, t('bot.title')),
        h('p', { class: 'muted' }, t('bot.title.text')),
        this.botList,
        createBot,
      ),
    );
  }

  /** Clears the page: the user has signed out. */
  forget() {
    clearTimeout(this.timer);
    this.version += 1;
    this.draw([], [], [], []);
  }

  update() {
    if (this.membersVersion !== this.app.members_version) this.load();
  }

  async load(isPoll = false) {
    const { app } = this;
    const version = (this.version += 1);
    this.membersVersion = app.members_version;
    clearTimeout(this.timer);
    try {
      const [hooks, bots, tokens, commands] = await Promise.all([
        loadPages(app, '/v1/hooks', PAGES_MAX),
        app.get('/v1/bots'),
        loadTokens(app),
        app.get('/v1/commands'),
      ]);
      if (version === this.version) this.draw(hooks.items, bots.items, tokens, commands.items);
      app.tell();
    } catch (error) {
      if (version === this.version && !isPoll) app.toast(error);
    }
    if (version === this.version)
      this.timer = setTimeout(() => this.element.offsetParent !== null && this.load(true), REFRESH_MS);
  }

  /**
   * @param {Hook[]} hooks
   * @param {Bot[]} bots
   * @param {import('./tokens.js').Token[]} tokens
   * @param {import('../commands/slash_commands.js').Command[]} commands
   */
  draw(hooks, bots, tokens, commands) {
    this.bots = bots.sort((one, other) => one.name.localeCompare(other.name));
    showRows(
      this.hookList,
      'hook',
      hooks.map((hook) => this.hookRow(hook)),
    );
    const make = (/** @type {Bot} */ bot) => {
      const panel = new BotPanel(this.app, bot, () => this.load());
      this.panels.set(panel.element, panel);
      return panel.element;
    };
    reconcile(
      this.botList,
      bots,
      (bot) => bot.name,
      make,
      (element, bot) => {
        const isOwn = (/** @type {{bot?: string}} */ item) => item.bot === bot.name;
        this.panels.get(element)?.update(bot, tokens.filter(isOwn), commands.filter(isOwn));
      },
    );
  }

  /**
   * @param {Hook} hook
   * @returns {import('../ui/forms.js').Row}
   */
  hookRow(hook) {
    const { id, label, bot, channel, active } = hook;
    const revoke = async () => {
      if (
        !(await confirm({
          title: t('token.revoke.ask', { label }),
          text: t('hook.revoke.text'),
          act: t('invite.revoke'),
        }))
      )
        return;
      await this.app.api.call('DELETE', `/v1/hooks/${id}`).catch((error) => this.app.toast(error));
      this.load();
    };
    const details = [
      channel ? `#${channel}` : t('hook.hidden'),
      `@${bot}`,
      !active && t('hook.inactive'),
      lastUsed(hook),
    ];
    return { id, title: label, details, actions: () => [button('hook-revoke', t('invite.revoke'), revoke)] };
  }

  openHookForm() {
    const { app } = this;
    const channels = [...app.channels]
      .filter(([, channel]) => !channel.archived && !channel.people)
      .map(([label]) => label);
    const own = this.bots.filter(({ manager, suspended }) => manager === app.store.me?.name && !suspended);
    const fields = [
      field(t('token.label'), input('label', { maxlength: LABEL_CHARS_MAX })),
      field(t('hook.channel'), input('channel', { list: 'hook-channels', placeholder: '#alerts' })),
      h('datalist', { id: 'hook-channels' }, ...channels.sort().map((value) => h('option', { value }))),
      field(t('hook.bot'), select('bot', [['', t('hook.bot.new')], ...own.map(({ name }) => [name, `@${name}`])])),
    ];
    openForm({ title: t('hook.create'), action: t('integrations.create') }, fields, async ({ label, channel, bot }) => {
      const { url } = await app.api.post('/v1/hooks', { label, channel, bot: bot || undefined });
      this.load();
      return [{ label: t('hook.url'), value: url }];
    });
  }

  openBotForm() {
    const fields = [
      field(t('bot.name'), input('name')),
      field(t('bot.display_name'), input('shown', { required: false, maxlength: LABEL_CHARS_MAX })),
    ];
    openForm({ title: t('bot.create'), action: t('integrations.create') }, fields, async ({ name, shown }) => {
      await this.app.api.post('/v1/bots', {
        name: name.replace(/^@/, '').toLowerCase(),
        display_name: shown || undefined,
      });
      this.load();
    });
  }
}

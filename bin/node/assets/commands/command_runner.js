// Runs the slash commands typed in a composer, and shows their private replies above it.

import { h, set } from '../dom.js';
import { SlashCommands, parseInvocation } from './slash_commands.js';
import { visible } from '../text.js';
import { reason, t } from '../words.js';
import { builtInCommands } from './built_in_commands.js';
import { messageBody } from '../integrations/cards.js';
import { privateReply } from './private_reply.js';

/** @typedef {import('./slash_commands.js').Invocation} Invocation */

/** A request that fails with one of these may still have reached the receiver. 0 means no response. */
const UNCERTAIN_STATUSES = [0, 500, 502, 503, 504];

export class CommandRunner {
  /**
   * @param {import('../app.js').App} app
   * @param {import('../view/composer.js').Composer} composer
   */
  constructor(app, composer) {
    this.app = app;
    this.composer = composer;
    this.commands = new SlashCommands(app);
    /** The drafts whose command is in flight. @type {Set<string>} */
    this.running = new Set();
    /** The latest reply or error for each draft. It is lost on reload. @type {Map<string, HTMLElement>} */
    this.notes = new Map();
    this.element = h('div', { role: 'status' });
  }

  /** Shows the state of the composer's current draft. */
  update() {
    const { draft, input, label } = this.composer;
    // Many bots acknowledge a command without a text, and reply with a message of their own.
    const after = Number(this.notes.get(draft)?.dataset.after);
    const last = /** @type {any} */ (this.app.store.conversations.get(label ?? '')?.last);
    const hasPosted = last?.bot && last.seq > Number(this.notes.get(draft)?.dataset.lastSeq);
    if (after >= 0 && (hasPosted || this.app.presence.ephemeral.in(label).some(({ number }) => number > after)))
      this.notes.delete(draft);
    const note = this.notes.get(draft) ?? null;
    if (this.element.firstChild !== note) this.element.replaceChildren(...(note ? [note] : []));
    set(input, 'readonly', this.running.has(draft));
  }

  /** Clears all replies: the user has signed out. */
  forget() {
    this.commands.known = null;
    this.running.clear();
    this.notes.clear();
    this.update();
  }

  /**
   * Takes over a submitted text that has the form of a command. The text stays in the composer until the command
   * has succeeded. If there is no such command, the user can choose `sendAsText`.
   * @param {string} text
   * @param {() => void} sendAsText
   * @returns {boolean} whether the text was taken over
   */
  intercept(text, sendAsText) {
    const { draft, label } = this.composer;
    if (this.running.has(draft)) return true;
    const invocation = parseInvocation(text);
    if (invocation === null || label === null) return false;
    const { session } = this.app.api;
    this.running.add(draft);
    this.notes.delete(draft);
    this.update();
    this.execute(label, invocation).then((outcome) => {
      if (session !== this.app.api.session) return;
      this.running.delete(draft);
      const note = outcome ? outcome.note : this.unknownNote(invocation.name, sendAsText);
      if (note) this.notes.set(draft, note);
      if (outcome?.hasRun) this.clearDraft(draft, text);
      this.update();
      this.app.tell();
    });
    return true;
  }

  /**
   * @param {string} to
   * @param {Invocation} invocation
   * @returns {Promise<{hasRun: boolean, note: HTMLElement | null} | null>} null if there is no such command
   */
  async execute(to, invocation) {
    const { name } = invocation;
    const { draft } = this.composer;
    const thread = this.composer.element.closest('.conversation') ? undefined : this.app.route.thread;
    let isSent = false;
    try {
      if (!(await this.commands.exists(name))) {
        const run = builtInCommands(this.app).get(name);
        // The composer may show another conversation by now, with other attachments.
        return run
          ? {
              hasRun:
                draft === this.composer.draft && (await run(this.app, to, invocation.text, this.composer)) !== false,
              note: null,
            }
          : null;
      }
      isSent = true;
      const { received } = this.app.presence.ephemeral;
      const { last_seq } = this.app.store.conversation(to);
      const reply = await this.commands.run(to, invocation);
      if (reply.id)
        this.app.presence.ephemeral.receive(
          /** @type {any} */ ({
            ...reply,
            type: 'ephemeral',
            conversation: to,
            thread,
            bot: this.commands.matching(name).find((it) => it.name === name)?.bot,
          }),
          undefined,
        );
      if (reply.posted || reply.id) return { hasRun: true, note: null };
      const context = { app: this.app, me: this.app.store.me?.name ?? '' };
      const body = reply.text
        ? messageBody({ ...reply, id: this.app.ids.next() }, context)
        : h('p', {}, t('command.done', { name }));
      const note = this.note(name, body);
      set(note, 'data-after', !reply.text && received);
      set(note, 'data-last-seq', last_seq);
      return { hasRun: true, note };
    } catch (/** @type {any} */ error) {
      const why = error.code === 'command_usage' ? t(`builtin.${name}`) : reason(error);
      const key =
        isSent && (UNCERTAIN_STATUSES.includes(error.status) || error.code === 'bot_silent')
          ? 'command.uncertain'
          : 'command.failed';
      const body = h(
        'p',
        { class: 'error', 'data-testid': 'command-error', 'data-code': error.code },
        t(key, { name, why }),
      );
      return { hasRun: false, note: this.note(name, body) };
    }
  }

  /**
   * @param {string} name
   * @param {() => void} sendAsText
   */
  unknownNote(name, sendAsText) {
    const send = h(
      'button',
      { type: 'button', 'data-testid': 'send-as-text', onclick: sendAsText },
      t('command.unknown.act'),
    );
    return this.note(name, h('p', { class: 'unknown-command' }, t('command.unknown', { name: visible(name) }), send));
  }

  /** The offer to send an unknown command applies only to the text that it was made for. */
  textChanged() {
    const { draft } = this.composer;
    if (this.notes.get(draft)?.querySelector('.unknown-command')) this.notes.delete(draft);
  }

  /**
   * @param {string} draft
   * @param {string} text
   */
  isShown(draft, text) {
    const { composer } = this;
    return (
      composer.label !== null && composer.draft === draft && composer.editing === null && composer.input.value === text
    );
  }

  /**
   * The user may have opened another conversation while the command ran.
   * @param {string} draft
   * @param {string} text
   */
  clearDraft(draft, text) {
    if (this.isShown(draft, text)) {
      this.composer.input.value = '';
      this.composer.changed();
    } else if (this.app.drafts.get(draft) === text) {
      this.app.drafts.delete(draft);
    }
  }

  /**
   * @param {string} name
   * @param {HTMLElement} body
   * @returns {HTMLElement}
   */
  note(name, body) {
    const bot = this.commands.known?.find((command) => command.name === name)?.bot;
    const dismiss = () => {
      this.notes.delete(this.composer.draft);
      this.update();
      this.composer.focus();
    };
    return privateReply(this.app, bot, body, dismiss);
  }
}

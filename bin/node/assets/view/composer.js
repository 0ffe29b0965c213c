// Where one writes. Enter sends, Shift+Enter begins a line, and in code and on a touch screen Enter does, too; a draft
// stays with its conversation.

import { isPassing } from '../api.js';
import { h, icon, iconButton, say, set, show } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { inLine } from '../formatting/rich.js';
import { confirmBroadcast } from '../composer/broadcast.js';
import { CommandRunner } from '../commands/command_runner.js';
import { DraftPreview } from '../composer/draft_preview.js';
import { continueList, pasteFormatted } from '../composer/editing.js';
import { isInCode } from './field.js';
import { Hints } from './hints.js';
import { LongPaste } from '../attachments/long_paste.js';
import { confirmPollEdit } from '../polls/poll_view.js';
import { showTyping } from '../people/presence_view.js';
import { sendLater } from '../scheduled/schedule_dialog.js';
import { Tools } from './tools.js';
import { isTouchScreen } from '../ui/touch.js';
import { Tray } from './tray.js';

/** A message's text, in bytes of UTF-8. */
const TEXT_BYTES_MAX = 16 << 10;
const HEIGHT_MAX_PX = 220;
/** Does a field grow with its text by itself? To measure it takes a layout for every letter. */
const GROWS = globalThis.CSS?.supports('field-sizing', 'content') ?? false;
const encoder = new TextEncoder();
/** The drafts whose `|saving` edit is on its way to a node. @type {Set<string>} */
const saving = new Set();

export class Composer {
  /**
   * @param {import('../app.js').App} app
   * @param {{send: (message: {text: string, reply_to?: string, uploads: any[]}) => boolean, last: () => any, up: () => boolean, place?: () => {reply_to?: string, thread_only?: boolean}}} on `send` returns whether it was queued
   */
  constructor(app, on) {
    this.app = app;
    this.on = on;
    /** @type {string | null} */
    this.label = null;
    /** What its draft is kept under. */
    this.draft = '';
    /** The seq of the thread's root, in a thread. @type {number | undefined} */
    this.thread = undefined;
    /** The message being edited. @type {{id: string, has_files: boolean} | null} */
    this.editing = null;
    /** The id of the message being answered. @type {string | null} */
    this.answering = null;
    this.input = h('textarea', {
      'data-testid': 'composer',
      rows: '1',
      dir: 'auto',
      enterkeyhint: 'enter',
      onkeydown: (event) => this.key(event),
      oninput: () => this.typed(),
      onbeforeinput: (event) => continueList(this.input, event),
      onpaste: (event) => this.paste(event),
    });
    this.tray = new Tray(app, () => this.enable());
    this.longPaste = new LongPaste(this);
    this.runner = new CommandRunner(app, this);
    this.hints = new Hints(app, this.input, () => this.label ?? '', this.runner);
    this.tools = new Tools(this.input);
    this.preview = new DraftPreview(app, this.input);
    this.tools.element.querySelector('.rule').before(this.preview.button);
    /** Whether its height fits its text. It cannot be measured while it is hidden. */
    this.is_fitted = GROWS;
    this.button = h('button', { type: 'submit', class: 'send', 'data-testid': 'send', 'aria-label': t('write.send'), title: t('write.send') }, icon('send'));
    this.later = iconButton('clock', t('scheduled.new.message'), { class: 'icon-button send-later', 'data-testid': 'send-later', onclick: () => sendLater(this) });
    // The text keeps the focus, so that a phone's keyboard stays open and nothing moves.
    for (const button of [this.button, this.tray.button]) button.addEventListener('mousedown', (event) => event.preventDefault());
    this.count = h('small', { class: 'count', role: 'status' });
    this.bar = h(
      'div',
      { class: 'editing-bar', 'data-testid': 'editing' },
      h('span', {}, t('write.editing')),
      iconButton('close', t('write.cancel'), { 'data-testid': 'cancel-edit', onclick: () => this.stopEditing() }),
    );
    this.answered = h('span', { dir: 'auto' });
    this.reply = h(
      'div',
      { class: 'reply-bar', 'data-testid': 'replying', hidden: true },
      icon('reply', 16),
      this.answered,
      iconButton('close', t('write.noreply'), { 'data-testid': 'cancel-reply', onclick: () => this.answer(null) }),
    );
    const box = h('div', { class: 'composer-box' }, this.tray.element, this.input, h('div', { class: 'composer-row' }, this.tray.button, this.tools.element, this.later, this.button));
    this.typing = h('p', { class: 'typing', 'data-testid': 'typing' });
    this.element = h(
      'form',
      { class: 'composer', onsubmit: (event) => this.submit(event) },
      this.typing,
      this.runner.element,
      this.bar,
      this.reply,
      this.hints.element,
      this.longPaste.element,
      this.preview.element,
      this.count,
      box,
    );
  }

  /** @param {string} label @param {number} [thread] the place of what began it */
  use(label, thread) {
    const draft = thread === undefined ? label : `${label}/${thread}`;
    if (this.label !== null && this.draft === draft) return;
    this.label = label;
    this.draft = draft;
    this.thread = thread;
    this.tray.use(draft);
    this.restore();
  }

  /** Shows the stored draft, with its pending reply or edit. */
  restore() {
    const { drafts } = this.app;
    // An edit that was never saved is offered again.
    const unsaved = saving.has(this.draft) || drafts.has(`${this.draft}|edit`) ? undefined : drafts.get(`${this.draft}|saving`);
    if (unsaved) drafts.delete(`${this.draft}|saving`);
    this.fill(unsaved);
  }

  /** Another tab has changed these drafts. @param {string[]} keys */
  follow(keys) {
    if (this.label !== null && ['', '|edit', '|reply'].some((suffix) => keys.includes(this.draft + suffix))) this.fill();
  }

  /** @param {string} [unsaved] an edit to show in place of the stored one */
  fill(unsaved) {
    const { drafts } = this.app;
    const edit = JSON.parse(unsaved ?? drafts.get(`${this.draft}|edit`) ?? 'null');
    this.editing = edit && { id: edit.id, has_files: edit.has_files };
    this.answering = drafts.get(`${this.draft}|reply`) ?? null;
    this.input.value = edit?.text ?? drafts.get(this.draft) ?? '';
    this.changed();
  }

  /** Shows what may have changed elsewhere: names, the answered message, and who is typing. */
  update() {
    const { app, label, thread } = this;
    if (label === null) return;
    const to = t(thread === undefined ? 'write.to' : 'write.thread', { name: visible(app.placeName(label)) });
    set(this.input, 'aria-label', to);
    set(this.input, 'placeholder', to);
    this.runner.update();
    this.preview.update();
    if (!this.is_fitted) this.fit();
    showTyping(this.typing, app, app.presence.typistsIn(label, thread));
    // A draft may have followed a rename since the composer was opened.
    if (this.editing === null && this.input.value === '' && (app.drafts.has(this.draft) || app.drafts.has(`${this.draft}|edit`))) this.restore();
    // Saving an edit needs the message's votes, also when its page is not loaded.
    if (this.editing) app.talk.original(label, this.editing.id);
    const original = this.answering === null ? undefined : app.talk.original(label, this.answering);
    if (original === null || original?.deleted) this.answering = null;
    else say(this.answered, original ? t('write.reply', { name: visible(app.people.called(original.author)), text: visible(inLine(original)) }) : '\u2026');
    show(this.reply, this.answering !== null && this.editing === null);
  }

  /** The conversation's drafts were discarded. @param {string} label */
  discard(label) {
    if (this.label === label) this.restore();
  }

  /** @param {string} old @param {string} label */
  rename(old, label) {
    if (this.label !== old) return;
    this.label = label;
    this.draft = label + this.draft.slice(old.length);
    this.tray.use(this.draft);
  }

  /** Where there is a keyboard, whoever opens a conversation can write at once. */
  focus() {
    if (matchMedia('(hover: hover)').matches) this.input.focus({ preventScroll: true });
  }

  keep() {
    const { app, label, draft, editing } = this;
    if (label === null) return;
    if (!editing) app.drafts.set(draft, this.input.value);
    app.drafts.set(`${draft}|edit`, editing ? JSON.stringify({ ...editing, text: this.input.value }) : '');
    if (!editing) app.drafts.set(`${draft}|reply`, this.answering ?? '');
    const id = app.store.conversations.get(label)?.id;
    if (!app.drafts.labels().has(label)) app.drafts.delete(`${label}|id`);
    else if (id) app.drafts.set(`${label}|id`, id);
  }

  /** The conversation is no longer shown. */
  leave() {
    this.label = null;
  }

  /** Moves a failed message back into the box, after any text that is there. */
  takeBack(item) {
    this.stopEditing();
    this.input.value = [this.input.value, item.text].filter(Boolean).join('\n\n');
    this.answer(item.reply_to ? { id: item.reply_to } : null);
    this.app.drafts.hurry();
    this.app.outbox.discard(item, this.draft);
  }

  /** Clears the composer: the user has signed out. */
  forget() {
    this.label = null;
    this.editing = null;
    this.answering = null;
    this.tray.use('');
    this.runner.forget();
    this.input.value = '';
    this.preview.update();
    for (const bar of [this.bar, this.reply]) show(bar, false);
  }

  /** @param {any} message */
  startEditing(message) {
    this.keep();
    this.editing = { id: message.id, has_files: message.files?.length > 0 };
    const unconfirmed = JSON.parse(this.app.drafts.get(`${this.draft}|saving`) ?? 'null');
    this.input.value = unconfirmed?.id === message.id ? unconfirmed.text : message.text;
    this.changed();
    this.input.focus();
    this.app.tell();
  }

  /** @param {any} message */
  startReply(message) {
    if (this.editing) this.stopEditing();
    this.answer(message);
  }

  /** The next message answers this one, or none. */
  answer(message) {
    this.answering = message?.id ?? null;
    this.changed();
    this.input.focus();
  }

  stopEditing() {
    if (!this.editing) return;
    this.app.drafts.delete(`${this.draft}|edit`);
    this.restore();
    this.input.focus();
    this.app.tell();
  }

  typed() {
    this.hints.typed();
    if (this.label !== null && this.editing === null && this.input.value !== '') this.app.presence.typing(this.label, this.thread);
    this.changed();
  }

  /** There is something to send, and not too much of it. */
  enable() {
    const has_files = this.editing ? this.editing.has_files : this.tray.uploads.length > 0;
    const is_empty = this.input.value.trim() === '' && !has_files;
    const is_stuck = this.editing === null && this.tray.uploads.some(({ state, error }) => state === 'failed' && !isPassing(error));
    this.button.disabled = is_empty || is_stuck || this.count.classList.contains('error');
    this.later.disabled = this.button.disabled || this.editing !== null;
  }

  changed() {
    this.keep();
    this.runner.textChanged();
    this.longPaste.update();
    show(this.bar, this.editing !== null);
    // The attachments belong to the draft under the edit.
    show(this.tray.element, this.editing === null);
    this.is_fitted = GROWS;
    this.update();
    const bytes = encoder.encode(this.input.value).length;
    const is_long = bytes > TEXT_BYTES_MAX;
    say(this.count, bytes > TEXT_BYTES_MAX * 0.9 ? t('write.bytes', { n: bytes, max: TEXT_BYTES_MAX }) : '');
    this.count.classList.toggle('error', is_long);
    this.enable();
  }

  /** Sets the field's height to that of its text, in a browser that does not do so itself. */
  fit() {
    const { input } = this;
    const box = input.parentElement;
    if (input.offsetParent === null) return;
    // If the box shrank while the text is measured, the messages above it would scroll.
    box.style.minHeight = `${box.offsetHeight}px`;
    input.style.height = 'auto';
    input.style.height = `${Math.min(input.scrollHeight, HEIGHT_MAX_PX)}px`;
    box.style.minHeight = '';
    this.is_fitted = true;
  }

  /** @param {ClipboardEvent} event */
  paste(event) {
    if (this.tray.paste(event)) return;
    const formatted = pasteFormatted(this.input, event);
    if (this.editing !== null) return;
    this.longPaste.pasted(formatted ?? event.clipboardData?.getData('text/plain') ?? '');
    if (formatted !== null) this.longPaste.update();
  }

  key(event) {
    // An Enter that ends a composition; Safari tells it by the code alone.
    if (event.isComposing || event.keyCode === 229) return;
    if (this.hints.key(event) || this.tools.key(event)) return;
    if (event.key === 'Enter' && !event.shiftKey && (event.ctrlKey || event.metaKey || !(isInCode(this.input) || isTouchScreen()))) {
      event.preventDefault();
      this.element.requestSubmit();
    } else if (event.key === 'Escape' && this.editing) {
      event.preventDefault();
      this.stopEditing();
    } else if (event.key === 'Escape' && this.answering) {
      event.preventDefault();
      this.answer(null);
    } else if (event.key === 'Tab' && event.shiftKey) {
      if (this.on.up()) event.preventDefault();
    } else if (event.key === 'ArrowUp' && this.input.value === '' && !this.editing) {
      const last = this.on.last();
      if (!last) return;
      event.preventDefault();
      this.startEditing(last);
    }
  }

  /** An edit that fails returns to its composer, so that the text is not lost. */
  save(editing, text) {
    const { app, draft } = this;
    saving.add(draft);
    app.drafts.set(`${draft}|saving`, JSON.stringify({ ...editing, text }));
    const saved = () => app.drafts.delete(`${draft}|saving`);
    app.edit(editing.id, text).then(saved, (error) => app.toast(error)).then((is_saved) => {
      saving.delete(draft);
      if (!is_saved && this.label !== null && this.draft === draft && this.editing === null) this.restore();
      app.tell();
    });
  }

  submit(event) {
    event?.preventDefault();
    if (this.button.disabled) return;
    if (this.editing === null && this.runner.intercept(this.input.value, () => this.sendText())) this.hints.close();
    else this.sendText();
  }

  /** Sends the text as a message, or saves the edit. */
  sendText(is_confirmed = false) {
    const text = this.input.value;
    const { editing, draft } = this;
    if (editing && (this.app.snapshots.shown || !navigator.onLine)) return this.app.toast(t('snapshot.offline'));
    const asked = !is_confirmed && (editing ? confirmPollEdit(this.app.talk.original(this.label ?? '', editing.id), text) : confirmBroadcast(this, text));
    if (asked) return void asked.then((is_sure) => is_sure && (editing ? this.editing?.id === editing.id && this.input.value === text : this.runner.isShown(draft, text)) && this.sendText(true));
    this.preview.sent();
    if (editing) {
      this.save(editing, text);
      this.stopEditing();
    } else if (this.on.send({ text, reply_to: this.answering ?? undefined, uploads: this.tray.uploads })) {
      this.input.value = '';
      this.answering = null;
    }
    this.hints.close();
    this.changed();
    this.app.drafts.hurry();
    this.app.tell();
  }
}

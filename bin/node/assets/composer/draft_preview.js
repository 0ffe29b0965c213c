// Shows a draft as a node will render it, and explains once that Slack's `*bold*` is written differently here.

import { h, iconButton, set, show } from '../dom.js';
import { wellFormed } from '../text.js';
import { reason, t } from '../words.js';
import { messageText } from '../formatting/rich_view.js';

const DEBOUNCE_MS = 200;
/** The preference that is set once the user has seen the hint. */
const HINT_SEEN = 'hint:emphasis';
const SLACK_EMPHASIS = /(?:^|\s)([*~])[^\s*~](?:[^\n*~]*[^\s*~])?\1(?![\w*~])/;

export class DraftPreview {
  /** @param {import('../app.js').App} app @param {HTMLTextAreaElement} input */
  constructor(app, input) {
    this.app = app;
    this.input = input;
    this.isOn = false;
    /** The text that is shown, or is being requested. */
    this.text = '';
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    const keepFocus = (/** @type {Event} */ event) => event.preventDefault();
    this.button = iconButton('eye', t('write.preview'), {
      'data-testid': 'write-preview',
      'aria-pressed': 'false',
      onmousedown: keepFocus,
      onclick: () => this.toggle(),
    });
    this.body = h('div', {
      class: 'draft-preview',
      'data-testid': 'draft-preview',
      role: 'group',
      'aria-label': t('write.preview'),
      tabindex: '0',
      hidden: true,
    });
    const dismiss = iconButton('close', t('close'), { onmousedown: keepFocus, onclick: () => this.sent() });
    this.hint = h(
      'div',
      { class: 'reply-bar emphasis-hint', 'data-testid': 'emphasis-hint', role: 'status', hidden: true },
      h('span', {}, t('write.emphasis')),
      dismiss,
    );
    this.element = h('div', {}, this.hint, this.body);
  }

  toggle() {
    this.isOn = !this.isOn;
    set(this.button, 'aria-pressed', String(this.isOn));
    this.update();
  }

  update() {
    const {
      app,
      input: { value },
    } = this;
    show(
      this.hint,
      app.kept.is_there && !app.kept.items.has(HINT_SEEN) && SLACK_EMPHASIS.test(value) && !value.includes('`'),
    );
    const text = this.isOn && value.trim() !== '' ? value : '';
    if (text === this.text) return;
    this.text = text;
    clearTimeout(this.timer);
    if (text === '') this.draw(null);
    else this.timer = setTimeout(() => this.load(text), DEBOUNCE_MS);
  }

  /** The hint has served its purpose if it is shown now. */
  sent() {
    if (!this.hint.hidden) this.app.kept.set(HINT_SEEN, '1');
  }

  /** @param {string} text */
  async load(text) {
    const { app } = this;
    const content = await app.api.call('POST', '/v1/preview', { text: wellFormed(text) }, { patience_ms: 0 }).then(
      ({ rich, groups }) => messageText({ text, rich }, { app, me: app.store.me?.name ?? '', groups }),
      (error) => h('p', { class: 'muted' }, reason(error)),
    );
    if (text === this.text) this.draw(content);
  }

  /** @param {HTMLElement | null} content */
  draw(content) {
    this.body.replaceChildren(content ?? '');
    show(this.body, content !== null);
  }
}

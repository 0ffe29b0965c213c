// The team settings' view of the mail relay: its queue, its last error, and a test mail.

import { ApiError } from '../api.js';
import { h, say, set, show } from '../dom.js';
import { visible } from '../text.js';
import { native, reason, sentence, t } from '../words.js';
import { addressInput } from './email_view.js';

/** The node connects to the relay while the request waits. */
const TEST_TIMEOUT_MS = 45_000;

export class RelayPanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.status = h('p', { class: 'muted', 'data-testid': 'relay-status' });
    this.address = addressInput({ 'aria-label': t('email.address'), placeholder: t('email.address') });
    this.button = h('button', { type: 'submit', 'data-testid': 'relay-test' }, t('relay.test'));
    this.done = h('p', { class: 'done', role: 'status', 'data-testid': 'relay-done' });
    this.failed = h('ul', { class: 'problem', 'data-testid': 'relay-failed' });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'relay-error' });
    const onsubmit = (/** @type {Event} */ event) => this.test(event);
    const content = [
      h('b', {}, t('relay.title')),
      this.status,
      this.failed,
      h('div', { class: 'inline-form' }, this.address, this.button),
      this.done,
      this.error,
    ];
    this.element = h('form', { class: 'panel email-panel', hidden: true, onsubmit }, ...content);
  }

  forget() {
    show(this.element, false);
    this.address.value = '';
    this.failed.replaceChildren();
    this.report('', null);
  }

  async load() {
    const status = await this.app.get('/v1/admin/email').catch(() => null);
    show(this.element, status?.configured === true);
    if (!status?.configured) return;
    const { from, waiting, error, failed = [] } = status;
    this.failed.replaceChildren(
      ...failed.map((/** @type {object} */ mail) => h('li', {}, visible(t('problem.unsent', mail)))),
    );
    show(this.failed, failed.length > 0);
    say(
      this.status,
      visible(
        [
          t('relay.from', { from }),
          waiting > 0 && t('relay.waiting', { n: waiting }),
          error && t('relay.error', { error }),
        ]
          .filter(Boolean)
          .join(' \u00b7 '),
      ),
    );
  }

  /** The request is not retried: its status 502 is the relay's response. @param {Event} event */
  async test(event) {
    event.preventDefault();
    const { api, ids, nodes } = this.app;
    const email = this.address.value.trim();
    this.button.disabled = true;
    this.report(t('moment'), null);
    const response = await api.attempt(nodes.current, 'POST', '/v1/admin/email/test', { email }, ids.next(), {
      try_ms: TEST_TIMEOUT_MS,
    });
    this.button.disabled = false;
    if (response instanceof ApiError) this.report('', response);
    else this.report(t('relay.sent', { email: visible(email) }), null);
  }

  /**
   * @param {string} text
   * @param {ApiError | null} error
   */
  report(text, error) {
    say(this.done, text);
    const hint = error?.code === 'email_failed' && native(error.hint) && sentence(error.hint);
    say(this.error, error ? [reason(error), hint].filter(Boolean).join(' ') : '');
    set(this.error, 'data-code', error?.code);
  }
}

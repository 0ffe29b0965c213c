// The account settings' panel that downloads the user's own data.

import { h, say, set, show } from '../dom.js';
import { download } from '../files.js';
import { size } from '../text.js';
import { reason, t } from '../words.js';

/** An export with all its files may take hours on a slow connection. */
const EXPORT_TIMEOUT_MS = 6 * 3_600_000;

export class ExportPanel {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Cancels the running export. @type {AbortController | null} */
    this.running = null;
    this.status = h('p', { class: 'done', role: 'status', 'data-testid': 'export-status' });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'export-error' });
    this.button = h('button', {
      type: 'button',
      'data-testid': 'export',
      onclick: () => (this.running ? this.cancel() : this.start()),
    });
    this.element = h(
      'div',
      { class: 'panel export-panel' },
      h('h2', {}, t('export.title')),
      h('p', { class: 'muted' }, t('export.text')),
      this.status,
      this.error,
      this.button,
    );
  }

  update() {
    show(this.element, this.app.has_session);
    say(this.button, t(this.running ? 'cancel' : 'export.start'));
  }

  /** Also called when the user signs out. */
  cancel() {
    this.running?.abort();
    this.report('');
  }

  async start() {
    const { api } = this.app;
    const running = (this.running = new AbortController());
    this.report(t('export.running'));
    this.update();
    try {
      // The request needs a bearer token, so it cannot be a link. It is not retried: that would start it over.
      const zip = await api.call('GET', '/v1/me/export', undefined, {
        is_file: true,
        try_ms: EXPORT_TIMEOUT_MS,
        patience_ms: 0,
        signal: running.signal,
      });
      download(zip, `holdfast-${api.who?.name}-${new Date().toISOString().slice(0, 10)}.zip`);
      this.report(t('export.done', { size: size(zip.size) }));
    } catch (error) {
      if (!running.signal.aborted) this.fail(/** @type {import('../api.js').ApiError} */ (error));
    }
    this.running = null;
    this.update();
  }

  /** @param {import('../api.js').ApiError} error */
  fail(error) {
    const why = error.code === 'too_fast' ? t('export.one_at_a_time') : reason(error);
    const text = error.status === 0 ? t('export.interrupted') : t('export.refused', { why });
    this.report('', text, error.code);
    // The user may have gone back to a conversation.
    if (this.app.screen === 'main' && this.app.route.view !== 'account') this.app.toast(text);
  }

  /** @param {string} status @param {string} [error] @param {string} [code] */
  report(status, error = '', code = undefined) {
    say(this.status, status);
    say(this.error, error);
    set(this.error, 'data-code', code);
  }
}

// The team page's export for owners. The browser downloads it through a ticket, so the page never holds it.

import { h, say, set } from '../dom.js';
import { saveStream } from '../attachments/downloads.js';
import { hasLevel19 } from '../connection/levels.js';
import { zoneName } from '../time/local_time.js';
import { t } from '../words.js';
import { tellError } from '../view/dialogs.js';
import { field, input } from '../ui/forms.js';

/** Enough for a failover. A running export is reported, and not waited for. */
const PATIENCE_MS = 3_000;

/**
 * Converts the form's values to the request's body. As in a search, a day begins at local midnight.
 * @param {Record<string, string | undefined>} values
 */
export function exportFilter({ from = '', channels = '', after, before, ...boxes }) {
  const names = (/** @type {string} */ typed) => typed.toLowerCase().match(/[^\s,@#][^\s,]*/g) ?? undefined;
  const start = (/** @type {string | undefined} */ day) => (day ? new Date(`${day}T00:00`).toISOString() : undefined);
  return {
    from: names(from),
    channels: names(channels),
    after: start(after),
    before: start(before),
    private: 'private' in boxes,
    include_deleted: 'include_deleted' in boxes,
  };
}

export class TeamExport {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    const optional = (/** @type {string} */ name, /** @type {object} */ attributes) =>
      input(name, { required: false, 'data-testid': `export-${name}`, ...attributes });
    const day = (/** @type {string} */ name) =>
      field(t(`download.${name}`), optional(name, { type: 'date', min: '1970-01-02', max: '9999-12-30' }));
    const box = (/** @type {string} */ name) =>
      h(
        'label',
        { class: 'check' },
        optional(name, { type: 'checkbox' }),
        h('span', {}, h('b', {}, t(`download.${name}`)), h('small', { class: 'muted' }, t(`download.${name}.text`))),
      );
    this.status = h('p', { class: 'done', role: 'status', 'data-testid': 'team-export-status' });
    this.error = h('p', { class: 'error', role: 'alert', 'data-testid': 'team-export-error' });
    this.submit = h(
      'button',
      { type: 'submit', class: 'primary', 'data-testid': 'team-export-start' },
      t('download.start'),
    );
    this.element = h(
      'form',
      { class: 'panel ways team-export', onsubmit: (/** @type {Event} */ event) => this.start(event) },
      h('h2', {}, t('download.title')),
      h('p', { class: 'muted' }, t('download.text')),
      field(t('download.from'), optional('from', {}), t('download.from.text')),
      field(t('download.channels'), optional('channels', {}), t('download.channels.text')),
      h('div', { class: 'two' }, day('after'), day('before')),
      h('p', { class: 'muted' }, t('download.zone', { zone: zoneName() })),
      box('private'),
      box('include_deleted'),
      this.submit,
      this.status,
      this.error,
    );
  }

  get isOffered() {
    return this.app.team.role === 'owner' && hasLevel19(this.app);
  }

  load() {
    say(this.status, '');
    tellError(this.error, null);
  }

  update() {}

  forget() {
    this.element.reset();
    this.load();
  }

  /** @param {Event} event */
  async start(event) {
    event.preventDefault();
    const { api } = this.app;
    this.load();
    set(this.submit, 'disabled', true);
    try {
      const filter = exportFilter(/** @type {any} */ (Object.fromEntries(new FormData(this.element))));
      const { url } = await api.call('POST', '/v1/admin/export/ticket', filter, { patience_ms: PATIENCE_MS });
      saveStream(new URL(api.nodes.current + url, location.href).href, '');
      say(this.status, t('download.started'));
    } catch (/** @type {any} */ error) {
      tellError(this.error, error);
      if (['too_fast', 'busy'].includes(error.code)) say(this.error, t('download.running'));
      if (error.code === 'no_seal_key') say(this.error, t('download.no_seal_key'));
    }
    set(this.submit, 'disabled', false);
  }
}

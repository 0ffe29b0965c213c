// The user's scheduled messages and reminders. One that is no longer pending is an alert, which Activity shows.

import { isPassing } from '../api.js';
import { followedByEvents } from '../connection/known_index.js';
import { fullTime, zoneName } from '../time/local_time.js';
import { withNotes } from '../notifications/not_notified.js';
import { visible, wellFormed } from '../text.js';
import { t } from '../words.js';

/** The preference with the `ended` of the newest alert that the user has seen. */
const ALERTS_READ = 'alerts-read';

/** @typedef {{id?: string, to?: string, text: string, at?: string, message?: string, thread_only?: boolean, every?: string}} Draft */
/** @typedef {Draft & {id: string, at: string, kind: string, state: string, ended?: string, code?: string, reason?: string}} Item */

export class Scheduled {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Item[]} */
    this.items = [];
    this.isLoaded = false;
    this.isLoading = false;
    this.isStale = true;
    /** The last request whose outcome is unknown. Repeating it must not schedule a second message. */
    this.unsettled = { json: '', key: '' };
  }

  /** Loads the list if it is stale. After a failure, the next cluster status calls this again. */
  async refresh() {
    const { app } = this;
    if (!this.isStale || this.isLoading) return;
    [this.isStale, this.isLoading] = [false, true];
    const page = await app.api.get('/v1/scheduled', followedByEvents(app)).catch(() => null);
    this.isLoading = false;
    this.isStale ||= page === null;
    if (page === null || app.scheduled !== this) return;
    const known = this.items.map(({ ended }) => ended);
    this.items = page.items;
    for (const { id, ended, kind, text } of this.unread.filter(
      (item) => this.isLoaded && !known.includes(item.ended),
    )) {
      app.notices.alert({
        title: t(`scheduled.alert.${kind}`),
        body: visible(text),
        tag: `scheduled-${id}`,
        message: ended,
        hash: '#/activity',
      });
    }
    this.isLoaded = true;
    app.tell();
    this.refresh();
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive({ type, message }) {
    const mayBePosted =
      type === 'message' &&
      message.author === this.app.store.me?.name &&
      (this.isLoading || this.items.some(({ at, ended }) => !ended && at <= message.time));
    const mayBeRenamed = type === 'renamed' && this.items.length > 0;
    if (type !== 'scheduled' && type !== 'resync' && !mayBePosted && !mayBeRenamed) return;
    this.reload();
  }

  reload() {
    this.isStale = true;
    this.refresh();
  }

  get unread() {
    const { kept } = this.app;
    return kept.is_there
      ? this.items.filter(({ ended }) => Number(ended) > Number(kept.items.get(ALERTS_READ) ?? 0))
      : [];
  }

  markRead() {
    if (this.unread.length > 0)
      this.app.kept.set(ALERTS_READ, String(Math.max(...this.unread.map(({ ended }) => Number(ended)))));
  }

  /** Creates an item, or changes the one with the draft's id. @param {Draft} draft @param {Date} at */
  async save({ id, to, text, message, thread_only, every }, at) {
    const { app } = this;
    const repeats = every !== undefined && every !== 'never';
    const body = {
      text: wellFormed(text),
      at: at.toISOString(),
      every: id || repeats ? every : undefined,
      ...(repeats && { zone: zoneName() }),
      ...(!id && { to, message, thread_only }),
    };
    const json = JSON.stringify([id, body]);
    const request = (this.unsettled = this.unsettled.json === json ? this.unsettled : { json, key: app.ids.next() });
    const response = await app.api
      .call(id ? 'PUT' : 'POST', id ? `/v1/scheduled/${id}` : '/v1/scheduled', body, { key: request.key })
      .catch((error) => {
        if (error.status >= 400 && error.status < 500 && !isPassing(error)) request.json = '';
        throw error;
      });
    request.json = '';
    if (to && response?.not_notified)
      app.not_notified = withNotes(
        app.not_notified,
        { conversation: to, thread: thread_only ? app.route.thread : undefined },
        response.not_notified,
      );
    const saved = t(to ? 'scheduled.saved' : 'scheduled.saved.reminder', { time: fullTime(at) });
    app.toast(repeats ? `${saved} ${t(`scheduled.repeats.${every}`)}.` : saved);
  }

  /** @param {Item} item */
  async sendNow({ id, every }) {
    await this.app.api.post(`/v1/scheduled/${id}/send`).catch((error) => this.app.toast(error));
    // A repeating message stays in the list, and has resumed if it was stopped.
    if (every) this.reload();
  }

  /** @param {Item} item */
  cancel({ id }) {
    return this.app.api.call('DELETE', `/v1/scheduled/${id}`).catch((error) => this.app.toast(error));
  }
}

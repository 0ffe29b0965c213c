// The user's e-mail address, and the time zone, which the nodes need for the quiet hours of mails.

import { nextClockChange, utcOffset } from '../time/clock_change.js';

/** The response of `GET /v1/me/email`. @typedef {{email?: string, directory_email?: string, unconfirmed?: string, invited?: boolean, notifications?: boolean}} Status */

export class Email {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Null until it is loaded. @type {Status | null} */
    this.status = null;
    /** Counts loads. Only the latest is used. */
    this.version = 0;
  }

  /** Whether the node has a relay. */
  get isAvailable() {
    return this.app.auth.setup?.email === true;
  }

  /** @param {boolean} [isQuiet] whether to ignore a failure */
  async load(isQuiet = false) {
    const { app } = this;
    const version = (this.version += 1);
    try {
      const status = await app.get('/v1/me/email');
      if (version === this.version) this.status = status;
      app.tell();
    } catch (error) {
      if (!isQuiet) app.toast(error);
    }
  }

  /**
   * @param {string} method
   * @param {object} body
   * @param {string} [path] below `/v1/me/email`
   */
  async change(method, body, path = '') {
    await this.app.api.call(method, `/v1/me/email${path}`, body);
    await this.load();
  }

  /** Called when the tab comes to the front. The address may have been confirmed in another one. */
  wake() {
    if (this.status?.unconfirmed) this.load();
    this.savePreferences();
  }

  /**
   * Stores this browser's time zone where it differs. A change from another device does not call this, or
   * two devices would overwrite each other forever.
   */
  async savePreferences() {
    const { app } = this;
    const { auth, kept } = app;
    if (!kept.is_there) return;
    if (!auth.setup) await auth.loadSetup();
    if (app.kept !== kept || !this.isAvailable) return;
    const wanted = [{ key: 'utc-offset', value: String(utcOffset()) }, nextClockChange(app.clock.now())];
    // The next call retries a failure.
    for (const { key, value } of wanted)
      if ((kept.items.get(key) ?? '') !== value) kept.put(key, value).catch(() => {});
  }
}

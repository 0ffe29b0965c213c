// Signing out. Without a connection, the page forgets everything at once, and ends the session when a node answers. Until
// then it must not resume that session, whose cookie it cannot delete.

import { Api, isPassing, pause } from '../api.js';

const PENDING = 'holdfast-signing-out';
const RETRY_MS = 2_000;

/** @typedef {import('../app.js').App} App */

export class SignOut {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.api = new Api(app.nodes, app.clock, app.ids);
    /** @type {Promise<void> | null} */
    this.running = null;
  }

  async signOut() {
    const { app } = this;
    const isConnected = app.screen === 'enroll' || app.pulse.state === 'connected';
    await app.part('', async () => {
      if (!isConnected) return this.postpone();
      await Promise.all([app.marks.hurry(), app.followed.marks.hurry()]);
      await app.api
        .post('/v1/logout')
        .catch((/** @type {any} */ error) => (isPassing(error) ? this.postpone() : Promise.reject(error)));
    });
  }

  get isPending() {
    try {
      return localStorage.getItem(PENDING) !== null;
    } catch {
      return false;
    }
  }

  /** Follows the other tabs, which have no connection either. */
  watch() {
    addEventListener(
      'storage',
      ({ key, newValue }) =>
        key === PENDING && newValue !== null && this.app.screen === 'main' && this.app.part('', () => {}),
    );
  }

  /** Throws if the browser cannot remember it, because a reload would then sign in again. */
  postpone() {
    localStorage.setItem(PENDING, '1');
    this.api.token = this.app.api.token;
    this.retry();
  }

  async retry() {
    while (this.isPending) await this.finish().catch(() => pause(RETRY_MS));
  }

  /** Ends the session, if that is still to be done. Throws if no node answers. */
  finish() {
    return (this.running ??= this.logOut().finally(() => (this.running = null)));
  }

  async logOut() {
    const { api } = this;
    // A sign-in in another tab replaces the cookie, and cancels this.
    if (this.isPending && (api.token !== null || (await api.resume())) && this.isPending) {
      await api
        .call('POST', '/v1/logout', undefined, { patience_ms: 0 })
        .catch((error) => (isPassing(error) ? Promise.reject(error) : null));
    }
    this.cancel();
  }

  cancel() {
    this.api.forget();
    if (this.isPending) localStorage.removeItem(PENDING);
  }
}

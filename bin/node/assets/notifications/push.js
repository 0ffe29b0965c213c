// This browser's Web Push subscription.
//
// A subscription on the nodes ends with its session, and carries the device's language and time zone. The browser
// therefore remembers which account turned push on, and posts the subscription again whenever one of these changes.

import { ApiError, isPassing, pause } from '../api.js';
import { nextClockChange, utcOffset } from '../time/clock_change.js';
import { language, t } from '../words.js';
import { hasWorker, workerRegistration } from '../offline/worker_registration.js';

/** @typedef {{enabled: boolean, public_key?: string, text: boolean}} TeamPush */
/** @typedef {{id: string, device?: string, service: string, created: string, current: boolean}} Device */
/** The account that turned push on here, and what was last posted for it. @typedef {{user: string, session: string, id: string, endpoint: string}} OptIn */

/** The name of the `localStorage` item, and of the lock that keeps tabs from changing the subscription at once. */
const OPT_IN = 'holdfast-push';
/** A browser that cannot reach its push service may never settle `subscribe`. */
const SUBSCRIBE_TIMEOUT_MS = 20_000;
const RETRY_MS = 30_000;
/** Longer than a node waits for a push service. */
const TEST_TIMEOUT_MS = 15_000;

/** Whether this is iOS or iPadOS outside an installed app, where Web Push does not exist. */
export function needsHomeScreen() {
  // An iPad identifies itself as a Mac.
  const isIos =
    /iPhone|iPad/.test(navigator.userAgent) || (/Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1);
  return isIos && !(/** @type {{standalone?: boolean}} */ (navigator).standalone);
}

export class Push {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Null until the service worker is active, and where it cannot be registered. @type {ServiceWorkerRegistration | null} */
    this.worker = null;
    /** The session, language and time zone of the last refresh. */
    this.refreshedFor = '';
    /** Counts changes to the account's devices, so that their list is reloaded. */
    this.changes = 0;
  }

  /**
   * Installing the service worker downloads the page again, which must not compete with the first render. A worker
   * that is installed already costs nothing, and may have a clicked notification to pass on.
   */
  startAfterFirstRender() {
    if (hasWorker()) return void this.start();
    const stop = this.app.watch(() => {
      if (this.app.screen === 'loading') return;
      stop();
      // A timer that is set in an animation frame fires after the paint. Hidden tabs have no frames.
      if (document.hidden) this.start();
      else requestAnimationFrame(() => setTimeout(() => this.start()));
    });
  }

  async start() {
    this.worker = await workerRegistration();
    if (this.isSupported) this.app.watch(() => this.refreshIfNeeded());
    this.app.notices.look();
    this.app.tell();
  }

  get isSupported() {
    return Boolean(this.worker?.pushManager);
  }

  /** The id of this browser in the signed-in user's list of devices. */
  get deviceId() {
    const optIn = loadOptIn();
    return optIn?.user === this.app.api.user ? optIn?.id : undefined;
  }

  /** Subscribes, unless the team has push off. The browser must already allow notifications. */
  async turnOn() {
    if (!this.isSupported || !this.app.has_session) return;
    await this.exclusively(() => this.subscribe(null));
  }

  /** @param {string} id */
  async remove(id) {
    await this.exclusively(async () => {
      await this.deleteDevice(id);
      if (id === this.deviceId) await this.optOut();
    });
  }

  /** @param {string} id */
  async sendTest(id) {
    // A push service's refusal and the rate limit are reported, not retried.
    await this.app.api.call('POST', `/v1/me/push/${id}/test`, undefined, { patience_ms: 0, try_ms: TEST_TIMEOUT_MS });
  }

  /** Leaves nothing for the browser's next user. The opt-in stays for this account's next sign-in. */
  signedOut() {
    if (!this.worker) return;
    this.worker.getNotifications().then(
      (shown) => shown.forEach((notification) => notification.close()),
      () => {},
    );
    if (loadOptIn()) this.exclusively(() => this.unsubscribe()).catch(() => {});
  }

  /**
   * Notices a removal from another device now. After a sign-out, it would look like the end of the session.
   * @param {Device[]} devices
   */
  compareWith(devices) {
    const { deviceId } = this;
    if (!this.isSupported || !deviceId || devices.some(({ id }) => id === deviceId)) return;
    this.refreshedFor = '';
    this.refreshIfNeeded();
  }

  refreshIfNeeded() {
    const { app } = this;
    if (!app.has_session) return;
    const current = [app.api.session, language(), utcOffset()].join();
    if (current === this.refreshedFor) return;
    this.refreshedFor = current;
    if (!loadOptIn()) return;
    // After any other failure, the settings show that push is off, and turning it on reports the reason.
    this.exclusively(() => this.refresh()).catch((error) => {
      if (isPassing(error)) setTimeout(() => (this.refreshedFor = ''), RETRY_MS);
    });
  }

  async refresh() {
    const optIn = loadOptIn();
    if (!optIn) return;
    // The other account's session may still be open, and its messages must not appear here.
    if (optIn.user !== this.app.api.user) await this.unsubscribe();
    else if (this.app.notices.is_on) await this.subscribe(optIn);
  }

  /** @param {OptIn | null} previous null if the user is turning push on now */
  async subscribe(previous) {
    const { api } = this.app;
    const { user, session: signIn } = api;
    /** @type {[TeamPush, {items: Device[]}, {items: {id: string, current: boolean}[]}]} */
    const [team, devices, sessions] = await Promise.all([
      api.get('/v1/push'),
      api.get('/v1/me/push'),
      api.get('/v1/me/sessions'),
    ]);
    const session = sessions.items.find(({ current }) => current)?.id;
    if (!team.enabled || !team.public_key || !this.worker || !user || !session) return;
    const subscription = await browserSubscription(this.worker.pushManager, team.public_key);
    if (api.session !== signIn) return;
    if (previous) {
      const isListed = devices.items.some(({ id }) => id === previous.id);
      const isReplaced = subscription.endpoint !== previous.endpoint;
      // Neither the session nor the subscription has ended, so the user removed this device from another one.
      if (!isListed && !isReplaced && session === previous.session) return this.optOut();
      if (isListed && isReplaced) await this.deleteDevice(previous.id);
    }
    const { id } = await api.post('/v1/me/push', {
      ...subscription.toJSON(),
      utc_offset: utcOffset(),
      language: language(),
    });
    localStorage.setItem(OPT_IN, JSON.stringify({ user, session, id, endpoint: subscription.endpoint }));
    const { key, value } = nextClockChange(this.app.clock.now());
    if ((this.app.kept.items.get(key) ?? '') !== value) await this.app.kept.set(key, value);
  }

  /** @param {string} id */
  async deleteDevice(id) {
    await this.app.api.call('DELETE', `/v1/me/push/${id}`).catch((error) => {
      if (error.status !== 404) throw error;
    });
  }

  async optOut() {
    localStorage.removeItem(OPT_IN);
    await this.unsubscribe();
  }

  async unsubscribe() {
    await (await this.worker?.pushManager.getSubscription())?.unsubscribe();
  }

  /** @param {() => Promise<void>} change */
  async exclusively(change) {
    try {
      await navigator.locks.request(OPT_IN, change);
    } finally {
      this.changes += 1;
      this.app.tell();
    }
  }
}

/**
 * Returns the browser's subscription for the team's key. A subscription for another key is replaced.
 * @param {PushManager} manager
 * @param {string} publicKey in base64url
 * @returns {Promise<PushSubscription>}
 */
async function browserSubscription(manager, publicKey) {
  const key = Uint8Array.from(atob(publicKey.replaceAll('-', '+').replaceAll('_', '/')), (char) => char.charCodeAt(0));
  const subscribe = async () => {
    const existing = await manager.getSubscription();
    if (existing && new Uint8Array(existing.options.applicationServerKey ?? new ArrayBuffer(0)).join() === key.join())
      return existing;
    await existing?.unsubscribe();
    return manager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  };
  const subscription = await Promise.race([subscribe().catch(() => null), pause(SUBSCRIBE_TIMEOUT_MS)]);
  if (!subscription) throw new ApiError(0, 'push_unreachable', t('push.unreachable'));
  return subscription;
}

/** @returns {OptIn | null} */
function loadOptIn() {
  try {
    return JSON.parse(localStorage.getItem(OPT_IN) ?? 'null');
  } catch {
    // The browser may forbid storage.
    return null;
  }
}

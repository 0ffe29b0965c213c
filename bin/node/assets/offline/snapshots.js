// Starting from a snapshot: a copy of the latest messages on this device, which the page shows until it has a session.
//
// Invariants:
// - A snapshot is written whole, and only by a page that is connected and current, or was until now.
// - It expires no later than a message that was deleted just after it must be erased.
// - No message or count of it outlives the start: the session begins with a new store.

import { keyOf } from '../account/account_key.js';
import { isPassing, pause } from '../api.js';
import { loadPages } from '../connection/pagination.js';
import { deleteSnapshot, readSnapshot, writeSnapshot } from './database.js';
import { fillStore, isUsable, keptConversations, lendNames, takeSnapshot } from './record.js';

/** The account that has made a choice in this browser, and that choice. */
const CHOICE = 'holdfast-keep-messages';
const REFRESH_MS = 60_000;
/** After connecting or joining, a refresh waits for the page to load its list. */
const FIRST_REFRESH_MS = 1_000;
/** Frames that arrive together cause one write. */
const REWRITE_MS = 50;
/** Some browsers never answer, so the page starts without a snapshot after this time. A later one is still shown. */
const READ_WAIT_MS = 1_000;
const EXPIRY_CHECK_MS = 1_000;
/** These frames remove a text, or the right to read it. */
const REMOVING = ['deleted', 'edited', 'previews', 'expired', 'channel', 'channel_deleted', 'account', 'resync'];

/** @typedef {import('./record.js').Snapshot} Snapshot */

export class Snapshots {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The snapshot that the page shows while it has no session. @type {Snapshot | null} */
    this.shown = null;
    /** The header of the stored one, as far as this tab knows. @type {Pick<Snapshot, 'clusterId' | 'expiresMs'> | null} */
    this.stored = null;
    /** @type {import('./record.js').Policy | null} */
    this.policy = null;
    this.contactMs = 0;
    this.refreshAtMs = 0;
    this.isRewriteDue = false;
  }

  /**
   * Whether this device keeps a snapshot for an account. It is shown before the session is checked, so by default only
   * the installed app does.
   */
  isOn(name = keyOf(this.app.store.me)) {
    const choice = storedChoice();
    return choice !== null && choice.name === name ? choice.isOn : isInstalled();
  }

  /** @param {boolean} isOn */
  async choose(isOn) {
    localStorage.setItem(CHOICE, JSON.stringify({ name: keyOf(this.app.store.me), isOn }));
    if (isOn) await this.refresh();
    else this.drop();
  }

  /** Shows the stored snapshot, if there is one for this start, and keeps it current from now on. */
  async start() {
    const { app } = this;
    app.onFrame((frame) => this.receive(frame));
    document.addEventListener('visibilitychange', () => (document.hidden ? this.write() : this.check()));
    setInterval(() => this.check(), EXPIRY_CHECK_MS);
    const reading = this.read();
    // A link or a return from the provider may be meant for another account.
    if (!(storedChoice()?.isOn || isInstalled()) || app.ticket !== null || app.auth.callback) return;
    await Promise.race([reading.then((snapshot) => this.show(snapshot)), pause(READ_WAIT_MS)]);
  }

  /** Shows a snapshot, unless a node has answered meanwhile. @param {Snapshot | null} snapshot */
  show(snapshot) {
    const { app } = this;
    if (snapshot === null || !this.isOn(keyOf(snapshot.me)) || app.screen !== 'loading' || app.api.token !== null)
      return;
    this.shown = snapshot;
    app.api.awaitSession(keyOf(snapshot.me));
    fillStore(app, snapshot);
    lendNames(app, snapshot);
    app.entry.entering(keyOf(snapshot.me));
    app.screen = 'main';
    app.follow();
  }

  /** Returns the stored snapshot, or deletes it if it can no longer be used. */
  async read() {
    const snapshot = await readSnapshot();
    const isValid = snapshot !== null && isUsable(snapshot, Date.now());
    if (snapshot !== null && !isValid) deleteSnapshot();
    this.stored = isValid ? { clusterId: snapshot.clusterId, expiresMs: snapshot.expiresMs } : null;
    return isValid ? snapshot : null;
  }

  /**
   * Loads what the page shows, so that the session's store can replace the snapshot without an empty page in between.
   * Returns the function that fills that store, or null if no snapshot is shown.
   */
  async preload() {
    const { app, shown } = this;
    if (shown === null) return null;
    const { label } = app.route;
    const page =
      label &&
      app.histories
        .ask(label, app.histories.viewQuery(label))
        .catch((/** @type {any} */ error) => (isPassing(error) ? Promise.reject(error) : null));
    const [{ items }, messages] = await Promise.all([loadPages(app, '/v1/conversations', Infinity), page]);
    return () => {
      this.shown = null;
      app.channels.clear();
      lendNames(app, shown);
      app.listing.take(items);
      if (!label || !messages) return;
      app.people.hear(messages.items);
      app.store.history(label, messages, 'fresh');
    };
  }

  check() {
    const { app, shown, stored } = this;
    const nowMs = Date.now();
    if (shown && !isUsable(shown, nowMs)) app.close('loading', '');
    // Another tab may have renewed it.
    else if (stored && nowMs >= stored.expiresMs) this.read();
    if (Math.abs(this.refreshAtMs - nowMs) > REFRESH_MS || nowMs >= this.refreshAtMs) this.refresh().catch(() => {});
  }

  get isCurrent() {
    const { is_connected, listing, live, pulse } = this.app;
    // After a sleep, the socket looks open until its heartbeat is missed.
    return (
      is_connected &&
      listing.is_loaded &&
      pulse.state === 'connected' &&
      Date.now() <= live.due_ms &&
      pulse.cluster !== null
    );
  }

  /** Asks what the team allows, loads the conversations that are missing, and writes the snapshot. */
  async refresh() {
    const { app } = this;
    const { store } = app;
    if (!this.isCurrent || !this.isOn() || app.team.is_guest) return;
    const askedMs = Date.now();
    this.refreshAtMs = askedMs + REFRESH_MS;
    const policy = await app.get('/v1/me/snapshot-policy');
    if (!policy.allowed || policy.cluster_id !== (this.stored?.clusterId ?? policy.cluster_id)) this.drop();
    for (const conversation of policy.allowed ? keptConversations(app) : []) {
      const { label, is_loaded, is_stale, more_after } = conversation;
      if (label === app.route.label || store !== app.store || !this.isCurrent) continue;
      if (label.startsWith('#') && !app.channels.has(label)) await app.histories.learnChannel(label);
      if (!is_loaded || is_stale || more_after) await app.histories.newest(label);
    }
    if (store !== app.store) return;
    this.policy = policy;
    this.contactMs = Math.max(this.contactMs, askedMs);
    this.write();
    app.tell();
  }

  /**
   * @param {boolean} [isLost] whether the connection has just ended. The page then has all up to its last contact.
   * @returns {boolean} whether it could
   */
  write(isLost = false) {
    const { app, policy } = this;
    const wasCurrent = isLost && this.stored !== null && app.is_connected && app.listing.is_loaded && app.pulse.cluster;
    if (!policy?.allowed || !(this.isCurrent || wasCurrent) || !this.isOn()) return false;
    const snapshot = takeSnapshot(app, policy, this.contactMs);
    this.stored = { clusterId: snapshot.clusterId, expiresMs: snapshot.expiresMs };
    writeSnapshot(snapshot, !isLost);
    return true;
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const { app } = this;
    const isMembership = frame.type === 'member' && frame.user === app.store.me?.name;
    if (frame.type === 'ready' || isMembership) this.refreshAtMs = Date.now() + FIRST_REFRESH_MS;
    if (frame.cursor !== undefined) this.contactMs = Date.now();
    const isRemoving = REMOVING.includes(frame.type) || isMembership;
    if (!isRemoving || this.isRewriteDue || !this.isOn()) return;
    this.isRewriteDue = true;
    setTimeout(() => {
      this.isRewriteDue = false;
      if (!this.write()) deleteSnapshot();
    }, REWRITE_MS);
  }

  /** Deletes the snapshot. None is written until the cluster has been asked again. */
  drop() {
    this.stored = null;
    this.policy = null;
    deleteSnapshot();
  }
}

function isInstalled() {
  return (
    matchMedia('(display-mode:standalone)').matches ||
    /** @type {{standalone?: boolean}} */ (navigator).standalone === true
  );
}

/** @returns {{name: string, isOn: boolean} | null} */
function storedChoice() {
  try {
    return JSON.parse(localStorage.getItem(CHOICE) ?? 'null');
  } catch {
    return null;
  }
}

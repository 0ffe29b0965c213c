// What happens right after signing in: links are redeemed, interrupted work resumes, and a conversation opens.

import { keyOf } from '../account/account_key.js';
import { path } from '../route.js';
import { confirm } from '../view/dialogs.js';
import { t } from '../words.js';

const LAST_CONVERSATION = 'holdfast-conversation';

export class Entry {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The user whose session ended unexpectedly, and their unsent messages. @type {{name: string, outbox: any[]} | null} */
    this.interrupted = null;
    /** Opens the team's set-up. */
    this.onSetup = () => {};
    /** Shows the username of a claimed account. */
    this.onClaimed = () => {};
  }

  /**
   * Called when a session ends. Unless the user signed out, their work is kept for their next sign-in.
   * @param {boolean} isDeliberate
   */
  left(isDeliberate) {
    const { store, drafts, route } = this.app;
    if (!isDeliberate) {
      if (store.me) this.interrupted = { name: keyOf(store.me), outbox: store.afresh().outbox };
      drafts.close();
      return;
    }
    this.interrupted = null;
    drafts.clear();
    this.app.outbox.clear();
    this.app.files.clear();
    this.app.push.signedOut();
    remember(null);
    if (route.view !== 'list') location.hash = '#/';
  }

  /**
   * Called before the main screen is shown.
   * @param {string} name the account's key
   */
  entering(name) {
    const { app, interrupted } = this;
    this.interrupted = null;
    // They keep their request ids, so none is sent twice.
    if (interrupted?.name === name) app.store.outbox = interrupted.outbox;
    else app.files.clear();
    app.drafts.open(name);
    app.outbox.open(name);
    const last = remembered();
    // The address still names the previous user's conversation.
    if (interrupted && interrupted.name !== name && app.route.label === last?.label) this.replace('#/');
    else if (location.hash === '' && last?.name === name) this.reopen(last.label);
  }

  /**
   * Opens the last conversation at once, and returns to the start page if a guest is no longer in that channel.
   * @param {string} label
   */
  async reopen(label) {
    const { app } = this;
    this.replace(path(label));
    if (app.store.me?.role !== 'guest' || !label.startsWith('#')) return;
    // The caller is about to drop the list and to load it again.
    await Promise.resolve();
    await app.listing.loaded();
    const hasLeft = app.listing.is_loaded && !app.store.list().some((item) => item.label === label);
    if (hasLeft && app.route.label === label) this.replace('#/');
  }

  /** Remembers the open conversation for the next visit. */
  navigated() {
    const { store, route } = this.app;
    if (store.me && route.label) remember({ name: keyOf(store.me), label: route.label });
    else if (store.me && location.hash === '#/') remember(null);
  }

  /** @param {string} hash */
  replace(hash) {
    history.replaceState(history.state, '', hash);
    this.app.follow();
  }

  /**
   * Opens the set-up or a default channel for a new account.
   * @param {boolean} isSetup
   */
  async registered(isSetup) {
    const { app } = this;
    if (isSetup) this.onSetup();
    await app.listing.loaded();
    const labels = app.store.list().map(({ label }) => label);
    if (app.route.view === 'list' && !app.route.message) this.openOneOf(labels);
  }

  /**
   * Asks before an invite is used, because it may be meant for another person on this device.
   * @param {import('../route.js').Ticket} ticket
   */
  async offer(ticket) {
    const text = t('ticket.join.text', { name: this.app.store.me?.name });
    if (await confirm({ title: t('ticket.join'), text, act: t('ticket.join.act'), is_safe: true }))
      await this.redeem(ticket);
  }

  /**
   * Uses an invite or the owner link with an existing account.
   * @param {import('../route.js').Ticket} ticket
   */
  async redeem({ kind, token }) {
    const { app } = this;
    try {
      const { role, channels = [] } = await app.api.post('/v1/me/invites', { token });
      app.guests.learnRole({ name: app.store.me?.name, role });
      if (kind === 'setup') this.onSetup();
      else this.openOneOf(channels);
      app.tell();
    } catch (error) {
      app.toast(error);
    }
  }

  /** @param {string[]} labels */
  openOneOf(labels) {
    const channels = labels.filter((label) => label.startsWith('#')).sort();
    if (channels.length > 0) this.app.go(channels.includes('#general') ? '#general' : channels[0]);
  }
}

/** @returns {{name: string, label: string} | null} */
function remembered() {
  try {
    return JSON.parse(localStorage.getItem(LAST_CONVERSATION) ?? 'null');
  } catch {
    return null;
  }
}

/** @param {{name: string, label: string} | null} last */
function remember(last) {
  try {
    if (last) localStorage.setItem(LAST_CONVERSATION, JSON.stringify(last));
    else localStorage.removeItem(LAST_CONVERSATION);
  } catch {
    // The browser may forbid storage.
  }
}

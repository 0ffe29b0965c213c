// Keeps what the page knows about guests current: the user's own role, the people whom a guest may see, and whether the
// open channel has guests.

import { pause } from '../api.js';
import { loadPages } from '../connection/pagination.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

const PAGES_MAX = 5;
const RETRY_MS = 1_000;
/** The page's clock may be this far behind the leader's when a guest's access ends. */
const CLOCK_MARGIN_MS = 5_000;
/** The views that are closed to guests. */
export const MEMBER_VIEWS = ['channels', 'cluster', 'team'];

export class Guests {
  /** @param {App} app */
  constructor(app) {
    this.app = app;
    this.isLoading = false;
    /** Whether the list of people has changed since its last request began. */
    this.isStale = false;
  }

  /** The end of the user's own access. @returns {string | undefined} */
  get until() {
    const { people, store } = this.app;
    return people.known.get(store.me?.name ?? '')?.until;
  }

  /** The notice for a session that has ended with the user's access, or null. */
  get endNotice() {
    return Date.parse(this.until ?? '') <= this.app.clock.now() + CLOCK_MARGIN_MS ? t('guest.ended') : null;
  }

  /**
   * Applies a user's role if it is the signed-in user. Becoming a guest, or ceasing to be one, restarts the page.
   * @param {{name: string | undefined, role: string}} user
   */
  learnRole({ name, role }) {
    const {
      store: { me },
      team,
    } = this.app;
    if (!me || me.name !== name) return;
    if ((role === 'guest') === team.is_guest) me.role = role;
    else this.restart();
  }

  /** Drops everything that was loaded, and enters the same session again. Drafts and unsent messages are kept. */
  async restart() {
    const { app } = this;
    if (app.screen !== 'main') return;
    const wasGuest = app.team.is_guest;
    app.api.abandonRequests();
    app.files.forgetPictures();
    app.close('loading', '');
    const { session } = app.api;
    for (;;) {
      // The new token comes with the current role and log index.
      const error = await app.api.renew().catch((caught) => caught);
      if (error?.status === 401) return app.leave(t('session.again', { why: t('session.ended') }));
      if (session !== app.api.session) return;
      if (!error) break;
      await pause(RETRY_MS);
    }
    await app.enter();
    if (app.store.me && wasGuest !== app.team.is_guest) app.toast(t(wasGuest ? 'guest.promoted' : 'guest.demoted'));
  }

  /** Called before the app applies a frame. @param {import('../../types/frames.js').Frame} frame */
  receive(frame) {
    const { histories, people, route, team } = this.app;
    const { type, conversation } = frame;
    const isMembership = type === 'member' || type === 'members';
    const changed = type === 'person' ? [frame.person] : type === 'people' ? frame.people : [];
    for (const person of changed) this.learnRole(person);
    if (this.app.screen !== 'main') return;
    if (team.is_guest) {
      // Somebody who shares no channel with a guest becomes visible by sending them a direct message.
      const isFromStranger =
        type === 'message' &&
        frame.message.conversation.startsWith('@') &&
        !people.isListed(frame.message.conversation);
      if (isMembership || isFromStranger || type === 'channel_deleted') this.loadPeople();
    } else if (route.label?.startsWith('#')) {
      // Other channels are loaded again when they are opened.
      const moved = isMembership && conversation === route.label ? (frame.joined ?? [frame.user]) : [];
      const mayBeGuest = (/** @type {string} */ name) => people.isGuest(name) || !people.isListed(name);
      const concernsGuest = (/** @type {{name: string, role: string}} */ { name, role }) =>
        role === 'guest' || people.isGuest(name);
      const isGuestDeleted = type === 'account' && people.isGuest(frame.user);
      if (moved.some(mayBeGuest) || changed.some(concernsGuest) || isGuestDeleted) histories.learnChannel(route.label);
    }
  }

  /** Replaces a guest's list of people. No frame reports who has become visible or hidden. */
  async loadPeople() {
    const { app } = this;
    this.isStale = true;
    if (this.isLoading || app.guests !== this || app.screen !== 'main') return;
    this.isLoading = true;
    this.isStale = false;
    const page = await loadPages(app, '/v1/users', PAGES_MAX).catch(() => null);
    this.isLoading = false;
    if (app.guests !== this) return;
    if (!page) return void setTimeout(() => this.loadPeople(), RETRY_MS);
    app.people.replace(page.items);
    app.people.is_complete = page.isComplete;
    app.tell();
    if (this.isStale) this.loadPeople();
  }
}

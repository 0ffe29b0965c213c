// The deletions and shortened retention periods that can still be undone.

/** The page holds one page of them. `chatctl admin undo` shows all. */
const PENDING_MAX = 200;
/** The preference with the id of the newest one that the user has marked as read. */
const PENDING_READ = 'pending-read';

export class PendingActions {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Newest first. @type {import('./undo.js').Pending[]} */
    this.items = [];
    this.isStarted = false;
    this.isQueued = false;
    this.loaded = Promise.resolve();
  }

  start() {
    if (!this.isStarted) this.load();
  }

  /** All calls during one request share the next. */
  load() {
    const { app } = this;
    if (this.isQueued || !app.has_session || app.team.is_guest) return this.loaded;
    this.isStarted = this.isQueued = true;
    this.loaded = this.loaded.then(async () => {
      this.isQueued = false;
      this.items =
        (await app.api.get(`/v1/undo?limit=${PENDING_MAX}`).catch(() => null))?.items.reverse() ?? this.items;
      app.tell();
    });
    return this.loaded;
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive({ type, channel }) {
    if (
      type === 'resync' ||
      type === 'team' ||
      type === 'channel_deleted' ||
      (type === 'channel' && (channel.member || this.app.team.is_mine))
    )
      this.load();
    // A suspension, a demotion or a removal withdraws that person's pending changes.
    else if (['person', 'account', 'member'].includes(type) && this.items.length > 0) this.load();
  }

  /** @param {string} action @param {string | null} label of its channel, or null for a setting of the team */
  find(action, label) {
    return this.items.find(
      (item) =>
        item.action === action &&
        (label === null || `#${item.channel}` === label) &&
        Date.parse(item.until) > this.app.clock.now(),
    );
  }

  /** Other people's actions that the user could undo, and has not marked as read. */
  get unread() {
    const { kept, store } = this.app;
    return this.items.filter(
      ({ id, by, may_undo }) =>
        kept.is_there && may_undo && by !== store.me?.name && Number(id) > Number(kept.items.get(PENDING_READ) ?? 0),
    );
  }

  markRead() {
    if (this.unread.length > 0) this.app.kept.set(PENDING_READ, this.unread[0].id);
  }
}

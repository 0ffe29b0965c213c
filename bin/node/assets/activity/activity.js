// The read state of the Activity view, and the channels that others have added the user to.

import { followedByEvents } from '../connection/known_index.js';

/** Preferences with a log index. The nodes use the first one to count mentions. */
const MENTIONS_READ = 'activity-read';
const ADDITIONS_READ = 'additions-read';

/** @typedef {{id: string, conversation: string, time: string, by: string}} Addition */

export class Activity {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** Newest first. @type {Addition[]} */
    this.additions = [];
    this.isStarted = false;
    this.loaded = Promise.resolve();
  }

  /** Loads the additions, once per session. */
  start() {
    if (this.isStarted) return;
    this.isStarted = true;
    this.reload();
  }

  reload() {
    const { app } = this;
    if (!this.isStarted) return;
    this.loaded = this.loaded.then(async () => {
      this.additions =
        (await app.api.get('/v1/me/additions', followedByEvents(app)).catch(() => null))?.items ?? this.additions;
      app.tell();
    });
  }

  /** @param {import('../../types/frames.js').Frame} frame */
  receive({ type, user, key, conversation }) {
    const { store, followed } = this.app;
    const isRenamed = type === 'renamed' && this.additions.some((it) => it.conversation === conversation);
    if ((type === 'member' && user === store.me?.name) || type === 'resync' || isRenamed) this.reload();
    // Muting a conversation changes whether `@here` counts.
    if (type === 'preference' && key.startsWith('notify:')) store.is_dirty = true;
    if (type !== 'preference' || key !== MENTIONS_READ) return;
    store.is_dirty = true;
    followed.reload();
  }

  /** The additions that the user has not seen, newest first. */
  get unread() {
    const { kept } = this.app;
    return kept.is_there
      ? this.additions.filter(({ id }) => Number(id) > Number(kept.items.get(ADDITIONS_READ) ?? 0))
      : [];
  }

  /**
   * Opening a channel reads its addition, unless an older one is unread: there is one marker for all.
   * @param {string} label
   */
  opened(label) {
    const oldest = this.unread.at(-1);
    if (oldest?.conversation === label) this.app.kept.set(ADDITIONS_READ, oldest.id);
  }

  markAdditionsRead() {
    if (this.unread.length > 0) this.app.kept.set(ADDITIONS_READ, this.unread[0].id);
  }

  /**
   * Marks the view's items as read. The other messages of their conversations stay unread.
   * @param {string | undefined} newestMention
   */
  markRead(newestMention) {
    this.app.scheduled.markRead();
    this.app.pending.markRead();
    this.markAdditionsRead();
    if (newestMention) this.app.kept.set(MENTIONS_READ, newestMention);
  }
}

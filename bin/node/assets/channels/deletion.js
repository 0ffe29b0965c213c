// Channel deletion. The name of a deleted channel can be reused, so everything cached under that name is dropped.

import { visible } from '../text.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/**
 * Whether the signed-in user may delete the channel.
 * @param {App} app
 * @param {string} label
 * @returns {boolean}
 */
export function mayDelete(app, label) {
  return app.has_session && app.team.role === 'owner' && app.channels.has(label);
}

/**
 * Whether leaving would delete the channel, because the user is the last member of a private one.
 * @param {App} app
 * @param {string} label
 * @returns {boolean}
 */
export function leavingDeletes(app, label) {
  const channel = app.channels.get(label);
  return channel?.private === true && channel.members === 1;
}

/**
 * Deletes the channel for everyone.
 * @param {App} app
 * @param {string} label
 * @param {string | undefined} id the id of the channel that the user was shown
 * @returns {Promise<void>}
 */
export async function deleteChannel(app, label, id) {
  await app.api.call('DELETE', `/v1/channels/${label.slice(1)}`, { id });
  onChannelDeleted(app, { conversation: label, id });
}

/**
 * Handles a `channel_deleted` frame: drops the channel, and navigates away from it if it is open.
 * @param {App} app
 * @param {{conversation: string, id: string | undefined, made_private?: boolean}} frame
 */
export function onChannelDeleted(app, { conversation: label, id, made_private }) {
  // An HTTP response may already have brought a new channel with this name.
  if ((cachedId(app, label) ?? id) !== id) return;
  if (app.route.label === label) {
    const name = visible(app.channels.get(label)?.people ? app.called(label) : label);
    app.toast(t(made_private ? 'channel.unavailable' : 'channel.deleted', { name }), label);
    for (const dialog of document.querySelectorAll('dialog')) dialog.close();
    app.go(null);
    app.follow();
  }
  dropCache(app, label);
  app.files.discard(label);
  app.store.setMember(label, false);
  app.tell();
}

/**
 * Drops the cache if the name now belongs to another channel. This covers a deletion or a rename whose frame was
 * missed, or has not arrived yet.
 * @param {App} app
 * @param {string} label
 * @param {string | undefined} id the id that a node reports for this name
 */
export function dropIfReplaced(app, label, id) {
  const cached = cachedId(app, label);
  if (id === undefined || cached === undefined || cached === id) return;
  app.drafts.detach(label, cached);
  dropCache(app, label);
  // The conversation list restores the membership, and an open conversation reloads its history.
  app.store.is_dirty = true;
  app.store.conversation(label).is_stale = true;
  if (app.route.label === label) app.histories.learnChannel(label);
}

/**
 * @param {App} app
 * @param {string} label
 * @returns {string | undefined}
 */
function cachedId(app, label) {
  return app.store.conversations.get(label)?.id ?? app.channels.get(label)?.id;
}

/**
 * @param {App} app
 * @param {string} label
 */
function dropCache(app, label) {
  for (const cache of [app.store.conversations, app.channels, app.closed]) cache.delete(label);
  app.marks.forget(label);
  app.talk.forget(label);
  app.drafts.discard(label);
  app.channels_version += 1;
  app.dispatch({ type: 'discarded', conversation: label });
}

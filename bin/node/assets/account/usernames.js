// Follows changes of usernames. A name never moves to another person, so what is held under a former one is that
// person's.

import { keyOf } from './account_key.js';
import { rename } from '../channels/directory.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/**
 * Moves a DM, with its drafts and unsent messages, to its person's current name.
 * @param {App} app
 * @param {string} old
 * @param {string} label
 */
export function followPerson(app, old, label) {
  const { conversations, outbox } = app.store;
  // A link to a former name opens an empty conversation, which must not replace one that is listed or about to be.
  const opened = conversations.get(old);
  if (opened?.id === undefined && (conversations.has(label) || !opened?.is_member)) conversations.delete(old);
  for (const message of outbox) if (message.to === old) message.to = label;
  app.people.known.delete(old.slice(1));
  rename(app, old, label);
  const moved = app.store.conversation(label);
  if (moved.is_loaded) moved.is_stale = true;
}

/**
 * Follows the DMs that a new list of conversations has under another name.
 * @param {App} app
 * @param {{id: string, conversation: string}[]} items
 */
export function followListedPeople(app, items) {
  const labels = new Map(items.map(({ id, conversation }) => [id, conversation]));
  for (const { id, label } of [...app.store.conversations.values()]) {
    const current = labels.get(id ?? '') ?? label;
    if (label.startsWith('@') && current !== label) followPerson(app, label, current);
  }
}

/**
 * Enters the session again if the user has another name, because much of what the page holds depends on it.
 * @param {App} app
 * @param {{name: string, key?: string}} me
 */
export async function followOwnName(app, me) {
  const known = app.store.me;
  if (!known || known.name === me.name || keyOf(known) !== keyOf(me) || app.screen !== 'main') return;
  await app.guests.restart();
  if (app.store.me) app.toast(t('rename.done', { name: app.store.me.name }));
}

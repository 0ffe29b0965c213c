// Applies changes of channels, members and users to what the app has cached.

import { dropMessages } from '../messages/conversation.js';
import { dropIfReplaced } from './deletion.js';
import { path } from '../route.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */

/**
 * A channel was created or changed.
 * @param {App} app
 * @param {{id: string, name: string, member: boolean}} channel
 */
export function onChannel(app, channel) {
  const label = `#${channel.name}`;
  const old = [...app.channels].find(([, known]) => known.id !== undefined && known.id === channel.id)?.[0];
  app.channels_version += 1;
  app.members_version += 1;
  if (old !== undefined && old !== label) rename(app, old, label);
  app.channels.set(label, channel);
  if (channel.member) app.store.is_dirty = true;
}

/**
 * The user has created or joined a channel.
 * @param {App} app
 * @param {{id: string, name: string}} channel
 */
export function onJoined(app, channel) {
  const label = `#${channel.name}`;
  dropIfReplaced(app, label, channel.id);
  app.channels.set(label, channel);
  app.closed.delete(label);
  const one = app.store.setMember(label, true);
  if (one.activity === '0') one.activity = app.store.cursor ?? '0';
  app.listing.refresh();
}

/**
 * Moves everything that is cached under a conversation's name. Frame listeners get a `renamed` event of our own.
 * @param {App} app
 * @param {string} old
 * @param {string} label
 */
export function rename(app, old, label) {
  app.store.rename(old, label);
  for (const cache of [app.channels, app.closed]) {
    if (cache.has(old)) cache.set(label, cache.get(old));
    cache.delete(old);
  }
  app.marks.rename(old, label);
  app.talk.forget(old);
  app.drafts.rename(old, label);
  app.files.rename(old, label);
  app.dispatch({ type: 'renamed', conversation: old, label });
  if (app.route.label === old) app.entry.replace(location.hash.replace(/^#\/[cd]\/[^/]+/, path(label)));
}

/**
 * Changes to channels and users may have been missed, so they are loaded again.
 * @param {App} app
 */
export function onResync(app) {
  app.team.learnMe();
  app.channels_version += 1;
  app.team.reload();
  const { label } = app.route;
  if (!label) return;
  // The open conversation may not have existed before.
  if (app.closed.delete(label)) app.histories.open(label);
  else if (label.startsWith('#')) app.histories.learnChannel(label);
  else app.histories.learnPerson(label);
}

/**
 * A user registered or changed.
 * @param {App} app
 * @param {any} person
 */
export function onPerson(app, person) {
  const isNew = !app.people.known.has(person.name);
  app.people.learn(person);
  app.members_version += 1;
  // The user may have taken over as moderator of the open channel, or a new account may have joined it.
  if ((person.suspended || isNew) && app.route.label?.startsWith('#')) app.histories.learnChannel(app.route.label);
}

/**
 * A user joined or left a channel.
 * @param {App} app
 * @param {import('../../types/frames.js').FrameOf<'member'>} frame
 */
export function onMember(app, { conversation, user, change }) {
  app.members_version += 1;
  const channel = app.channels.get(conversation);
  const [isMe, hasJoined] = [user === app.store.me?.name, change === 'joined'];
  if (channel) {
    channel.members += hasJoined ? 1 : -1;
    if (isMe) channel.member = hasJoined;
  }
  if (!isMe) {
    const groups = [channel, app.store.conversations.get(conversation)].filter((it) => it?.people?.length > 0);
    for (const group of groups)
      group.people = [
        ...group.people.filter((/** @type {string} */ name) => name !== user),
        ...(hasJoined ? [user] : []),
      ];
    // The nodes decide the order of the names.
    if (groups.length > 0) app.store.is_dirty = true;
    return;
  }
  // Only members get the events that keep messages current.
  const one = app.store.conversation(conversation);
  if (hasJoined) app.talk.forget(conversation);
  else app.marks.forget(conversation);
  if (app.route.label !== conversation) dropMessages(one);
  else if (hasJoined && one.is_loaded) one.is_stale = true;
  if (!hasJoined && (channel?.private || app.team.is_guest)) hideMessages(app, conversation);
  if (app.team.is_guest) {
    // A guest knows only their own channels.
    app.channels_version += 1;
    if (hasJoined) app.histories.learnChannel(conversation);
    else app.channels.delete(conversation);
  }
  if (hasJoined && app.closed.delete(conversation)) one.is_stale = true;
}

/**
 * The user may no longer read a conversation.
 * @param {App} app
 * @param {string} label
 */
function hideMessages(app, label) {
  dropMessages(Object.assign(app.store.conversation(label), { last: null }));
  app.closed.set(label, t('talk.hidden'));
  app.talk.forget(label);
  if (app.route.label === label && app.route.thread) app.entry.replace(path(label));
}

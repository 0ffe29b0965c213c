// What a snapshot contains, and how it fills the page.

import { isDirect } from '../messages/conversation.js';
import { pageBuild } from '../page_meta.js';

/** The conversations in the list, those that have messages, and the messages of each. */
export const LISTED_MAX = 1_000;
export const KEPT_CONVERSATIONS_MAX = 20;
export const KEPT_MESSAGES_MAX = 50;

/**
 * @typedef {import('../app.js').App} App
 * @typedef {import('../messages/conversation.js').Conversation} Conversation
 *
 * @typedef {object} Policy the response of `GET /v1/me/snapshot-policy`
 * @property {boolean} allowed
 * @property {string} cluster_id
 * @property {number} erase_within
 * @property {string} session_expires
 * @property {number} [retention]
 *
 * @typedef {object} Snapshot
 * @property {string} build
 * @property {string} clusterId
 * @property {string} cluster its name
 * @property {string} team
 * @property {{name: string, role: string, key?: string}} me
 * @property {number} contactMs the last contact with the cluster, on the device's clock
 * @property {number} expiresMs
 * @property {(Partial<Conversation> & {label: string})[]} conversations
 * @property {Map<string, any>} channels
 * @property {Map<string, string>} names display names
 * @property {Map<string, string>} preferences
 */

/**
 * Whether a snapshot may be shown. One from the future shows that the clock was set back, so its age is unknown.
 * @param {Snapshot} snapshot
 * @param {number} nowMs
 */
export function isUsable({ build, contactMs, expiresMs }, nowMs) {
  return build === pageBuild() && contactMs <= nowMs && nowMs < expiresMs;
}

/**
 * The conversations whose messages are kept: the open one, those that have something for the user, direct ones, and the
 * latest others.
 * @param {App} app
 */
export function keptConversations({ store, route }) {
  const rank = (/** @type {Conversation} */ it) =>
    it.label === route.label ? 0 : it.mentions > 0 || (isDirect(it) && it.unread > 0) ? 1 : isDirect(it) ? 2 : 3;
  const candidates = store
    .list()
    .slice(0, LISTED_MAX)
    .filter(({ is_closed }) => !is_closed);
  return candidates.sort((one, other) => rank(one) - rank(other)).slice(0, KEPT_CONVERSATIONS_MAX);
}

/**
 * @param {App} app
 * @param {Policy} policy
 * @param {number} contactMs
 * @returns {Snapshot}
 */
export function takeSnapshot(app, policy, contactMs) {
  const { store, people } = app;
  const aheadMs = app.clock.now() - Date.now();
  const expiresMs = Math.min(contactMs + policy.erase_within * 1_000, Date.parse(policy.session_expires) - aheadMs);
  // Without its id, a message that is written offline could go to another channel that has taken the name.
  const listed = store
    .list()
    .filter(({ label, id }) => id !== undefined || label.startsWith('@'))
    .slice(0, LISTED_MAX);
  const kept = keptConversations(app);
  const conversations = listed.map((conversation) => {
    const { label, id, title, unread, mentions, read_upto, last_seq, activity, place, is_closed } = conversation;
    const entry = {
      label,
      id,
      title,
      people: conversation.people,
      unread,
      mentions,
      read_upto,
      last_seq,
      activity,
      place,
      is_closed,
    };
    // A channel has its own retention.
    const rules = label.startsWith('#') ? app.channels.get(label) : policy;
    if (!kept.includes(conversation) || !rules || !app.histories.isFollowed(label)) return entry;
    const oldestMs = expiresMs + aheadMs - (rules.retention ?? Infinity) * 1_000;
    const messages = conversation.messages
      .slice(-KEPT_MESSAGES_MAX)
      .filter(({ time }) => !(Date.parse(time ?? '') <= oldestMs));
    const last = conversation.more_after ? null : (messages.at(-1) ?? null);
    return {
      ...entry,
      messages,
      last,
      more_before: conversation.more_before || messages.length < conversation.messages.length,
    };
  });
  const shown = conversations.flatMap((it) => [
    it.label.slice(1),
    ...it.people,
    ...('messages' in it ? it.messages.flatMap(({ author = '', mentions = [] }) => [author, ...mentions]) : []),
  ]);
  const me = /** @type {Snapshot['me']} */ (store.me);
  return {
    build: pageBuild(),
    clusterId: policy.cluster_id,
    cluster: app.pulse.cluster.cluster,
    team: app.team.name,
    me,
    contactMs,
    expiresMs,
    conversations,
    channels: new Map(
      listed.flatMap(({ label }) => (app.channels.has(label) ? [[label, app.channels.get(label)]] : [])),
    ),
    names: new Map(
      [me.name, ...shown].filter((name) => people.called(name) !== name).map((name) => [name, people.called(name)]),
    ),
    preferences: app.kept.items,
  };
}

/**
 * Fills an empty store. Everything is stale, and there is no cursor to resume from.
 * @param {App} app
 * @param {Snapshot} snapshot
 */
export function fillStore(app, { me, conversations, channels }) {
  const { store } = app;
  store.me = me;
  for (const { messages, ...entry } of conversations) {
    const conversation = Object.assign(store.conversation(entry.label), entry, { is_member: true });
    if (messages)
      Object.assign(conversation, {
        messages: messages.map((message) => store.cache.put(message)),
        loaded_upto: messages.at(-1)?.seq ?? 0,
        is_loaded: true,
        is_stale: true,
      });
    app.people.hear(messages ?? []);
  }
  for (const [label, channel] of channels) app.channels.set(label, channel);
}

/**
 * Lends a new session the names and the sidebar's settings, until it has loaded its own.
 * @param {App} app
 * @param {Snapshot} snapshot
 */
export function lendNames({ people, kept, team }, snapshot) {
  people.remembered = snapshot.names;
  kept.items = new Map(snapshot.preferences);
  team.given_name = snapshot.team;
}

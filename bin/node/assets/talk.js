// What people do with messages beside writing them: they react, answer, and hand on where one is.

import { pinned, reacted } from './extras.js';
import { Faces } from './faces.js';
import { address } from './histories.js';
import { loadPages } from './pagination.js';
import { placeOf } from './route.js';
import { Thread } from './thread.js';
import { t } from './words.js';

/** Nodes of this feature level know these; with an older one among them they are not offered. */
const LEVEL = 5;
const KNOWN = new Set(['reactions', 'mentions', 'threads', 'unread', 'pins', 'saved']);
/** More than 1,000 nobody can save. */
const SAVED_PAGES_MAX = 5;
/** Messages held beside those of the conversations. */
const HELD_MAX = 300;

export class Talk {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By id: messages that others answer; null for one that cannot be seen. @type {Map<string, any>} */
    this.held = new Map();
    /** The one that is open. @type {Thread | null} */
    this.thread = null;
    /** The ids of what somebody has saved for later. @type {Set<string>} */
    this.saved = new Set();
    this.faces = new Faces(app);
  }

  /** Can the nodes do it? @param {string} what */
  can(what) {
    return KNOWN.has(what) && (this.app.pulse.cluster?.level ?? 0) >= LEVEL;
  }

  /** Reacts to a message, or takes it back: shown at once, and undone if the nodes refuse. */
  async react({ id, conversation, seq, reactions }, emoji) {
    const { app } = this;
    const user = app.store.me?.name ?? '';
    const known = app.store.find(conversation, seq) ?? this.thread?.held.get(seq) ?? { reactions };
    const given = !known?.reactions?.[emoji]?.includes(user);
    const show = (is_given) => (this.alter(conversation, seq, (message) => reacted(message, { user, emoji, given: is_given })), app.tell());
    show(given);
    try {
      app.changed(await app.api.call(given ? 'PUT' : 'DELETE', `/v1/messages/${id}/reactions/${encodeURIComponent(emoji)}`));
    } catch (error) {
      show(!given);
      app.toast(error);
    }
  }

  /** Everywhere that it is held. */
  alter(label, seq, change) {
    this.app.store.alter(label, seq, change);
    if (this.thread?.label === label) this.thread.alter(seq, change);
  }

  /** The thread that is to be seen. @param {string} label @param {number | undefined} seq */
  open(label, seq) {
    if (seq === undefined || !this.can('threads')) this.thread = null;
    else if (this.thread?.label !== label || this.thread.seq !== seq) this.thread = new Thread(this.app, label, seq);
    return this.thread;
  }

  /** It is found in the list of what is pinned, or no more. */
  async pin({ id, pinned: is_pinned }) {
    this.app.changed(await this.app.api.call(is_pinned ? 'DELETE' : 'PUT', `/v1/messages/${id}/pin`));
  }

  /** All that is pinned in a conversation. @param {string} label */
  async pins(label) {
    return (await this.app.get(`${address(label)}/pins`)).items;
  }

  /** For oneself alone. */
  async save({ id }) {
    const is_saved = this.saved.has(id);
    await this.app.api.call(is_saved ? 'DELETE' : 'PUT', `/v1/messages/${id}/saved`);
    this.heardSaved(id, !is_saved);
  }

  heardSaved(id, is_saved) {
    if (is_saved) this.saved.add(id);
    else this.saved.delete(id);
    this.app.tell();
  }

  /** All that somebody has saved, newest first. */
  async allSaved() {
    const { items: found } = await loadPages(this.app, '/v1/me/saved', SAVED_PAGES_MAX);
    this.saved = new Set(found.map(({ id }) => id));
    return found;
  }

  /** The message that is answered, as soon as it is known. @param {string} label @param {string} id */
  original(label, id) {
    const isIt = (it) => it.id === id;
    const near = this.app.store.conversations.get(label)?.messages.find(isIt) ?? this.thread?.messages.find(isIt);
    if (near || this.held.has(id)) return near ?? this.held.get(id);
    this.hold(id, undefined);
    this.app.get(`/v1/messages/${id}`).then(
      (message) => this.hold(id, message),
      (error) => (error.status === 404 ? this.hold(id, null) : this.held.delete(id)),
    ).then(() => this.app.tell());
    return undefined;
  }

  /** Drops the messages of a conversation that are held here. @param {string} label */
  forget(label) {
    for (const [id, message] of this.held) if (message?.conversation === label) this.held.delete(id);
    if (this.thread?.label === label) this.thread = null;
  }

  hold(id, message) {
    this.held.set(id, message);
    if (this.held.size > HELD_MAX) this.held.delete(this.held.keys().next().value ?? id);
  }

  /** A message was written, or is different now. */
  told(message) {
    if (this.held.has(message.id)) this.hold(message.id, message);
    this.thread?.told(message);
  }

  /** Something else became of messages. */
  heard(frame) {
    this.faces.heard(frame);
    if (frame.type === 'saved') this.heardSaved(frame.id, frame.saved);
    if (frame.type === 'previews') this.alter(frame.conversation, frame.seq, (message) => ({ ...message, previews: frame.previews }));
    if (frame.type === 'deleted') this.refreshRoot(frame.message);
    if (['resync', 'account', 'expired'].includes(frame.type)) this.held.clear();
    const is_expired = frame.type === 'expired' && frame.conversation === this.thread?.label;
    const has_failed = frame.type === 'ready' && this.thread?.has_failed;
    if (frame.type === 'resync' || frame.type === 'account' || is_expired || has_failed) this.thread?.load();
    if (this.thread?.label !== frame.conversation) return;
    if (frame.type === 'reaction') this.thread?.alter(frame.seq, (message) => reacted(message, frame));
    if (frame.type === 'pins') for (const seq of this.thread?.held.keys() ?? []) this.thread?.alter(seq, (message) => pinned(message, frame.pins));
  }

  /** After a reply was deleted, only a node knows the thread's latest repliers. */
  async refreshRoot({ conversation, thread }) {
    const root = this.app.store.find(conversation, thread);
    const fresh = root && (await this.app.get(`/v1/messages/${root.id}`).catch(() => null));
    // Its text may be older than what a frame has brought meanwhile.
    const known = fresh && this.app.store.find(conversation, thread);
    // A reply that has arrived meanwhile may be missing from the response.
    if (known && known.last_reply_seq !== root.last_reply_seq) this.refreshRoot({ conversation, thread });
    else if (known) this.app.changed({ ...known, replies: fresh.replies, repliers: fresh.repliers, last_reply: fresh.last_reply, last_reply_seq: fresh.last_reply_seq });
  }

  /** Goes to a message, wherever it is. @param {string} id */
  async go(id) {
    try {
      location.replace(placeOf(await this.app.get(`/v1/messages/${id}`)));
    } catch (error) {
      this.app.toast(error.status === 404 ? t('message.nowhere') : error);
      location.replace('#/');
    }
  }
}

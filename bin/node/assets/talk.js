// What people do with messages beside writing them: they react, answer, and hand on where one is.

import { Faces } from './faces.js';
import { loadPages } from './connection/pagination.js';
import { Thread } from './thread.js';
import { t } from './words.js';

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
    this.generation = 0;
  }

  /** Reacts to a message, or takes it back: shown at once, and undone if the nodes refuse. */
  async react({ id, conversation, seq, reactions }, emoji) {
    const { app } = this;
    if (app.snapshots.shown || (!navigator.onLine && !app.is_connected)) return app.toast(t('snapshot.offline'));
    const user = app.store.me?.name ?? '';
    const given = !reactions?.[emoji]?.includes(user);
    const show = (is_given) => (app.store.cache.receive({ type: 'reaction', conversation, seq, user, emoji, given: is_given }), app.tell());
    show(given);
    try {
      await this.write(given ? 'PUT' : 'DELETE', `/v1/messages/${id}/reactions/${encodeURIComponent(emoji)}`);
    } catch (error) {
      show(!given);
      app.toast(error);
    }
  }

  /** Sends a request that changes a message, and shows the result. @param {string} method @param {string} path @param {object} [body] */
  async write(method, path, body) {
    const { app } = this;
    await app.store.cache.loadOne(app.api.call(method, path, body));
    app.tell();
  }

  /** @param {string} id */
  load(id) {
    return this.app.store.cache.loadOne(this.app.get(`/v1/messages/${id}`));
  }

  /** The thread that is to be seen. @param {string} label @param {number | undefined} seq */
  open(label, seq) {
    if (seq === undefined || !this.app.has_session) this.thread = null;
    else if (this.thread?.label !== label || this.thread.seq !== seq) this.app.histories.openThread((this.thread = new Thread(this.app, label, seq)));
    return this.thread;
  }

  /** It is found in the list of what is pinned, or no more. */
  async pin({ id }, wanted) {
    await this.write(wanted ? 'PUT' : 'DELETE', `/v1/messages/${id}/pin`);
  }

  /** For oneself alone. */
  async save({ id }, wanted) {
    await this.app.api.call(wanted ? 'PUT' : 'DELETE', `/v1/messages/${id}/saved`);
    this.heardSaved(id, wanted);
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
    const near = this.app.store.conversations.get(label)?.messages.find(isIt) ?? [...(this.thread?.messages ?? []), this.thread?.first ?? {}].find(isIt);
    if (near || this.held.has(id)) return near ?? this.held.get(id);
    this.hold(id, undefined);
    this.load(id).then(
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

  /** Something became of messages. */
  heard(frame) {
    const { cache } = this.app.store;
    const { type, message } = frame;
    this.faces.heard(frame);
    if (type === 'saved') this.heardSaved(frame.id, frame.saved);
    if (type === 'message' || type === 'sent') this.thread?.add(cache.get(message.conversation, message.seq));
    // After a reply was deleted, only a node knows the thread's latest repliers.
    if (type === 'deleted' && message.thread) cache.change(message.conversation, message.thread, (root) => (this.load(root.id).then(() => this.app.tell(), () => {}), root));
    const is_outdated = this.generation !== cache.generation;
    this.generation = cache.generation;
    if (is_outdated) this.held.clear();
    // `onMember` handles the thread whose own conversation was joined or left.
    if (is_outdated && type !== 'member') this.thread?.missed();
    if (type === 'ready' && this.thread?.is_loaded === false) this.app.histories.openThread(this.thread);
  }
}

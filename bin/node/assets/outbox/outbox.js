// The durable outbox. It keeps `store.outbox` in the browser's database, and decides when each message goes out.
//
// Invariants:
// - A message is stored before the message box is cleared, and stays until it is acknowledged or discarded.
// - A request that has changed is stored before it is sent, so a retry from any tab is the same request.
// - A message gets a new request id only when the user asks for it.

import { keyOf } from '../account/account_key.js';
import { isPassing, pause } from '../api.js';
import { clearAccount, transact } from './database.js';
import { JOURNAL_PREFIX, readJournal, removeFromJournal, writeJournal } from './journal.js';
import { fingerprint, fromRecord, merge, toRecord } from './merge.js';
import { SenderLock } from './sender_lock.js';
import { wellFormed } from '../text.js';
import { t } from '../words.js';

/** Unsent messages of one account. */
export const OUTBOX_MAX = 500;
/** After this long, a message is sent only once its conversation's name has been checked again. */
const NAME_TRUSTED_MS = 5_000;
/** Most messages are acknowledged within this time, and then need only the journal. */
const JOURNAL_ONLY_MS = 100;
const RETRY_MS = 1_000;
/** These request ids can never be used again, though their message may have been sent. */
const SPENT_ID_ERRORS = ['request_id_expired', 'request_id_conflict'];

/** @typedef {import('./merge.js').Unsent} Unsent */

export class Outbox {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The user who signed in last. */
    this.owner = '';
    /** By key, the fingerprint of each message in the database. @type {Map<string, string>} */
    this.base = new Map();
    /** The same for the journal. @type {Map<string, string>} */
    this.journaled = new Map();
    /** The keys among those that this tab has only from another tab's journal. @type {Set<string>} */
    this.adopted = new Set();
    /** The time at which each message's `to` was known to be right. @type {WeakMap<Unsent, number>} */
    this.checkedAt = new WeakMap();
    this.isLoaded = false;
    this.hasFailed = false;
    this.isChecking = false;
    this.isSyncDue = false;
    this.synced = Promise.resolve();
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.timer = undefined;
    this.lock = new SenderLock(() => this.sync());
    this.tabs = new BroadcastChannel('holdfast-outbox');
    // Another tab has changed the messages, or has removed the upload with this key.
    this.tabs.onmessage = ({ data: key }) => (key === null ? this.sync() : app.files.removedElsewhere(key));
    // A tab may be closed while its message is only in the journal.
    addEventListener(
      'storage',
      ({ key, newValue }) => newValue && key?.startsWith(JOURNAL_PREFIX) && setTimeout(() => this.sync(), RETRY_MS),
    );
    // Another tab may have attached a file to a draft.
    addEventListener(
      'focus',
      () =>
        this.isOpen &&
        this.isLoaded &&
        app.files.restore(
          this.messages.flatMap(({ uploads }) => uploads),
          true,
        ),
    );
    addEventListener('beforeunload', (event) => this.isAtRisk && event.preventDefault());
  }

  get messages() {
    return /** @type {Unsent[]} */ (this.app.store.outbox);
  }

  get isOpen() {
    return keyOf(this.app.store.me) === this.owner;
  }

  /** Whether closing the page would lose something. */
  get isAtRisk() {
    const { uploads, stored } = this.app.files;
    return (
      this.messages.some(({ key }) => !this.base.has(key) && !this.journaled.has(key)) ||
      uploads.some((it) => it.state !== 'failed' && !stored.saved.has(it))
    );
  }

  /** @param {string} owner */
  open(owner) {
    if (owner !== this.owner) [this.base, this.journaled, this.adopted] = [new Map(), new Map(), new Set()];
    this.owner = owner;
    this.isLoaded = false;
    this.sync();
  }

  /** Deletes the account's unsent messages and attachments: the user has signed out. */
  clear() {
    // Otherwise somebody else has abandoned a sign-in.
    if (this.isOpen) {
      for (const { key, owner } of readJournal()) if (owner === this.owner) removeFromJournal(key);
      clearAccount(this.owner);
    }
    this.owner = '';
  }

  /**
   * Queues a message. Returns false if the outbox is full.
   * @param {{to: string, text: string, reply_to?: string, thread_only?: boolean, uploads?: import('../files.js').Upload[]}} message
   */
  add({ to, text, reply_to, thread_only, uploads = [] }) {
    const { app, owner } = this;
    if (this.messages.length >= OUTBOX_MAX) {
      app.toast(t('outbox.full', { n: OUTBOX_MAX }));
      return false;
    }
    this.adoptJournal();
    const key = app.ids.next();
    const origin = {
      key,
      owner,
      first_to: to,
      cluster: (app.pulse.cluster ?? app.snapshots.shown)?.cluster,
      conversation_id: app.store.conversations.get(to)?.id ?? app.channels.get(to)?.id,
      uploads: uploads.map((it) => it.key),
    };
    const message = Object.assign(
      app.store.enqueue(to, wellFormed(text), key, app.clock.now(), reply_to, [], thread_only),
      origin,
    );
    if (writeJournal(toRecord(message))) this.journaled.set(key, fingerprint(message));
    if (app.is_connected) this.checkedAt.set(message, Date.now());
    this.claim();
    return true;
  }

  /** Makes this tab the sender, or lets another one take over while this one has no connection. */
  claim() {
    if (this.app.is_connected) this.lock.request(this.owner, !document.hidden);
    else this.lock.release();
    this.pump();
  }

  /**
   * Sends a failed message again, to the conversation in which it is shown.
   * @param {Unsent} message
   */
  retry(message) {
    const { store, ids, files, pulse } = this.app;
    message.is_refused ||= SPENT_ID_ERRORS.includes(message.error?.code ?? '');
    if (message.is_refused) Object.assign(message, { files: [], first_to: message.to });
    if (message.files.length === 0)
      message.uploads = files.withKeys(message.uploads).map((upload) => files.restart(upload));
    Object.assign(message, {
      cluster: pulse.cluster?.cluster,
      conversation_id: store.conversations.get(message.to)?.id,
    });
    store.retry(message.request_id, ids.next());
    this.claim();
  }

  /**
   * @param {Unsent} message
   * @param {string} [draft] the draft that takes over its attachments
   */
  discard(message, draft) {
    const { files, store } = this.app;
    for (const upload of files.withKeys(message.uploads)) {
      if (draft === undefined) files.drop(upload);
      else files.restart(upload, draft);
    }
    store.discard(message.request_id);
    this.pump();
  }

  /** Sends the messages that are ready, and stores what has changed. */
  pump() {
    const { app } = this;
    if (!this.isOpen) return;
    app.files.setQueued(new Set(this.messages.flatMap(({ uploads }) => uploads)));
    if (this.isLoaded && this.lock.isHeld && app.is_connected) {
      for (const message of this.messages)
        if (message.state === 'pending' && message.files.length < message.uploads.length) this.attach(message);
      for (const message of app.store.take((it) => this.isReady(/** @type {Unsent} */ (it)))) this.transmit(message);
    }
    const keys = new Set(this.messages.map(({ key }) => key));
    this.releaseJournal([...this.journaled.keys()].filter((key) => !keys.has(key)));
    clearTimeout(this.timer);
    if ([...this.base.keys()].some((key) => !keys.has(key)) || !this.messages.every((it) => this.isStored(it)))
      this.sync();
    else if (this.journaled.size > 0) this.timer = setTimeout(() => this.sync(), JOURNAL_ONLY_MS);
    app.tell();
  }

  /**
   * A conflict after a rename means that the nodes remember the request with the old name. Repeating that one returns
   * its outcome, and sends nothing. Returns whether this has taken care of the frame.
   * @param {{request_id: string, error: {code: string}}} frame a `failed` frame
   */
  resolveConflict({ request_id, error }) {
    const message = this.messages.find((it) => it.request_id === request_id);
    if (
      !message ||
      error.code !== 'request_id_conflict' ||
      message.first_to === message.to ||
      message.error?.code === error.code
    )
      return false;
    message.error = { code: error.code, message: '' };
    this.transmit(message, message.first_to);
    return true;
  }

  /** @param {import('../store.js').Outgoing} message */
  transmit(message, to = message.to) {
    const { request_id, text, after, reply_to, files, thread_only } = message;
    const optional = {
      files: files.length > 0 ? files.map(({ id }) => id) : undefined,
      thread_only: thread_only || undefined,
    };
    message.is_in_flight = this.app.live.send({
      type: 'send',
      request_id,
      to,
      text,
      after_request: after,
      reply_to,
      ...optional,
    });
  }

  /**
   * Adds a message's files once all are uploaded.
   * @param {Unsent} message
   */
  attach(message) {
    const { files } = this.app;
    const uploads = files.withKeys(message.uploads);
    const failed = uploads.find(({ state }) => state === 'failed');
    // An upload also fails when its session ends, and goes on in the next one.
    if (failed && (isPassing(failed.error) || failed.error.status === 401)) files.bring(failed, RETRY_MS);
    else if (failed) this.fail(message, failed.error);
    else if (uploads.length === message.uploads.length && uploads.every(({ state }) => state === 'done'))
      message.files = uploads.map(({ file }) => file);
  }

  /**
   * Whether `to` is still the user's conversation for which the message was written.
   * @param {Unsent} message
   */
  hasItsName({ to, conversation_id }) {
    const named = this.app.store.conversations.get(to);
    return conversation_id === undefined || (named?.id === conversation_id && named.is_member);
  }

  /** @param {Unsent} message */
  isStored(message) {
    return (this.base.get(message.key) ?? this.journaled.get(message.key)) === fingerprint(message);
  }

  /** @param {Unsent} message */
  isReady(message) {
    if (message.files.length < message.uploads.length) return false;
    if (!this.hasFailed && !this.isStored(message)) return false;
    if (this.hasItsName(message) && Date.now() - (this.checkedAt.get(message) ?? 0) < NAME_TRUSTED_MS) return true;
    this.checkNames();
    return false;
  }

  /** Follows the renames that happened while the page was closed or disconnected. */
  followRenames() {
    const { files, listing, store } = this.app;
    if (!listing.is_loaded || this.messages.length + files.uploads.length === 0) return;
    const labels = new Map(store.list().flatMap(({ id, label }) => (id ? [[id, label]] : [])));
    for (const message of this.messages) message.to = labels.get(message.conversation_id ?? '') ?? message.to;
    files.followRenames(labels);
  }

  /** Holds back messages whose conversation is gone. Its name may belong to another by now. */
  async checkNames() {
    const { app } = this;
    if (this.isChecking) return;
    this.isChecking = true;
    const waiting = this.messages.filter(({ state, is_in_flight }) => state === 'pending' && !is_in_flight);
    if ((await app.listing.refresh()) && app.pulse.cluster) {
      const { cluster } = app.pulse.cluster;
      for (const message of waiting) {
        if (!this.hasItsName(message) || (message.cluster ?? cluster) !== cluster)
          this.fail(message, { code: 'conversation_gone' });
        this.checkedAt.set(message, Date.now());
      }
    } else {
      await pause(RETRY_MS);
    }
    this.isChecking = false;
    this.pump();
  }

  /**
   * @param {Unsent} unsent
   * @param {{code: string, message?: string}} error
   */
  fail(unsent, { code, message = '' }) {
    Object.assign(unsent, { state: 'failed', error: { code, message } });
  }

  /** Takes in the messages that other tabs have not moved to the database, perhaps because they were closed. */
  adoptJournal() {
    for (const record of readJournal()) {
      if (record.owner !== this.owner || this.journaled.has(record.key)) continue;
      this.journaled.set(record.key, fingerprint(record));
      if (this.base.has(record.key) || this.messages.some(({ key }) => key === record.key)) continue;
      this.messages.push(fromRecord(record));
      this.adopted.add(record.key);
    }
  }

  /**
   * Returns the messages without the adopted ones that another tab has sent or discarded since. Storing such a message
   * again would show it as failed, because its attachments are gone.
   * @param {{key: string}[]} records the contents of the database
   */
  withoutFinished(records) {
    if (this.adopted.size === 0) return this.messages;
    const unfinished = new Set([...records, ...readJournal()].map(({ key }) => key));
    return this.messages.filter(({ key }) => !this.adopted.has(key) || unfinished.has(key));
  }

  /** Merges with the database, after any merge that is running. */
  sync() {
    if (this.isSyncDue) return;
    this.isSyncDue = true;
    this.synced = this.synced.then(async () => {
      if (this.hasFailed) await pause(RETRY_MS);
      this.isSyncDue = false;
      if (!this.isOpen) return;
      const { session } = this.app.api;
      this.adoptJournal();
      this.hasFailed = await this.save(session).then(
        () => false,
        () => true,
      );
      if (session !== this.app.api.session) return;
      await this.app.files.restore(
        this.messages.flatMap(({ uploads }) => uploads),
        !this.isLoaded,
      );
      if (!this.isLoaded) this.followRenames();
      this.isLoaded = true;
      this.pump();
    });
  }

  /** @param {number} session */
  async save(session) {
    const { app, owner } = this;
    const saved = await transact('messages', owner, (records, store) => {
      if (session !== app.api.session) return null;
      const { messages, changed, removed } = merge(this.withoutFinished(records), records, this.base);
      app.store.outbox = messages;
      for (const message of changed) store.put(toRecord(message));
      for (const key of removed) store.delete(key);
      const base = new Map(messages.map((it) => [it.key, fingerprint(it)]));
      return { base, journaled: [...this.journaled.keys()], isChanged: changed.length + removed.length > 0 };
    });
    if (!saved || owner !== this.owner) return;
    this.base = saved.base;
    if (saved.isChanged) this.tabs.postMessage(null);
    this.releaseJournal(saved.journaled);
  }

  /** @param {string[]} keys */
  releaseJournal(keys) {
    for (const key of keys) {
      this.adopted.delete(key);
      if (this.journaled.delete(key)) removeFromJournal(key);
    }
  }
}

/** Counts the unsent messages that this browser has kept whole, for a page that cannot sign in. */
export async function countUnsent() {
  const all = (/** @type {'messages' | 'contents'} */ name) =>
    transact(name, undefined, (records) => records).catch(() => []);
  const [stored, contents] = await Promise.all([all('messages'), all('contents')]);
  const isWhole = (/** @type {Unsent} */ { uploads, files }) =>
    files.length >= uploads.length || uploads.every((upload) => contents.some(({ key }) => key === upload));
  return new Set([...stored, ...readJournal()].filter(isWhole).map(({ key }) => key)).size;
}

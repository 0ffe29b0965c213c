// The messages of conversations and threads, page by page, as they are looked at.

import { pause } from './api.js';
import { indexOfSeq } from './messages/conversation.js';
import { dropIfReplaced } from './channels/deletion.js';
import { followedByEvents } from './connection/known_index.js';
import { followPerson } from './account/usernames.js';
import { reason, t } from './words.js';

const PAGE = 50;
/** Of a page so many were read before, where unread ones are asked for. */
const BEFORE_NEW = 10;
const AGAIN_MS = 1_000;
const LISTED_MS = 10;
const CHANNEL_TRIES = 3;

/** The longest time for which messages wait for the notices between them. */
const NOTICES_MS = 500;

/** A conversation's label, or a thread. @typedef {string | import('./thread.js').Thread} Source */

export class Histories {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** What is under way. @type {Map<string, Promise<void>>} */
    this.loading = new Map();
    /** Conversations as a node without a quorum knew them. @type {Set<string>} */
    this.behind = new Set();
    /** Set by the view: the seq at its top, unless it shows the end. @type {(source: Source) => number | undefined} */
    this.firstVisible = () => undefined;
  }

  /** @param {Source} source */
  list(source) {
    return typeof source === 'string' ? this.app.store.conversation(source) : source;
  }

  /** Forgets what is under way. */
  drop() {
    this.loading.clear();
    this.behind.clear();
  }

  /** What a node without a quorum knew is asked for again. */
  connected() {
    for (const label of this.behind) this.app.store.conversation(label).is_stale = true;
    this.behind.clear();
  }

  /** Whether a conversation is loaded, and events keep it current. @param {string} label */
  isFollowed(label) {
    const one = this.app.store.conversations.get(label);
    return Boolean(one?.is_member && one.is_loaded && !one.is_stale) && (label.startsWith('@') || this.app.channels.has(label));
  }

  /** Loads an opened conversation: where the reading stopped, or its end. */
  open(label) {
    // The session loads it when it begins.
    if (this.app.snapshots.shown) return Promise.resolve();
    return this.once(`open ${label}`, async () => {
      const { app } = this;
      const one = app.store.conversation(label);
      // Only members get the events that keep it current.
      if (one.is_loaded && app.channels.get(label)?.member === false) one.is_stale = true;
      const is_there = () => one.is_loaded && !one.is_stale;
      // Mostly its end is what is needed: nobody waits for the list to say so.
      const end = is_there() || isFar(one) ? null : this.ask(label, '');
      const notices = app.channelNotices.open(label);
      const known = label.startsWith('#') ? this.learnChannel(label) : this.learnPerson(label);
      // Where reading stopped stands in the list, whose beginning comes first.
      let is_over = false;
      const listing = app.listing.loaded().then(() => (is_over = true));
      while (!is_over && !one.is_member) await Promise.race([listing, pause(LISTED_MS)]);
      // They would move the messages if they came later.
      await Promise.race([notices, Promise.allSettled([end]).then(() => pause(NOTICES_MS))]);
      if (!is_there()) await this.load(label, isFar(one) ? unread(one) : '', 'fresh', isFar(one) ? null : end);
      await known;
    });
  }

  /** Loads an opened thread. @param {import('./thread.js').Thread} thread */
  openThread(thread) {
    return this.once(`open ${thread}`, () => this.load(thread, thread.unread > PAGE - BEFORE_NEW ? unread(thread) : '', 'fresh'));
  }

  /** Loads a message with what is around it, if it is not there. @param {Source} source @param {number} seq */
  openAt(source, seq) {
    return this.once(`at ${source}`, async () => {
      await this.loading.get(`open ${source}`);
      if (indexOfSeq(this.list(source).messages, seq) < 0) await this.load(source, `around=${seq}`, 'fresh');
    });
  }

  /** Loads the first unread message, with what is around it. @param {Source} source */
  openUnread(source) {
    return this.once(`unread ${source}`, () => this.load(source, unread(this.list(source)), 'fresh'));
  }

  /** Without a quorum a node still shows what it has. */
  openBehind(label) {
    const one = this.app.store.conversation(label);
    if (one.is_loaded || this.app.closed.has(label)) return;
    this.once(`behind ${label}`, async () => {
      this.behind.add(label);
      await this.load(label, 'consistency=stale', 'fresh');
    });
  }

  async learnChannel(label, tries = CHANNEL_TRIES) {
    try {
      const cached = this.app.channels.get(label);
      const how = this.app.store.conversations.get(label)?.is_member ? { ...followedByEvents(this.app), ...(!cached && { by_socket: true }) } : {};
      const channel = await this.app.api.get(`/v1/channels/${label.slice(1)}`, how);
      // An event that arrived during the request may be newer than the response.
      if (this.app.channels.get(label) !== cached) {
        if (tries > 1) await this.learnChannel(label, tries - 1);
        return;
      }
      dropIfReplaced(this.app, label, channel.id);
      this.app.channels.set(label, channel);
      this.app.settle();
      this.app.tell();
    } catch (error) {
      if (error.code !== 'no_such_channel') return;
      this.app.closed.set(label, t('talk.hidden'));
      await this.app.channelNames.redirect(label);
    }
  }

  async learnPerson(label) {
    const name = label.slice(1);
    const page = await this.app.api.get(`/v1/users?match=${encodeURIComponent(name)}&limit=1`).catch(() => ({ items: [] }));
    for (const person of page.items) this.app.people.learn(person);
    const [current] = page.items.map((person) => `@${person.name}`);
    if (current && current !== label && this.app.route.label === label && /^@[\w.-]+$/.test(label)) followPerson(this.app, label, current);
    if (page.items.some((one) => one.name === name && one.deleted)) this.app.gone.set(label, t('talk.gone'));
    this.app.tell();
  }

  reload(source) {
    return this.once(`reload ${source}`, async () => {
      const one = this.list(source);
      const last = one.is_stale === 'behind' && one.messages.at(-1);
      one.is_stale = false;
      // In a burst, the list is often ahead of the frames. The rows that the user reads must stay then.
      if (last) {
        await this.load(source, `after=${last.seq}`, 'after');
        if (one.is_stale !== true) return;
        one.is_stale = false;
      }
      // What was edited or deleted meanwhile stands in what is loaded afresh.
      return this.load(source, this.viewQuery(source), 'fresh');
    });
  }

  /** Asks for the page that the user looks at. @param {Source} source */
  viewQuery(source) {
    const [one, first] = [this.list(source), this.firstVisible(source)];
    const seq = first === undefined ? one.more_after && one.messages[one.messages.length >> 1].seq : Math.min(first + PAGE / 2 - BEFORE_NEW, one.loaded_upto);
    return seq ? `around=${seq}` : '';
  }

  before(source) {
    const one = this.list(source);
    if (!one.is_loaded || !one.more_before || one.messages.length === 0 || this.app.closed.has(source)) return null;
    return this.once(`before ${source}`, () => this.load(source, `before=${one.messages[0].seq}`, 'before'));
  }

  after(source) {
    const one = this.list(source);
    if (!one.is_loaded || !one.more_after || one.messages.length === 0 || this.app.closed.has(source)) return null;
    const last = one.messages[one.messages.length - 1].seq;
    return this.once(`after ${source}`, () => this.load(source, `after=${last}`, 'after'));
  }

  newest(source) {
    return this.once(`newest ${source}`, () => this.load(source, '', 'fresh'));
  }

  /** @param {Source} source @param {string} query */
  ask(source, query, limit = PAGE) {
    const { api, store: { cache } } = this.app;
    const { generation } = cache;
    const [label, filter] = typeof source === 'string' ? [source, '&collapsed=true'] : [source.label, `&thread=${source.seq}`];
    const request = api.get(`${address(label)}/messages?limit=${limit}${query && `&${query}`}${filter}`);
    const asked = cache.loadPage(request).then((page) => ({ ...page, generation }));
    // The caller that awaits the answer gets the error.
    asked.catch(() => {});
    return asked;
  }

  /** @param {Source} source @param {Promise<any> | null} [asked] it was asked for already */
  async load(source, query, how, asked = null) {
    const { store } = this.app;
    const is_thread = typeof source !== 'string';
    try {
      const page = await (asked ?? this.ask(source, query));
      // Replying and following need the root, whichever page is shown.
      if (is_thread && how === 'fresh' && page.more_before) [source.first] = (await this.ask(source, `around=${source.seq}`, 1)).items;
      if (store !== this.app.store) return;
      this.app.people.hear(page.items);
      const from = Number(new URLSearchParams(query).get(how));
      if (is_thread) source.history(page, how, from);
      else store.history(source, page, how, from);
      if (page.generation !== store.cache.generation) this.list(source).is_stale = true;
      this.app.closed.delete(source);
      this.app.settle();
    } catch (error) {
      if (store !== this.app.store) return;
      if (!is_thread && [403, 404, 422].includes(error.status)) this.app.closed.set(source, reason(error));
      else if (is_thread || source === this.app.route.label) this.app.toast(error);
      // A view that still shows the conversation asks again as soon as this pause is over.
      if (how !== 'fresh') await pause(AGAIN_MS);
    }
  }

  /** Does something once at a time. */
  once(name, work) {
    const running = this.loading.get(name);
    if (running) return running;
    const run = Promise.resolve()
      .then(work)
      .catch(() => {})
      .finally(() => {
        if (this.loading.get(name) === run) this.loading.delete(name);
        this.app.tell();
      });
    this.loading.set(name, run);
    this.app.tell();
    return run;
  }

  isLoading(name) {
    return this.loading.has(name);
  }
}

/** Is the first unread message not in the newest page? */
function isFar({ unread, last_seq, read_upto }) {
  return unread > 0 && last_seq - read_upto > PAGE - BEFORE_NEW;
}

/** Asks for the first unread message, a little of what was read, and what follows. */
function unread({ read_upto }) {
  return `around=${read_upto + PAGE / 2 - BEFORE_NEW}`;
}

/** Where nodes keep it. @param {string} label */
export function address(label) {
  const kind = label.startsWith('#') ? 'channels' : 'direct';
  return `/v1/${kind}/${encodeURIComponent(label.slice(1))}`;
}

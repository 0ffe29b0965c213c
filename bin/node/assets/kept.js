// What somebody sets for themselves: favourites, and what conversations may call them for. The cluster keeps
// it, so it is the same on every device, and does not go with a node.

import { chooseLevel } from './notifications/notify_rule.js';

const FAVOURITE = 'favourite';
const NOTIFY = 'notify';
/** In the order of `Date.getDay`. */
export const DAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

export class Kept {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Map<string, string>} */
    this.items = new Map();
    /** The nodes have said what is kept: so they can keep it. */
    this.is_there = false;
  }

  async load() {
    const { items } = await this.app.get('/v1/me/preferences');
    if (this.app.kept !== this) return;
    this.items = new Map(Object.entries(items));
    this.is_there = true;
  }

  /** Set on another device, or here. */
  told({ key, value }) {
    if (value === '') this.items.delete(key);
    else this.items.set(key, value);
  }

  /** @param {import('./store.js').Conversation} one */
  isFavourite(one) {
    return this.items.has(`${FAVOURITE}:${one.id}`);
  }

  isQuiet(one) {
    return this.items.get(`${NOTIFY}:${one.id}`) === 'none';
  }

  setFavourite(one, is_so) {
    return this.set(`${FAVOURITE}:${one.id}`, is_so ? '1' : '');
  }

  /** What somebody is called for: all messages, mentions, or none. Whoever writes directly means one. */
  notifies(one) {
    const is_direct = one.label.startsWith('@') || one.people.length > 0;
    return chooseLevel(this.items.get(`${NOTIFY}:${one.id}`), this.items.get(NOTIFY), is_direct);
  }

  /** The notification level of the channels that have none of their own. */
  get defaultLevel() {
    return chooseLevel(undefined, this.items.get(NOTIFY), false);
  }

  /** @param {import('./store.js').Conversation} one */
  hasOwnLevel(one) {
    return this.items.has(`${NOTIFY}:${one.id}`);
  }

  /** @param {import('./store.js').Conversation} one @param {'all' | 'mentions' | 'none'} kind */
  setNotifies(one, kind) {
    return this.set(`${NOTIFY}:${one.id}`, kind);
  }

  /** Hours of rest, as `22:00` and `07:00`. @returns {[string, string] | null} */
  get quietHours() {
    return this.hoursIn('quiet');
  }

  /** @param {string} key @returns {[string, string] | null} */
  hoursIn(key) {
    const [, from, to] = /^(\d\d:\d\d)-(\d\d:\d\d)$/.exec(this.items.get(key) ?? '') ?? [];
    return from === undefined ? null : [from, to];
  }

  /** Is it an hour of rest, where whoever looks is? @param {Date} now */
  isResting(now) {
    const day = `quiet:${DAYS[now.getDay()]}`;
    const hours = this.items.has(day) ? this.hoursIn(day) : this.quietHours;
    if (hours === null) return false;
    const [from, to] = hours;
    const time = [now.getHours(), now.getMinutes()].map((part) => String(part).padStart(2, '0')).join(':');
    return from <= to ? from <= time && time < to : from <= time || time < to;
  }

  /** Shown at once; taken back if the nodes do not keep it. */
  async set(key, value) {
    const before = this.items.get(key) ?? '';
    this.told({ key, value });
    this.app.tell();
    try {
      await this.send(key, value);
    } catch (error) {
      this.told({ key, value: before });
      this.app.toast(error);
    }
  }

  /** Like `set`, but shows the value only once it is stored, and throws on failure. @param {string} key @param {string} value */
  async put(key, value) {
    await this.send(key, value);
    this.told({ key, value });
    this.app.tell();
  }

  /** Like `put`, for up to 32 keys: all or none. @param {string[][]} items keys with their values */
  async putAll(items) {
    if (items.length < 2) {
      for (const [key, value] of items) await this.put(key, value);
      return;
    }
    await this.app.api.call('PATCH', '/v1/me/preferences', { items: Object.fromEntries(items) });
    for (const [key, value] of items) this.told({ key, value });
    this.app.tell();
  }

  /** @param {string} key @param {string} value */
  send(key, value) {
    return this.app.api.call('PUT', `/v1/me/preferences/${key}`, { value });
  }
}

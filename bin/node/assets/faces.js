// The pictures of people and the team's own emoji: which there are, and how somebody adds one.
//
// What always holds: an emoji of the team goes before one of the same name that everybody has.

import { withoutLocation } from './attachments/location.js';
import { small } from './picture.js';
import { isAdmin } from './team.js';

/** A picture of somebody is a square; it is shown at half of that at most, for screens with fine dots. */
const PERSON_PX = 192;
const EMOJI_PX = 96;

/** @typedef {{name: string, file: string, by: string}} TeamEmoji */

export class Faces {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** By name. @type {Map<string, TeamEmoji>} */
    this.emoji = new Map();
    /** Rises with every change: whoever shows them looks again. */
    this.version = 0;
    this.is_asked = false;
  }

  /** Learns of all emoji: once for a session. */
  async meet() {
    if (this.is_asked) return;
    this.is_asked = true;
    try {
      const { items } = await this.app.get('/v1/emoji');
      this.emoji = new Map(items.map((one) => [one.name, one]));
      this.changed();
    } catch {
      this.is_asked = false;
    }
  }

  /** @param {any} frame */
  heard(frame) {
    if (frame.type === 'emoji') this.told(frame);
    if (frame.type !== 'resync') return;
    this.is_asked = false;
    this.meet();
  }

  /** There is another one, or without a file one less. */
  told({ name, file, by }) {
    if (file) this.emoji.set(name, { name, file, by });
    else this.emoji.delete(name);
    this.changed();
  }

  changed() {
    this.version += 1;
    this.app.tell();
  }

  /** Where the picture of `:name:` is. @param {string} written */
  path(written) {
    const { file } = this.emoji.get(written.slice(1, -1).toLowerCase()) ?? {};
    return file && written.startsWith(':') && written.endsWith(':') ? `/v1/files/${file}` : undefined;
  }

  /** Those with this in their names, the best first. @param {string} text @param {number} limit */
  like(text, limit) {
    const wanted = text.toLowerCase();
    const found = [...this.emoji.values()].filter(({ name }) => name.includes(wanted));
    const rank = ({ name }) => (name.startsWith(wanted) ? 0 : 1) + name.length / 100;
    return found.sort((one, other) => rank(one) - rank(other)).slice(0, limit);
  }

  /** @param {TeamEmoji} one */
  mayRemove({ by }) {
    const { name, role } = this.app.store.me ?? {};
    return by === name || isAdmin(role);
  }

  /** @param {File | null} chosen a picture of oneself, or none any more */
  async show(chosen) {
    const file = chosen && (await this.bring(await small(chosen, PERSON_PX, true)));
    const me = await (file ? this.app.api.call('PUT', '/v1/me/picture', { file }) : this.app.api.call('DELETE', '/v1/me/picture'));
    this.app.people.learn(me);
    this.app.tell();
  }

  /** @param {string} name @param {File} chosen */
  async add(name, chosen) {
    const file = await this.bring(await small(chosen, EMOJI_PX, false));
    this.told(await this.app.api.call('PUT', `/v1/emoji/${encodeURIComponent(name)}`, { file }));
  }

  /** @param {TeamEmoji} one */
  async remove({ name }) {
    await this.app.api.call('DELETE', `/v1/emoji/${name}`);
    this.told({ name, file: undefined, by: '' });
  }

  /** Takes it to the nodes, which refuse what is no small picture. @param {Blob} blob @returns {Promise<string>} its id */
  async bring(blob) {
    const headers = { 'Content-Type': blob.type || 'application/octet-stream' };
    return (await this.app.api.call('POST', '/v1/files', await withoutLocation(blob), { headers })).id;
  }
}

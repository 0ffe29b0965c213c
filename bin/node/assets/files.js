// Files on their way to the nodes, and the way back.
//
// What always holds:
// - A file goes up in pieces, through whichever node answers: after a break it goes on behind what has come.
// - What somebody has chosen stays with its conversation until it is sent, taken away, or the page goes.
// - Of the pictures that are shown so many are kept; an address that a picture has here leads nowhere else.

import { ApiError } from './api.js';
import { labelOf } from './drafts.js';
import { withoutLocation } from './location.js';
import { look } from './picture.js';

/** Nodes of this feature level take files. */
const LEVEL = 6;
/** Of one message. */
export const FILES_MAX = 10;
/** As much as four entries of the log hold, and so at each doubling and halving. */
const PIECE_BYTES = 240 << 10;
/** 960 KiB: by default, nginx refuses request bodies over 1 MiB. */
const PIECE_BYTES_MAX = PIECE_BYTES << 2;
/** If a proxy refuses even this size, the upload fails. */
const PIECE_BYTES_MIN = PIECE_BYTES >> 4;
/** A piece that took less time is followed by a larger one; one that took more than the second, by a smaller. */
const QUICK_MS = 2_000;
const SLOW_MS = 4_000;
const PIECE_TRY_MS = 60_000;
/** How long all nodes may be away before whoever waits is asked. */
const PATIENCE_MS = 5 * 60_000;
const READ_TRY_MS = 10 * 60_000;
const HELD_MAX = 200;

/**
 * @typedef {object} Upload
 * @property {number} key
 * @property {string} draft the conversation that it is for
 * @property {Blob} blob
 * @property {string} name
 * @property {string} type
 * @property {number} bytes
 * @property {number} sent
 * @property {'going' | 'done' | 'failed'} state
 * @property {any} error
 * @property {any} file as the nodes know it
 * @property {string} preview its small picture, at an address of this page
 * @property {AbortController} end
 */

export class Files {
  /** @param {import('./app.js').App} app */
  constructor(app) {
    this.app = app;
    /** @type {Upload[]} */
    this.uploads = [];
    this.count = 0;
    /** By draft: messages that wait for their uploads while no composer shows them. @type {Map<string, {to: string, text: string, reply_to?: string, thread_only: boolean}>} */
    this.waiting = new Map();
    /** The largest chunk to try. It is halved whenever a proxy answers 413. */
    this.chunk_bytes_max = PIECE_BYTES_MAX;
    /** Small pictures by their paths, those shown last at the end. @type {Map<string, Promise<string>>} */
    this.held = new Map();
  }

  /** Do the nodes take files? */
  get can() {
    return (this.app.pulse.cluster?.level ?? 0) >= LEVEL;
  }

  /** What is to go out with the next message. @param {string} draft */
  of(draft) {
    return this.uploads.filter((one) => one.draft === draft);
  }

  /** @param {string} draft @param {Iterable<File>} chosen @returns {boolean} whether all had room */
  add(draft, chosen) {
    const [room, files] = [FILES_MAX - this.of(draft).length, [...chosen]];
    for (const blob of files.slice(0, room)) {
      /** @type {Upload} */
      const upload = {
        key: (this.count += 1), draft, blob, name: blob.name, type: blob.type, bytes: blob.size,
        sent: 0, state: 'going', error: null, file: null, preview: '', end: new AbortController(),
      };
      this.uploads.push(upload);
      this.bring(upload);
    }
    this.app.tell();
    return files.length <= room;
  }

  /** Brings it to the nodes, or goes on with that. @param {Upload} upload */
  async bring(upload) {
    Object.assign(upload, { state: 'going', error: null });
    this.app.tell();
    try {
      await this.begin(upload);
      await this.rest(upload);
      upload.state = 'done';
    } catch (error) {
      if (upload.end.signal.aborted) return;
      Object.assign(upload, { state: 'failed', error: error instanceof ApiError ? error : { code: 'file_unreadable', message: String(error) } });
      if (this.waiting.has(upload.draft)) this.app.toast(upload.error);
    }
    this.sendIfReady(upload.draft);
    this.app.tell();
  }

  /** Sends the message that waits under this draft, once all its uploads are done. @param {string} draft */
  sendIfReady(draft) {
    const message = this.waiting.get(draft);
    if (!message || this.of(draft).some(({ state }) => state !== 'done')) return;
    this.waiting.delete(draft);
    for (const key of [draft, `${draft}|reply`]) this.app.drafts.delete(key);
    this.app.send(message.to, message.text, message.reply_to, this.take(draft), message.thread_only);
  }

  /** @param {Upload} upload */
  async begin(upload) {
    if (upload.file) return;
    // This fails at once for a folder. `fetch` would report it as a network error, which is retried for minutes.
    await upload.blob.slice(0, 1).arrayBuffer();
    upload.blob = await withoutLocation(upload.blob);
    upload.bytes = upload.blob.size;
    const { width, height, preview } = await look(upload.blob);
    if (preview) upload.preview = URL.createObjectURL(preview);
    const about = { filename: upload.name, filetype: upload.type, width, height };
    const told = Object.entries(about).filter(([, value]) => value).map(([name, value]) => `${name} ${base64(String(value))}`);
    const headers = { 'upload-length': String(upload.bytes), 'upload-metadata': told.join(',') };
    upload.file = await this.ask(upload, 'POST', '/v1/files', undefined, headers).then(({ json }) => json);
    if (!preview) return;
    const path = `/v1/files/${upload.file.id}/preview`;
    await this.ask(upload, 'PUT', path, preview, { 'Content-Type': preview.type });
    upload.file.preview = path;
    this.hold(path, Promise.resolve(upload.preview));
  }

  /** All that has not come yet. @param {Upload} upload */
  async rest(upload) {
    const path = `/v1/files/${upload.file.id}`;
    let size = PIECE_BYTES;
    while (upload.sent < upload.bytes) {
      size = Math.min(size, this.chunk_bytes_max);
      // Reading it here also reveals a file that has changed since it was chosen.
      const piece = new Blob([await upload.blob.slice(upload.sent, upload.sent + size).arrayBuffer()]);
      const begun = performance.now();
      const headers = { 'upload-offset': String(upload.sent), 'Content-Type': 'application/offset+octet-stream' };
      const answer = await this.ask(upload, 'PATCH', path, piece, headers).catch((error) => {
        const can_halve = error.status === 413 && piece.size > PIECE_BYTES_MIN;
        if (can_halve) this.chunk_bytes_max = Math.min(this.chunk_bytes_max, Math.max(piece.size >> 1, PIECE_BYTES_MIN));
        // A try that broke may have brought something.
        else if (error.code !== 'file_gap') throw error;
        return this.ask(upload, 'HEAD', path);
      });
      upload.sent = Number(answer.headers.get('upload-offset'));
      const took_ms = performance.now() - begun;
      if (took_ms < QUICK_MS) size = Math.min(size * 2, PIECE_BYTES_MAX);
      else if (took_ms > SLOW_MS) size = Math.max(size >> 1, PIECE_BYTES >> 2);
      this.app.tell();
    }
  }

  /** @param {Upload} upload @param {Record<string, string>} [headers] */
  ask({ end }, method, path, body = undefined, headers = {}) {
    const all = { 'tus-resumable': '1.0.0', ...headers };
    return this.app.api.ask(method, path, body, { headers: all, try_ms: PIECE_TRY_MS, patience_ms: PATIENCE_MS, signal: end.signal });
  }

  /** It is not to be sent. @param {Upload} upload */
  drop(upload) {
    upload.end.abort();
    this.uploads = this.uploads.filter((one) => one !== upload);
    // The nodes forget by themselves what nobody sends.
    if (upload.file) this.app.api.call('DELETE', `/v1/files/${upload.file.id}`).catch(() => {});
    this.app.tell();
  }

  /** What goes out now. @param {string} draft */
  take(draft) {
    const taken = this.of(draft);
    this.uploads = this.uploads.filter((one) => !taken.includes(one));
    return taken.map(({ file }) => file);
  }

  /** A channel was deleted. @param {string} label */
  discard(label) {
    for (const upload of this.uploads) if (labelOf(upload.draft) === label) this.drop(upload);
    for (const draft of this.waiting.keys()) if (labelOf(draft) === label) this.waiting.delete(draft);
  }

  /** A channel has another name. */
  rename(old, label) {
    const renamed = (draft) => (labelOf(draft) === old ? label + draft.slice(old.length) : draft);
    for (const upload of this.uploads) upload.draft = renamed(upload.draft);
    this.waiting = new Map([...this.waiting].map(([draft, message]) => [renamed(draft), { ...message, to: renamed(message.to) }]));
  }

  /** Drops all uploads and held files: the user has signed out. */
  clear() {
    for (const { end } of this.uploads) end.abort();
    for (const address of this.held.values()) forget(address);
    this.uploads = [];
    this.waiting.clear();
    this.held.clear();
  }

  // ---- and back ------------------------------------------------------------------------------

  /** The bytes of a file. @param {string} path @returns {Promise<Blob>} */
  read(path) {
    return this.app.api.call('GET', path, undefined, { is_file: true, try_ms: READ_TRY_MS });
  }

  /** An address for the small picture at this path. @param {string} path @returns {Promise<string>} */
  picture(path) {
    const known = this.held.get(path) ?? this.read(path).then((blob) => URL.createObjectURL(blob));
    this.hold(path, known);
    known.catch(() => this.held.delete(path));
    return known;
  }

  hold(path, address) {
    this.held.delete(path);
    this.held.set(path, address);
    const [[oldest, given]] = this.held;
    if (this.held.size <= HELD_MAX) return;
    this.held.delete(oldest);
    forget(given);
  }

  /** Puts a file where the browser keeps what is downloaded. */
  async save({ id, name }) {
    download(await this.read(`/v1/files/${id}`), name);
  }
}

/** Saves a blob as a browser download. @param {Blob} blob @param {string} name */
export function download(blob, name) {
  const address = URL.createObjectURL(blob);
  const link = document.createElement('a');
  Object.assign(link, { href: address, download: name });
  link.click();
  // The browser has taken it by then.
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

/** @param {Promise<string>} address */
function forget(address) {
  address.then((url) => URL.revokeObjectURL(url), () => {});
}

/** Of the text's UTF-8. @param {string} text */
function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}

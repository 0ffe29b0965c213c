// Files on their way to the nodes, and the way back.
//
// What always holds:
// - A file goes up in pieces, through whichever node answers: after a break it goes on behind what has come.
// - What somebody has chosen stays with its conversation until it is sent or taken away, also through a reload.
// - Of the pictures that are shown so many are kept; an address that a picture has here leads nowhere else.

import { ApiError, pause } from './api.js';
import { saveStream, streamUrl } from './attachments/downloads.js';
import { labelOf } from './drafts.js';
import { withImageType } from './attachments/image_type.js';
import { withoutLocation } from './attachments/location.js';
import { StoredUploads } from './outbox/stored_uploads.js';
import { look } from './picture.js';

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
 * @property {string} key
 * @property {boolean} [is_queued] it belongs to a message in the outbox
 * @property {Blob | null} [thumbnail] undefined until the file has been prepared
 * @property {string} draft the conversation that it is for
 * @property {string} [conversation_id] which reveals a missed rename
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
    this.stored = new StoredUploads(app);
    /** The largest chunk to try. It is halved whenever a proxy answers 413. */
    this.chunk_bytes_max = PIECE_BYTES_MAX;
    /** Small pictures by their paths, those shown last at the end. @type {Map<string, Promise<string>>} */
    this.held = new Map();
  }

  /** What is to go out with the next message. @param {string} draft */
  of(draft) {
    return this.uploads.filter((one) => one.draft === draft && !one.is_queued);
  }

  /** @param {string[]} keys @returns {Upload[]} */
  withKeys(keys) {
    return keys.flatMap((key) => this.uploads.find((one) => one.key === key) ?? []);
  }

  /** Takes the outbox's uploads out of their drafts, and forgets those that have left it. @param {Set<string>} keys */
  setQueued(keys) {
    for (const upload of this.uploads) {
      if (keys.has(upload.key)) upload.is_queued = true;
      else if (upload.is_queued) this.release(upload);
    }
  }

  /**
   * Resumes stored uploads.
   * @param {string[]} queued the keys of the outbox's uploads
   * @param {boolean} with_drafts whether to resume those of drafts too
   */
  async restore(queued, with_drafts) {
    if (!with_drafts && this.withKeys(queued).length === queued.length) return;
    const { session } = this.app.api;
    const records = await this.stored.all().catch(() => []);
    if (session !== this.app.api.session) return;
    for (const key of [...queued, ...(with_drafts ? records.map((one) => one.key) : [])]) {
      if (this.withKeys([key]).length > 0) continue;
      // Without its record it fails as not stored, and its message says so.
      const upload = newUpload({ key, ...records.find((one) => one.key === key), is_queued: queued.includes(key) });
      this.uploads.push(upload);
      this.stored.saved.add(upload);
      this.bring(upload);
    }
  }

  /** @param {string} draft @param {Iterable<File>} chosen @returns {boolean} whether all had room */
  add(draft, chosen) {
    const [room, files] = [FILES_MAX - this.of(draft).length, [...chosen]];
    for (const blob of files.slice(0, Math.max(0, room))) this.start(draft, blob, blob);
    this.app.tell();
    return files.length <= room;
  }

  /** @param {string} draft @param {Blob} blob @param {{name: string, type: string}} about @returns {string} its key */
  start(draft, blob, { name, type }) {
    const conversation_id = this.app.store.conversations.get(labelOf(draft))?.id;
    const upload = newUpload({ key: this.app.ids.next(), draft, conversation_id, blob, name, type, bytes: blob?.size ?? 0 });
    this.uploads.push(upload);
    this.stored.add(upload);
    this.bring(upload);
    return upload.key;
  }

  /** Brings it to the nodes, or goes on with that. @param {Upload} upload */
  async bring(upload, delay_ms = 0) {
    Object.assign(upload, { state: 'going', error: null });
    this.app.tell();
    try {
      if (delay_ms > 0) await pause(delay_ms);
      await this.stored.exclusively(upload, async () => {
        await this.begin(upload);
        await this.rest(upload);
      });
      upload.state = 'done';
    } catch (error) {
      if (upload.end.signal.aborted) return;
      Object.assign(upload, { state: 'failed', error: error instanceof ApiError ? error : { code: 'file_unreadable', message: String(error) } });
    }
    this.app.outbox.pump();
  }

  /**
   * Replaces an upload with a new one, because the nodes may have used or dropped the first. Returns the new key.
   * @param {Upload} upload
   */
  restart(upload, draft = upload.draft) {
    const key = this.start(draft, upload.blob, upload);
    this.release(upload);
    return key;
  }

  /** Removes the location, and makes the thumbnail. The bytes are the same in every tab. @param {Upload} upload */
  async prepare(upload) {
    if (!upload.blob) throw new ApiError(400, 'file_not_stored');
    // This fails at once for a folder. `fetch` would report it as a network error, which is retried for minutes.
    const typed = await withImageType(upload.blob);
    upload.type = typed.type || upload.type;
    const blob = await withoutLocation(typed);
    const { width, height, preview = null } = await look(blob);
    Object.assign(upload, { blob, bytes: blob.size, width, height, thumbnail: preview, preview: preview ? URL.createObjectURL(preview) : '' });
  }

  /** Finds out how much the nodes have, or starts a new file if they have dropped it. @param {Upload} upload */
  async begin(upload) {
    const known = upload.file && (await this.ask(upload, 'HEAD', `/v1/files/${upload.file.id}`).catch((error) => (error.status === 404 ? null : Promise.reject(error))));
    upload.sent = Number(known?.headers.get('upload-offset') ?? 0);
    // A finished upload needs no local copy, which the browser may have failed to store.
    if (known && !upload.blob) return void (upload.bytes = upload.file.bytes);
    if (upload.thumbnail === undefined) await this.prepare(upload);
    if (known) return;
    await this.create(upload);
    await this.stored.update(upload);
  }

  /** @param {Upload} upload */
  async create(upload) {
    const { width, height, thumbnail: preview } = upload;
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
    this.release(upload);
    // The nodes forget by themselves what nobody sends.
    if (upload.file) this.app.api.call('DELETE', `/v1/files/${upload.file.id}`).catch(() => {});
    this.app.tell();
  }

  /** Forgets it in this browser. @param {Upload} upload */
  release(upload) {
    upload.end.abort();
    this.uploads = this.uploads.filter((one) => one !== upload);
    this.stored.remove(upload.key);
    this.app.outbox.tabs.postMessage(upload.key);
  }

  /** Another tab has sent or removed an upload. A queued one goes with its message. @param {string} key */
  removedElsewhere(key) {
    for (const upload of this.withKeys([key])) if (!upload.is_queued) this.release(upload);
    this.app.tell();
  }

  /**
   * Moves the drafts' uploads to their conversations' current names, and drops those whose conversation is gone.
   * @param {Map<string, string>} labels by id
   */
  followRenames(labels) {
    for (const upload of this.uploads.filter((one) => one.conversation_id && !one.is_queued)) {
      const label = labels.get(upload.conversation_id);
      if (label) upload.draft = label + upload.draft.slice(labelOf(upload.draft).length);
      else this.drop(upload);
    }
  }

  /** A channel was deleted. @param {string} label */
  discard(label) {
    for (const upload of this.uploads) if (labelOf(upload.draft) === label && !upload.is_queued) this.drop(upload);
  }

  /** A channel has another name. */
  rename(old, label) {
    for (const upload of this.uploads.filter(({ draft }) => labelOf(draft) === old)) {
      upload.draft = label + upload.draft.slice(old.length);
      this.stored.update(upload);
    }
  }

  /** Drops all uploads and held files: the user has signed out. */
  clear() {
    for (const { end } of this.uploads) end.abort();
    this.uploads = [];
    this.forgetPictures();
  }

  forgetPictures() {
    for (const address of this.held.values()) forget(address);
    this.held.clear();
  }

  // ---- and back ------------------------------------------------------------------------------

  /** The bytes of a file. @param {string} path @returns {Promise<Blob>} */
  read(path) {
    return this.app.api.call('GET', path, undefined, { is_file: true, try_ms: READ_TRY_MS });
  }

  /**
   * Downloads a file, and returns a blob URL that the caller must revoke. The URL has the page's origin.
   * @param {string} id
   * @param {string} type a media type that does not come from the sender
   */
  async blobUrl(id, type) {
    return URL.createObjectURL(new Blob([await this.read(`/v1/files/${id}`)], { type }));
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
  async save({ id, name, bytes }) {
    const url = await streamUrl(this.app.api, { id, bytes });
    if (url) return saveStream(url, name);
    download(await this.read(`/v1/files/${id}`), name);
  }
}

/** @param {Partial<Upload>} fields @returns {Upload} */
function newUpload(fields) {
  return { draft: '', name: '', bytes: 0, sent: 0, state: 'going', error: null, file: null, preview: '', end: new AbortController(), ...fields };
}

/** Saves a blob as a browser download. @param {Blob} blob @param {string} name */
export function download(blob, name) {
  // The address has the page's origin, so it must never be opened as a document.
  const address = URL.createObjectURL(new Blob([blob], { type: 'application/octet-stream' }));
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

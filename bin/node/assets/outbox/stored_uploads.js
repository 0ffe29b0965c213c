// Keeps attachments in the browser's database from when they are chosen until they are sent or removed.

import { pause } from '../api.js';
import { transact } from './database.js';

/** @typedef {import('../files.js').Upload} Upload */

/** WebKit stores no `Blob` in private browsing. A file up to this size is then stored as bytes, which are held in memory. */
export const BUFFERED_BYTES_MAX = 32 << 20;
/** A visible tab takes over an upload that another tab has not advanced for this long. A frozen tab keeps its locks. */
const STALLED_MS = 8_000;

export class StoredUploads {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    /** The uploads that are on disk with their contents. @type {WeakSet<Upload>} */
    this.saved = new WeakSet();
  }

  get owner() {
    return this.app.api.user ?? '';
  }

  /** @param {Upload} upload */
  async add(upload) {
    const [{ key, draft, conversation_id, name, type, bytes, blob }, { owner }] = [upload, this];
    const put = (/** @type {object} */ contents) =>
      transact('contents', owner, (_, store) => store.put({ key, owner, ...contents }));
    const putBytes = async (/** @type {unknown} */ error) => {
      const buffer = bytes <= BUFFERED_BYTES_MAX && (await blob.arrayBuffer());
      if (!buffer || upload.end.signal.aborted) throw error;
      await put({ buffer });
    };
    await Promise.all([
      transact('uploads', owner, (_, store) =>
        store.put({ key, owner, draft, conversation_id, name, type, bytes, file: null }),
      ),
      put({ blob }).catch(putBytes),
    ]).then(
      () => this.saved.add(upload),
      () => {},
    );
    this.app.tell();
  }

  /**
   * Stores an upload's draft and its file on the nodes, unless it was removed.
   * @param {Upload} upload
   */
  update({ key, draft, file }) {
    return transact('uploads', this.owner, (records, store) => {
      const record = records.find((it) => it.key === key);
      if (record) store.put({ ...record, draft, file });
    }).catch(() => {});
  }

  /** @param {string} key */
  remove(key) {
    for (const name of /** @type {const} */ (['uploads', 'contents']))
      transact(name, this.owner, (_, store) => store.delete(key)).catch(() => {});
  }

  /**
   * Returns the account's uploads. One has no `blob` if its tab was closed too early.
   * @returns {Promise<Upload[]>}
   */
  async all() {
    const [uploads, contents] = await Promise.all([
      transact('uploads', this.owner, (all) => all),
      transact('contents', this.owner, (all) => all),
    ]);
    return uploads.map((upload) => {
      const { blob, buffer } = contents.find(({ key }) => key === upload.key) ?? {};
      return { ...upload, blob: buffer ? new Blob([buffer], { type: upload.type }) : blob };
    });
  }

  /**
   * Runs `transfer` once no other tab is uploading the same file, with the progress that such a tab has made.
   * @param {Upload} upload
   * @param {() => Promise<void>} transfer
   */
  async exclusively(upload, transfer) {
    /** @type {Promise<void> | undefined} */
    let running;
    const run = () => (running ??= this.learnFile(upload).then(transfer));
    const [name, waiting] = [`holdfast-upload-${upload.key}`, new AbortController()];
    const turn = navigator.locks?.request(name, { signal: waiting.signal }, run);
    const takeOver = async () => {
      if (!(await this.stalls(upload, () => running !== undefined || waiting.signal.aborted))) return turn;
      return navigator.locks.request(name, { steal: true }, run);
    };
    // A request also fails if the browser forbids locks, and when another tab takes this one. Two tabs may upload at once.
    await Promise.race([turn, takeOver()]).catch(() => {});
    waiting.abort();
    await run();
  }

  /** @param {Upload} upload */
  async learnFile(upload) {
    if (this.saved.has(upload))
      upload.file ??= (await this.all().catch(() => [])).find(({ key }) => key === upload.key)?.file ?? null;
  }

  /**
   * Follows another tab's progress. Returns true once that has stalled while this tab is visible.
   * @param {Upload} upload
   * @param {() => boolean} isOver
   */
  async stalls(upload, isOver) {
    for (let before = upload.sent; ; before = upload.sent) {
      await pause(STALLED_MS);
      if (isOver() || upload.end.signal.aborted) return false;
      await this.learnFile(upload);
      const known =
        upload.file && (await this.app.files.ask(upload, 'HEAD', `/v1/files/${upload.file.id}`).catch(() => null));
      if (isOver()) return false;
      upload.sent = Number(known?.headers.get('upload-offset') ?? before);
      this.app.tell();
      if (upload.sent === before && !document.hidden) return true;
    }
  }
}

// Keeps attachments in the browser's database from when they are chosen until they are sent or removed.

import { transact } from './database.js';

/** @typedef {import('../files.js').Upload} Upload */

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
    await Promise.all([
      transact('uploads', owner, (_, store) => store.put({ key, owner, draft, conversation_id, name, type, bytes, file: null })),
      transact('contents', owner, (_, store) => store.put({ key, owner, blob })),
    ]).then(() => this.saved.add(upload), () => {});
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
    for (const name of /** @type {const} */ (['uploads', 'contents'])) transact(name, this.owner, (_, store) => store.delete(key)).catch(() => {});
  }

  /**
   * Returns the account's uploads. One has no `blob` if its tab was closed too early.
   * @returns {Promise<Upload[]>}
   */
  async all() {
    const [uploads, contents] = await Promise.all([transact('uploads', this.owner, (all) => all), transact('contents', this.owner, (all) => all)]);
    return uploads.map((upload) => ({ ...upload, blob: contents.find(({ key }) => key === upload.key)?.blob }));
  }

  /**
   * Runs `transfer` once no other tab is uploading the same file, with the progress that such a tab has made.
   * @param {Upload} upload
   * @param {() => Promise<void>} transfer
   */
  async exclusively(upload, transfer) {
    let hasStarted = false;
    const run = async () => {
      hasStarted = true;
      if (this.saved.has(upload)) upload.file ??= (await this.all().catch(() => [])).find(({ key }) => key === upload.key)?.file ?? null;
      await transfer();
    };
    await navigator.locks?.request(`holdfast-upload-${upload.key}`, run).catch((error) => hasStarted && Promise.reject(error));
    // The browser has no locks, or forbids them.
    if (!hasStarted) await run();
  }
}

// The browser's database for the snapshot, which is one record. It is separate from the outbox's, whose version older
// pages depend on.

const NAME = 'holdfast-snapshot';
const STORE = 'snapshot';
/** Some browsers never answer, and the page must start anyway. */
const READ_TIMEOUT_MS = 1_000;

/** @typedef {import('./record.js').Snapshot} Snapshot */

/**
 * Passes the stored snapshot to `use`, and resolves to it when the transaction has ended. Resolves to null if there is
 * none, or if the browser refuses.
 * @param {((stored: Snapshot | undefined, store: IDBObjectStore) => void) | null} use null only reads, and creates nothing
 * @returns {Promise<Snapshot | null>}
 */
function transact(use) {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open(NAME);
    opening.onupgradeneeded = () => (use ? opening.result.createObjectStore(STORE) : opening.transaction?.abort());
    opening.onerror = reject;
    opening.onsuccess = () => {
      const transaction = opening.result.transaction(STORE, use ? 'readwrite' : 'readonly');
      // An open connection would block the deletion.
      opening.result.close();
      const store = transaction.objectStore(STORE);
      const reading = store.get(STORE);
      reading.onsuccess = () => use?.(reading.result, store);
      transaction.oncomplete = () => resolve(reading.result ?? null);
      transaction.onabort = reject;
    };
  }).catch(() => {
    // A snapshot that could not be replaced may have messages that are deleted by now.
    if (use) deleteSnapshot();
    return null;
  });
}

/** @returns {Promise<Snapshot | null>} */
export function readSnapshot() {
  return Promise.race([transact(null), new Promise((resolve) => setTimeout(resolve, READ_TIMEOUT_MS, null))]);
}

/**
 * Replaces the snapshot, unless another tab has stored a newer one.
 * @param {Snapshot} snapshot
 */
export function writeSnapshot(snapshot) {
  const isNewer = (/** @type {Snapshot} */ { contactMs }) => contactMs > snapshot.contactMs && contactMs <= Date.now();
  return transact((stored, store) => (stored && isNewer(stored)) || store.put(snapshot, STORE));
}

/** Takes effect after the writes that have begun. */
export function deleteSnapshot() {
  try {
    indexedDB.deleteDatabase(NAME);
  } catch {
    // A browser that forbids storage has nothing to delete.
  }
}

// The browser's database for the snapshot, which is one record. It is separate from the outbox's, whose version older
// pages depend on.

const NAME = 'holdfast-snapshot';
const STORE = 'snapshot';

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
  return transact(null);
}

/**
 * Replaces the snapshot, unless another tab has stored a newer one.
 * @param {Snapshot} snapshot
 * @param {boolean} mayCreate whether to store it also if there is none, which another tab may have deleted
 */
export function writeSnapshot(snapshot, mayCreate) {
  const isNewer = (/** @type {Snapshot} */ { contactMs }) => contactMs > snapshot.contactMs && contactMs <= Date.now();
  return transact((stored, store) => (stored ? isNewer(stored) : !mayCreate) || store.put(snapshot, STORE));
}

/** Takes effect after the writes that have begun. */
export function deleteSnapshot() {
  try {
    indexedDB.deleteDatabase(NAME);
  } catch {
    // A browser that forbids storage has nothing to delete.
  }
}

// The browser's database of unsent messages and their attachments. All tabs of one origin share it.

const NAME = 'holdfast';
const VERSION = 1;
/** File contents have their own store, so that writing a large one does not delay a message. */
const STORES = /** @type {const} */ (['messages', 'uploads', 'contents']);
/** Some browsers never answer. Sending must not wait for them. */
const OPEN_TIMEOUT_MS = 5_000;

/** @typedef {typeof STORES[number]} StoreName */

/** @type {Promise<IDBDatabase> | undefined} */
let connection;

/** @returns {Promise<IDBDatabase>} */
function connect() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(NAME, VERSION);
    request.onupgradeneeded = () => {
      for (const name of STORES)
        request.result.createObjectStore(name, { keyPath: 'key' }).createIndex('owner', 'owner');
    };
    request.onsuccess = () => {
      request.result.onversionchange = () => request.result.close();
      resolve(request.result);
    };
    request.onerror = () => reject(request.error);
    setTimeout(reject, OPEN_TIMEOUT_MS);
  });
}

/**
 * Runs one transaction on an account's records. Resolves when its changes are on disk.
 * @template Result
 * @param {StoreName} name
 * @param {string | undefined} owner undefined for all accounts
 * @param {(records: any[], store: IDBObjectStore) => Result} change
 * @returns {Promise<Result>}
 */
export async function transact(name, owner, change) {
  try {
    const transaction = (await (connection ??= connect())).transaction(name, 'readwrite', { durability: 'strict' });
    const store = transaction.objectStore(name);
    const request = store.index('owner').getAll(owner);
    return await new Promise((resolve, reject) => {
      transaction.onabort = () => reject(transaction.error);
      request.onsuccess = () => {
        const result = change(request.result, store);
        transaction.oncomplete = () => resolve(result);
      };
    });
  } catch (error) {
    connection = undefined;
    throw error;
  }
}

/**
 * Deletes all records of an account.
 * @param {string} owner
 */
export function clearAccount(owner) {
  return Promise.allSettled(
    STORES.map((name) => transact(name, owner, (records, store) => records.forEach(({ key }) => store.delete(key)))),
  );
}

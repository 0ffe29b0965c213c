// Everything that a browser keeps for an origin.

/** Runs in the page: returns the contents of its web storage, databases and caches as one text. */
export async function storedText() {
  const result = (request) =>
    new Promise((resolve) =>
      Object.assign(request, { onsuccess: () => resolve(request.result), onerror: () => resolve(null) }),
    );
  const parts = [{ ...localStorage }, { ...sessionStorage }];
  for (const { name } of await indexedDB.databases()) {
    // It may have been deleted since, and must not be created again.
    const database = await result(
      Object.assign(indexedDB.open(name), { onupgradeneeded: ({ target }) => target.transaction.abort() }),
    );
    for (const store of database?.objectStoreNames ?? [])
      parts.push(await result(database.transaction(store).objectStore(store).getAll()));
    database?.close();
  }
  for (const name of await caches.keys()) {
    // The cached page has the texts of the user interface.
    for (const response of await (await caches.open(name)).matchAll())
      parts.push((await response.text()).replace(/<script[^]*<\/script>/, ""));
  }
  return JSON.stringify(parts, (_, value) => (value instanceof Map ? [...value] : value));
}

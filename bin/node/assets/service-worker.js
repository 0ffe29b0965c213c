// The service worker: shows push notifications, opens their messages, and opens the app while its node is down.
// It is served at `/service-worker.js`, and is not part of the bundle.
//
// Invariants:
// - Every push shows a notification. Browsers revoke a subscription whose pushes show nothing.
// - Only the app shell is intercepted and cached: the page and its icon, without a query.
// - The network comes first, and the cache holds only the build that a node served last. An upgrade therefore
//   takes effect at the next load, and the cache holds no message.
// - A device with a snapshot opens the cached page at once, except on a reload. That page offers a newer build.

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));

const PAGE = '/';
const PAGE_ICON = '/assets/icon.svg';
const NOTIFICATION_ICON = '/assets/icon-192.png';
/** The paths at which a window runs the web client. Other windows of this origin show files. */
const CLIENT_PATHS = [PAGE, '/sso/callback'];
/** The response header with the build id. */
const BUILD_HEADER = 'holdfast-page';
const CACHE_PREFIX = 'holdfast-shell-';
/** The time after which a node or proxy that has not responded counts as down. */
const RESPONSE_TIMEOUT_MS = 3_000;
/** Limits the worker's own downloads, because it cannot show notifications until it is installed. */
const DOWNLOAD_TIMEOUT_MS = 15_000;
/** The database of `offline/database.js`, which exists only while it has a snapshot. */
const SNAPSHOT_DATABASE = 'holdfast-snapshot';
const RESUBSCRIBE_TAG = 'holdfast-resubscribe';
/** The text `notification.resubscribe` of each catalog, which the node puts in front of this script. */
const { texts } = /** @type {{texts: Record<string, string>}} */ (/** @type {unknown} */ (self));

worker.addEventListener('install', (event) => {
  worker.skipWaiting();
  // Neither step is essential: the next page load fills the cache.
  event.waitUntil(Promise.allSettled([bypassApi(event), download(PAGE).then(saveShell)]));
});

worker.addEventListener('fetch', (event) => {
  const { method, mode, url, cache } = event.request;
  const { origin, pathname, search } = new URL(url);
  if (method !== 'GET' || origin !== worker.location.origin || search !== '') return;
  if (pathname === PAGE && mode === 'navigate') {
    const response = fetch(event.request);
    // A response that comes too late for this load still replaces the cached build.
    event.waitUntil(response.then((page) => saveShell(page.clone())).catch(() => {}));
    const isReload = cache === 'no-cache' || cache === 'reload';
    event.respondWith(
      isReload
        ? networkFirst(PAGE, response)
        : pageForSnapshot()
            .catch(() => undefined)
            .then((page) => page ?? networkFirst(PAGE, response)),
    );
  } else if (pathname === PAGE_ICON) {
    event.respondWith(networkFirst(PAGE_ICON, fetch(event.request)));
  }
});

worker.addEventListener('push', (event) => event.waitUntil(showPush(event.data)));

worker.addEventListener('pushsubscriptionchange', (event) => event.waitUntil(askToResubscribe()));

worker.addEventListener('notificationclick', (event) => {
  event.notification.close();
  event.waitUntil(openRoute(event.notification.data?.hash ?? ''));
});

/**
 * Lets API requests skip the start of this worker, in browsers that have static routing.
 * @param {ExtendableEvent & {addRoutes?: (rule: object) => Promise<void>}} event
 */
async function bypassApi(event) {
  await event.addRoutes?.({
    condition: { urlPattern: { protocol: '*', hostname: '*', port: '*', pathname: '/v1/*' } },
    source: 'network',
  });
}

/** @param {string} path */
function download(path) {
  return fetch(path, { signal: AbortSignal.timeout(DOWNLOAD_TIMEOUT_MS) });
}

/** Returns the cached page, if this device has a snapshot for it to show. */
async function pageForSnapshot() {
  const databases = await indexedDB.databases();
  return databases.some(({ name }) => name === SNAPSHOT_DATABASE)
    ? caches.match(PAGE, { ignoreVary: true })
    : undefined;
}

/**
 * Returns the network's response, or the cached one if the request fails, hangs or gets a server error.
 * @param {string} path
 * @param {Promise<Response>} pending
 * @returns {Promise<Response>}
 */
async function networkFirst(path, pending) {
  /** @type {Promise<null>} */
  const timeout = new Promise((resolve) => setTimeout(resolve, RESPONSE_TIMEOUT_MS, null));
  const response = await Promise.race([pending.catch(() => null), timeout]);
  if (response && response.status < 500) return response;
  return (await caches.match(path, { ignoreVary: true }).catch(() => null)) ?? pending;
}

/**
 * Makes `page` the cached shell. The cache is named after the page's build, not the worker's: during a rolling
 * upgrade, nodes of two builds share one address.
 * @param {Response} page
 */
async function saveShell(page) {
  const build = page.headers.get(BUILD_HEADER);
  // A proxy's error or login page has no build id.
  if (!page.ok || !build) return;
  const name = CACHE_PREFIX + build;
  const outdated = (await caches.keys()).filter((other) => other.startsWith(CACHE_PREFIX) && other !== name);
  await Promise.all(outdated.map((other) => caches.delete(other)));
  const cache = await caches.open(name);
  // The copy has no URL, whose fragment may hold an invite or a reset token.
  await cache.put(PAGE, new Response(page.body, { headers: page.headers }));
  if (await cache.match(PAGE_ICON, { ignoreVary: true })) return;
  const icon = await download(PAGE_ICON);
  if (icon.ok && icon.headers.get(BUILD_HEADER) === build) await cache.put(PAGE_ICON, icon);
}

/**
 * Shows a push in the declarative Web Push format, or a generic notification if it cannot be read.
 * @param {PushMessageData | null} payload
 */
async function showPush(payload) {
  const { title, body, tag, lang, hash, message, call } = parsePush(payload);
  const shown = tag ? await worker.registration.getNotifications({ tag }).catch(() => []) : [];
  // The open page, or a leader that has since died, may have notified about this message already.
  const duplicate = message === undefined ? undefined : shown.find(({ data }) => data?.message === message);
  // The page's notification has the message text, which a push may lack. "Incoming call" is soon out of date, though.
  const isKept = duplicate !== undefined && !duplicate.data.call;
  const text = isKept ? duplicate : { title, body };
  const options = {
    body: text.body,
    tag,
    lang,
    icon: NOTIFICATION_ICON,
    renotify: Boolean(tag) && !duplicate,
    data: { hash, message, call: call && !isKept },
  };
  await worker.registration.showNotification(text.title, options);
}

/** Asks the user to open the app, because only the page can register a new subscription with the nodes. */
async function askToResubscribe() {
  // The worker cannot read the page's language setting, so it uses the browser's language.
  const lang =
    Object.keys(texts).find((code) => code.split('-')[0] === worker.navigator.language.split('-')[0]) ?? 'en';
  const options = { body: texts[lang], tag: RESUBSCRIBE_TAG, lang, icon: NOTIFICATION_ICON };
  // This fails if the subscription ended because the user blocked notifications.
  await worker.registration.showNotification('Holdfast', options).catch(() => {});
}

/**
 * @param {PushMessageData | null} payload
 * @returns {{title: string, body?: string, tag?: string, lang?: string, hash?: string, message?: string, call?: boolean}}
 */
function parsePush(payload) {
  try {
    const { title, body, tag, lang, navigate, data } = payload?.json().notification ?? {};
    // Only the route is used, so a click stays on the origin where the user is signed in.
    const { hash } = new URL(navigate ?? PAGE, worker.location.origin);
    return { title: title || 'Holdfast', body, tag, lang, hash, message: data?.message, call: data?.call };
  } catch {
    return { title: 'Holdfast' };
  }
}

/**
 * Shows a route in the most recently focused window, or in a new one.
 * @param {string} hash
 */
async function openRoute(hash) {
  const windows = await worker.clients.matchAll({ type: 'window', includeUncontrolled: true });
  const client = windows.find(({ url }) => CLIENT_PATHS.includes(new URL(url).pathname));
  if (!client) {
    await worker.clients.openWindow(PAGE + hash);
    return;
  }
  // Unlike `navigate`, a message never reloads the page, and reaches one that this worker does not control.
  client.postMessage({ hash });
  await client.focus();
}

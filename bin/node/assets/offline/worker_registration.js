// The page's side of the service worker: registers it, and shows notifications through it.

import { messagePath } from '../route.js';

const WORKER_URL = '/service-worker.js';
/** The only Trusted Types policy that the content security policy allows. It can be created once. */
const POLICY_NAME = 'service-worker';
const NOTIFICATION_ICON = '/assets/icon-192.png';

/** The policy is created at once, so that no other code can take its name before the worker is registered. */
const TRUSTED_URL = trustedWorkerUrl();

/** @type {Promise<ServiceWorkerRegistration | null> | undefined} */
let registration;

/**
 * Registers the worker on the first call. Resolves to null where that fails, as with an untrusted certificate or in
 * some private windows: the web client works without it.
 * @returns {Promise<ServiceWorkerRegistration | null>}
 */
export function workerRegistration() {
  return (registration ??= register().catch(() => null));
}

/** Whether a worker from an earlier visit controls this page. */
export function hasWorker() {
  try {
    return Boolean(navigator.serviceWorker?.controller);
  } catch {
    // A browser that blocks site data may refuse access to the property.
    return false;
  }
}

async function register() {
  const container = navigator.serviceWorker;
  // The worker sends the route of a notification that was clicked.
  container.addEventListener('message', ({ data }) => {
    if (data?.hash) location.hash = data.hash;
  });
  await container.register(TRUSTED_URL);
  return container.ready;
}

/** @returns {string} a `TrustedScriptURL` in browsers that have Trusted Types */
function trustedWorkerUrl() {
  const rules = { createScriptURL: (/** @type {string} */ url) => (url === WORKER_URL ? url : null) };
  const policy = /** @type {any} */ (globalThis).trustedTypes?.createPolicy(POLICY_NAME, rules);
  return policy?.createScriptURL(WORKER_URL) ?? WORKER_URL;
}

/**
 * Shows a notification that opens a message. Pushes use the same tag, so each conversation has at most one.
 * @param {{title: string, body: string, tag: string, message: string, hash?: string}} notification
 */
export async function showNotification({ title, body, tag, message, hash = messagePath(message) }) {
  const options = { body, tag, renotify: true, icon: NOTIFICATION_ICON, data: { hash, message } };
  const worker = await workerRegistration();
  if (worker) return worker.showNotification(title, options);
  // Desktop browsers can also notify without a worker.
  const notification = new Notification(title, options);
  notification.onclick = () => {
    window.focus();
    location.hash = hash;
    notification.close();
  };
}

// The nodes at which this page can use its session cookie. Cookies ignore ports, so these are all nodes under the
// page's host name. A page whose own node is down therefore stays at its address, with its drafts and unsent messages.

/** The routes that set or read the cookie. */
const COOKIE_PATHS = ['/v1/ldap/login', '/v1/login', '/v1/register', '/v1/reset', '/v1/sso/verify', '/v1/token'];

/**
 * Returns the URL under which a request to a node carries the cookie, or null if there is none.
 * @param {string} own the page's origin
 * @param {string} node
 * @param {string} path
 */
export function cookieUrl(own, node, path) {
  if (!COOKIE_PATHS.includes(path)) return null;
  const [page, url] = [new URL(own), new URL(node + path)];
  if (page.protocol === 'http:' && page.hostname === 'localhost' && url.hostname === '127.0.0.1')
    url.hostname = page.hostname;
  // The cookie is never sent over a network without TLS.
  const isSafe = page.protocol === 'https:' || ['localhost', '127.0.0.1', '[::1]'].includes(page.hostname);
  return isSafe && url.hostname === page.hostname ? url.href : null;
}

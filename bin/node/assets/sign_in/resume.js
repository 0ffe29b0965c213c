// Resumes the session when the page is opened. If the cookie reaches no live node, the user signs in through nodes on
// other hosts. The page stays at its address, where the browser keeps its drafts and unsent messages.

import { ApiError, pause } from '../api.js';
import { cookieUrl } from '../connection/cookie_nodes.js';
import { h } from '../dom.js';
import { countUnsent } from '../outbox/outbox.js';
import { reason, t } from '../words.js';

const PROBE_TIMEOUT_MS = 2_000;
const PROBE_PAUSE_MS = 1_000;

/** @typedef {import('../app.js').App} App */

/** @param {App} app */
export async function resumeSession(app) {
  if (app.signingOut.isPending) {
    app.leave('');
    return app.signingOut.retry();
  }
  for (;;) {
    const { session } = app.api;
    try {
      // A reset link is for somebody who has forgotten their password, so no session is resumed.
      if (app.ticket?.kind !== 'reset' && (await app.api.resume())) await app.auth.resume();
      else app.leave(resetNotice(app.api.resumeRefusal));
      return;
    } catch (error) {
      const unsent = await countUnsent();
      const unsentNote = unsent > 0 ? t('offline.unsent', { n: unsent }) : '';
      // The session changes if the user signs out while a snapshot is shown.
      if (session !== app.api.session || (await signInThroughOtherNodes(app, unsentNote))) return;
      app.notice = t('again.soon', { why: reason(error) });
      app.tell();
      showNotes(app, h('p', {}, `${t('offline.history')} ${unsentNote}`));
      await pause(PROBE_PAUSE_MS);
      if (session !== app.api.session) return;
    }
  }
}

/** An expired session needs no explanation, but one that another person has ended does. @param {ApiError | null} refusal */
function resetNotice(refusal) {
  return refusal?.code === 'session_ended' && refusal.details?.cause ? reason(refusal) : '';
}

/**
 * @param {App} app
 * @param {string} unsentNote
 * @returns {Promise<boolean>} whether the sign-in form has taken over
 */
async function signInThroughOtherNodes(app, unsentNote) {
  const { own, urls } = app.nodes;
  const hasCookie = (/** @type {string} */ node) => node === own || cookieUrl(own, node, '/v1/token') !== null;
  const serving = await whichServe(
    app,
    urls.filter((node) => !hasCookie(node)),
  );
  if (serving.length === 0 || (await whichServe(app, urls.filter(hasCookie))).length > 0) return false;
  app.nodes.current = serving[0];
  app.leave(t('offline.sign_in'));
  // Single sign-on, and a cookie from an earlier visit, work only at the other node's own address.
  const links = serving
    .map((node) => `${node}/${location.hash}`)
    .map((url) => h('a', { href: url }, new URL(url).host));
  showNotes(app, h('p', {}, `${unsentNote} ${t('offline.others')}`), ...links);
  reloadWhenNodeReturns(app);
  return true;
}

/**
 * Shows these elements below the form, in place of earlier ones, until the screen changes.
 * @param {App} app
 * @param {...HTMLElement} children
 */
function showNotes(app, ...children) {
  const element = h('div', { class: 'other-nodes', role: 'status', 'data-testid': 'other-nodes' }, ...children);
  const shown = document.querySelector('.other-nodes');
  if (shown?.textContent === element.textContent) return;
  shown?.remove();
  document.querySelector('.sign-card')?.append(element);
  const { screen } = app;
  const stop = app.watch(() => {
    if (app.screen === screen) return;
    element.remove();
    stop();
  });
}

/**
 * The page's own node accepts the cookie, which spares the sign-in unless the user has begun it.
 * @param {App} app
 */
async function reloadWhenNodeReturns(app) {
  let hasBegun = false;
  for (const type of ['beforeinput', 'submit']) addEventListener(type, () => (hasBegun = true), { once: true });
  for (let isBack = false; app.screen === 'sign' && !hasBegun;) {
    if (isBack) return location.reload();
    await pause(PROBE_PAUSE_MS);
    isBack = (await whichServe(app, [app.nodes.own])).length > 0;
  }
}

/**
 * Returns the nodes that serve this browser. It may not trust their certificates, or have no network.
 * @param {App} app
 * @param {string[]} nodes
 */
async function whichServe({ api }, nodes) {
  const responses = await Promise.all(
    nodes.map((node) =>
      api.attempt(node, 'GET', '/v1/setup', undefined, null, { open: true, try_ms: PROBE_TIMEOUT_MS }),
    ),
  );
  return nodes.filter((_node, index) => !(responses[index] instanceof ApiError));
}

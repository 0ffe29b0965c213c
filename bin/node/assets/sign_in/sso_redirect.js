// The round trip to the single sign-on provider. No node keeps state between the two legs: the sealed ticket waits
// in this tab's session storage, so any node that serves this origin can finish the sign-in.

import { ApiError } from '../api.js';

const CALLBACK_PATH = '/sso/callback';
const STORAGE_KEY = 'holdfast-sso';
const PROVIDER_ERROR_CHARS_MAX = 200;

/**
 * The reason for a trip to the provider.
 * @typedef {object} Intent
 * @property {'login' | 'link' | 'confirm'} purpose
 * @property {string} action the form that continues afterwards
 * @property {Record<string, any>} [values] that form's input, without secrets
 */

/**
 * The provider's response: either the body for `/v1/sso/finish`, or an error.
 * @typedef {Intent & {grant?: {ticket: string, code: string, state: string}, error?: ApiError}} Callback
 */

/**
 * Saves the ticket and the current route, and leaves for the provider.
 * @param {{url: string, ticket: string}} started the response of `/v1/sso/start`
 * @param {Intent} intent
 */
export function redirect({ url, ticket }, intent) {
  const { searchParams } = new URL(url);
  const { origin, host } = new URL(searchParams.get('redirect_uri') ?? location.origin);
  // The provider returns to the cluster's public address, which cannot read the storage of a node's own address.
  if (origin !== location.origin) throw new ApiError(0, 'sso_other_origin', `“${host}”`);
  try {
    sessionStorage.setItem(
      STORAGE_KEY,
      JSON.stringify({ intent, ticket, state: searchParams.get('state'), hash: location.hash }),
    );
  } catch {
    throw new ApiError(0, 'sso_no_storage');
  }
  location.assign(url);
}

/**
 * Returns the provider's response if this page load is one, and replaces the address with the saved route.
 * @returns {Callback | null}
 */
export function takeCallback() {
  // A trip that was abandoned is dropped too, because its route may hold an invite or a reset token.
  const saved = takeSaved();
  if (location.pathname !== CALLBACK_PATH) return null;
  const query = new URLSearchParams(location.search);
  history.replaceState(null, '', `/${saved?.hash ?? ''}`);
  // Anyone can craft a link to this path, so nothing in it is used or shown unless the state matches.
  if (!saved || query.get('state') !== saved.state) {
    return { purpose: 'login', action: 'login', error: new ApiError(0, 'sso_not_started') };
  }
  const { intent, ticket, state } = saved;
  const code = query.get('code');
  return code && !query.has('error')
    ? { ...intent, grant: { ticket, code, state } }
    : { ...intent, error: providerError(query) };
}

/** @returns {{intent: Intent, ticket: string, state: string, hash: string} | null} */
function takeSaved() {
  try {
    const saved = sessionStorage.getItem(STORAGE_KEY);
    sessionStorage.removeItem(STORAGE_KEY);
    return JSON.parse(saved ?? 'null');
  } catch {
    return null;
  }
}

/** @param {URLSearchParams} query */
function providerError(query) {
  if (query.get('error') === 'access_denied') return new ApiError(0, 'sso_denied');
  const details = [query.get('error_description'), query.get('error')].filter(Boolean).join(' \u00b7 ');
  return new ApiError(0, 'sso_provider_error', details.slice(0, PROVIDER_ERROR_CHARS_MAX));
}

// Where in the page one is: the part of the address after `#`. It comes from outside, so anything
// may stand there.

const VIEWS = new Map([['cluster', 'cluster'], ['account', 'account'], ['channels', 'channels'], ['team', 'team'], ['threads', 'threads'], ['activity', 'activity'], ['scheduled', 'scheduled'], ['drafts', 'drafts'], ['unreads', 'unreads'], ['dms', 'dms']]);
const SIGNS = new Map([['c', '#'], ['d', '@']]);
const NUMBER = /^[1-9]\d{0,15}$/;

/**
 * @typedef {object} Route
 * @property {'list' | 'conversation' | 'cluster' | 'account' | 'channels' | 'team' | 'threads' | 'activity' | 'scheduled' | 'drafts' | 'unreads' | 'dms' | 'approve'} view
 * @property {string | null} label
 * @property {number} [seq] of the message that is looked for
 * @property {number} [thread] the place of what began the thread that is open beside the conversation
 * @property {number} [reply] the seq of the reply to show in that thread
 * @property {string} [section] of the account settings
 * @property {string} [token_hash] the hash of the token that `chatctl login --sso` wants approved
 * @property {{kind: string, token: string}} [mail] a link from a mail: `confirm-email` or `unsubscribe`
 * @property {string} [message] its id, where the conversation is not known yet
 */

/**
 * @param {string} hash
 * @returns {Route}
 */
export function routeOf(hash) {
  const [, kind = '', name = '', place = '', more = '', reply = ''] = hash.split('/').map(plain);
  const sign = SIGNS.get(kind);
  // Names are lower case, however someone has written them.
  const label = sign + name.toLowerCase();
  if (sign && name !== '') return { view: 'conversation', label, ...(NUMBER.test(place) && { [more === 'thread' ? 'thread' : 'seq']: Number(place) }), ...(more === 'thread' && NUMBER.test(reply) && { reply: Number(reply) }) };
  const [, action, token] = /^#(confirm-email|unsubscribe)=([\w-][\w.-]*)$/.exec(hash) ?? [];
  if (token) return { view: 'list', label: null, mail: { kind: action, token } };
  if (kind === 'approve' && /^[0-9a-f]{64}$/.test(name)) return { view: 'approve', label: null, token_hash: name };
  if (kind === 'account' && name !== '') return { view: 'account', label: null, section: name };
  if (kind === 'm' && NUMBER.test(name)) return { view: 'list', label: null, message: name };
  return /** @type {Route} */ ({ view: VIEWS.get(kind) ?? 'list', label: null });
}

/** @typedef {{kind: string, token: string}} Ticket */

/**
 * What a link lets somebody do who is not signed in: `invite` to come in, `reset` to set a new password, `setup` to
 * become the owner, `claim` to take over an imported account.
 * @param {string} hash
 * @returns {Ticket | null}
 */
export function ticketOf(hash) {
  const [, kind, token] = /^#(invite|reset|setup)=([\w-]+)$/.exec(hash) ?? /^#\/(claim)\/([\w-]+)$/.exec(hash) ?? [];
  return kind ? { kind, token } : null;
}

/** Where a conversation is in the page, or a message in it. @param {string} label @param {number} [seq] */
export function path(label, seq) {
  return `#/${label.startsWith('#') ? 'c' : 'd'}/${encodeURIComponent(label.slice(1))}${seq ? `/${seq}` : ''}`;
}

/** Where a thread is open beside its conversation. @param {string} label @param {number} seq of what began it */
export function threadPath(label, seq) {
  return `${path(label, seq)}/thread`;
}

/** The address at which a message is shown: in its conversation, or in its thread. */
export function placeOf({ conversation, seq, thread, thread_only }) {
  return thread_only ? `${threadPath(conversation, thread)}/${seq}` : path(conversation, seq);
}

/** A link to a message that works for everybody: a direct conversation has another label for each of the two. */
export function messagePath(id) {
  return `#/m/${id}`;
}

function plain(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return '';
  }
}

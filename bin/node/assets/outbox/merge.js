// Three-way merge of a tab's unsent messages with the stored ones. If two tabs change a message, the first to store its
// change wins, so all tabs send the same request.

/**
 * @typedef {object} Origin
 * @property {string} key its first request id
 * @property {string} owner the author's username
 * @property {string} [cluster] the cluster's name
 * @property {string} [conversation_id] the conversation that `to` meant
 * @property {string} first_to the `to` that its request id began with, before any rename
 * @property {number} [position] its place in the order of all tabs' messages
 * @property {string[]} uploads the keys of its attachments; `files` is empty until all are uploaded
 */
/** @typedef {import('../store.js').Outgoing & Origin} Unsent */

const FIELDS = /** @type {const} */ ([
  'key',
  'owner',
  'cluster',
  'conversation_id',
  'first_to',
  'position',
  'uploads',
  'request_id',
  'after',
  'to',
  'text',
  'reply_to',
  'files',
  'thread_only',
  'above',
  'time_ms',
  'state',
  'is_refused',
]);

/** @typedef {Pick<Unsent, typeof FIELDS[number] | 'error'>} StoredMessage */

/**
 * @param {StoredMessage} message
 * @returns {StoredMessage}
 */
export function toRecord(message) {
  /** @type {any} */
  const record = Object.fromEntries(FIELDS.map((name) => [name, message[name]]));
  return { ...record, error: message.state === 'failed' ? message.error : null };
}

/**
 * @param {StoredMessage} record
 * @returns {Unsent}
 */
export function fromRecord(record) {
  return { ...record, is_in_flight: false, was_out: true, tries: 0 };
}

/** @param {StoredMessage} message */
export function fingerprint(message) {
  return JSON.stringify(toRecord(message));
}

/**
 * Changes the tab's messages in place where the stored version wins.
 * @param {Unsent[]} local the tab's messages
 * @param {StoredMessage[]} stored
 * @param {Map<string, string>} base by key, the fingerprints after the tab's last merge
 */
export function merge(local, stored, base) {
  const remaining = new Map(local.map((message) => [message.key, message]));
  /** @type {{messages: Unsent[], changed: Unsent[], removed: string[]}} */
  const result = { messages: [], changed: [], removed: [] };
  let position = 0;
  for (const record of stored.toSorted((one, other) => Number(one.position) - Number(other.position))) {
    const own = remaining.get(record.key);
    remaining.delete(record.key);
    position = Number(record.position) + 1;
    if (!own && base.has(record.key)) {
      result.removed.push(record.key);
      continue;
    }
    result.messages.push(own ?? fromRecord(record));
    if (!own || fingerprint(own) === fingerprint(record)) continue;
    if (fingerprint(record) === base.get(record.key)) result.changed.push(own);
    else
      Object.assign(own, toRecord(record), { is_in_flight: own.is_in_flight && own.request_id === record.request_id });
  }
  for (const own of remaining.values()) {
    // Otherwise another tab has sent or discarded it.
    if (base.has(own.key)) continue;
    own.position = position++;
    result.messages.push(own);
    result.changed.push(own);
  }
  return result;
}

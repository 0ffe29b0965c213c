// One line of a conversation: a message, one that is still to be sent, a day, or the mark where
// reading stopped.

import { h, icon, say, set } from '../dom.js';
import { held } from '../store.js';
import { bareTime, clockTime, dayName, deletedText, visible } from '../text.js';
import { reason, t } from '../words.js';
import { inLine } from '../formatting/rich.js';
import { avatar } from './avatar.js';
import { botTag, guestTag } from '../integrations/bot_tag.js';
import { messageButtons } from '../integrations/buttons.js';
import { messageBody } from '../integrations/cards.js';
import { ownEmoji, teamEmoji } from './faces.js';
import { importEnd } from '../import/imported_tag.js';
import { linkPreviews } from '../messages/link_preview.js';
import { keywordsFor, markKeywords } from '../formatting/marking.js';
import { uploadProgress } from '../attachments/media.js';
import { hideForwardedLink, messagePreview } from '../messages/message_preview.js';
import { noticeText } from '../channels/notice_line.js';
import { poll } from '../polls/poll_view.js';
import { threadSummary } from '../threads/thread_summary.js';

const GROUP_MS = 5 * 60_000;
/** The author's name for a deleted account: no account can be called so. */
const DELETED = 'deleted user';

/**
 * @typedef {object} Row
 * @property {string} key
 * @property {'date' | 'marker' | 'imported' | 'notices' | 'message'} kind
 * @property {import('../channels/channel_notices.js').Notice[]} [notices]
 * @property {string} [text]
 * @property {any} [message]
 * @property {any} [item] what is still to be sent
 * @property {boolean} [is_grouped] the author stands above
 * @property {boolean} [is_mine]
 */

/**
 * The lines of a conversation.
 * @param {any} one
 * @param {any[]} unsent
 * @param {{me: string, marker: number | null, may_group?: boolean, notices?: import('../channels/channel_notices.js').Notice[]}} how
 * @returns {Row[]}
 */
export function rows(one, unsent, { me, marker, may_group = true, notices = [] }) {
  /** @type {Row[]} */
  const found = [];
  let day = '';
  let before = null;
  // The first unread one may not be loaded yet.
  let is_marked = marker === null || (one.more_before && one.messages[0]?.seq > marker + 1);
  const putDay = (time_ms) => {
    const date = new Date(time_ms);
    if (time_ms && date.toDateString() !== day) {
      day = date.toDateString();
      found.push({ key: `d${day}`, kind: 'date', text: dayName(date) });
      before = null;
    }
  };
  const due = notices.filter(({ after }) => !one.more_before || after >= one.messages[0]?.seq);
  const putNotices = ({ seq, imported }) => {
    while (due[0]?.after < seq) {
      const notice = due.shift();
      // An imported message is older than the notices before it.
      if (!imported) putDay(Date.parse(notice.time));
      if (found.at(-1)?.kind !== 'notices') found.push({ key: `n${notice.after} ${notice.time}`, kind: 'notices', notices: [] });
      found.at(-1).notices.push(notice);
      before = null;
    }
  };
  const put = (message, item, author, time_ms) => {
    // An unsent message may be older than those above it.
    if (message || time_ms > Date.parse(day || '0')) putDay(time_ms);
    if (!is_marked && message && message.seq > marker && author !== me && !message.deleted) {
      is_marked = true;
      found.push({ key: 'marker', kind: 'marker' });
      before = null;
    }
    const is_imported = message?.imported === true;
    const is_grouped = may_group && before !== null && before.author === author && before.sender === message?.sender_name && !message?.command && before.is_imported === is_imported && time_ms - before.time_ms < GROUP_MS && !one.begun?.has(message?.seq);
    before = author === undefined ? null : { author, sender: message?.sender_name, time_ms, is_imported };
    const key = item?.request_id ?? message.request_id ?? `s${message.seq}`;
    found.push({ key, kind: 'message', message, item, is_grouped, is_mine: author === me });
  };
  const last_imported = one.messages.findLastIndex(({ imported }) => imported);
  for (const [index, message] of one.messages.entries()) {
    putNotices(message);
    put(message, null, message.author, message.time ? Date.parse(message.time) : 0);
    if (index === last_imported && !(one.more_after && index === one.messages.length - 1)) found.push({ key: 'imported', kind: 'imported' });
  }
  if (!one.more_after) putNotices({ seq: Infinity });
  if (!one.more_after) for (const item of unsent) put(null, item, me, item.time_ms);
  return found;
}

/** @param {Row} row */
export function make(row) {
  if (row.kind === 'date') {
    return h('li', { class: 'date', 'data-testid': 'date-separator' }, h('span', {}, row.text));
  }
  if (row.kind === 'marker') {
    return h('li', { class: 'marker', 'data-testid': 'unread-marker' }, h('span', {}, t('talk.new')));
  }
  if (row.kind === 'imported') return importEnd();
  if (row.kind === 'notices') return h('li', { class: 'change', 'data-testid': 'notice' });
  return h('li', { class: 'message', 'data-testid': 'message', tabindex: '-1' });
}

/**
 * @typedef {object} How
 * @property {import('../app.js').App} app
 * @property {string} me
 * @property {string} day today's date
 * @property {any} on
 * @property {import('../people.js').People} people
 * @property {string | null} editing
 * @property {boolean} is_held_up
 * @property {number | null} target the place of the message that a link leads to
 * @property {string} [root] what began the thread that is shown: its answers need not say that they answer it
 * @property {(message: any) => boolean} isCall is it for whoever looks?
 * @property {(id: string) => any} original the message of this id, as far as it is known
 *
 * @param {any} element
 * @param {Row} row
 * @param {How} how
 * @returns {boolean} whether it was made anew
 */
export function update(element, row, how) {
  if (row.kind === 'notices') say(element, noticeText(row.notices, (name) => how.people.called(name)));
  if (row.kind === 'date') say(element.firstChild, row.text);
  if (row.kind !== 'message') return false;
  const { message, item } = row;
  element.row = row;
  const state = item ? item.state : 'sent';
  const reply_to = (message ?? item).reply_to === how.root ? null : (message ?? item).reply_to;
  const original = reply_to ? how.original(reply_to) : null;
  const has_summary = message?.replies > 0 && how.root === undefined;
  const unread_replies = has_summary ? (how.app.followed.get(message.conversation, message.seq)?.unread ?? 0) : 0;
  const previews = how.app.previews.of(message);
  const uploads = item?.files.length === 0 ? how.app.files.withKeys(item.uploads) : [];
  const buttons = messageButtons(how.app, element, message);
  const may_remove_hidden = message?.hidden === true && how.app.team.mayRun(how.app.channels.get(message.conversation));
  const signature = JSON.stringify([
    message?.hidden, may_remove_hidden,
    buttons?.ids,
    (has_summary || previews.length > 0) && how.day,
    message?.previews,
    message?.text?.includes('://') && how.app.team.call_url,
    previews.map(({ id, text }) => [id, text]),
    uploads.map(({ sent }) => sent),
    message && keywordsFor(how.app, message),
    message?.mentions?.map((name) => how.people.called(name)),
    has_summary && [message.repliers, message.last_reply, unread_replies], message?.author && how.people.isSuspended(message.author), how.people.isGuest(message?.author ?? how.me),
    state, row.is_grouped, message?.seq, message?.text, message?.edited, message?.deleted, message?.author,
    message?.author && how.people.called(message.author), original && inLine(original), original && how.people.called(original.author ?? ''), how.target === message?.seq,
    item?.error?.code, item && held(item)?.code, item && how.is_held_up, how.editing === message?.id,
    message?.bot, message?.imported, message?.time, message?.cards, Boolean(message?.rich), message?.text?.includes('#') && how.app.channelNames.version, message?.reactions, message?.replies, message?.pinned,
    (message?.reactions || (message ?? item).text?.includes(':')) && teamEmoji()?.version, (message ?? item).files?.map(({ id }) => id), message?.files_gone,
  ]);
  if (element.signature === signature) return false;
  element.signature = signature;
  const author = message ? (message.author ?? '') : how.me;
  const is_deleted = message?.deleted === true;
  const marks = {
    'data-id': message?.id,
    'data-seq': message?.seq,
    'data-state': state,
    'data-request-id': item?.request_id ?? message?.request_id,
    'data-author': author || null,
    'data-mine': String(row.is_mine === true),
    'data-deleted': String(is_deleted),
    'data-edited': String(message?.edited === true),
  };
  for (const [name, value] of Object.entries(marks)) set(element, name, value);
  element.classList.toggle('grouped', row.is_grouped === true);
  element.classList.toggle('deleted', is_deleted);
  element.classList.toggle('lone', is_deleted && author === '');
  element.classList.toggle('target', how.target !== null && how.target === message?.seq);
  element.classList.toggle('called', message !== null && !is_deleted && how.isCall(message));
  element.classList.toggle('editing', message !== null && how.editing === message?.id);
  const [files, ...gone] = is_deleted ? [] : brought(element, message ?? item, how);
  const note = is_deleted && tombstone(message, may_remove_hidden, how);
  const summary = has_summary && threadSummary(how.app, message, unread_replies, () => how.on.thread(message));
  if (is_deleted && author === '') {
    element.replaceChildren(note, summary || '');
    return true;
  }
  const time = new Date(message ? message.time : item.time_ms);
  const focused = element.contains(document.activeElement) ? document.activeElement : null;
  const votes = message && poll(message, how, (emoji, users) => reaction(message, emoji, users, how));
  const parts = [
    !row.is_grouped && head(author, time, row.is_mine, how.people, message ?? {}),
    reply_to && !is_deleted && answered(original, how),
    note || text(message, item, how, files, votes?.element ?? messageBody(message ?? item, how, buttons?.rows)),
    files,
    ...gone,
    uploads.length > 0 && uploadProgress(uploads),
    buttons?.rows.get(undefined),
    ...previews.map((linked) => messagePreview(how.app, linked)),
    ...(message ? linkPreviews(how.app, message) : []),
    reactions(message, how, votes?.emoji),
    summary,
    fate(item, how),
  ];
  element.replaceChildren(
    h('div', { class: 'gutter' }, row.is_grouped ? stamp(time, bareTime) : avatar(author, { called: how.people.called(author) })),
    h('div', { class: 'body' }, ...parts),
  );
  if (previews.length > 0) hideForwardedLink(element, message, previews);
  // An element loses the focus when it moves. If it is gone, its line gets the focus.
  const same = focused?.dataset.emoji && [...element.querySelectorAll('.reaction')].find(({ dataset }) => dataset.emoji === focused.dataset.emoji);
  if (focused) (element.contains(focused) ? focused : same || element).focus({ preventScroll: true });
  return true;
}

/**
 * The placeholder for a deleted message. A moderator who has only hidden it can delete it for everyone from here.
 * @param {import('../store.js').Message} message
 * @param {boolean} may_remove
 * @param {How} how
 */
function tombstone(message, may_remove, { on }) {
  const remove = may_remove && h('button', { type: 'button', class: 'link', 'data-testid': 'delete-for-everyone', onclick: () => on.removeHidden(message) }, t('delete.all.act'));
  return h('p', { class: 'text', 'data-testid': 'message-text' }, deletedText(message), remove && ' ', remove);
}

/** What it brings along. */
function brought(element, { files = [], files_gone = 0 }, { on }) {
  // The elements are kept, so that a reaction does not stop a video.
  const ids = files.map(({ id }) => id).join();
  if (element.attachments?.ids !== ids) element.attachments = { ids, list: files.length > 0 && on.files(files) };
  const { list } = element.attachments;
  if (list) list.querySelector(':scope > .after')?.remove();
  return [list, files_gone > 0 && h('p', { class: 'muted', 'data-testid': 'files-gone' }, t('file.gone', { n: files_gone }))];
}

/** What is said, and behind it in the same line what became of it: so nothing moves when that comes. */
function text(message, item, how, files, body) {
  const element = markKeywords(body, keywordsFor(how.app, message ?? {}));
  const { pinned = false } = message ?? {};
  const marks = [pinned && h('span', { class: 'pinned', role: 'img', 'aria-label': t('message.pinned'), title: t('message.pinned'), 'data-testid': 'pinned' }, icon('pin', 14))].filter(Boolean);
  const note = message?.edited ? t('message.edited') : item?.state === 'pending' && !how.is_held_up && held(item) === null ? t('message.sending') : '';
  // Their words are drawn and no text of the document: who copies the message has the message.
  const end = files || element.querySelector(':scope > .lines:last-child, :scope > ul:last-child > li:last-child:not(:has(ul, .lines))') || element;
  if (note || marks.length > 0) end.append(h('span', { class: 'after' }, note !== '' && h('small', { class: 'note', 'data-text': note }), ...marks));
  return element;
}

function reactions(message, how, votes = []) {
  const all = Object.entries(message?.reactions ?? {}).filter(([emoji]) => !votes.includes(emoji));
  return all.length > 0 && h('div', { class: 'reactions' }, ...all.map(([emoji, users]) => reaction(message, emoji, users, how)));
}

function reaction(message, emoji, users, { me, people, on }) {
  const names = users.map((name) => (name === me ? t('you') : visible(people.called(name)))).join(', ');
  const about = { 'aria-pressed': String(users.includes(me)), 'aria-label': `${emoji} ${users.length}: ${names}`, title: names };
  const own = ownEmoji(emoji, { is_drawn: true });
  const kind = own ? 'own' : emoji.startsWith(':') && 'missing';
  return h('button', { type: 'button', class: kind ? `reaction ${kind}` : 'reaction', 'data-testid': 'reaction', 'data-emoji': emoji, 'data-count': users.length, ...about, onclick: () => on.react(message, emoji) }, own);
}

function head(author, time, is_mine, people, { bot, sender_name, command, command_by }) {
  return h(
    'p',
    { class: 'head' },
    h('bdi', { class: is_mine ? 'author mine' : 'author', 'data-testid': 'message-author', 'data-profile': author !== DELETED && author }, visible(sender_name ?? (author === DELETED ? t('message.by.deleted') : people.called(author)))),
    Boolean(bot || sender_name) && botTag(true),
    people.isGuest(author) && guestTag(true),
    command && h('small', { class: 'muted', 'data-testid': 'ran-command' }, t('command.ran_by', { name: visible(command_by === DELETED ? t('message.by.deleted') : people.called(command_by)), command })),
    people.isSuspended(author) && h('small', { class: 'badge suspended', 'data-testid': 'suspended' }, t('team.suspended')),
    stamp(time),
  );
}

function stamp(time, form = clockTime) {
  return h(
    'time',
    { class: 'stamp', 'data-testid': 'message-time', datetime: time.toISOString() },
    form(time),
  );
}

/** What it answers, in a line. */
function answered(original, { people, on }) {
  const is_seen = Boolean(original) && !original.deleted;
  const text = original === undefined ? '\u2026' : is_seen ? inLine(original, (name) => people.called(name)) : t('message.gone');
  return h(
    'button',
    { type: 'button', class: 'answered', 'data-testid': 'answered', disabled: !is_seen, onclick: () => on.lead(original) },
    icon('reply', 14),
    h('span', { class: 'unseen' }, t('message.answers')),
    is_seen && h('b', {}, visible(people.called(original.author))),
    h('span', { dir: 'auto' }, visible(text)),
  );
}

/** What becomes of a message that is not in the log yet. */
function fate(item, { app, on, is_held_up, root }) {
  if (!item) return null;
  const discard = h('button', { type: 'button', class: 'link', 'data-testid': 'discard', onclick: () => on.discard(item) }, t('message.discard'));
  if (item.state === 'pending') {
    const why = held(item);
    if (why !== null) return h('p', { class: 'fate' }, h('span', {}, t('message.waits.why', { why: reason(why) })), discard);
    if (item.files.length < item.uploads.length) return h('p', { class: 'fate' }, h('span', {}, t('file.waits')), discard);
    return is_held_up && h('p', { class: 'fate' }, t('message.waits'));
  }
  const told = unsaid(item.error);
  // Editing needs the message box that it came from.
  const may_edit = app.store.conversation(item.to).is_member && !app.channels.get(item.to)?.archived && (!item.thread_only || root !== undefined);
  return h(
    'p',
    { class: 'fate failed' },
    h('span', {}, told),
    h('button', { type: 'button', class: 'link', 'data-testid': 'retry', onclick: () => on.retry(item) }, t('message.again')),
    may_edit && h('button', { type: 'button', class: 'link', 'data-testid': 'rewrite', onclick: () => on.rewrite(item) }, t('message.rewrite')),
    discard,
  );
}

function unsaid(error) {
  if (!error) return t('message.unsent');
  // Its id may have been used: then it may have been taken.
  if (error.code.startsWith('request_id')) return t('message.unsent.perhaps', { why: reason(error) });
  return t('message.unsent.why', { why: reason(error) });
}

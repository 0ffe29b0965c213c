// What is done with messages, wherever they stand: in a conversation, or in a thread beside it.

import { messageLink } from '../messages/message_links.js';
import { placeOf, threadPath } from '../route.js';
import { markReplyUnread, markUnread } from '../unread/unread.js';
import { t } from '../words.js';
import { choose, confirm } from './dialogs.js';
import { shown } from './files.js';
import { openForward } from '../messages/message_preview.js';
import { openProfile } from '../people/profile_card.js';
import { openSchedule } from '../scheduled/schedule_dialog.js';
import { toClipboard } from './written.js';
import { withHoldNote } from '../admin/legal_hold.js';

/**
 * @param {import('../app.js').App} app
 * @param {import('./composer.js').Composer} composer where one answers and mends them
 * @param {(message: any) => void} lead shows one where it stands
 */
export function acts(app, composer, lead) {
  const tried = (work) => work.catch((error) => app.toast(error));
  const take = async (text, told) => {
    if (await toClipboard(text)) app.toast(t(told));
  };
  const thread = ({ conversation, thread, seq }) => (app.snapshots.shown ? app.toast(t('snapshot.offline')) : (location.hash = threadPath(conversation, thread ?? seq)));
  const quote = (message) => rights(app, message.conversation).may_write && composer.startReply(message);
  return {
    lead,
    retry: (item) => app.outbox.retry(item),
    discard: (item) => app.outbox.discard(item),
    rewrite: (item) => composer.takeBack(item),
    remind: ({ id }) => openSchedule(app, { text: '', message: id }),
    forward: (message) => openForward(app, message),
    edit: (message) => composer.startEditing(message),
    reply: (message) => (app.has_session && composer.thread === undefined ? thread(message) : quote(message)),
    quote,
    follow: (message, wanted) => tried(app.followed.follow(message.id, wanted)),
    profile: ({ author }) => openProfile(app, document.activeElement, author),
    remove: (message, is_mine) => tried(remove(app, message, is_mine)),
    removeHidden: (message) => tried(removeHidden(app, message)),
    link: ({ id }) => take(messageLink(app, id), 'message.linked'),
    copy: ({ text }) => take(text, 'message.copied'),
    react: (message, emoji) => app.talk.react(message, emoji),
    thread,
    unread: (message) => message.thread_only || tried(markUnread(app, message)),
    unreadReply: (/** @type {any} */ message) => tried(markReplyUnread(app, message)),
    pin: (message, wanted) => tried(app.talk.pin(message, wanted)),
    save: (message, wanted) => tried(app.talk.save(message, wanted)),
    files: (files) => shown(files, app),
  };
}

/**
 * The actions in a card of Unreads or Threads, where all cards share one message box.
 * @param {import('../app.js').App} app
 * @param {import('./composer.js').Composer} composer
 * @param {() => void} openBox moves the message box into the card
 */
export function cardActs(app, composer, openBox) {
  const usual = acts(app, composer, (message) => (location.hash = placeOf(message)));
  const inBox = (/** @type {(message: any) => unknown} */ act) => (/** @type {any} */ message) => (openBox(), act(message));
  return { ...usual, quote: inBox(usual.quote), edit: inBox(usual.edit), rewrite: inBox(usual.rewrite) };
}

/** @param {import('../app.js').App} app @param {string} key */
function ask(app, key) {
  return { title: t(key), text: withHoldNote(app, t(`${key}.text`)), act: t(`${key}.act`) };
}

/** @param {import('../app.js').App} app @param {{id: string}} message */
async function removeHidden(app, { id }) {
  if (await confirm(ask(app, 'delete.all'))) await app.team.removeForAll(id);
}

/** @param {import('../app.js').App} app */
async function remove(app, message, is_mine) {
  const { team, channels } = app;
  // A channel's runner may delete for everyone what should not stand there: a password, say.
  const for_all = !is_mine && team.mayRun(channels.get(message.conversation));
  const answer = for_all ? await choose(ask(app, 'delete.other'), t('delete.me.act')) : (await confirm(ask(app, is_mine ? 'delete.all' : 'delete.me'))) && 'other';
  if (answer === 'act') await team.removeForAll(message.id);
  else if (answer === 'other') await app.remove(message.id);
}

/** What one may do with messages there. @param {import('../app.js').App} app @param {string} label */
export function rights(app, label) {
  const { team, talk, channels, store } = app;
  const channel = channels.get(label);
  const is_open = store.conversation(label).is_member && !channel?.archived;
  const follows = (message) => app.followed.get(label, message.thread ?? message.seq) !== undefined;
  const may_write = is_open && !app.gone.has(label);
  const may_start = channel?.posting !== 'moderators' || team.moderates(channel);
  return { may_remove: team.mayRun(channel), may_write, may_start, may_remind: app.has_session, may_act: is_open && app.has_session, follows, saved: talk.saved };
}

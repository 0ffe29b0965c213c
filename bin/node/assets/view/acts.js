// What is done with messages, wherever they stand: in a conversation, or in a thread beside it.

import { messagePath, threadPath } from '../route.js';
import { t } from '../words.js';
import { choose, confirm } from './dialogs.js';
import { shown } from './files.js';
import { toClipboard } from './written.js';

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
  return {
    lead,
    retry: (item) => app.retry(item.request_id),
    discard: (item) => app.discard(item.request_id),
    edit: (message) => composer.startEditing(message),
    reply: (message) => composer.startReply(message),
    remove: (message, is_mine) => tried(remove(app, message, is_mine)),
    link: ({ id }) => take(location.origin + location.pathname + messagePath(id), 'message.linked'),
    copy: ({ text }) => take(text, 'message.copied'),
    react: (message, emoji) => app.talk.react(message, emoji),
    thread: ({ conversation, thread, seq }) => (location.hash = threadPath(conversation, thread ?? seq)),
    unread: (message) => tried(app.talk.unread(message)),
    pin: (message) => tried(app.talk.pin(message)),
    save: (message) => tried(app.talk.save(message)),
    files: (files) => shown(files, app),
  };
}

/** @param {import('../app.js').App} app */
async function remove(app, message, is_mine) {
  const { team, channels } = app;
  const ask = (key) => ({ title: t(key), text: t(`${key}.text`), act: t(`${key}.act`) });
  // A channel's runner may delete for everyone what should not stand there: a password, say.
  const for_all = !is_mine && team.mayRun(channels.get(message.conversation));
  const answer = for_all ? await choose(ask('delete.other'), t('delete.me.act')) : (await confirm(ask(is_mine ? 'delete.all' : 'delete.me'))) && 'other';
  if (answer === 'act') await team.removeForAll(message.id);
  else if (answer === 'other') await app.remove(message.id);
}

/** What one may do with messages there. @param {import('../app.js').App} app @param {string} label */
export function rights({ team, talk, channels, store }, label) {
  const channel = channels.get(label);
  const is_open = store.conversation(label).is_member && !channel?.archived;
  return { may_remove: team.mayRun(channel), can: (what) => is_open && talk.can(what), saved: talk.saved };
}

// Keeps what is shown of public channels current for somebody who has not joined them. Only members get their events, so
// this polls.

import { pause } from '../api.js';
import { onChannelDeleted } from './deletion.js';
import { address } from '../histories.js';
import { followedByEvents } from '../connection/known_index.js';

const POLL_MS = 2_000;
/** The previews of linked messages are reloaded with one of this many polls. */
const POLLS_PER_PREVIEW = 6;

/** @param {import('../app.js').App} app */
export async function pollUnjoinedChannel(app) {
  for (let polls = 1; ; polls += 1) {
    await pause(POLL_MS);
    const label = app.route.label ?? '';
    const isShown = app.is_connected && !document.hidden && !app.closed.has(label);
    // A failure is retried by the next poll.
    if (isShown && app.channels.get(label)?.member === false)
      await refresh(app, label).catch((error) => (error.code === 'no_such_channel' ? drop(app, label) : undefined));
    if (isShown && polls % POLLS_PER_PREVIEW === 0) await app.previews.refreshUnjoined();
  }
}

/**
 * Drops a channel that was made private while the page was disconnected, for which no frame comes.
 * @param {import('../app.js').App} app
 * @param {string} label
 */
async function drop(app, label) {
  const channel = app.channels.get(label);
  // The frame of a rename may still be on its way.
  await pause(POLL_MS);
  if (channel && app.channels.get(label) === channel) onChannelDeleted(app, { conversation: label, id: channel.id });
}

/**
 * @param {import('../app.js').App} app
 * @param {string} label
 */
async function refresh(app, label) {
  const { store } = app;
  const one = store.conversation(label);
  const page = await store.cache.loadPage(
    app.api.get(`${address(label)}/messages?limit=50&collapsed=true`, followedByEvents(app)),
  );
  if (app.store.conversations.get(label) !== one || one.is_member || !one.is_loaded) return;
  app.people.hear(page.items);
  const [last, hasNews] = [one.messages.at(-1)?.seq ?? 0, (page.last_seq ?? page.last) > one.last_seq];
  // After a gap, the view loads the rest page by page.
  if (page.more_before && page.first > last) one.more_after = true;
  else store.history(label, page, 'after', last);
  if (hasNews)
    await Promise.all([app.channelNotices.load(label), app.talk.thread && app.histories.reload(app.talk.thread)]);
  app.tell();
}

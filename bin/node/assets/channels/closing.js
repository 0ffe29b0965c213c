// Closing a direct conversation, which hides it on all devices until its next message.

import { isDirect } from '../messages/conversation.js';
import { address } from '../histories.js';
import { markRead } from '../unread/unread.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('../messages/conversation.js').Conversation} Conversation */

/** @param {App} app @param {Conversation} conversation */
export function mayClose(app, conversation) {
  return app.has_session && isDirect(conversation) && conversation.is_member && !conversation.is_closed;
}

/** Whether lists leave it out. Unread messages keep it listed, because badges count them. @param {App} app @param {Conversation} conversation */
export function isHidden(app, { is_closed, unread, label }) {
  return is_closed && unread === 0 && label !== app.route.label;
}

/** @param {App} app @param {string} label */
export async function closeConversation(app, label) {
  markRead(app, label);
  if (app.route.label === label) app.go(null);
  await app.api.call('PUT', `${address(label)}/closed`).catch((error) => app.toast(error));
}

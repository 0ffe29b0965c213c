// The question before a message that mentions everyone in a large channel.

import { ALL } from '../formatting/rich.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';

/** Up to this many people are notified without a question. */
export const UNASKED_MAX = 10;
/** Only a node parses Markdown, so this may also find a mention that is none, such as one in a link's label. */
const MENTION = new RegExp(`(?<![a-z0-9/])[@\\uff20](${ALL.join('|')})(?![\\w.-]*[a-z0-9])`, 'i');
const CODE = /^(\x60{3,}).*\n[^]*?^\1|(?<![\\\x60])(\x60+)[^\x60\n]+\2(?!\x60)/gm;

/** @param {string} text */
export function mentionsAll(text) {
  return MENTION.test(text.replace(CODE, ' '));
}

/**
 * Asks if the text needs it. Otherwise it returns null, so that the caller can send at once.
 * @param {{app: import('../app.js').App, label: string | null, on?: {place?: () => {thread_only?: boolean}}}} composer
 * @param {string} text
 * @returns {Promise<boolean> | null}
 */
export function confirmBroadcast({ app, label, on }, text) {
  const n = (app.channels.get(label ?? '')?.members ?? 0) - 1;
  // In a thread-only reply, the mention notifies nobody.
  if (n <= UNASKED_MAX || on?.place?.().thread_only || !mentionsAll(text)) return null;
  const question = {
    title: t('broadcast.ask', { n }),
    text: t('broadcast.text', { name: visible(app.placeName(label ?? '')) }),
    act: t('write.send'),
    is_safe: true,
  };
  return confirm(question);
}

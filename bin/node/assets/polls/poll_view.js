// A poll's options, with their votes as counts and bars, and the question before an edit changes them.

import { h } from '../dom.js';
import { changedVotes, pollParts } from './poll.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { confirm } from '../view/dialogs.js';
import { renderTree } from '../formatting/rich_view.js';

/**
 * Returns a poll and the emoji that it shows, or null if the message is none.
 * @param {import('../store.js').Message & {groups?: string[]}} message
 * @param {import('../formatting/rich_view.js').Context} context
 * @param {(emoji: string, users: string[]) => HTMLElement} voteButton
 */
export function poll({ rich, reactions = {}, groups }, context, voteButton) {
  const parts = rich?.length ? pollParts(rich) : null;
  if (!parts) return null;
  const [question, ...options] = [parts.question, ...parts.options.map(({ label }) => label)].map((children) =>
    renderTree([{ type: 'paragraph', children }], { ...context, groups }),
  );
  const emoji = parts.options.map(({ vote }) => vote);
  const votes = emoji.map((it) => reactions[it] ?? []);
  const voters = new Set(votes.flat()).size;
  const rows = options.map((label, index) => {
    const button = voteButton(emoji[index], votes[index]);
    const text = h('span', {}, ...label);
    button.setAttribute('aria-label', `${text.textContent}: ${button.getAttribute('aria-label')}`);
    // The emoji stays in the document, so that a copied poll is the text that was sent.
    const row = h(
      'div',
      { class: 'poll-option', 'data-testid': 'poll-option' },
      h('span', { class: 'mark gap' }, '\n'),
      h('span', { class: 'mark' }, `${emoji[index]} `),
      button,
      text,
    );
    row.style.setProperty('--share', `${(100 * votes[index].length) / Math.max(1, voters)}%`);
    return row;
  });
  const note =
    parts.note.length > 0 &&
    h(
      'div',
      { 'data-testid': 'poll-note' },
      h('span', { class: 'mark gap' }, '\n'),
      ...renderTree(parts.note, { ...context, groups }),
    );
  return {
    emoji,
    element: h(
      'div',
      { class: 'text poll', 'data-testid': 'message-text', dir: 'auto' },
      h('b', {}, ...question),
      ...rows,
      note,
    ),
  };
}

/**
 * Asks before an edit changes what people have voted for. Returns null if there is nothing to ask.
 * @param {import('../store.js').Message | null | undefined} message
 * @param {string} edited
 * @returns {Promise<boolean> | null}
 */
export function confirmPollEdit(message, edited) {
  const options = message ? changedVotes(message, edited) : [];
  if (options.length === 0) return null;
  return confirm({
    title: t('poll.edit'),
    text: t('poll.edit.text', { options: visible(options.join(', ')) }),
    act: t('poll.edit.act'),
  });
}

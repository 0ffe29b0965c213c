// A poll's options, with their votes as counts and bars.

import { h } from '../dom.js';
import { VOTES, pollLines } from '../poll.js';
import { renderTree } from './rich.js';

/**
 * Returns a poll and the emoji that it shows, or null if the message is none.
 * @param {import('../store.js').Message & {groups?: string[]}} message
 * @param {import('./rich.js').Context} context
 * @param {(emoji: string, users: string[]) => HTMLElement} voteButton
 */
export function poll({ rich, reactions = {}, groups }, context, voteButton) {
  const lines = rich?.length ? pollLines(rich) : null;
  if (!lines) return null;
  const [question, ...options] = lines.map((children) => renderTree([{ type: 'paragraph', children }], { ...context, groups }));
  const emoji = VOTES.slice(0, options.length);
  const votes = emoji.map((it) => reactions[it] ?? []);
  const voters = new Set(votes.flat()).size;
  const rows = options.map((label, index) => {
    const button = voteButton(emoji[index], votes[index]);
    const text = h('span', {}, ...label);
    button.setAttribute('aria-label', `${text.textContent}: ${button.getAttribute('aria-label')}`);
    // The emoji stays in the document, so that a copied poll is the text that was sent.
    const row = h('div', { class: 'poll-option', 'data-testid': 'poll-option' }, h('span', { class: 'mark gap' }, '\n'), h('span', { class: 'mark' }, `${emoji[index]} `), button, text);
    row.style.setProperty('--share', `${(100 * votes[index].length) / Math.max(1, voters)}%`);
    return row;
  });
  return { emoji, element: h('div', { class: 'text poll', 'data-testid': 'message-text', dir: 'auto' }, h('b', {}, ...question), ...rows) };
}

// A poll is an ordinary message: a question, and one line for each option that begins with the emoji to react with.
// Whatever follows the options is a note.

import { ApiError } from '../api.js';

/** @typedef {import('../formatting/rich.js').RichNode} RichNode */

const MARK = '\u{1f4ca}';
/** The keycaps from 1 to 10. */
export const VOTES = [...'123456789'].map((digit) => `${digit}\ufe0f\u20e3`).concat('\u{1f51f}');
const OPTIONS_MIN = 2;
const QUOTED = /["\u201c\u201d\u201e]([^"\u201c\u201d\u201e]*)["\u201c\u201d]/g;
/** The bullet or number of a list item. */
const ITEM = /^(?:[-*+\u2022]|(\d+)[.)]) /;

/**
 * Returns the message for the text of `/poll`, whose parts are on their own lines, in quotes, or between bars.
 * @param {string} typed
 */
export function pollText(typed) {
  const isQuoted = typed.replace(QUOTED, '').trim() === '';
  const parts = isQuoted
    ? [...typed.matchAll(QUOTED)].map(([, part]) => part)
    : typed.split(typed.trim().includes('\n') ? '\n' : '|');
  const [question, ...options] = parts.map((part) => part.replace(/\s+/g, ' ').trim()).filter(Boolean);
  if (options.length < OPTIONS_MIN || options.length > VOTES.length) throw new ApiError(400, 'command_usage');
  return [`${MARK} ${question}`, ...withoutBullets(options).map((option, index) => `${VOTES[index]} ${option}`)].join(
    '\n',
  );
}

/**
 * Removes the bullets or numbers if the options were typed as a list, and are not "1. Mai" and "2. Mai".
 * @param {string[]} options
 */
function withoutBullets(options) {
  const isList = options
    .map((option) => ITEM.exec(option))
    .every((item, index) => item && Number(item[1] ?? index + 1) === index + 1);
  const bare = options.map((option) => option.replace(ITEM, ''));
  return isList && new Set(bare).size === bare.length ? bare : options;
}

/**
 * Returns the options that have votes, and that an edit would change or remove. A vote belongs to a number.
 * @param {{text: string | null, reactions?: Record<string, string[]>}} message
 * @param {string} edited
 */
export function changedVotes({ text, reactions = {} }, edited) {
  if (!text?.startsWith(`${MARK} `)) return [];
  const option = (/** @type {string} */ poll, /** @type {string} */ vote) =>
    poll
      .split('\n')
      .map((line) => line.trim())
      .find((line) => line.startsWith(`${vote} `));
  return VOTES.filter((vote) => reactions[vote]?.length > 0 && option(text, vote) !== option(edited, vote)).flatMap(
    (vote) => option(text, vote) ?? [],
  );
}

/**
 * Returns the parts of a poll, or null if the message is none. Numbers may be missing, so that an option can be removed
 * without moving votes.
 * @param {RichNode[]} tree
 * @returns {{question: RichNode[], options: {vote: string, label: RichNode[]}[], note: RichNode[]} | null}
 */
export function pollParts([{ type, children = [] }, ...others]) {
  if (type !== 'paragraph' || !children[0]?.text?.startsWith(`${MARK} `)) return null;
  /** @type {RichNode[][]} */
  const lines = [[]];
  for (const node of children) {
    for (const [index, text] of (node.text?.split('\n') ?? [undefined]).entries()) {
      if (index > 0) lines.push([]);
      if (text !== '') lines[lines.length - 1].push(text === undefined ? node : { ...node, text });
    }
  }
  const [question, ...rest] = lines;
  /** @type {{vote: string, label: RichNode[]}[]} */
  const options = [];
  for (const [first, ...more] of rest) {
    const later = VOTES.slice(VOTES.indexOf(options.at(-1)?.vote ?? '') + 1);
    const vote = first?.type === 'text' && later.find((it) => first.text?.startsWith(`${it} `));
    if (!vote) break;
    options.push({ vote, label: [{ ...first, text: first.text?.slice(vote.length + 1) }, ...more] });
  }
  if (options.length < OPTIONS_MIN) return null;
  const note = rest
    .slice(options.length)
    .flatMap((line) => [{ type: 'text', text: '\n' }, ...line])
    .slice(1);
  return { question, options, note: note.length > 0 ? [{ type, children: note }, ...others] : others };
}

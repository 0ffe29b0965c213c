// A poll is an ordinary message: a question, and one line for each option that begins with the emoji to react with.

import { ApiError } from './api.js';

/** @typedef {import('./rich.js').RichNode} RichNode */

const MARK = '\u{1f4ca}';
/** The keycaps from 1 to 10. */
export const VOTES = [...'123456789'].map((digit) => `${digit}\ufe0f\u20e3`).concat('\u{1f51f}');
const OPTIONS_MIN = 2;
const QUOTED = /["\u201c\u201d\u201e]([^"\u201c\u201d\u201e]*)["\u201c\u201d]/g;

/**
 * Returns the message for the text of `/poll`, whose parts are on their own lines, in quotes, or between bars.
 * @param {string} typed
 */
export function pollText(typed) {
  const isQuoted = typed.replace(QUOTED, '').trim() === '';
  const parts = isQuoted ? [...typed.matchAll(QUOTED)].map(([, part]) => part) : typed.split(typed.trim().includes('\n') ? '\n' : '|');
  const [question, ...options] = parts.map((part) => part.replace(/\s+/g, ' ').trim()).filter(Boolean);
  if (options.length < OPTIONS_MIN || options.length > VOTES.length) throw new ApiError(400, 'command_usage');
  return [`${MARK} ${question}`, ...options.map((option, index) => `${VOTES[index]} ${option}`)].join('\n');
}

/**
 * Returns the question and the options without their emoji, or null if the message is no poll.
 * @param {RichNode[]} tree
 * @returns {RichNode[][] | null}
 */
export function pollLines([{ type, children = [] }, ...others]) {
  if (type !== 'paragraph' || others.length > 0 || !children[0]?.text?.startsWith(`${MARK} `)) return null;
  /** @type {RichNode[][]} */
  const lines = [[]];
  for (const node of children) {
    for (const [index, text] of (node.text?.split('\n') ?? [undefined]).entries()) {
      if (index > 0) lines.push([]);
      if (text !== '') lines[lines.length - 1].push(text === undefined ? node : { ...node, text });
    }
  }
  const [question, ...options] = lines;
  if (options.length < OPTIONS_MIN || !options.every(([first], index) => first?.type === 'text' && first.text?.startsWith(`${VOTES[index]} `))) return null;
  return [question, ...options.map(([first, ...rest], index) => [{ ...first, text: first.text?.slice(VOTES[index].length + 1) }, ...rest])];
}

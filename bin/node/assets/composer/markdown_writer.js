// Writes Markdown that the node's parser shows as exactly the given text. docs/api/formatting.md has the two marks.

/** Makes the next character ordinary text. */
export const ESCAPE = '\u206e';
/** Ends a URL, and lets emphasis begin or end inside a word. */
const BOUNDARY = '\u206f';
const BACKTICK = '\x60';
/** A URL, which an escape would cut short, or else a character that may be markup in its place. */
const URL_OR_MARKUP =
  /(https?:\/\/[\w./?=&%#:+-]*[a-z0-9/])|\x60|(?<![a-z0-9])[*_]|[*_](?![a-z0-9])|~(?=~|$)|(?<=~|^)~|(?<=\]|^)\((?=\S*:)|(?<=\])\(|:(?=[\w.+-]+:)(?<!\w:)/gi;

/** @typedef {{text: string, bold?: boolean, italic?: boolean, strike?: boolean, code?: boolean, address?: string}} Run */

/** A link with this label, or null if a message cannot link to the address. @param {string} label @param {string} address */
export function linkTo(label, address) {
  if (!/^(?:https?:\/\/|mailto:)\S+$/i.test(address)) return null;
  return `[${label.replace(/[[\]]/g, `${ESCAPE}$&`)}](${address.replace(/[()<>\\|\x60]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)})`;
}

/** A code block, with a fence that the code does not contain. @param {string} code */
export function fenced(code) {
  const fence = BACKTICK.repeat(
    (code.match(/\x60+/g) ?? []).reduce((longest, run) => Math.max(longest, run.length + 1), 3),
  );
  return code === '' ? '' : [fence, code, fence].join('\n');
}

/** Escapes what would begin a heading, a quote, a list item, a task or the rule of a table. @param {string} line */
export function escapeLineStart(line) {
  return line.replace(/^\s*(?=>|(?:[-+]|#+|\d+[.)])(?:\s|$)|\[[ x]\](?!\()|[|:=-][|:= -]*$)/i, `$&${ESCAPE}`);
}

/**
 * Adds the line breaks that keep a list, table, quote, heading or code block apart from the text around it.
 * @param {string} before
 * @param {string} markdown
 * @param {string} after
 */
export function separated(before, markdown, after) {
  const lines = markdown.split('\n');
  // A list, a quote and a table continue until an empty line.
  const breaksOf = (line = '') => (/^ *(?:[-|>]|\d+\.) /.test(line) ? 2 : /^(?:#+ |\x60{3})/.test(line) ? 1 : 0);
  const missing = (/** @type {string} */ text, /** @type {RegExp} */ edge, /** @type {number} */ breaks) => {
    const present = (edge.exec(text)?.[0] ?? '').split('\n').length - 1;
    return text.trim() === '' ? '' : '\n'.repeat(Math.max(0, breaks - present));
  };
  const last = lines.findLast((line) => !/^ +\S/.test(line));
  return missing(before, /\n*$/, breaksOf(lines[0])) + markdown + missing(after, /^\n*/, breaksOf(last));
}

/** Writes one line. @param {Run[]} runs */
export function inlineMarkdown(runs) {
  const parts = groups(runs, ({ address = '' }) => address).flatMap(linked);
  return { markdown: joined(parts).trimEnd(), hasMarkup: parts.some(({ isMarked }) => isMarked) };
}

/** @typedef {{text: string, isMarked: boolean}} Part */

/** Groups the neighbours that have the same key. @param {Run[]} runs @param {(run: Run) => string} keyOf */
function groups(runs, keyOf) {
  /** @type {Run[][]} */
  const all = [];
  for (const [index, run] of runs.entries()) {
    if (index === 0 || keyOf(runs[index - 1]) !== keyOf(run)) all.push([]);
    all[all.length - 1].push(run);
  }
  return all;
}

/** @param {Run} run */
function signsOf({ bold, italic, strike, code }) {
  return [strike && '~~', bold && '**', italic && '_', code && BACKTICK].filter(Boolean).join('');
}

/** @param {Run[]} runs */
function textOf(runs) {
  return runs.map(({ text }) => text).join('');
}

/** Markup must not have spaces just inside it. @param {string} text @param {(core: string) => string} write */
function aroundCore(text, write) {
  const core = text.trim();
  return core === '' ? text : text.replace(core, () => write(core));
}

/** @param {Run[]} runs with the same address @returns {Part[]} */
function linked(runs) {
  const [{ address = '' }, label] = [runs[0], textOf(runs).trim()];
  const parts = groups(runs, signsOf).map(emphasized);
  if (label === '' || [label, `${label}/`, `mailto:${label}`].includes(address) || linkTo('', address) === null)
    return parts;
  return [{ text: aroundCore(joined(parts), (core) => linkTo(core, address) ?? core), isMarked: true }];
}

/** @param {Run[]} runs with the same signs @returns {Part} */
function emphasized(runs) {
  const text = textOf(runs);
  const code = runs[0].code && !text.includes(BACKTICK);
  const signs = signsOf({ ...runs[0], code });
  const escaped = (/** @type {string} */ core) =>
    code ? core : core.replace(URL_OR_MARKUP, (sign, url) => url ?? ESCAPE + sign);
  const end = (/** @type {string} */ core) =>
    signs !== '' && !code && /(?::\/\/|www\.)\S*$|[^\p{L}\p{N}.,:!?]$/u.test(core) ? BOUNDARY : '';
  return {
    text: aroundCore(text, (core) => signs + escaped(core) + end(core) + [...signs].reverse().join('')),
    isMarked: signs !== '' && text.trim() !== '',
  };
}

/** @param {Part[]} parts */
function joined(parts) {
  const touches = (/** @type {Part} */ left, /** @type {Part} */ right) =>
    (left.isMarked || right.isMarked) && /\S$/.test(left.text) && !/^(?:\s|[.,;:!?](?:\s|$))/.test(right.text);
  return parts
    .map((part, index) => (index > 0 && touches(parts[index - 1], part) ? BOUNDARY : '') + part.text)
    .join('');
}

// The tree of a formatted message. The node parses the Markdown; the web client never does.

/**
 * A node has either `text` or `children`. See docs/api/formatting.md.
 * @typedef {object} RichNode
 * @property {string} type
 * @property {string} [text]
 * @property {RichNode[]} [children]
 * @property {string} [value]
 * @property {boolean} [checked]
 */

/** The names that mention everyone in a channel. */
export const ALL = ['all', 'here', 'channel', 'everyone'];

const SUMMARY_CHARS_MAX = 200;
const LARGE_EMOJI_MAX = 3;
const EMOJI =
  /^\s*(?:(?:\p{RI}{2}|[0-9#*]\ufe0f?\u20e3|(?:\p{Emoji_Presentation}|\p{Extended_Pictographic}(?=\ufe0f|\p{EMod}))(?:\ufe0f|\p{EMod})?(?:[\u{e0020}-\u{e007f}]+|(?:\u200d\p{Extended_Pictographic}(?:\ufe0f|\p{EMod})?)*))\s*){1,3}$/u;
/** The routes that accept `format=rich` and whose messages the web client shows. */
const MESSAGE_ROUTES =
  /^\/v1\/(?:(?:channels|direct)\/[^/]+\/(?:messages|pins)|messages\/\d+|me\/(?:saved|reactions)|search|threads|mentions|keyword-matches)(?:\?|$)/;

/**
 * Adds `format=rich` to the path of a request for messages.
 * @param {string} path
 */
export function withRichFormat(path) {
  return MESSAGE_ROUTES.test(path) ? `${path}${path.includes('?') ? '&' : '?'}format=rich` : path;
}

/**
 * Returns a message's tree. A message that no node has parsed yet is one plain paragraph.
 * @param {{text?: string | null, rich?: RichNode[]}} message
 * @returns {RichNode[]}
 */
export function treeOf({ text, rich }) {
  return rich ?? [{ type: 'paragraph', children: [{ type: 'text', text: text ?? '' }] }];
}

/**
 * Returns the text that a reader sees.
 * @param {RichNode[]} nodes
 * @param {(name: string) => string} [called] returns the display name for a mention, and keeps line breaks
 * @returns {string}
 */
export function visibleText(nodes, called) {
  const texts = nodes.map(({ type, text = '', value, children = [] }) => {
    if (type === 'markup' && called && text.includes('\n')) return '\n';
    if (type === 'markup') return /[\n|]/.test(text) ? ' ' : '';
    if (type === 'mention' && called && value && value !== 'all') return `@${called(value)}`;
    if (type === 'heading' && called) return `${visibleText(children, called)}\n`;
    return type === 'emoji' ? (value ?? text) : text + visibleText(children, called);
  });
  return texts.join('');
}

/**
 * Summarizes a message in one line: its text without markup, or else the names of its attachments.
 * @param {{text: string | null, rich?: RichNode[], files?: {name: string}[]}} message
 * @param {(name: string) => string} [called] returns the display name for a mention
 */
export function inLine(message, called = (name) => name) {
  const text = visibleText(treeOf(message), called)
    .split('\n')
    .map((line) => line.replace(/\s+/g, ' ').trim())
    .filter(Boolean)
    .join(' \u00b7 ')
    .replaceAll(': \u00b7', ':')
    .slice(0, SUMMARY_CHARS_MAX);
  return text || (message.files ?? []).map(({ name }) => name).join(', ');
}

/**
 * Whether a message consists of one to three emoji, which are shown large.
 * @param {RichNode[]} nodes
 * @param {(shortcode: string) => boolean} isCustom
 */
export function isOnlyEmoji(nodes, isCustom) {
  const [{ type, children = [] }, ...others] = nodes;
  if (type !== 'paragraph' || others.length > 0 || children.length > 2 * LARGE_EMOJI_MAX + 1) return false;
  const isEmoji = (/** @type {RichNode} */ node) =>
    node.type === 'emoji' && (node.value !== undefined || isCustom(node.text ?? ''));
  const text = children.map((node) => (isEmoji(node) ? '\u{1f389}' : (node.text ?? 'x'))).join('');
  return text.length < 120 && EMOJI.test(text);
}

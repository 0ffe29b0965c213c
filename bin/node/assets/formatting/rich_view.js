// Builds the DOM of a message from its tree. No text is ever parsed as HTML.
//
// Markup stays in the document as hidden `.mark` elements, so that copying a message gives what was typed. Elements
// with the class `drawn` are the opposite: shown, but not typed.

import { isCallLink } from '../calls/call_links.js';
import { h, icon, set } from '../dom.js';
import { ownFragment } from '../messages/message_links.js';
import { isOnlyEmoji, treeOf } from './rich.js';
import { path } from '../route.js';
import { harmless, visible } from '../text.js';
import { t } from '../words.js';
import { ownEmoji, teamEmoji } from '../view/faces.js';
import { toClipboard } from '../view/written.js';

/** @typedef {import('./rich.js').RichNode} RichNode */
/** @typedef {{id?: string, request_id?: string, text?: string | null, rich?: RichNode[], groups?: string[]}} Message */
/** @typedef {{app: import('../app.js').App, me: string, groups?: string[]}} Context */

/** @type {Record<string, string>} */
const TAGS = { bold: 'strong', italic: 'em', strike: 's', code: 'code', quote: 'blockquote' };
/** An element with a direction of its own does not decide that of its sentence. Names and URLs have one too. */
const DIRECTIONS = new Map([
  ['code', 'ltr'],
  ['quote', 'auto'],
]);
const PROTOCOLS = ['http:', 'https:', 'mailto:'];
/** The invisible escapes of converted messages. Copied into a shell, they would break a command. */
const MARKS = /[\u206e\u206f]/g;
const COPIED_MS = 1_500;
/** A message with more lines is folded. Long lines count once for each `LINE_CHARS` characters. */
const LINES_MAX = 24;
const LINE_CHARS = 100;
const UNFOLDED_MAX = 200;

/** The messages that the user has unfolded. They stay so when they are rendered again. @type {Set<string>} */
const unfolded = new Set();

/**
 * @param {Message} message
 * @param {Context} context
 * @returns {HTMLElement}
 */
export function messageText(message, context) {
  const tree = treeOf(message);
  const isLarge = isOnlyEmoji(tree, (shortcode) => teamEmoji()?.path(shortcode.toLowerCase()) !== undefined);
  const attributes = { class: isLarge ? 'text emoji' : 'text', 'data-testid': 'message-text', dir: 'auto' };
  const element = h('div', attributes, ...foldIfLong(renderTree(tree, context), message));
  const { id, text } = message;
  if (id && text && tree.some(({ type, value }) => type === 'code_block' && value)) {
    context.app.highlights.of({ id, text }).then((blocks) => colour(element, blocks));
  }
  return element;
}

/**
 * @param {RichNode[]} tree
 * @param {Context} context
 * @returns {(Node | string)[]}
 */
export function renderTree(tree, context) {
  const isSimple = tree.length === 1 && tree[0].type === 'paragraph';
  return isSimple ? renderAll(tree[0].children, context) : renderBlocks(tree, context);
}

/**
 * @param {(Node | string)[]} content
 * @param {Message} message
 * @returns {(Node | string)[]}
 */
export function foldIfLong(content, message) {
  return isLong(message.text ?? '') ? fold(content, message) : content;
}

/**
 * @param {RichNode[] | undefined} nodes
 * @param {Context} context
 * @returns {(Node | string)[]}
 */
function renderAll(nodes, context) {
  return (nodes ?? []).map((node) => render(node, context));
}

/**
 * Renders nodes between which HTML allows no text. Their markup goes inside the neighbouring element.
 * @param {RichNode[] | undefined} nodes
 * @param {Context} context
 * @param {(node: RichNode, context: Context) => any} [renderBlock]
 * @returns {HTMLElement[]}
 */
function renderBlocks(nodes, context, renderBlock = render) {
  /** @type {HTMLElement[]} */
  const blocks = [];
  /** @type {HTMLElement[]} */
  const leading = [];
  for (const node of nodes ?? []) {
    const last = blocks.at(-1);
    if (node.type !== 'markup') blocks.push(renderBlock(node, context));
    else if (last) last.append(markup(node.text));
    else leading.push(markup(node.text));
  }
  blocks[0]?.prepend(...leading);
  return blocks.length > 0 ? blocks : leading;
}

/**
 * @param {RichNode} node
 * @param {Context} context
 * @returns {Node | string}
 */
function render(node, context) {
  const { type, value = '', children } = node;
  const text = harmless(node.text ?? '');
  switch (type) {
    case 'text':
      return text;
    case 'markup':
      return markup(text);
    case 'mention':
      return mention(text, value, context);
    case 'channel': {
      const name = context.app.channelNames.resolve(value);
      return name ? h('a', { href: path(`#${name}`), dir: 'ltr', 'data-testid': 'channel-link' }, text) : text;
    }
    case 'emoji':
      return ownEmoji(text) ?? (value ? h('span', { title: text }, markup(text), drawn('', value)) : text);
    case 'link':
      return link(node, context);
    case 'paragraph':
      return h('div', { class: 'lines' }, ...renderAll(children, context));
    case 'heading':
      // A message's headings are not part of the page's outline.
      return h('div', { class: `lines heading level-${Number(value)}` }, ...renderAll(children, context));
    case 'list':
      return h('ul', {}, ...renderBlocks(children, context));
    case 'item':
      return listItem(node, context);
    case 'table':
      return table(node, context);
    case 'code_block':
      return codeBlock(node);
    default:
      return h(
        Object.hasOwn(TAGS, type) ? TAGS[type] : 'span',
        { dir: DIRECTIONS.get(type) },
        text,
        ...renderAll(children, context),
      );
  }
}

/** @param {string} text @param {string} name @param {Context} context @returns {HTMLElement} */
function mention(text, name, { app, me, groups }) {
  if (groups?.includes(name)) return h('span', { class: 'name', dir: 'auto', 'data-testid': 'group-mention' }, text);
  const called = name === 'all' ? name : app.people.called(name);
  // The text may have a former name.
  const isAsTyped = name === 'all' || text.normalize('NFKC').toLowerCase() === `@${name}`;
  const label =
    isAsTyped && called === name
      ? [text]
      : [markup(text), h('bdi', { class: 'drawn', title: text }, `@${visible(called)}`)];
  if (name !== me && name !== 'all') return h('span', { class: 'name', dir: 'auto', 'data-profile': name }, ...label);
  return h(
    'mark',
    { class: 'mention', dir: 'auto', 'data-testid': 'mention', 'data-profile': name !== 'all' && name },
    ...label,
  );
}

/** @param {string} [text] @returns {HTMLElement} */
function markup(text = '') {
  return h('span', { class: /^\n+$/.test(text) ? 'mark gap' : 'mark' }, text.replace(MARKS, ''));
}

/** @param {string} name a further class @param {string} text @returns {HTMLElement} */
function drawn(name, text) {
  return h('span', { class: `drawn ${name}` }, text);
}

/** @param {RichNode} node @param {Context} context */
function link({ text = '', value = '', children }, context) {
  const label = [harmless(text), ...renderAll(children, context)];
  const url = parseUrl(value);
  if (url === null) return h('span', {}, ...label, children ? drawn('host', `(${harmless(value)})`) : null);
  const fragment = ownFragment(context.app, url.href);
  const dir = !children && 'ltr';
  if (fragment) return h('a', { href: fragment, dir }, ...label);
  const target = { href: url.href, dir, rel: 'noreferrer noopener', target: '_blank' };
  if (!children && isCallLink(context.app, value))
    return h(
      'a',
      { ...target, class: 'button call-link', title: url.href, 'data-testid': 'call-link' },
      markup(text),
      icon('call', 16),
      drawn('', t('call.link')),
    );
  const anchor = h('a', target, ...label);
  if (!children) return anchor;
  // The browser's own reading of the URL, so that the label cannot disguise where a click leads.
  const host = url.protocol === 'mailto:' ? url.pathname : url.host;
  return h('span', {}, anchor, h('bdi', { class: 'drawn host', dir: 'ltr', 'data-testid': 'link-host' }, `(${host})`));
}

/** @param {string} text */
export function parseUrl(text) {
  try {
    const url = new URL(text);
    return PROTOCOLS.includes(url.protocol) ? url : null;
  } catch {
    return null;
  }
}

/** @param {RichNode} node @param {Context} context */
function listItem({ value, checked, children = [] }, context) {
  const isTask = checked !== undefined;
  const box =
    isTask &&
    h(
      'span',
      { class: 'task', role: 'img', 'aria-label': t(checked ? 'task.done' : 'task.open') },
      checked && icon('check', 12),
    );
  const kind = value ? 'counted' : isTask ? 'checklist' : null;
  const [first, ...rest] = children;
  const at = value && first?.type === 'markup' ? (first.text ?? '').indexOf(value) : -1;
  if (!value || at < 0) return h('li', { class: kind, dir: 'auto' }, box, ...renderAll(children, context));
  // The number is the one part of the marker that is shown as typed.
  const marker = [
    markup(first.text?.slice(0, at)),
    h('span', { class: 'number' }, value),
    markup(first.text?.slice(at + value.length)),
  ];
  return h('li', { class: kind, dir: 'auto' }, ...marker, box, ...renderAll(rest, context));
}

/** @param {RichNode} node @param {Context} context */
function table({ children = [] }, context) {
  const header = children.find(({ type }) => type === 'row');
  /** @param {RichNode} row */
  const renderRow = (row) => {
    /** @param {RichNode} cell */
    const renderCell = (cell) =>
      h(
        row === header ? 'th' : 'td',
        { class: cell.value && `align-${cell.value}` },
        ...renderAll(cell.children, context),
      );
    return h('tr', {}, ...renderBlocks(row.children, context, renderCell));
  };
  // It can be wider than the message, and a keyboard scrolls only what it can focus.
  return h('div', { class: 'table', tabindex: '0' }, h('table', {}, ...renderBlocks(children, context, renderRow)));
}

/** @param {RichNode} node */
function codeBlock({ value, children = [] }) {
  const code = children.map(({ type, text }) => (type === 'text' ? text : '')).join('');
  const [open, close] = [children[0], children.slice(1).at(-1)].map((it) => it?.type === 'markup' && markup(it.text));
  const copy = h(
    'button',
    {
      type: 'button',
      class: 'icon-button copy',
      'aria-label': t('code.copy'),
      title: t('code.copy'),
      'data-testid': 'copy-code',
    },
    icon('copy', 16),
  );
  copy.addEventListener('click', async () => {
    if (!(await toClipboard(harmless(code)))) return;
    copy.replaceChildren(icon('check', 16));
    setTimeout(() => copy.replaceChildren(icon('copy', 16)), COPIED_MS);
  });
  const pre = h('pre', { tabindex: '0', dir: 'ltr' }, h('code', {}, harmless(code)));
  return h('div', { class: 'code' }, open, value ? drawn('language', value) : null, pre, close, copy);
}

/**
 * @param {HTMLElement} element
 * @param {import('./highlights.js').Token[][]} blocks
 */
function colour(element, blocks) {
  element.querySelectorAll('pre > code').forEach((code, index) => {
    const tokens = (blocks[index] ?? []).map((token) => ({ ...token, text: harmless(token.text) }));
    // The message may have been edited since the request.
    if (tokens.map(({ text }) => text).join('') !== code.textContent) return;
    code.replaceChildren(
      ...tokens.map((token) => (token.class ? h('span', { class: `token-${token.class}` }, token.text) : token.text)),
    );
  });
}

/** @param {string} text */
function isLong(text) {
  return text.split('\n').reduce((lines, line) => lines + (Math.ceil(line.length / LINE_CHARS) || 1), 0) > LINES_MAX;
}

/**
 * Returns the content cut to a fixed height, and the button that shows the rest.
 * @param {(Node | string)[]} content
 * @param {Message} message
 */
function fold(content, { id, request_id }) {
  const key = request_id ?? id ?? '';
  const body = h('div', { class: 'foldable' }, ...content);
  const button = h('button', { type: 'button', class: 'link drawn fold-toggle', 'data-testid': 'fold-toggle' });
  const update = () => {
    body.classList.toggle('folded', !unfolded.has(key));
    set(button, 'aria-expanded', String(unfolded.has(key)));
    button.replaceChildren(t(unfolded.has(key) ? 'text.less' : 'text.more'));
  };
  button.addEventListener('click', () => {
    if (!unfolded.delete(key)) unfolded.add(key);
    if (unfolded.size > UNFOLDED_MAX) unfolded.delete(unfolded.values().next().value ?? '');
    update();
  });
  update();
  return [body, button];
}

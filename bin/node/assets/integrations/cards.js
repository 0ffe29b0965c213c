// The cards of a bot's message: Slack's attachments, with a colour bar, a title, fields and a footer.

import { h } from '../dom.js';
import { treeOf } from '../formatting/rich.js';
import { foldIfLong, messageText, renderTree } from '../formatting/rich_view.js';

/** @typedef {import('../formatting/rich.js').RichNode} RichNode */
/** @typedef {import('../formatting/rich_view.js').Context} Context */
/** @typedef {{title?: string, value?: string, value_rich?: RichNode[], short?: boolean}} Field */
/**
 * @typedef {object} Card
 * @property {string} [pretext]
 * @property {RichNode[]} [pretext_rich]
 * @property {string} [title]
 * @property {string} [link]
 * @property {string} [text]
 * @property {RichNode[]} [text_rich]
 * @property {Field[]} [fields]
 * @property {string} [footer]
 * @property {RichNode[]} [footer_rich]
 * @property {string} [color]
 */

const COLOR = /^#[0-9a-f]{6}$/i;

/**
 * Renders a message's cards, or its text if it has none.
 * @param {import('../formatting/rich_view.js').Message & {cards?: Card[]}} message
 * @param {Context} given
 * @param {import('./buttons.js').Rows} [buttons]
 * @returns {HTMLElement}
 */
export function messageBody(message, given, buttons) {
  const context = { ...given, groups: message.groups };
  if (!message.cards?.length) return messageText(message, context);
  const row = (/** @type {number} */ position) => buttons?.get(position) ?? null;
  const cards = message.cards.map((card) => [
    markdown('pretext', card.pretext, card.pretext_rich, context),
    attachment(card, context),
  ]);
  const parts = lines(cards.flat());
  // A fold must not hide a button, or the text that it belongs to.
  const content =
    buttons && !buttons.has(undefined)
      ? [row(0), ...cards.flatMap((card, index) => [...card, row(index + 1)])]
      : foldIfLong(parts, message);
  return h('div', { class: 'text', 'data-testid': 'message-text', dir: 'auto' }, ...content);
}

/**
 * Returns the part of a card beside its bar, or null if the card has only a pretext.
 * @param {Card} card
 * @param {Context} context
 */
function attachment(card, context) {
  const fields = (card.fields ?? []).map((it) => field(it, context));
  const parts = lines([
    title(card, context),
    markdown('text', card.text, card.text_rich, context),
    fields.length > 0 ? h('dl', { class: 'bot-card-fields' }, ...lines(fields)) : null,
    markdown('footer', card.footer, card.footer_rich, context),
  ]);
  if (parts.length === 0) return null;
  const element = h('div', { class: 'bot-card', 'data-testid': 'card' }, ...parts);
  // The content security policy forbids style attributes, but not the CSS object model.
  if (COLOR.test(card.color ?? '')) element.style.setProperty('--bar', card.color);
  return element;
}

/**
 * Renders the title like any labelled link, so that it shows the host.
 * @param {Card} card
 * @param {Context} context
 */
function title({ title: text, link }, context) {
  if (!text && !link) return null;
  const label = { type: 'text', text };
  const linked =
    text && text !== link
      ? { type: 'link', value: link, children: [label] }
      : { type: 'link', value: link, text: link };
  return markdown('title', text || link, [{ type: 'paragraph', children: [link ? linked : label] }], context);
}

/**
 * @param {Field} field
 * @param {Context} context
 * @returns {HTMLElement}
 */
function field({ title: name, value, value_rich: rich, short }, context) {
  const term = h('dt', {}, ...renderTree(treeOf({ text: name }), context), lineBreak());
  return h(
    'div',
    { 'data-testid': 'card-field', 'data-short': short === true },
    term,
    h('dd', {}, ...renderTree(treeOf({ text: value, rich }), context)),
  );
}

/**
 * @param {string} part
 * @param {string | undefined} text
 * @param {RichNode[] | undefined} rich
 * @param {Context} context
 * @returns {HTMLElement | null}
 */
function markdown(part, text, rich, context) {
  return text
    ? h(
        'div',
        { class: `bot-card-${part}`, 'data-testid': `card-${part}` },
        ...renderTree(treeOf({ text, rich }), context),
      )
    : null;
}

/**
 * Drops absent parts, and separates the others with line breaks that appear only when they are copied.
 * @param {(HTMLElement | null)[]} parts
 */
function lines(parts) {
  const present = parts.filter((part) => part !== null);
  for (const part of present.slice(0, -1)) (part.querySelector(':scope > dd') ?? part).append(lineBreak());
  return present;
}

function lineBreak() {
  return h('span', { class: 'mark gap' }, '\n');
}

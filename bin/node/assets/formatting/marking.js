// Highlights keywords and mentions in text that is already rendered.

import { h } from '../dom.js';
import { compile, keywordRanges, patternRanges } from '../notifications/keywords.js';
import { inLine } from './rich.js';
import { visible } from '../text.js';

/** @typedef {import('../app.js').App} App */

/** The user's keywords, unless the message is their own. @param {App} app @param {{author?: string}} message */
export function keywordsFor({ kept, store }, { author }) {
  return author && author !== store.me?.name ? kept.items.get('keywords') : undefined;
}

/**
 * Highlights the keywords in an element, also one that spans several of its children.
 * @template {HTMLElement} Marked
 * @param {Marked} element
 * @param {string | undefined} list
 */
export function markKeywords(element, list) {
  if (list) mark(element, (text) => keywordRanges(list, text), { class: 'keyword', 'data-testid': 'keyword' });
  return element;
}

/**
 * A message in one line, with the user's mentions and keywords highlighted.
 * @param {App} app
 * @param {any} message
 * @returns {HTMLElement}
 */
export function gist(app, message) {
  const element = h(
    'span',
    { class: 'gist', dir: 'auto' },
    visible(inLine(message, (name) => app.people.called(name))),
  );
  if (app.store.isCall(message)) {
    const names = [
      app.people.called(app.store.me?.name ?? ''),
      ...(message.groups ?? []),
      ...(message.mentions.includes('all') ? ['all', 'channel', 'everyone'] : []),
    ];
    mark(element, (text) => patternRanges(compile(names.map((name) => `@${visible(name)}`).join()), text), {
      class: 'mention',
      'data-testid': 'mention',
    });
  }
  return markKeywords(element, keywordsFor(app, message));
}

/**
 * @param {HTMLElement} element
 * @param {(text: string) => import('../search/spelling.js').Range[]} find returns ranges ordered by their start
 * @param {Record<string, string>} attributes
 */
function mark(element, find, attributes) {
  const walker = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
  /** @type {{node: Text, start: number}[]} */
  const nodes = [];
  let text = '';
  while (walker.nextNode()) {
    const node = /** @type {Text} */ (walker.currentNode);
    if (node.parentElement?.closest('button, .mark, .host, .language, .typed')) {
      // Hidden markup separates words only between lines and cells.
      if (/[\n|]/.test(node.data)) text += ' ';
      continue;
    }
    nodes.push({ node, start: text.length });
    text += node.data;
  }
  // Going backwards keeps the offsets valid: a node only loses its end.
  for (const [from, to] of find(text).reverse()) {
    for (const { node, start } of nodes.filter(
      (it) => Math.max(from, it.start) < Math.min(to, it.start + it.node.length),
    )) {
      const range = new Range();
      range.setStart(node, Math.max(0, from - start));
      range.setEnd(node, Math.min(node.length, to - start));
      range.surroundContents(h('mark', attributes));
    }
  }
}

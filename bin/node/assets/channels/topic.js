// The line under a conversation's title, with the links in its topic. A node finds them, as it does in messages.

import { visible } from '../text.js';
import { renderTree } from '../formatting/rich_view.js';

/** @typedef {import('../formatting/rich.js').RichNode} RichNode */

export class TopicLine {
  /** @param {import('../app.js').App} app @param {HTMLElement} element */
  constructor(app, element) {
    this.app = app;
    this.element = element;
    /** What is shown. */
    this.key = '';
  }

  /** @param {string} facts the text before the topic @param {string} [topic] */
  async show(facts, topic = '') {
    const { app, element } = this;
    const mayHaveLink = /:\/\/|www\./i.test(topic) && app.has_session;
    const key = JSON.stringify([facts, topic, mayHaveLink]);
    if (key === this.key) return;
    this.key = key;
    const before = facts && topic ? `${facts} \u00b7 ` : facts;
    element.replaceChildren(before + visible(topic));
    const parsed = mayHaveLink && (await app.api.post('/v1/preview', { text: topic }).catch(() => null));
    if (parsed && key === this.key)
      element.replaceChildren(
        before,
        ...renderTree([{ type: 'paragraph', children: onlyLinks(parsed.rich) }], { app, me: '' }),
      );
  }
}

/** Flattens a tree to its links and the text as it was typed. @param {RichNode[]} nodes @returns {RichNode[]} */
function onlyLinks(nodes) {
  return nodes.flatMap((node) =>
    node.type === 'link'
      ? node
      : node.children
        ? onlyLinks(node.children)
        : { type: 'text', text: visible(node.text ?? '') },
  );
}

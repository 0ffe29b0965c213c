// The links in a conversation's pinned messages, as bookmarks under its header.

import { h, icon, reconcile, show } from '../dom.js';
import { ownFragment } from '../messages/message_links.js';
import { visibleText } from '../formatting/rich.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { parseUrl } from '../formatting/rich_view.js';

/** @typedef {import('../formatting/rich.js').RichNode} RichNode */

/** The list of pinned messages has the others. */
export const LINKS_MAX = 10;

/** @param {RichNode[]} nodes @returns {RichNode[]} */
function linksIn(nodes) {
  return nodes.flatMap((node) => (node.type === 'link' ? [node] : linksIn(node.children ?? [])));
}

/**
 * Returns the first links of these messages, each once. A label never hides the host to which its link leads.
 * @param {import('../store.js').Message[]} messages
 */
export function bookmarks(messages) {
  const links = messages
    .flatMap(({ rich = [] }) => linksIn(rich))
    .flatMap(({ value = '', children }) => {
      const url = parseUrl(value);
      return url
        ? [
            {
              href: url.href,
              host: url.host || url.pathname,
              label: children ? visibleText(children) : '',
              path: url.host && url.pathname.replace(/\/$/, ''),
            },
          ]
        : [];
    });
  return links
    .filter(({ href }, index) => links.findIndex((other) => other.href === href) === index)
    .slice(0, LINKS_MAX);
}

export class PinnedLinks {
  /** @param {import('../app.js').App} app */
  constructor(app) {
    this.app = app;
    this.element = h('div', {
      class: 'pinned-links',
      role: 'group',
      'aria-label': t('pins.links'),
      'data-testid': 'pinned-links',
      hidden: true,
    });
  }

  /** @param {string | null} label */
  update(label) {
    const links = bookmarks((label && this.app.pins.of(label)) || []);
    show(this.element, links.length > 0);
    reconcile(
      this.element,
      links,
      (link) => link.href + link.label,
      (link) => this.make(link),
      () => {},
    );
  }

  /** @param {ReturnType<typeof bookmarks>[number]} link */
  make({ href, host, label, path }) {
    const fragment = ownFragment(this.app, href);
    const target = fragment ? { href: fragment } : { href, rel: 'noreferrer noopener', target: '_blank' };
    return h(
      'a',
      { ...target, title: href },
      icon('link', 14),
      label !== '' && h('bdi', {}, visible(label)),
      h('bdi', { class: label && 'muted', dir: 'ltr' }, label ? host : host + path),
    );
  }
}

// The previews under links to other sites. Their images come from the cluster, so the browser never contacts a site.

import { h, iconButton } from '../dom.js';
import { visible } from '../text.js';
import { t } from '../words.js';
import { loadWhenSeen } from './files.js';
import { parseUrl } from './rich.js';

/** @typedef {{url: string, title: string, site?: string, description?: string, image?: string}} LinkPreview */

/**
 * @param {import('../app.js').App} app
 * @param {{id: string, author?: string, previews?: LinkPreview[]}} message
 * @returns {HTMLElement[]}
 */
export function linkPreviews(app, { id, author, previews = [] }) {
  const onclick = () => app.api.call('DELETE', `/v1/messages/${id}/previews`).catch((error) => app.toast(error));
  return previews.flatMap(({ url, title, site = '', description = '', image }) => {
    const target = parseUrl(url);
    if (target === null) return [];
    const picture = image && h('img', { alt: '', width: 72, height: 72, onerror: () => picture.remove() });
    if (image) loadWhenSeen(picture, image, app);
    const text = h(
      'div',
      {},
      // A site can call itself anything, so its host comes first.
      h('small', { class: 'muted' }, target.host, site && ' \u00b7 ', h('bdi', {}, visible(site))),
      h('a', { href: target.href, rel: 'noreferrer noopener', target: '_blank', dir: 'auto' }, visible(title)),
      h('p', { dir: 'auto' }, visible(description)),
    );
    const remove = author === app.store.me?.name && iconButton('close', t('previews.remove'), { 'data-testid': 'remove-previews', onclick });
    return h('div', { class: 'link-preview', 'data-testid': 'link-preview' }, text, picture, remove);
  });
}

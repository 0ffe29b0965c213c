// The previews under links to other sites. Their images come from the cluster, so the browser never contacts a site.

import { h, iconButton } from '../dom.js';
import { harmless } from '../text.js';
import { t } from '../words.js';
import { loadWhenSeen } from '../view/files.js';
import { parseUrl } from '../formatting/rich_view.js';

/** @typedef {{url: string, title: string, site?: string, description?: string, image?: string}} LinkPreview */

/** A page's text keeps its direction marks, but cannot override the direction. @param {string} text */
function prose(text) {
  return harmless(text.replace(/[\u202a-\u202e\u2066-\u2069]/g, ''));
}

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
    // The preview of a link to an image has only its file name.
    const is_image = !site && !description && /\.(png|jpe?g|gif|webp|avif)$/i.test(title);
    const text = h(
      'div',
      {},
      // A site can call itself anything, so its host comes first.
      h('small', { class: 'muted' }, target.host, site && ' \u00b7 ', h('bdi', {}, prose(site))),
      h('a', { href: target.href, rel: 'noreferrer noopener', target: '_blank', dir: 'auto' }, prose(title)),
      is_image ? picture : h('p', { dir: 'auto' }, prose(description)),
    );
    const remove =
      author === app.store.me?.name &&
      iconButton('close', t('previews.remove'), { 'data-testid': 'remove-previews', onclick });
    return h('div', { class: 'link-preview', 'data-testid': 'link-preview' }, text, !is_image && picture, remove);
  });
}

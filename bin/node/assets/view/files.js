// The files of a message: pictures are shown in it, some others have a preview, and all can be downloaded.

import { h, icon } from '../dom.js';
import { APPLE_PICTURES, PICTURES, PREVIEW_BYTES_MAX } from '../picture.js';
import { size, visible } from '../text.js';
import { t } from '../words.js';
import { fileName } from '../attachments/file_name.js';
import { filePreview } from '../attachments/media.js';
import { opensViewer } from '../attachments/viewer.js';

/** The room for a picture in the conversation: it is taken before the picture comes, so that nothing moves. */
const WIDTH_PX = 400;
const HEIGHT_PX = 300;
/** Programs send pictures without a small one. Up to here they are shown as they are. */
const WHOLE_BYTES_MAX = 2 << 20;

/** Pictures are asked for when they come into sight. */
const seen = globalThis.IntersectionObserver && new IntersectionObserver((entries) => {
  for (const { isIntersecting, target } of entries) {
    if (!isIntersecting) continue;
    seen.unobserve(target);
    /** @type {any} */ (target).load();
  }
}, { rootMargin: '400px' });

/** Loads an image from the cluster when it comes into sight. @param {any} image @param {string} path @param {import('../app.js').App} app */
export function loadWhenSeen(image, path, app) {
  image.load = () => app.files.picture(path).then((address) => (image.src = address), () => {});
  seen?.observe(image);
}

const isShown = ({ type, preview, bytes }) => (preview ? PICTURES.has(type) || APPLE_PICTURES.has(type) : PICTURES.has(type) && bytes <= WHOLE_BYTES_MAX);

/** The cards of a file list, in which an image has a thumbnail for its icon. @param {any[]} files @param {import('../app.js').App} app */
export function thumbnails(files, app) {
  return files.map((file) => {
    const card = fileCard(file, app, false);
    if (!isShown(file)) return card;
    const [sign, image] = [card.firstChild, h('img', { class: 'thumbnail', alt: '', 'data-testid': 'thumbnail', onerror: () => image.replaceWith(sign) })];
    loadWhenSeen(image, file.preview ?? `/v1/files/${file.id}`, app);
    sign.replaceWith(image);
    return card;
  });
}

/** @param {any[]} files @param {import('../app.js').App} app */
export function shown(files, app) {
  const pictures = files.filter(isShown).map((file) => picture(file, app));
  const grid = pictures.length > 1 ? [h('div', { class: 'photo-grid', 'data-testid': 'photo-grid', 'data-count': pictures.length }, ...pictures)] : pictures;
  return h('div', { class: 'files' }, ...grid, ...files.filter((file) => !isShown(file)).map((file) => fileCard(file, app)));
}

function picture(file, app) {
  const { width = WIDTH_PX, height = HEIGHT_PX } = file;
  const scale = Math.min(1, WIDTH_PX / width, HEIGHT_PX / height);
  const [shownWidth, shownHeight] = [width, height].map((side) => Math.max(24, Math.round(side * scale)));
  const image = h('img', { alt: visible(file.name), width: shownWidth, height: shownHeight });
  // The box keeps its shape even if the sender's dimensions are missing, wrong, or ignore an Exif rotation.
  image.style.aspectRatio = `${shownWidth} / ${shownHeight}`;
  loadWhenSeen(image, file.preview ?? `/v1/files/${file.id}`, app);
  const button = h('button', { type: 'button', class: 'photo', 'data-testid': 'picture', 'data-id': file.id, 'aria-label': t('file.open', { name: visible(file.name) }) }, image);
  image.addEventListener('error', () => button.replaceWith(fileCard({ ...file, type: '' }, app)));
  // The thumbnail of a large GIF is its first frame. The viewer plays it.
  if (file.type === 'image/gif' && file.preview && file.bytes > PREVIEW_BYTES_MAX) button.append(h('span', { class: 'play-mark', 'data-testid': 'play-mark' }, icon('play', 16), 'GIF'));
  return opensViewer(button, file, app);
}

export function fileCard(file, app, hasPreview = true) {
  const name = visible(file.name);
  const isImage = PICTURES.has(file.type);
  const button = h(
    'button',
    { type: 'button', class: 'file', 'data-testid': 'file', 'data-id': file.id, title: isImage ? t('file.open', { name }) : t('file.save', { name }) },
    icon('file', 26),
    h('span', { class: 'file-text' }, fileName(file.name), h('small', { class: 'muted' }, size(file.bytes))),
    icon('save-file'),
  );
  if (isImage) return opensViewer(button, file, app);
  button.addEventListener('click', () => app.files.save(file).catch((error) => app.toast(error)));
  const preview = hasPreview && filePreview(file, app, (element, load) => seen?.observe(Object.assign(element, { load })));
  return preview ? h('div', { class: 'previewed' }, preview, button) : button;
}

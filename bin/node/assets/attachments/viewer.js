// The image viewer. It steps through the images of the message list that it was opened from, and closes when the
// image's message is no longer readable.

import { h, iconButton, s, say, set, show } from '../dom.js';
import { invalidatedBy } from '../messages/invalidation.js';
import { APPLE_PICTURES } from '../picture.js';
import { size, visible } from '../text.js';
import { reason, t } from '../words.js';
import { fileName } from './file_name.js';
import { Zoom } from './zoom.js';

const ZOOM_STEP = 1.5;
const PAN_PX = 80;
const DOWNLOAD_MS = 10 * 60_000;

/** @typedef {{id: string, name: string, type?: string, bytes: number, width?: number, height?: number, preview?: string}} Attachment */

/** @type {WeakMap<Element, Attachment>} */
const attachments = new WeakMap();

/**
 * Makes a button in a message open its image in the viewer.
 * @param {HTMLElement} button
 * @param {Attachment} file
 * @param {import('../app.js').App} app
 */
export function opensViewer(button, file, app) {
  attachments.set(button, file);
  button.dataset.image = file.id;
  button.addEventListener('click', () => new Viewer(app, button));
  return button;
}

class Viewer {
  /** @param {import('../app.js').App} app @param {HTMLElement} button */
  constructor(app, button) {
    this.app = app;
    this.list =
      button.closest('[data-testid="message"]')?.closest('.messages, .scroll') ??
      button.closest('dialog') ??
      document.body;
    this.file = /** @type {Attachment} */ (attachments.get(button));
    /** The object URL of the original. */
    this.url = '';
    /** Cancels the download of an image that is no longer shown. */
    this.download = new AbortController();
    this.title = h('h2', { id: 'viewer-title' });
    this.details = h('small', { 'data-testid': 'viewer-details', role: 'status' });
    this.error = h('p', { class: 'viewer-error', role: 'alert' });
    this.percent = h('button', {
      type: 'button',
      class: 'viewer-percent',
      'data-testid': 'zoom-reset',
      title: t('viewer.fit'),
      onclick: () => this.zoom.reset(),
    });
    this.previous = iconButton('back', t('viewer.previous'), {
      class: 'icon-button viewer-previous',
      'data-testid': 'viewer-previous',
      onclick: () => this.step(-1),
    });
    this.next = iconButton('back', t('viewer.next'), {
      class: 'icon-button viewer-next',
      'data-testid': 'viewer-next',
      onclick: () => this.step(1),
    });
    const frame = h('div', { class: 'viewer-frame' });
    /** @type {Zoom} */
    this.zoom = new Zoom(frame, { change: () => this.showScale(), swipe: (step) => this.step(step) });
    /** @type {HTMLDialogElement} */
    this.element = this.layout(frame);
    document.body.append(this.element);
    this.element.showModal();
    this.watchMessages();
    this.open(this.file);
  }

  /** @param {HTMLElement} frame */
  layout(frame) {
    const save = () => this.app.files.save(this.file).catch((error) => say(this.error, reason(error)));
    const zoomOut = iconButton('plus', t('viewer.out'), {
      'data-testid': 'zoom-out',
      onclick: () => this.zoom.zoomBy(1 / ZOOM_STEP),
    });
    zoomOut.firstChild.replaceChildren(s('path', { d: 'M5 12h14' }));
    return h(
      'dialog',
      {
        class: 'viewer',
        'data-testid': 'picture-dialog',
        'aria-labelledby': 'viewer-title',
        onkeydown: (/** @type {KeyboardEvent} */ event) => this.onKey(event),
      },
      h(
        'div',
        { class: 'viewer-head' },
        h('div', { class: 'viewer-titles' }, this.title, this.details),
        iconButton('save-file', t('viewer.save'), { 'data-testid': 'save-picture', onclick: save }),
        iconButton('close', t('close'), { autofocus: true, onclick: () => this.element.close() }),
      ),
      frame,
      this.error,
      h(
        'div',
        { class: 'viewer-foot' },
        this.previous,
        zoomOut,
        this.percent,
        iconButton('plus', t('viewer.in'), { 'data-testid': 'zoom-in', onclick: () => this.zoom.zoomBy(ZOOM_STEP) }),
        this.next,
      ),
    );
  }

  watchMessages() {
    const observer = new MutationObserver(() => this.showPosition());
    observer.observe(this.list, { childList: true, subtree: true });
    // A conversation may keep showing its messages for a moment after they expire or the user is removed.
    const unsubscribe = this.app.onFrame((frame) => {
      const row = this.buttons()[this.index()]?.closest('[data-testid="message"]');
      if (frame.type === 'edited' || !(row instanceof HTMLElement)) return;
      const message = {
        id: row.dataset.id ?? '',
        conversation: this.app.route.label ?? '',
        seq: Number(row.dataset.seq),
        author: row.dataset.author,
      };
      if (invalidatedBy(frame, this.app.store.me?.name)?.(message)) this.element.close();
    });
    this.element.addEventListener('close', () => {
      observer.disconnect();
      unsubscribe();
      this.release();
      this.element.remove();
    });
  }

  buttons() {
    return [...this.list.querySelectorAll('[data-image]')];
  }

  index() {
    return this.buttons().findIndex((button) => attachments.get(button)?.id === this.file.id);
  }

  showPosition() {
    const [index, count] = [this.index(), this.buttons().length];
    if (index < 0) return this.element.close();
    say(
      this.details,
      [size(this.file.bytes), count > 1 && t('viewer.position', { n: index + 1, count })]
        .filter(Boolean)
        .join(' \u00b7 '),
    );
    // A disabled button would lose the focus, and with it the keys.
    set(this.previous, 'aria-disabled', String(index === 0));
    set(this.next, 'aria-disabled', String(index === count - 1));
    for (const button of [this.previous, this.next]) show(button, count > 1);
  }

  showScale() {
    say(this.percent, t('viewer.percent', { n: Math.round(this.zoom.scale * 100) }));
  }

  /** @param {number} by */
  step(by) {
    const file = attachments.get(this.buttons()[this.index() + by]);
    if (file) this.open(file);
  }

  release() {
    this.download.abort();
    URL.revokeObjectURL(this.url);
  }

  /** Shows the thumbnail at once, and the original when it has arrived. @param {Attachment} file */
  async open(file) {
    this.release();
    this.file = file;
    this.download = new AbortController();
    const { signal } = this.download;
    this.title.replaceChildren(fileName(file.name));
    say(this.error, '');
    this.zoom.show(null);
    this.zoom.reset();
    this.showPosition();
    if (file.preview) this.showThumbnail(file.preview, signal).catch(() => {});
    try {
      const blob = await this.app.api.call('GET', `/v1/files/${file.id}`, undefined, {
        is_file: true,
        try_ms: DOWNLOAD_MS,
        signal,
      });
      if (signal.aborted) return;
      this.url = URL.createObjectURL(blob);
      const image = await decode(this.url, file);
      if (!signal.aborted) this.zoom.show(image, { width: image.naturalWidth, height: image.naturalHeight });
    } catch (error) {
      // A browser that cannot decode the original keeps showing the thumbnail.
      if (error instanceof DOMException && file.preview && APPLE_PICTURES.has(file.type ?? '')) return;
      if (!signal.aborted) say(this.error, error instanceof DOMException ? t('viewer.broken') : reason(error));
    }
  }

  /** @param {string} path @param {AbortSignal} signal */
  async showThumbnail(path, signal) {
    const { file } = this;
    const image = await decode(await this.app.files.picture(path), file);
    if (signal.aborted || this.zoom.image) return;
    this.zoom.show(image, { width: file.width ?? image.naturalWidth, height: file.height ?? image.naturalHeight });
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { zoom } = this;
    /** @type {Record<string, () => void>} */
    const actions = {
      '+': () => zoom.zoomBy(ZOOM_STEP),
      '=': () => zoom.zoomBy(ZOOM_STEP),
      '-': () => zoom.zoomBy(1 / ZOOM_STEP),
      0: () => zoom.reset(),
      ArrowLeft: () => (zoom.isZoomed ? zoom.panBy(PAN_PX, 0) : this.step(-1)),
      ArrowRight: () => (zoom.isZoomed ? zoom.panBy(-PAN_PX, 0) : this.step(1)),
      ArrowUp: () => zoom.panBy(0, PAN_PX),
      ArrowDown: () => zoom.panBy(0, -PAN_PX),
    };
    if (!(event.key in actions)) return;
    event.preventDefault();
    actions[event.key]();
  }
}

/**
 * @param {string} src
 * @param {Attachment} file
 * @returns {Promise<HTMLImageElement>}
 */
async function decode(src, file) {
  const image = h('img', { src, alt: visible(file.name), draggable: 'false' });
  await image.decode();
  return image;
}

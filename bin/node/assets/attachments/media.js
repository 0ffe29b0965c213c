// Attachments other than images: video, audio, text and PDF.
//
// A blob's address has the page's origin. Its type therefore always comes from the lists here and never from the
// sender, so that no file can be opened as a document that runs scripts.

import { h, icon, say } from '../dom.js';
import { harmless, size, visible } from '../text.js';
import { decodeText } from './text_encoding.js';
import { t } from '../words.js';
import { fileName } from './file_name.js';
import { player } from './player.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {{id: string, name: string, type?: string, bytes: number}} Attachment */
/** @typedef {(element: HTMLElement, load: () => void) => void} WhenVisible */

/** By extension. Senders' systems disagree about the types of these. */
const MEDIA_TYPES = new Map(
  Object.entries({
    mp4: 'video/mp4',
    m4v: 'video/mp4',
    mov: 'video/mp4',
    webm: 'video/webm',
    ogv: 'video/ogg',
    mp3: 'audio/mpeg',
    m4a: 'audio/mp4',
    aac: 'audio/aac',
    ogg: 'audio/ogg',
    oga: 'audio/ogg',
    opus: 'audio/ogg',
    wav: 'audio/wav',
    flac: 'audio/flac',
    weba: 'audio/webm',
  }),
);
const TEXT_NAME = /\.(?:txt|log|out|md|csv|tsv|jsonl?|ya?ml|toml|ini|conf|diff|patch|sql|sh|py|rs|go)$/i;
const PDF = 'application/pdf';
const EXCERPT_BYTES = 4_096;
const EXCERPT_LINES = 5;
/** For estimating an excerpt's height before it is loaded, so that nothing moves afterwards. */
const SHORT_LINE_BYTES = 16;
/** The viewer's own download button needs the address for a while. */
const PDF_LIFETIME_MS = 600_000;

/** A PDF is opened from memory, so a larger one is only offered as a download. */
const PDF_BYTES_MAX = 100 << 20;

/**
 * Returns what is shown above a file's download button, if anything.
 * @param {Attachment} file
 * @param {App} app
 * @param {WhenVisible} whenVisible
 * @returns {HTMLElement | null}
 */
export function filePreview(file, app, whenVisible) {
  const extension = file.name.split('.').slice(1).at(-1)?.toLowerCase() ?? '';
  const mediaType = [...MEDIA_TYPES.values()].find((type) => type === file.type) ?? MEDIA_TYPES.get(extension);
  if (file.bytes === 0) return null;
  if (mediaType) return player(file, app, mediaType, whenVisible);
  if (extension === 'pdf' || file.type === PDF) {
    // Safari's viewer is a plug-in, which the page's content security policy forbids.
    return navigator.pdfViewerEnabled && !/^Apple/.test(navigator.vendor) && file.bytes <= PDF_BYTES_MAX
      ? h(
          'button',
          { type: 'button', class: 'open-file', 'data-testid': 'open-pdf', onclick: () => openPdf(file, app) },
          t('file.pdf'),
        )
      : null;
  }
  if (!TEXT_NAME.test(file.name) && !file.type?.startsWith('text/')) return null;
  const element = h('pre', { class: 'excerpt', dir: 'ltr', 'data-testid': 'file-excerpt' });
  element.style.minHeight = `${Math.min(EXCERPT_LINES, Math.ceil(file.bytes / SHORT_LINE_BYTES))}lh`;
  whenVisible(element, () =>
    firstLines(file, app).then(
      (text) => {
        if (text === null) element.remove();
        else say(element, text);
        // The list keeps its place if the estimate was too low.
        app.tell();
      },
      () => {},
    ),
  );
  return element;
}

/**
 * @param {Attachment} file
 * @param {App} app
 */
async function firstLines({ id }, app) {
  const blob = await app.api.call('GET', `/v1/files/${id}`, undefined, {
    is_file: true,
    headers: { range: `bytes=0-${EXCERPT_BYTES - 1}` },
  });
  const bytes = new Uint8Array(await blob.slice(0, EXCERPT_BYTES).arrayBuffer());
  const withoutColors = decodeText(bytes)?.replace(/[^\P{Cc}\s]\[[\d;]*m/gu, '');
  return withoutColors === undefined ? null : harmless(withoutColors).split('\n', EXCERPT_LINES).join('\n');
}

/**
 * @param {Attachment} file
 * @param {App} app
 */
async function openPdf(file, app) {
  // After the download, a browser would block the new tab as a pop-up.
  const tab = window.open();
  try {
    if (!tab) return await app.files.save(file);
    tab.opener = null;
    tab.document.body.append(t('loading'));
    const url = await app.files.blobUrl(file.id, PDF);
    tab.location.replace(url);
    setTimeout(() => URL.revokeObjectURL(url), PDF_LIFETIME_MS);
  } catch (error) {
    tab?.close();
    app.toast(error);
  }
}

/**
 * The attachments of a message that waits for them.
 * @param {import('../files.js').Upload[]} uploads
 * @returns {HTMLElement}
 */
export function uploadProgress(uploads) {
  const rows = uploads.map(({ name, sent, bytes }) =>
    h(
      'li',
      { 'data-testid': 'queued-upload' },
      h('span', { class: 'tray-sign' }, icon('file')),
      h(
        'span',
        { class: 'tray-text' },
        fileName(name),
        h(
          'small',
          { class: 'muted' },
          t('file.going', { n: Math.floor((100 * sent) / Math.max(1, bytes)), size: size(bytes) }),
        ),
      ),
      h('progress', { max: Math.max(1, bytes), value: sent, 'aria-label': visible(name) }),
    ),
  );
  return h('ul', { class: 'tray' }, ...rows);
}

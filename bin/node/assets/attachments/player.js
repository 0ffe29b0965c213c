// Plays video and audio attachments. A media element cannot send the session's token, so it streams from a URL with a
// ticket. Without tickets, the file is downloaded first.

import { h, icon, say } from '../dom.js';
import { streamUrl } from './downloads.js';
import { visible } from '../text.js';
import { t } from '../words.js';

/** @typedef {import('../app.js').App} App */
/** @typedef {import('./media.js').Attachment} Attachment */

/** A video that takes longer to show its first frame gets no poster. */
const POSTER_TIMEOUT_MS = 10_000;
const DRAW_ATTEMPTS = 20;
const DRAW_PAUSE_MS = 100;
const POSTER_WIDTH_PX = 800;
/** Seeking there makes every browser decode a frame. */
const POSTER_SECONDS = 0.1;

/** Unloads the one file that is being played. */
let unload = () => {};
/** Posters are made one at a time, because each takes one of the browser's few connections. @type {Promise<unknown>} */
let posters = Promise.resolve();

/**
 * @param {Attachment} file
 * @param {App} app
 * @param {string} type a media type that does not come from the sender
 * @param {import('./media.js').WhenVisible} whenVisible
 * @returns {HTMLElement}
 */
export function player(file, app, type, whenVisible) {
  const [[kind], name] = [type.split('/'), visible(file.name)];
  const label = h('span', {}, t('file.play'));
  const play = async () => {
    /** @type {HTMLMediaElement} */
    const media = h(kind, { controls: true, playsinline: true, 'aria-label': name });
    // WebKit lets an element play only if a click has started it, and the click is over when the source is known.
    media.play().catch(() => {});
    button.disabled = true;
    say(label, t('loading'));
    const src = await streamUrl(app.api, file, 0)
      .then((url) => url ?? app.files.blobUrl(file.id, type))
      .catch((error) => app.toast(error));
    button.disabled = false;
    say(label, t('file.play'));
    if (!src) return;
    unload();
    unload = () => {
      release(media);
      element.replaceChildren(...idle);
      URL.revokeObjectURL(src);
    };
    if (!element.isConnected) return unload();
    media.addEventListener(
      'error',
      resumer(media, file, app, () => element.replaceChildren(h('p', { role: 'alert' }, t('file.unplayable')))),
    );
    media.src = src;
    element.replaceChildren(media);
    media.play().catch(() => {});
    media.focus({ preventScroll: true });
  };
  const button = h(
    'button',
    { type: 'button', 'data-testid': 'play', title: name, onclick: play },
    icon('play'),
    label,
  );
  const idle = [button];
  const element = h('div', { class: `player ${kind}` }, button);
  const showPoster = async () => {
    const url = element.isConnected && (await streamUrl(app.api, file, 0));
    if (!url) return;
    const poster = await posterOf(url);
    idle.unshift(...poster);
    if (button.isConnected) element.prepend(...poster);
  };
  if (kind === 'video') whenVisible(element, () => (posters = posters.then(showPoster).catch(() => {})));
  return element;
}

/**
 * A stream breaks when its ticket expires or its node fails. It resumes if it has moved on since the last break.
 * @param {HTMLMediaElement} media
 * @param {Attachment} file
 * @param {App} app
 * @param {() => void} giveUp
 */
function resumer(media, file, app, giveUp) {
  let resumedAt = -1;
  return async () => {
    const position = media.currentTime;
    const url = position === resumedAt ? null : await streamUrl(app.api, file, 0).catch(() => null);
    if (!url) return giveUp();
    resumedAt = position;
    Object.assign(media, { src: url, currentTime: position });
    media.play().catch(() => {});
  };
}

/**
 * Returns a video's first frame and its duration. The browser fetches only the parts of the file that it needs for them.
 * @param {string} url
 * @returns {Promise<HTMLElement[]>}
 */
async function posterOf(url) {
  /** @type {HTMLVideoElement} */
  const video = h('video', { preload: 'metadata', playsinline: true, muted: true, src: url });
  try {
    await new Promise((resolve, reject) => {
      video.onloadedmetadata = () => (video.currentTime = POSTER_SECONDS);
      video.onseeked = resolve;
      video.onerror = reject;
      setTimeout(reject, POSTER_TIMEOUT_MS);
    });
    const scale = Math.min(1, POSTER_WIDTH_PX / Math.max(video.videoWidth, video.videoHeight));
    const canvas = h('canvas', {
      'data-testid': 'poster',
      'aria-hidden': 'true',
      width: Math.round(video.videoWidth * scale),
      height: Math.round(video.videoHeight * scale),
    });
    // On a busy device, Chromium reports the seek before it can draw the frame.
    for (let attempt = 1; !draw(video, canvas) && attempt < DRAW_ATTEMPTS; attempt++) {
      await new Promise((resolve) => setTimeout(resolve, DRAW_PAUSE_MS));
    }
    // A recording from a browser does not state its duration.
    return Number.isFinite(video.duration)
      ? [canvas, h('span', { class: 'duration', 'data-testid': 'duration' }, clock(video.duration))]
      : [canvas];
  } finally {
    release(video);
  }
}

/**
 * Draws the current frame, and returns false if the canvas has stayed empty.
 * @param {HTMLVideoElement} video
 * @param {HTMLCanvasElement} canvas
 */
function draw(video, canvas) {
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext('2d'));
  context.drawImage(video, 0, 0, canvas.width, canvas.height);
  // A frame from another node cannot be read back.
  return new URL(video.src).origin !== location.origin || context.getImageData(0, 0, 1, 1).data[3] > 0;
}

/** Ends a media element's download. @param {HTMLMediaElement} media */
function release(media) {
  media.removeAttribute('src');
  media.load();
}

/** Such as `0:07` or `1:02:03`. @param {number} duration in seconds */
function clock(duration) {
  const seconds = Math.max(1, Math.round(duration));
  const parts = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60].slice(
    seconds < 3_600 ? 1 : 0,
  );
  return parts.map((part, index) => String(part).padStart(index === 0 ? 1 : 2, '0')).join(':');
}

// Pictures of people over their initials, and the team's own emoji. The room for each is there before it has come,
// so nothing moves.

import { h, set } from '../dom.js';

/** The app that knows the pictures. @type {import('../app.js').App | null} */
let app = null;

/** From now on pictures are those that this one knows. @returns {() => void} ends it */
export function beginFaces(of) {
  app = of;
  return of.watch(() => document.querySelectorAll('.avatar[data-person]').forEach(dress));
}

/** Shows somebody's picture as it is now. @param {any} sign with initials */
export function dress(sign) {
  const path = app?.people.picture(sign.dataset.person);
  if (sign.dataset.picture === path) return;
  set(sign, 'data-picture', path);
  sign.querySelector('img')?.remove();
  if (path) bring(path, (image) => sign.dataset.picture === path && sign.append(image));
}

function bring(path, onCome) {
  app?.files.picture(path).then((src) => onCome(h('img', { src, alt: '', draggable: 'false', decoding: 'sync' })), () => {});
}

/** The team's emoji, and how whoever shows them knows that they are others now. */
export function teamEmoji() {
  return app?.talk.faces ?? null;
}

/** @type {any} */
let far = null;

/** What is far down in a long list comes when somebody gets there. */
function fillLater(element) {
  far ??= new IntersectionObserver((seen) => {
    for (const { target } of seen.filter(({ isIntersecting }) => isIntersecting)) {
      far.unobserve(target);
      fill(target);
    }
  });
  far.observe(element);
}

/**
 * An emoji of the team.
 * @param {string} written `:name:`, which stays the text of it for whoever copies
 * @param {{is_far?: boolean, is_drawn?: boolean}} [how] `is_drawn`: without a text
 * @returns {any} null when there is none such
 */
export function ownEmoji(written, { is_far = false, is_drawn = false } = {}) {
  const path = teamEmoji()?.path(written);
  if (!path) return null;
  const text = is_drawn ? null : h('span', { class: 'typed' }, written);
  const element = h('span', { class: 'own-emoji', 'data-path': path, 'data-testid': 'own-emoji', title: written }, text);
  if (is_far) fillLater(element);
  else fill(element);
  return element;
}

function fill(element) {
  bring(element.dataset.path, (image) => element.append(image));
}

// Touch screens: recognizing one, and long presses.

const LONG_PRESS_MS = 450;
/** A finger that moves further is scrolling. */
const SLOP_PX = 10;

export function isTouchScreen() {
  return matchMedia('(pointer:coarse)').matches;
}

/**
 * @param {HTMLElement} element
 * @param {(target: Element) => void} onPress
 */
export function onLongPress(element, onPress) {
  // Links and players keep the browser's own menu.
  const isOurs = (/** @type {Event} */ { target }) =>
    isTouchScreen() && target instanceof Element && !target.closest('.text a, .player');
  element.addEventListener('contextmenu', (event) => isOurs(event) && event.preventDefault());
  element.addEventListener(
    'touchstart',
    (start) => {
      if (start.touches.length > 1 || !isOurs(start)) return;
      // Later events go to this target even if it is removed from the document.
      const target = /** @type {HTMLElement} */ (start.target);
      const [origin] = start.touches;
      const listeners = new AbortController();
      let hasFired = false;
      const timer = setTimeout(() => {
        hasFired = true;
        onPress(target);
      }, LONG_PRESS_MS);
      const move = (/** @type {TouchEvent} */ { touches: [touch] }) => {
        if (Math.hypot(touch.clientX - origin.clientX, touch.clientY - origin.clientY) > SLOP_PX) clearTimeout(timer);
      };
      const end = (/** @type {Event} */ event) => {
        clearTimeout(timer);
        listeners.abort();
        // Lifting the finger must not click whatever has opened under it.
        if (hasFired && event.cancelable) event.preventDefault();
      };
      target.addEventListener('touchmove', move, { signal: listeners.signal, passive: true });
      for (const type of ['touchend', 'touchcancel']) target.addEventListener(type, end, { signal: listeners.signal });
    },
    { passive: true },
  );
}

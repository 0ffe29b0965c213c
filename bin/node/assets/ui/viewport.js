// Keeps the page above an on-screen keyboard. Safari does not resize the window for it: only the visual viewport shrinks,
// and moves to show the focused field.

/** The part of the window that can be seen, in the coordinates of fixed elements. */
export function visibleArea() {
  const { offsetLeft = 0, offsetTop = 0, width = innerWidth, height = innerHeight } = window.visualViewport ?? {};
  return { left: offsetLeft, top: offsetTop, right: offsetLeft + width, bottom: offsetTop + height };
}

/** Sets the custom properties by which the style sheet places the page, dialogs and toasts. */
export function followVisualViewport() {
  const viewport = window.visualViewport;
  if (!viewport) return;
  const { style } = document.documentElement;
  const follow = () => {
    const covered = document.documentElement.clientHeight - viewport.height;
    // Zooming in also shrinks the visual viewport, and must not change the layout.
    const hasKeyboard = covered > 1 && viewport.scale < 1.01;
    const pixels = {
      top: viewport.offsetTop,
      height: viewport.height,
      bottom: Math.max(0, covered - viewport.offsetTop),
    };
    for (const [name, value] of Object.entries(pixels))
      style.setProperty(`--visible-${name}`, hasKeyboard ? `${value}px` : '');
  };
  for (const type of ['resize', 'scroll']) viewport.addEventListener(type, follow);
}

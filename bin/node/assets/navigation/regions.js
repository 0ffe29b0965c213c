// F6 moves the focus between the sidebar, the messages, the message box, the open panels and a call that rings.

const REGIONS = '.sidebar, .messages, .talk .composer, .page-view, .welcome, .side-panel, .incoming-call';
/** In order of preference. */
const TARGETS = ['textarea', '.row-link[aria-current]', '.row-link', 'input', 'button'];

/**
 * @param {ParentNode} parent
 * @param {string} selector
 */
function shown(parent, selector) {
  return /** @type {HTMLElement[]} */ ([...parent.querySelectorAll(selector)]).filter((element) =>
    element.checkVisibility(),
  );
}

/** @param {1 | -1} step */
export function focusNextRegion(step) {
  const regions = shown(document, REGIONS);
  const current = regions.findIndex((region) => region.contains(document.activeElement));
  const next = regions.at(current < 0 ? 0 : (current + step) % regions.length);
  if (next) (next.matches('.messages') ? next : TARGETS.flatMap((selector) => shown(next, selector))[0])?.focus();
}

// On a touch screen, Back closes the topmost menu, dialog or side panel instead of leaving the view under it.
//
// Panels get no history entries: removing one is asynchronous, and would race with the navigation that often follows.
// Instead each entry is numbered, and a step back that has closed a panel is undone.

import { frontPanel } from '../ui/side_panel.js';
import { isTouchScreen } from '../ui/touch.js';

/** @param {import('../app.js').App} app */
export function closePanelsOnBack(app) {
  if (!isTouchScreen()) return;
  let position = history.state?.position ?? 0;
  /** The `hashchange` events of an undone step that are still to come. */
  let ignored = 0;
  let url = location.href;
  history.replaceState({ ...history.state, position }, '');
  app.watch(() => history.state?.position === position && (url = location.href));

  // Back from the first entry would leave the page. Browsers honor a new entry only after a gesture.
  addEventListener(
    'pointerup',
    () => position === 0 && history.pushState({ ...history.state, position: (position = 1) }, ''),
    true,
  );
  addEventListener('hashchange', (event) => ignored > 0 && ignored-- && event.stopImmediatePropagation(), true);
  addEventListener('popstate', ({ state }) => {
    if (state === null) return history.replaceState({ position: (position += 1) }, '');
    const [isBack, isSameUrl] = [state.position < position, location.href === url];
    if (isBack && closeTopmost()) {
      if (!isSameUrl) ignored += 2;
      return history.forward();
    }
    position = state.position;
    if (isBack && isSameUrl && position === 0) history.back();
  });
}

/** Returns whether a panel was open. */
function closeTopmost() {
  const top = [...document.querySelectorAll('dialog[open], .popover')].at(-1);
  if (top instanceof HTMLDialogElement) {
    if (!top.hasAttribute('closedby')) top.close();
  } else if (top instanceof HTMLElement) {
    top.hidePopover();
  } else if (frontPanel()) {
    frontPanel()?.close();
  } else {
    return false;
  }
  return true;
}

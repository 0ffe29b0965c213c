// Takes a person's attention away from their page, and records by itself which rows they have had before their eyes.

import { IDLE_MS } from "../../../bin/node/assets/unread/attention.js";

/** The person works in another window. Playwright would otherwise report every page as focused. */
export function blur({ page }) {
  return page.evaluate(() => {
    document.hasFocus = () => false;
    dispatchEvent(new Event("blur"));
  });
}

/** The person's last input was long ago. */
export function walkAway({ page }) {
  return page.evaluate((idleMs) => {
    const { now } = Date;
    Date.now = () => now() - idleMs;
    dispatchEvent(new Event("pointermove"));
    Date.now = now;
    globalThis.isAway = true;
  }, IDLE_MS);
}

export function comeBack({ page }) {
  return page.evaluate(() => {
    delete document.hasFocus;
    globalThis.isAway = false;
    dispatchEvent(new Event("focus"));
  });
}

/**
 * Runs in the page. `eyes.seen` has the seqs that were on an attended screen or were scrolled through, and `eyes.skipped`
 * the seq up to which the user has scrolled to the end. Their keys are `CHANNEL` and `CHANNEL threads`.
 */
export function watchEyes() {
  const [seen, skipped] = [{}, {}];
  const find = (isThread) => document.querySelector(isThread ? ".thread .messages" : '[data-testid="messages"]');
  const isCovered = (log, isThread) => {
    const thread = !isThread && find(true)?.getBoundingClientRect();
    return (
      document.querySelector("dialog[open]") ||
      !log.checkVisibility({ visibilityProperty: true }) ||
      (thread && thread.left < log.getBoundingClientRect().left + 50)
    );
  };
  /** Scrolls a list, and returns its rows on the screen. */
  const look = (isThread = false, pixels = 0) => {
    const log = find(isThread);
    const channel = document.querySelector("[data-testid='conversation-pane']")?.dataset.conversation?.slice(1);
    if (!log?.checkVisibility() || !channel) return null;
    const [key, box, before] = [isThread ? `${channel} threads` : channel, log.getBoundingClientRect(), log.scrollTop];
    if (pixels !== 0) log.scrollTop += pixels;
    const moved = log.scrollTop - before;
    const all = [...log.querySelectorAll("[data-seq]")].map((row) => ({
      seq: Number(row.dataset.seq),
      ...row.getBoundingClientRect().toJSON(),
    }));
    const within = (above, below) =>
      all.filter(({ top, bottom }) => bottom > box.top - above && top < box.bottom + below);
    if (document.hasFocus() && !globalThis.isAway && !isCovered(log, isThread)) {
      for (const { seq } of within(Math.max(0, moved), Math.max(0, -moved))) (seen[key] ??= {})[seq] = true;
      if (moved > 0 && log.scrollHeight - log.scrollTop - log.clientHeight < 40)
        skipped[key] = Math.max(skipped[key] ?? 0, all.at(-1).seq);
    }
    return { channel, rows: within(0, 0).map(({ seq, top, bottom }) => ({ seq, top, bottom })) };
  };
  const lookAtBoth = () => [false, true].forEach((isThread) => look(isThread));
  new MutationObserver(lookAtBoth).observe(document, {
    childList: true,
    subtree: true,
    attributeFilter: ["hidden", "data-unread", "open"],
  });
  for (const type of ["scroll", "resize", "focus"]) addEventListener(type, lookAtBoth, true);
  globalThis.eyes = { seen, skipped, look };
}

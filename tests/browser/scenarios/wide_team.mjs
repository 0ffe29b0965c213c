// For the `browser` benchmark: response times of the page in a generated team, for its member with the most conversations.

import { painted } from "./pace.mjs";

const IN_CHANNEL = '[data-testid="conversation-pane"][data-conversation="#general"] [data-testid="message"]';

export async function play(stage) {
  const { password, settings } = stage.director;
  const account = await stage.account("reader").login();
  const { seq } = await account.must("GET", `/v1/messages/${settings.thread}`);
  const reader = await stage.person(1, { hash: "#/c/channel1" });
  await reader.signIn("reader", password);
  const { page } = reader;
  /** Returns the time from an action until the selector's element is painted. */
  const time = async (selector, action) => {
    const start = performance.now();
    await action();
    await page.evaluate(painted, selector);
    return performance.now() - start;
  };
  const go = (hash) => page.evaluate((it) => (location.hash = it), hash);

  const best = {};
  // Each try loads the page again, so that it has nothing cached.
  for (let tries = 0; tries < settings.tries; tries += 1) {
    const took = {};
    await page.goto("about:blank");
    took.page = await time('[data-testid="message"]', () =>
      page.goto(`${reader.url}/#/c/channel1`, { waitUntil: "commit" }),
    );
    await reader.isConnected();
    took.channel = await time(IN_CHANNEL, () => go("#/c/general"));
    took.members = await time('[data-testid="member"]', () => reader.at("members").dispatchEvent("click"));
    await page.keyboard.press("Escape");
    took.thread = await time('[data-testid="thread"] [data-testid="message"]', () => go(`#/c/general/${seq}/thread`));
    await page.keyboard.press("Control+Shift+F");
    await reader.at("search-input").fill(settings.word);
    took.search = await time('[data-testid="search-hit"]', () => page.keyboard.press("Enter"));
    for (const [name, ms] of Object.entries(took)) best[name] = Math.min(best[name] ?? Infinity, ms);
  }
  return best;
}

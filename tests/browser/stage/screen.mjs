// Checks that many scenarios share.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { violations } from "../scenarios/access.mjs";
import { eventually } from "./wait.mjs";

/** Runs axe. With `HOLDFAST_SCREENSHOTS=DIR`, it also saves pictures: light and dark, wide and narrow. */
export async function inspect(person, name) {
  assert.deepEqual(await violations(person, name), []);
  const [directory, { page }] = [process.env.HOLDFAST_SCREENSHOTS, person];
  if (!directory) return;
  const viewport = page.viewportSize();
  for (const size of person.hasTouch ? [viewport] : [{ width: 390, height: 800 }, viewport]) {
    await page.setViewportSize(size);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${directory}/${name}-${size.width}-${colorScheme}.png` });
    }
  }
}

export function boxHolds(person, text) {
  return eventually(`the message box holds "${text}"`, async () => (await person.at("composer").inputValue()) === text);
}

/** Whether a message is in the visible part of its list. */
export function isOnScreen(message) {
  return message.evaluateAll((all) =>
    all.some((row) => {
      const [{ top, bottom }, list] = [row.getBoundingClientRect(), row.closest(".messages").getBoundingClientRect()];
      return top >= list.top && bottom <= list.bottom + 1;
    }),
  );
}

export function navigate(person, hash) {
  return person.page.evaluate((to) => void (location.hash = to), hash);
}

export function attach(person, name, contents) {
  return person
    .at("attach-input")
    .setInputFiles({ name, mimeType: "application/octet-stream", buffer: Buffer.from(contents) });
}

/** Attaches a file from the disk. Playwright decodes a buffer in the page, which takes seconds of CPU time for a large one. */
export function attachLarge(person, name, contents) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-attachment-"));
  process.once("exit", () => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, name), contents);
  return person.at("attach-input").setInputFiles(join(directory, name));
}

/** Waits until the page would close without a warning, because all that is unsent is on disk. */
export function isSaved(person) {
  return eventually("all is stored", () =>
    person.page.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true }))),
  );
}

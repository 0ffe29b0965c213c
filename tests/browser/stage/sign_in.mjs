// Steps and checks that the sign-in scenarios share.

import assert from "node:assert/strict";

import { violations } from "../scenarios/access.mjs";
import { eventually } from "./wait.mjs";

/** Checks the screen with axe, and that nothing in it is wider than the window or its dialog. */
export async function checkScreen(person, name) {
  assert.deepEqual(await violations(person, name), []);
  const overflowing = await person.page
    .locator(".sign, .scroll, dialog")
    .evaluateAll((boxes) =>
      boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.outerHTML.slice(0, 80)),
    );
  assert.deepEqual(overflowing, [], name);
}

export function seesError(person, testid, code) {
  return person.page.locator(`[data-testid="${testid}"][data-code="${code}"]`).waitFor();
}

export function hasFocus(locator) {
  return eventually(`${locator} has the focus`, () =>
    locator.evaluate((element) => element === document.activeElement),
  );
}

/** Opens a route without loading the page again. */
export function goTo(person, hash) {
  return person.page.evaluate((target) => void (location.hash = target), hash);
}

export async function enterPassword(person, name, password) {
  await person.at("sign-name").fill(name);
  await person.at("sign-password").fill(password);
  await person.at("sign-in").click();
}

/** Answers the code step of a sign-in. */
export async function enterCode(person, code) {
  await person.at("code-form").getByTestId("code").fill(code);
  await person.at("code-submit").click();
}

export async function openTeamSettings(person) {
  await goTo(person, "#/team");
  await person.at("team-rules").click();
  await person.at("policies").waitFor();
}

/** Runs `act`, and waits until the node has answered the change of settings that it causes. */
export async function changesSettings({ page }, act) {
  const isChange = (response) =>
    response.request().method() === "PATCH" && response.url().endsWith("/v1/admin/settings");
  const [response] = await Promise.all([page.waitForResponse(isChange), act()]);
  assert.equal(response.status(), 200);
  return response.json();
}

/** Signs out once the account page has loaded. A request that is still in flight would get 401. */
export async function signOut(person) {
  await goTo(person, "#/account/security");
  await person.at("security").waitFor();
  await person.at("sign-out").click();
  await person.at("sign-form").waitFor();
}

// Two-factor authentication: setup by QR code, signing in, recovery codes, the reset link, the team's requirement, and
// an admin's removal.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { Authenticator, recoveryCodes } from "../stage/authenticator.mjs";
import {
  changesSettings,
  checkScreen,
  enterCode,
  enterPassword,
  goTo,
  hasFocus,
  openTeamSettings,
  seesError,
  signOut,
} from "../stage/sign_in.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  stage.mayBeRefused(401, 403);
  const ann = await stage.person(1);
  await ann.signUp("ann", password, ownerToken);
  const ben = await stage.person(1, { phone: true, dark: true });
  await ben.signUp("ben", password);

  await openTeamSettings(ann);
  await ann.at("policy-require_second_factor").click();
  await ann.confirm();
  await seesError(ann, "policy-require_second_factor-error", "enrollment_required");

  const { app, codes } = await setUp(ann, password);
  await signInWithCode(ann, password, app);
  const newCodes = await replaceCodes(ann, password, codes);
  await changePolicies(ann);
  const benCodes = await enrollByForce(ben, password);
  await resetPassword(ann, ben, benCodes);
  await removeAsAdmin(ann, ben);
  await replaceAndTurnOff(ann, password, app, newCodes);
}

/** Submits a dialog that asks for the password and, if given, a code. */
async function prove(person, name, password, code) {
  const dialog = person.at(`${name}-dialog`);
  await dialog.getByTestId("confirm-password").fill(password);
  if (code) await dialog.getByTestId("code").fill(code);
  await person.at(`${name}-submit`).click();
}

async function setUp(ann, password) {
  await goTo(ann, "#/account/security");
  await ann.at("totp-setup").click();
  await hasFocus(ann.at("totp-setup-dialog").getByTestId("confirm-password"));
  await prove(ann, "totp-setup", "not the password");
  await seesError(ann, "totp-setup-error", "bad_credentials");
  await prove(ann, "totp-setup", password);
  const app = await Authenticator.scan(ann);
  const input = ann.at("totp-scan-dialog").getByTestId("code");
  await hasFocus(input);
  assert.equal(await input.getAttribute("autocomplete"), "one-time-code");
  await checkScreen(ann, "QR code");

  // This 401 refuses the code, and must not be taken for the end of the session.
  const requests = [];
  ann.page.on(
    "request",
    (request) => request.method() === "PUT" && request.url().endsWith("/totp") && requests.push(request),
  );
  await input.fill("12345");
  await input.press("Enter");
  await seesError(ann, "totp-scan-error", "second_factor_invalid");
  assert.equal(requests.length, 1, "a wrong code is sent once");

  const codes = await app.turnOn(ann);
  await checkScreen(ann, "recovery codes");
  await ann.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await ann.at("recovery-copy").click();
  await ann.at("recovery-dialog").getByText("Copied.").waitFor();
  assert.equal(await ann.page.evaluate(() => navigator.clipboard.readText()), `${codes.join("\n")}\n`);
  const [download] = await Promise.all([ann.page.waitForEvent("download"), ann.at("recovery-download").click()]);
  assert.equal(readFileSync(await download.path(), "utf8"), `${codes.join("\n")}\n`);
  await ann.page.mouse.click(5, 5);
  await ann.at("recovery-done").click();
  await ann.at("recovery-status").getByText("10 codes left").waitFor();
  await checkScreen(ann, "security panel");
  return { app, codes };
}

async function signInWithCode(ann, password, app) {
  await signOut(ann);
  await enterPassword(ann, "ann", password);
  await ann.at("code-cancel").click();
  await hasFocus(ann.at("sign-name"));
  assert.equal(await ann.at("sign-password").inputValue(), "");
  await enterPassword(ann, "ann", password);
  await hasFocus(ann.at("code-form").getByTestId("code"));
  await enterCode(ann, "12345");
  await seesError(ann, "code-error", "second_factor_invalid");
  await checkScreen(ann, "code step");
  await enterCode(ann, app.nextCode().replace(/^.../, "$& "));
  await ann.isIn("ann");
}

async function replaceCodes(ann, password, codes) {
  await goTo(ann, "#/account/security");
  await ann.at("totp-codes").click();
  await checkScreen(ann, "password and code");
  await prove(ann, "totp-codes", password, codes[0]);
  const newCodes = await recoveryCodes(ann);
  assert.ok(!newCodes.includes(codes[1]));
  await ann.at("recovery-done").click();
  return newCodes;
}

async function changePolicies(ann) {
  await openTeamSettings(ann);
  assert.equal(await ann.at("policy-password_login").isVisible(), false, "there is no provider");
  await changesSettings(ann, () => ann.at("policy-push").click());
  await changesSettings(ann, () => ann.at("policy-push_text").click());
  await ann.at("policy-require_second_factor").click();
  const settings = await changesSettings(ann, () => ann.confirm());
  assert.deepEqual([settings.push, settings.push_text, settings.require_second_factor], [true, true, true]);
}

async function enrollByForce(ben, password) {
  await ben.at("sign-form").waitFor();
  await enterPassword(ben, "ben", password);
  await ben.at("enroll-sign-out").click();
  await enterPassword(ben, "ben", password);
  await ben.at("enroll").waitFor();
  await ben.page.reload();
  await hasFocus(ben.at("enroll-start"));
  await checkScreen(ben, "forced enrollment");
  await ben.at("enroll-start").click();
  await prove(ben, "totp-setup", password);
  const app = await Authenticator.scan(ben);
  await checkScreen(ben, "QR code on a phone");
  const codes = await app.turnOn(ben);
  await ben.at("recovery-done").click();
  await ben.isIn("ben");
  await goTo(ben, "#/account/security");
  await ben.at("totp-status").getByText("Your team requires it").waitFor();
  assert.equal(await ben.at("totp-off").isVisible(), false);
  return codes;
}

async function resetPassword(ann, ben, codes) {
  await ann.at("team-people").click();
  await member(ann, "ben").waitFor();
  await checkScreen(ann, "members");
  await member(ann, "ben").getByTestId("reset-password").click();
  await ann.confirm();
  const link = await ann.at("reset-dialog").getByRole("textbox").inputValue();
  await ann.page.keyboard.press("Escape");

  await signOut(ben);
  await goTo(ben, new URL(link).hash);
  await ben.at("sign-reset").waitFor();
  await ben.at("sign-password").fill("a brand new password");
  await ben.at("sign-reset").click();
  await ben.at("code-form").getByTestId("code-kind").click();
  assert.equal(await ben.page.getByLabel("Recovery code", { exact: true }).getAttribute("inputmode"), "text");
  await enterCode(ben, codes[0]);
  await ben.isIn("ben");
  await goTo(ben, "#/account/security");
  await ben.at("recovery-status").getByText("9 codes left").waitFor();
}

async function removeAsAdmin(ann, ben) {
  // Ben has enrolled since the list was loaded.
  await ann.at("team-people").click();
  await member(ann, "ben").getByTestId("remove-totp").click();
  await ann.confirm();
  await ben.at("sign-form").waitFor();
  await member(ann, "ben").getByTestId("remove-totp").waitFor({ state: "hidden" });
  await ann.at("team-audit").click();
  const entries = [
    "removed two-factor authentication for ben",
    "made two-factor authentication required",
    "turned on push notifications",
  ];
  for (const entry of entries) await ann.at("audit").getByText(`ann ${entry}`).waitFor();
}

async function replaceAndTurnOff(ann, password, app, codes) {
  await openTeamSettings(ann);
  await changesSettings(ann, () => ann.at("policy-require_second_factor").click());
  await goTo(ann, "#/account/security");
  await ann.at("totp-setup").click();
  await prove(ann, "totp-setup", password, codes[0]);
  const newApp = await Authenticator.scan(ann);
  assert.notEqual(newApp.secret, app.secret);
  await newApp.turnOn(ann);
  await ann.at("recovery-done").click();
  await ann.at("totp-off").click();
  await prove(ann, "totp-off", password, newApp.nextCode());
  await ann.page.locator('[data-testid="totp-status"][data-on="false"]').waitFor();
}

function member(person, name) {
  return person.page.locator(`[data-testid="person"][data-user="${name}"]`);
}

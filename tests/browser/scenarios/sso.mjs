// Single sign-on against `oidc-provider`: refusals, sign-up, `chatctl login --sso`, linking, key rotation, the second
// factor, and a provider that is down.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";

import { Authenticator } from "../stage/authenticator.mjs";
import { Provider, signInAtProvider } from "../stage/provider.mjs";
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
import { eventually } from "../stage/wait.mjs";

const PEOPLE = {
  "id-ann": { preferred_username: "ann.at.work" },
  "id-ben": { preferred_username: "ben", name: "Ben Okafor", groups: ["staff"] },
  "id-cleo": { preferred_username: "cleo.at.work" },
};

export async function play(stage) {
  const { director } = stage;
  const owner = await stage.account("ann").register(director.ownerToken);
  const provider = await Provider.start(director, director.url(1), PEOPLE);
  stage.mayBeRefused(401, 403, 409, 502);
  try {
    const ann = await stage.person(1);
    await ann.at("sign-sso").getByText("Sign in with Acme ID").waitFor();
    await checkScreen(ann, "sign-in with a provider");
    await ann.signIn("ann", director.password);
    const ben = await stage.person(1, { phone: true });
    await refusals(ben);
    await setPolicies(ann);
    await signUp(ben);
    await claimImportedAccount(stage, owner);
    await approveChatctl(director, ben, () => approveAndShare(ben));
    await link(ann, director.password);
    provider.rotateKey();
    const recoveryCode = await secondFactor(ben);
    await approveChatctl(director, ben, () => approveWithCode(ben, recoveryCode));
    await providerIsDown(ann, ben, provider, director.password);
    await guestUsesPassword(stage, ann, director.password);
  } finally {
    provider.stop();
  }
}

/** Ends the session at the provider, so that it asks again. */
function forgetAtProvider(person) {
  return person.page.context().clearCookies({ name: /^_session/ });
}

/** Checks that neither the address nor the storage keeps anything of the round trip. */
async function isBackAt(person, hash) {
  assert.equal(person.page.url(), `${person.url}/${hash}`);
  assert.equal(await person.page.evaluate(() => sessionStorage.getItem("holdfast-sso")), null);
}

async function refusals(ben) {
  await ben.at("sign-sso").click();
  await ben.at("provider-cancel").click();
  await seesError(ben, "sign-sso-error", "sso_denied");
  await ben.page.goto(`${ben.url}/sso/callback?code=old&state=old`);
  await seesError(ben, "sign-sso-error", "sso_not_started");
  await isBackAt(ben, "");
  // Sign-up is off, and a name never matches an account.
  await ben.at("sign-sso").click();
  await signInAtProvider(ben, "id-ben");
  await seesError(ben, "sign-sso-error", "sso_account_unknown");
  await checkScreen(ben, "unknown identity");
}

async function setPolicies(ann) {
  await openTeamSettings(ann);
  await ann.page.getByLabel("New accounts through single sign-on").selectOption("group");
  await ann.page.locator('[name="sso_group"]').fill("staff");
  await changesSettings(ann, () => ann.at("sso-signup-save").click());
  await ann.at("policy-password_login").click();
  const settings = await changesSettings(ann, () => ann.confirm());
  assert.deepEqual([settings.sso_signup, settings.sso_group, settings.password_login], [true, "staff", false]);
  await checkScreen(ann, "team settings");
}

async function signUp(ben) {
  await goTo(ben, "#/channels");
  await ben.page.reload();
  await hasFocus(ben.at("sign-sso"));
  assert.equal(await ben.at("sign-password").isVisible(), false);
  await checkScreen(ben, "sign-in without passwords");
  await ben.at("sign-sso").click();
  await ben.isIn("ben");
  await isBackAt(ben, "#/channels");
}

/** The claim link decides the account, whatever name and groups the provider reports. */
async function claimImportedAccount(stage, owner) {
  const { id } = await owner.must("POST", "/v1/import", { digest: "ab".repeat(32) });
  await owner.must("POST", "/v1/import/steps", {
    import: id,
    first: 0,
    steps: [{ type: "account", name: "cleo" }, { type: "finish" }],
  });
  const [{ url }] = (await owner.must("POST", "/v1/admin/claim-links", {})).items;
  const cleo = await stage.person(1, { hash: new URL(url).hash });
  await cleo.at("sign-notice").getByText("Sign in with Acme ID to claim your account.").waitFor();
  await cleo.at("sign-sso").click();
  await signInAtProvider(cleo, "id-cleo");
  await cleo.isIn("cleo");
  await isBackAt(cleo, "#/");
}

/** Runs `chatctl login --sso` and enters its check code. `approve` completes the form. */
async function approveChatctl(director, ben, approve) {
  const { chatctl, home, ca } = director.settings;
  const login = spawn(chatctl, ["login", "--sso", "--endpoint", director.url(1), "--ca", ca], {
    env: { HOME: home },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  for (const stream of [login.stdout, login.stderr]) stream.on("data", (chunk) => (output += chunk));
  const closed = once(login, "close");
  try {
    const [hash] = await eventually("chatctl prints a link", () => /#\/approve\/[0-9a-f]{64}/.exec(output));
    const [code] = await eventually("chatctl prints a check code", () => /\b[0-9A-F]{4}-[0-9A-F]{4}\b/.exec(output));
    await goTo(ben, hash);
    await ben.at("approve-code").fill(code);
    await ben.at("approve-view").getByTestId("sso-confirm").waitFor();
    await checkScreen(ben, "approval");
    await approve();
    await ben.at("approve-done").waitFor();
    await isBackAt(ben, hash);
    await checkScreen(ben, "approved");
    assert.deepEqual(await closed, [0, null], output);
    assert.match(output, /\bben\b/);
  } finally {
    login.kill();
  }
}

/** The provider has a session, but must ask again. */
async function confirmApproval(ben) {
  await ben.at("approve-view").getByTestId("sso-confirm").click();
  await signInAtProvider(ben, "id-ben");
  await ben.at("approve-view").getByTestId("confirmed").waitFor();
}

/** Submits the approval, and returns the body of its request. */
async function submitApproval(ben) {
  const [request] = await Promise.all([
    ben.page.waitForRequest("**/v1/me/approvals"),
    ben.at("approve-submit").click(),
  ]);
  return request.postDataJSON();
}

async function approveAndShare(ben) {
  const code = await ben.at("approve-code").inputValue();
  await ben.at("approve-code").fill(code.replace(/^./, (digit) => (digit === "0" ? "1" : "0")));
  await ben.at("approve-submit").click();
  await seesError(ben, "approve-error", "check_code_wrong");
  await ben.at("approve-code").fill(code);
  assert.equal(await ben.at("approve-view").getByTestId("code").isVisible(), false);
  assert.equal(await ben.at("approve-share").isChecked(), false);
  await ben.at("approve-share").check();
  await confirmApproval(ben);
  assert.equal((await submitApproval(ben)).share_confirmation, true);
}

/** Ben now has a password and a second factor. */
async function approveWithCode(ben, recoveryCode) {
  const code = ben.at("approve-view").getByTestId("code");
  await code.waitFor();
  assert.equal(await ben.at("approve-share").isVisible(), false, "a password cannot be shared");
  await confirmApproval(ben);
  await ben.at("approve-share").waitFor();
  await code.fill("12345");
  await ben.at("approve-submit").click();
  await seesError(ben, "approve-error", "second_factor_invalid");
  await hasFocus(code);
  await code.fill(recoveryCode);
  assert.equal((await submitApproval(ben)).share_confirmation, false);
}

async function link(ann, password) {
  const linkAs = async (subject) => {
    await ann.at("sso-link").click();
    await ann.at("confirm-password").filter({ visible: true }).fill(password);
    await ann.at("sso-link-submit").click();
    await signInAtProvider(ann, subject);
  };
  await goTo(ann, "#/account/security");
  await linkAs("id-ben");
  await seesError(ann, "security-error", "identity_taken");
  await forgetAtProvider(ann);
  await linkAs("id-ann");
  await ann.at("sso-status").getByText("Linked to Acme ID.").waitFor();
  await checkScreen(ann, "linked");
  await signOut(ann);
  await ann.at("sign-sso").click();
  await ann.isIn("ann");
}

/** Ben's session is still confirmed by the approval. Returns one of his recovery codes. */
async function secondFactor(ben) {
  await goTo(ben, "#/account/security");
  await ben.at("password-submit").getByText("Set a password").waitFor();
  await ben.at("password-new").fill("his very first password");
  await ben.at("password-submit").click();
  await ben.at("password-submit").getByText("Change password").waitFor();
  await ben.at("totp-setup").click();
  await ben.at("totp-setup-submit").click();
  const app = await Authenticator.scan(ben);
  const [recoveryCode] = await app.turnOn(ben);
  await ben.at("recovery-done").click();
  await signOut(ben);

  await forgetAtProvider(ben);
  await ben.at("sign-sso").click();
  await signInAtProvider(ben, "id-ben");
  await enterCode(ben, "12345");
  await seesError(ben, "code-error", "second_factor_invalid");
  await enterCode(ben, app.nextCode());
  await ben.isIn("ben");
  return recoveryCode;
}

async function providerIsDown(ann, ben, provider, password) {
  await signOut(ann);
  // The provider fails after it has issued a code.
  provider.stopAtExchange = true;
  await forgetAtProvider(ann);
  await ann.at("sign-sso").click();
  await signInAtProvider(ann, "id-ann");
  await seesError(ann, "sign-sso-error", "sso_unavailable");
  await checkScreen(ann, "provider down");

  await ann.at("sign-with-password").click();
  await hasFocus(ann.at("sign-name"));
  await enterPassword(ann, "ben", "his very first password");
  await seesError(ann, "sign-error", "password_login_disabled");
  await enterPassword(ann, "ann", password);
  await ann.isIn("ann");
  await goTo(ann, "#/account/security");
  await ann.at("sso-unlink").click();
  await ann.at("sso-unlink-dialog").getByTestId("confirm-password").fill(password);
  await checkScreen(ann, "unlinking");
  await ann.at("sso-unlink-submit").click();
  await ann.at("sso-link").waitFor();
  await ben.page.reload();
  await ben.isIn("ben");
}

/** Passwords are off and the provider is down, which does not concern a guest. */
async function guestUsesPassword(stage, ann, password) {
  const owner = await stage.account("ann").login();
  await owner.must("PATCH", "/v1/admin/settings", { registration: "invite", sso_signup: false });
  await owner.must("POST", "/v1/channels", { name: "customers" });
  const { token } = await owner.must("POST", "/v1/admin/invites", { guest: true, channels: ["customers"] });
  const gus = await stage.person(1, { hash: `#invite=${token}` });
  await gus.at("sign-guest").waitFor();
  await checkScreen(gus, "guest without single sign-on");
  await gus.at("sign-name").fill("gus");
  await gus.at("sign-password").fill(password);
  await gus.at("sign-up").click();
  await gus.isIn("gus");
  await owner.must("PATCH", "/v1/admin/users/gus", { role: "member" });
  await goTo(ann, "#/team");
  await ann.at("team-people").click();
  await ann.page.locator('[data-user="gus"]').getByText("Cannot sign in").waitFor();
  await checkScreen(ann, "locked out");
}

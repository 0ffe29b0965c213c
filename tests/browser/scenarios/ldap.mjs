// From the first sign-in to offboarding, with Samba and the manual's recipe. The leader dies in the middle.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { connectAssistant } from "../../external/mcp/connect.mjs";
import { Authenticator } from "../stage/authenticator.mjs";
import { inspect } from "../stage/screen.mjs";
import { enterCode, enterPassword, goTo, hasFocus, seesError, signOut } from "../stage/sign_in.mjs";

export async function play(stage) {
  const { director } = stage;
  const { password, ldapmodify } = director.settings;
  const owner = await stage.account("olga").register(director.ownerToken);
  stage.mayBeRefused(401, 403);
  const leader = await owner.leader();
  const { id: node } = director.nodes.find(({ id }) => id !== leader);
  const ann = await linkAccount(stage, owner, node, password);
  await owner.must("PATCH", "/v1/admin/settings", { sso_signup: true, sso_group: "ldap", password_login: false });

  const bob = await stage.person(node);
  await hasFocus(bob.at("ldap-name"));
  await inspect(bob, "ldap-sign-in");
  await enterCredentials(bob, "bob", "not the password");
  await seesError(bob, "ldap-error", "bad_credentials");
  await inspect(bob, "ldap-refused");
  await enterCredentials(bob, "bob", password);
  await bob.isIn("bob");
  const authenticator = await setUpSecondFactor(bob, password);
  await signOut(bob);
  await enterCredentials(bob, "bob", password);
  await bob.at("code-form").waitFor();

  stage.nodesMayDie();
  await director.kill(leader);
  await enterCode(bob, authenticator.nextCode());
  await bob.isIn("bob");

  const { client, call } = await connectAssistant(...(await createAssistantToken(bob)));
  const { message } = await call("post_message", { conversation: "@anna", text: "The minutes are ready" });
  assert.deepEqual((await call("search_messages", { query: "minutes" })).messages, [message]);

  const input =
    "dn: cn=bob,cn=Users,dc=example,dc=org\nchangetype: modify\nreplace: userAccountControl\nuserAccountControl: 514\n";
  execFileSync("ldapmodify", ldapmodify, { input, env: { ...process.env, LDAPTLS_REQCERT: "never" } });
  await bob.at("sign-notice").getByText("Your session has ended.").waitFor();
  await assert.rejects(call("search_messages", { query: "minutes" }), { code: 401 });
  await client.close();
  await enterCredentials(bob, "bob", password);
  await seesError(bob, "ldap-error", "bad_credentials");
  await ann.isConnected();
}

async function enterCredentials(person, name, password, within = person.at("ldap-form")) {
  await within.getByTestId("ldap-name").fill(name);
  await within.getByTestId("ldap-password").fill(password);
  await within.getByTestId("ldap-password").press("Enter");
}

/** Ann links her account in the settings. She cannot unlink it, and links it again with a password-reset link. */
async function linkAccount(stage, owner, node, password) {
  const local = stage.director.password;
  await stage.account("anna").register();
  const ann = await stage.person(node);
  await ann.at("ldap-form").waitFor();
  await ann.at("sign-with-password").click();
  await inspect(ann, "ldap-local-password");
  await enterPassword(ann, "anna", local);
  await ann.isIn("anna");
  await goTo(ann, "#/account/security");
  await ann.at("sso-link").click();
  const dialog = ann.at("sso-link-dialog");
  await dialog.getByTestId("confirm-password").fill(local);
  await inspect(ann, "ldap-link");
  await enterCredentials(ann, "ann", password, dialog);
  await ann.at("sso-link").waitFor({ state: "hidden" });
  await ann.at("sso-unlink").waitFor({ state: "hidden" });
  await signOut(ann);

  const { token } = await owner.must("POST", "/v1/admin/users/anna/reset");
  await goTo(ann, `#reset=${token}`);
  await ann.at("sign-notice").getByText("Company account").waitFor();
  await inspect(ann, "ldap-reset-link");
  await enterCredentials(ann, "ann", password);
  await ann.isIn("anna");
  return ann;
}

/** The account has no local password, so the directory confirms the session. */
async function setUpSecondFactor(person, password) {
  await goTo(person, "#/account/security");
  await person.at("totp-setup").click();
  await person.at("totp-setup-dialog").getByTestId("sso-confirm").click();
  await inspect(person, "ldap-confirm");
  await enterCredentials(person, "bob", password, person.at("ldap-confirm-dialog"));
  await person.at("totp-setup-dialog").getByTestId("confirmed").waitFor();
  await person.at("totp-setup-submit").click();
  const authenticator = await Authenticator.scan(person);
  await authenticator.turnOn(person);
  await person.at("recovery-done").click();
  await person.at("recovery-status").getByText("10 codes left").waitFor();
  return authenticator;
}

/** Returns the URL and a token that can post. */
async function createAssistantToken(person) {
  await goTo(person, "#/account/advanced");
  await person.at("assistant-connect").click();
  await person.at("form-dialog").locator('[name="scope"]').selectOption("write");
  await person.at("form-submit").click();
  const shown = [await person.at("secret").first().inputValue(), await person.at("secret").nth(1).inputValue()];
  await person.at("secret-done").click();
  return shown;
}

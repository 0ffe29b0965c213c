// E-mail for an existing account: confirming an address, a notification, unsubscribing, a password reset, and the team's
// settings. Then the account becomes a guest and a member again while its page is open.

import assert from "node:assert/strict";

import { Mailbox } from "../stage/mailbox.mjs";
import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { changesSettings, openTeamSettings, seesError } from "../stage/sign_in.mjs";
import { eventually } from "../stage/wait.mjs";

const ADDRESS = "ben@example.org";
const NEW_PASSWORD = "a password from the mail";

export async function play(stage) {
  const { director } = stage;
  const mailbox = new Mailbox(director);
  const owner = await stage.account("ann").register(director.ownerToken);
  for (const name of ["project", "salaries"]) await owner.must("POST", "/v1/channels", { name });
  await owner.send("#salaries", "a confidential figure");
  await stage.account("hidden").register();
  const [ann, ben] = await Promise.all([stage.person(1), stage.person(1, { locale: "de-DE" })]);
  await ann.signIn("ann", director.password);
  await ben.signUp("ben", director.password);
  await owner.must("POST", "/v1/channels/project/invites", { user: "ben" });
  await owner.must("PATCH", "/v1/admin/settings", { registration: "invite" });
  const api = await stage.account("ben").login();

  await storesPreferences(ben, api);
  await configures(stage, ann, mailbox);
  const phone = await confirms(stage, ben, mailbox);
  await owner.send("#project", "@ben the **report** is ready");
  await unsubscribes(stage, api, mailbox);
  await changesRole(stage, ann, ben, owner);
  // The reset ends their sessions.
  for (const { page } of [ben, phone]) await page.goto("about:blank");
  await removesAddress(await resetsPassword(stage, mailbox));
  await mailsClaimLink(stage, ann, owner, mailbox);
  await adminMailsReset(stage, ann, owner, mailbox);
}

/** A newcomer enters the address of her invite, and only then can an admin have a reset link mailed to her. */
async function adminMailsReset(stage, ann, owner, mailbox) {
  const [address, { password }] = ["eva@example.org", stage.director];
  await ann.page.goto("about:blank");
  await owner.must("POST", "/v1/admin/invites/email", { to: address });
  const { node, hash } = await mailbox.link(address, "#invite=");
  const eva = await stage.person(node, { hash });
  await eva.signUp("eva", password);
  await eva.at("address-accept").waitFor();
  await inspect(eva, "email-offer");
  // A phone hides the sidebar in every view but Home.
  await eva.page.setViewportSize({ width: 390, height: 780 });
  await navigate(eva, "#/activity");
  await eva.at("sidebar").waitFor({ state: "hidden" });
  await eva.at("address-accept").click();
  await eva.at("email-address").filter({ visible: true }).fill(address);
  await eva.at("confirm-password").filter({ visible: true }).fill(password);
  await eva.at("email-set-submit").click();
  await eva.at("address-offer").waitFor({ state: "hidden" });

  await owner.must("PATCH", "/v1/admin/users/hidden", { role: "admin" });
  const admin = await stage.person(1);
  await admin.signIn("hidden", password);
  await admin.at("open-team").click();
  await admin.page.locator('[data-testid="person"][data-user="eva"]').getByTestId("reset-password").click();
  await admin.confirm();
  assert.match((await mailbox.link(address, "#reset=")).text, /^@hidden has requested/);
}

async function storesPreferences(ben, api) {
  await eventually("language and time zone are stored", async () => {
    const { items } = await api.must("GET", "/v1/me/preferences");
    return items.language === "de" && items["utc-offset"] === "0";
  });
  const writes = [];
  ben.page.on("request", (request) => request.url().includes("/v1/me/preferences/") && writes.push(request.url()));
  await ben.page.reload();
  await ben.openSettings("notifications");
  await ben.at("email-notifications").waitFor();
  assert.ok(await ben.at("email-notifications").isDisabled(), "there is no address yet");
  assert.deepEqual(writes, [], "equal preferences are not written again");
}

async function configures(stage, ann, mailbox) {
  await openTeamSettings(ann);
  assert.equal((await changesSettings(ann, () => ann.at("policy-email_text").check())).email_text, true);
  await ann.at("email-address").fill("ann@example.org");
  await ann.at("relay-test").click();
  await ann.at("relay-done").getByText("has accepted").waitFor();
  await mailbox.receive("ann@example.org", "");
  stage.mayBeRefused(502);
  await ann.at("email-address").fill(stage.director.settings.refusedAddress);
  await ann.at("relay-test").click();
  await seesError(ann, "relay-error", "email_failed");
  await ann.at("relay-error").scrollIntoViewIfNeeded();
  await inspect(ann, "email-team-settings");
}

/** The link is opened on another device, which has to sign in first. */
async function confirms(stage, ben, mailbox) {
  const { password } = stage.director;
  await ben.at("tab-profile").click();
  await ben.at("email-set").click();
  await ben.at("email-address").filter({ visible: true }).fill(ADDRESS);
  await ben.at("confirm-password").filter({ visible: true }).fill(password);
  await inspect(ben, "email-set");
  await ben.at("email-set-submit").click();
  await ben.at("email-pending").getByText(ADDRESS).waitFor();
  await ben.at("email-pending").scrollIntoViewIfNeeded();
  await inspect(ben, "email-pending");

  const { node, hash, text } = await mailbox.link(ADDRESS, "#confirm-email=");
  assert.match(text, /bestätig/i, "the mail is in his language");
  const phone = await stage.person(node, { hash, phone: true, locale: "de-DE" });
  await phone.at("sign-notice").getByText("E-Mail-Adresse zu bestätigen").waitFor();
  await phone.signIn("ben", password);
  await phone.at("form-dialog").waitFor();
  await inspect(phone, "email-confirm");
  await phone.at("form-submit").click();
  await phone.at("info-done").click();
  await phone.page.waitForURL(/#\/$/);

  await ben.page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  await ben.at("email-current").getByText(ADDRESS).waitFor();
  await ben.at("tab-notifications").click();
  await eventually("notifications are on", () => ben.at("email-notifications").isChecked());
  await ben.at("email-notifications").scrollIntoViewIfNeeded();
  await inspect(ben, "email-notifications");
  return phone;
}

async function unsubscribes(stage, api, mailbox) {
  const { node, hash, text } = await mailbox.link(ADDRESS, "#unsubscribe=");
  assert.match(text, /report/, "the team allows message text");
  const isOn = async () => (await api.must("GET", "/v1/me/email")).notifications === true;
  const visitor = await stage.person(node, { hash });
  await visitor.at("form-dialog").waitFor();
  await inspect(visitor, "email-unsubscribe");
  assert.ok(await isOn(), "opening the link changes nothing");
  await visitor.at("form-submit").click();
  await visitor.at("info-dialog").getByText("notifications are off").waitFor();
  assert.ok(!(await isOn()));
  await visitor.page.close();
}

async function changesRole(stage, ann, ben, owner) {
  const hasText = (text) => ben.page.evaluate((wanted) => document.body.textContent.includes(wanted), text);
  await navigate(ben, "#/c/salaries");
  await ben.sees("a confidential figure");
  await ben.open("#project");
  await ben.at("composer").fill("a draft");
  // To a guest, #salaries does not exist.
  stage.mayBeRefused(404);
  await ann.at("team-people").click();
  await ann.page.locator('[data-testid="person"][data-user="ben"]').getByTestId("role").selectOption("guest");
  await ann.confirm();
  await ben.page.getByText("Du bist jetzt Gast.").waitFor();
  await boxHolds(ben, "a draft");
  assert.ok(await ben.at("create-channel").isHidden());
  await ann.open("#project");
  const note = ann.at("conversation-pane").getByTestId("has-guests");
  await note.waitFor();
  await navigate(ben, "#/c/salaries");
  await ben.page.locator(".closed p").getByText(/nicht/).waitFor();
  assert.ok(!(await hasText("confidential")), "cached messages are gone");
  await ben.open("#project");

  // He is promoted while he is offline with an unsent message.
  stage.nodesMayDie();
  await ben.page.context().setOffline(true);
  await ben.say("written offline");
  await owner.must("PATCH", "/v1/admin/users/ben", { role: "member" });
  await note.waitFor({ state: "hidden" });
  const copies = async () => (await owner.history("#project")).filter(({ text }) => text === "written offline").length;
  assert.equal(await copies(), 0);
  await ben.page.context().setOffline(false);
  await ben.at("create-channel").waitFor();
  await ben.seesSent("written offline");
  assert.equal(await copies(), 1);
  await navigate(ben, "#/c/salaries");
  await ben.sees("a confidential figure");
}

async function resetsPassword(stage, mailbox) {
  const ben = await stage.person(1);
  await ben.at("sign-forgotten").waitFor();
  await inspect(ben, "email-sign-in");
  await ben.at("sign-forgotten").click();
  await ben.at("form-dialog").getByTestId("email-address").fill(ADDRESS);
  await inspect(ben, "email-reset");
  await ben.at("form-submit").click();
  await ben.at("info-done").click();
  await navigate(ben, (await mailbox.link(ADDRESS, "#reset=")).hash);
  await ben.at("sign-reset").waitFor();
  await ben.at("sign-password").fill(NEW_PASSWORD);
  await ben.at("sign-reset").click();
  await ben.isIn("ben");
  return ben;
}

async function removesAddress(ben) {
  await ben.openSettings("notifications");
  const isPatch = (response) => response.request().method() === "PATCH" && response.url().endsWith("/v1/me/email");
  const [response] = await Promise.all([ben.page.waitForResponse(isPatch), ben.at("email-notifications").check()]);
  assert.equal(response.status(), 204);
  await ben.at("tab-profile").click();
  await ben.at("email-remove").click();
  await ben.at("confirm-password").filter({ visible: true }).fill(NEW_PASSWORD);
  await ben.at("email-remove-submit").click();
  await ben.at("email-current").getByText("Keine bestätigte Adresse").waitFor();
}

async function mailsClaimLink(stage, ann, owner, mailbox) {
  const { id } = await owner.must("POST", "/v1/import", { digest: "ab".repeat(32) });
  await owner.must("POST", "/v1/import/steps", {
    import: id,
    first: 0,
    steps: [{ type: "account", name: "olga" }, { type: "finish" }],
  });
  await ann.at("open-team").click();
  await ann.page.locator('[data-testid="person"][data-user="olga"]').getByTestId("claim-link").click();
  await ann.at("confirm-other").click();
  await ann.at("form-dialog").getByTestId("email-address").fill("olga@example.org");
  await ann.at("form-submit").click();
  const { node, hash } = await mailbox.link("olga@example.org", "#/claim/");
  const olga = await stage.person(node, { hash });
  await olga.at("sign-password").fill(NEW_PASSWORD);
  await olga.at("sign-claim").click();
  await olga.isIn("olga");
}

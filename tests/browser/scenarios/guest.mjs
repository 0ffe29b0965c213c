// A guest from invitation to end date. An admin invites her by mail, she joins from the link, is mentioned while away,
// gets a mail, and loses access. The leader is killed after the mention, and the next one before the end date.

import assert from "node:assert/strict";

import { Mailbox } from "../stage/mailbox.mjs";
import { inspect, navigate } from "../stage/screen.mjs";
import { enterPassword, seesError } from "../stage/sign_in.mjs";
import { eventually } from "../stage/wait.mjs";

const ADDRESS = "gina@customer.example";
const DAY_MS = 86_400_000;
/** A request that takes longer than this is refused, and repeated with a later end. */
const END_IN_MS = 4_000;

export async function play(stage) {
  const { director } = stage;
  const mailbox = new Mailbox(director);
  const owner = await createTeam(stage);
  const admin = await stage.person(1);
  await admin.signIn("adam", director.password);
  await invite(stage, admin, owner);

  const invitation = await mailbox.link(ADDRESS, "#invite=");
  const gina = await join(stage, invitation);
  await memberSeesGuest(admin, gina);
  await seesOnlyHerPart(gina);
  await peopleFollowMembership(gina, owner);
  stage.check();

  await gina.page.goto("about:blank");
  await owner.send("#project", "@gina the contract is ready");
  stage.nodesMayDie();
  const leader = await owner.leader();
  await director.kill(leader);
  const notification = await mailbox.link(ADDRESS, "#/m/");
  assert.doesNotMatch(notification.subject + notification.text, /contract/, "mails have no message text by default");
  await director.start(leader);

  await losesAccess(stage, gina, owner, notification.hash);
  await adminExtendsAccess(stage, admin, gina, owner);
  await hasNoChannelLeft(stage, owner, gina);
}

async function hasNoChannelLeft(stage, owner, gina) {
  stage.mayBeRefused(404);
  await gina.open("#project");
  await gina.page.goto("about:blank");
  for (const name of ["project", "general"]) await owner.must("DELETE", `/v1/channels/${name}/members/gina`);
  await gina.page.goto(gina.url);
  await gina.page.getByText("A member must add you to one.").filter({ visible: true }).waitFor();
  await inspect(gina, "guest-no-channels");
}

async function createTeam(stage) {
  const owner = await stage.account("ann").register(stage.director.ownerToken);
  for (const name of ["general", "project", "salaries"]) await owner.must("POST", "/v1/channels", { name });
  await owner.must("PATCH", "/v1/channels/general", { newcomers: true });
  for (const name of ["adam", "hidden"]) await stage.account(name).register();
  await owner.must("PATCH", "/v1/admin/users/adam", { role: "admin" });
  await owner.must("POST", "/v1/channels/project/invites", { user: "adam" });
  await owner.send("#project", "welcome to the project");
  return owner;
}

async function invite(stage, admin, owner) {
  await admin.at("open-team").click();
  await admin.at("open-invite").click();
  const dialog = admin.at("invite-dialog");
  const general = dialog.getByLabel("#general");
  await eventually("members join the default channel", () => general.isChecked());
  await admin.at("tab-email").click();
  await admin.at("invite-role").selectOption("guest");
  assert.deepEqual(
    [await general.isChecked(), await general.isEnabled()],
    [false, true],
    "guests get no default channel",
  );
  await dialog.getByLabel("#project").check();
  await admin.at("guest-end").fill(new Date(Date.now() + 30 * DAY_MS).toISOString().slice(0, 10));
  const rows = `${ADDRESS}\tmanager@customer.example\tGuest\nnobody@\t\t\nformer@customer.example\t\tDeactivated`;
  await admin.at("invite-to").fill(`Customer\tManager\tStatus\n${rows}`);
  stage.mayBeRefused(400);
  await admin.at("invite-make").click();
  await admin.at("invite-error").getByText("Columns 1 and 2 both have addresses").waitFor();
  await admin.at("invite-to").fill(`Email\tManager\tStatus\n${rows}`);
  stage.mayBeRefused(409);
  await admin.at("invite-make").click();
  await seesError(admin, "invite-error", "registration_open");
  await inspect(admin, "guest-invite-refused");

  await owner.must("PATCH", "/v1/admin/settings", { registration: "invite" });
  await admin.at("invite-make").click();
  await seesError(admin, "invite-result", "email_invalid");
  await admin.at("invite-result").filter({ hasText: ADDRESS }).getByText("Invited").waitFor();
  assert.equal(await admin.at("invite-to").inputValue(), "nobody@", "only the failed address is left");
  assert.equal(await admin.at("invite-result").count(), 2, "the manager and the deactivated person are left out");
  assert.match(await admin.at("invite-skipped").innerText(), /former@customer\.example\s+Skipped: deactivated/);
  const row = dialog.locator('[data-testid="invitation"][data-delivery="sent"]');
  await row.getByTestId("guest-tag").waitFor();
  assert.match(await row.innerText(), /gina@customer\.example[^]*Guest access until/);
  await row.scrollIntoViewIfNeeded();
  await inspect(admin, "guest-invite-sent");
  const viewport = admin.page.viewportSize();
  await admin.page.setViewportSize({ width: 390, height: 780 });
  assert.ok((await row.locator(".card-text").boundingBox()).width > 200, "an address fits on a phone");
  await admin.page.setViewportSize(viewport);
  await admin.page.keyboard.press("Escape");
  await admin.open("#project");
  await admin.sees("welcome to the project");
  assert.ok(await admin.at("conversation-pane").getByTestId("has-guests").isHidden());
}

async function join(stage, { node, hash }) {
  const gina = await stage.person(node, { hash });
  await gina
    .at("sign-guest")
    .getByText(/as a guest.*Your access ends on/)
    .waitFor();
  await inspect(gina, "guest-sign-up");
  await gina.signUp("gina", stage.director.password);
  await gina.isAt("#project");
  await gina.sees("welcome to the project");
  await gina.at("guest-until").waitFor();
  await gina.say("thanks for having me");
  await gina.seesSent("thanks for having me");
  await inspect(gina, "guest-channel");
  await gina.at("address-accept").click();
  await gina.at("email-address").filter({ visible: true }).fill(ADDRESS);
  await gina.at("confirm-password").filter({ visible: true }).fill(stage.director.password);
  await gina.at("email-set-submit").click();
  await gina.at("address-offer").waitFor({ state: "hidden" });
  return gina;
}

async function memberSeesGuest(admin, gina) {
  await admin.at("conversation-pane").getByTestId("has-guests").waitFor();
  await admin.message("thanks for having me").getByTestId("guest-tag").waitFor();
  // An unread message to her would cause a mail, and use up the hour.
  await gina.find("@adam");
  await gina.say("hello");
  await admin.row("@gina").getByTestId("guest-tag").waitFor();
  await gina.open("#project");
  await inspect(admin, "guest-seen-by-member");
}

/** The stage fails the scenario if one of these views makes a request that gets 403. */
async function seesOnlyHerPart(gina) {
  const lacks = async (...testids) => {
    for (const testid of testids) assert.equal(await gina.at(testid).filter({ visible: true }).count(), 0, testid);
  };
  await lacks("create-channel", "open-channels", "open-cluster", "open-team");
  await gina.at("members").click();
  await gina.at("member").filter({ hasText: "gina" }).getByText("guest", { exact: true }).waitFor();
  await lacks("invite-name", "tab-settings");
  await gina.page.keyboard.press("Escape");
  await gina.at("composer").fill("/");
  await gina.at("hint").first().waitFor();
  assert.deepEqual(await gina.at("hint").locator("bdi").allTextContents(), [
    "/dm",
    "/status",
    "/remind",
    "/poll",
    "/leave",
  ]);
  await gina.at("composer").fill("");
  await gina.act("welcome to the project", "react");
  await gina.at("picker").waitFor();
  await lacks("emoji-add");
  await gina.page.keyboard.press("Escape");
  await gina.at("open-finder").click();
  await gina.at("finder-input").fill("welcome");
  await gina.at("finder-all").waitFor();
  await lacks("finder-several");
  await gina.page.keyboard.press("Escape");
  for (const view of ["unreads", "threads", "activity", "scheduled"]) await gina.at(`open-${view}`).click();
  for (const section of ["profile", "notifications", "security", "advanced"]) await gina.openSettings(section);
  await gina.at("account-delete").waitFor();
  await lacks("tokens");
  await gina.at("tab-profile").click();
  await gina.at("email-current").getByText(ADDRESS).waitFor();
  for (const view of ["cluster", "channels", "team"]) {
    await navigate(gina, `#/${view}`);
    await gina.page.waitForURL(/#\/$/);
  }
  await gina.at("start-person").filter({ visible: true }).waitFor();
  await lacks("start-channel", "start-browse");
}

async function peopleFollowMembership(gina, owner) {
  await gina.open("#project");
  const suggests = (...names) =>
    eventually(`@ suggests ${names}`, async () => {
      await gina.at("composer").fill("");
      await gina.at("composer").fill("@");
      return String((await gina.at("hint").locator("bdi").allTextContents()).sort()) === String(names);
    });
  await suggests("adam", "ann");
  await owner.must("POST", "/v1/channels/project/invites", { user: "hidden" });
  await suggests("adam", "ann", "hidden");
  await owner.must("DELETE", "/v1/channels/project/members/hidden");
  await suggests("adam", "ann");
  await owner.must("POST", "/v1/channels/general/invites", { user: "gina" });
  await gina.row("#general").waitFor();
  await suggests("adam", "ann", "hidden");
  await gina.at("composer").fill("");
  await gina.at("open-saved").click();
  await gina.page.keyboard.press("Escape");
}

async function losesAccess(stage, gina, owner, hash) {
  const { director } = stage;
  const leader = await owner.leader();
  gina.url = director.url(director.nodes.find(({ id }) => id !== leader).id);
  await gina.page.goto(`${gina.url}/${hash}`);
  await gina.isIn("gina");
  await gina.seesSent("the contract is ready");
  stage.mayBeRefused(401, 422);
  await eventually(
    "the end is set",
    async () =>
      (await owner.call("PATCH", "/v1/admin/users/gina", { until: new Date(Date.now() + END_IN_MS).toISOString() }))
        .status === 200,
  );
  await director.kill(leader);
  // A page that was reconnecting may not have received the new end.
  await gina
    .at("sign-notice")
    .getByText(/Your (guest access|session) has ended/)
    .waitFor();
  assert.equal(await gina.at("message").count(), 0, "no message is left in the document");
  await inspect(gina, "guest-ended");
  await eventually(
    "the new leader suspends her",
    async () => (await owner.must("GET", "/v1/users?match=gina")).items[0].suspended,
  );
  stage.mayBeRefused(403);
  await enterPassword(gina, "gina", director.password);
  await seesError(gina, "sign-error", "account_suspended");
}

async function adminExtendsAccess(stage, admin, gina, owner) {
  await admin.at("open-team").click();
  const row = admin.page.locator('[data-testid="person"][data-user="gina"]');
  await row.getByText("Guest access ended").waitFor();
  await row.getByTestId("show-email").click();
  await row.getByText(ADDRESS).waitFor();
  await row.getByTestId("suspend").getByText("Unsuspend").click();
  await admin.at("guest-end").fill(new Date(Date.now() + 7 * DAY_MS).toISOString().slice(0, 10));
  await inspect(admin, "guest-end-date");
  await admin.at("form-submit").click();
  await row.getByText("Guest access until").waitFor();
  await inspect(admin, "guest-team");
  await row.getByTestId("set-guest-end").click();
  const day = new Date(Date.now() + 20 * DAY_MS).toISOString().slice(0, 10);
  const until = await admin.page.evaluate((it) => new Date(`${it}T12:00`).toISOString(), day);
  await owner.must("PATCH", "/v1/admin/users/gina", { until });
  await eventually(
    "the open form shows the owner's change",
    async () => (await admin.at("guest-end").inputValue()) === day,
  );
  await admin.at("guest-end").fill("");
  await admin.at("form-submit").click();
  await row.getByText("Guest access until").waitFor({ state: "detached" });
  await admin.at("team-audit").click();
  for (const text of [
    "The guest access of gina ended",
    "adam set the guest access of gina to end on",
    "adam removed the end date of gina",
  ])
    await admin.at("audit").getByText(text).waitFor();
  await gina.signIn("gina", stage.director.password);
}

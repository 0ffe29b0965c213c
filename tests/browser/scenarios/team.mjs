// A team is founded in the browser, on nodes of which the leader dies half-way: people come by a link, get
// roles, are suspended and let in again; a channel is renamed, rid of a secret and archived.

import assert from "node:assert/strict";

import { inspect } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

export async function play(stage) {
  const { director } = stage;
  const ann = await stage.person(1);
  await ann.signUp("ann", director.password, director.ownerToken);
  await ann.page.locator(".welcome").getByTestId("start-setup").click();
  await ann.at("setup-name").fill("Acme");
  await ann.at("setup-invite").check();
  await ann.at("setup-general").uncheck();
  await ann.at("setup-finish").click();
  await ann.at("next-steps-done").click();
  await ann.page.locator(".welcome").getByTestId("start-setup").waitFor({ state: "hidden" });
  await ann.createChannel("welcome");
  const link = await invites(ann);
  await isInAlready(ann, link);
  const ben = await comes(stage, link, "ben", 2);
  await introduces(ben, ann);

  const leader = await (await stage.account("ann").login()).leader();
  stage.nodesMayDie();
  await director.kill(leader);
  for (const person of [ann, ben]) await person.isServedByAnother(leader);

  const cleo = await comes(stage, link, "cleo", [1, 2, 3].find((node) => node !== leader));
  await talksToSeveral(stage, ann, ben, cleo);
  await isAdmin(ann, ben);
  await suspends(stage, ben, cleo);
  await director.start(leader);
  await looksAfter(ann, ben, cleo);
  await forgets(stage, ann, ben, cleo);
  await revokes(stage, ann, link);
}

/** For two people, who are in a channel from the start. */
async function invites(ann) {
  await ann.at("open-team").click();
  await ann.at("open-invite").click();
  await ann.at("invite-uses").fill("3");
  await ann.at("invite-dialog").getByLabel("#welcome").check();
  await ann.at("invite-make").click();
  const link = await eventually("there is a link", () => ann.at("link").inputValue());
  assert.match(link, /#invite=/);
  await ann.at("invitation").getByText("0 of 3").waitFor();
  await isFit(ann, "inviting");
  await ann.page.keyboard.press("Escape");
  return new URL(link).hash;
}

/** By a link: a name and a password are enough. */
async function comes(stage, hash, name, node) {
  const someone = await stage.person(node, { hash });
  await someone.at("sign-notice").getByText("ann has invited you to Acme").waitFor();
  assert.ok(!(await someone.at("sign-invite").isVisible()), "the link has the token");
  await someone.at("sign-name").fill(name);
  await someone.at("sign-password").fill(stage.director.password);
  await someone.at("sign-up").click();
  await someone.isIn(name);
  assert.ok(!someone.page.url().includes("invite="), "the link is used, and gone from the address");
  await someone.open("#welcome");
  return someone;
}

/** A user who opens an invitation while signed in is asked first. */
async function isInAlready(ann, hash) {
  await ann.page.evaluate((link) => (location.hash = link), hash);
  await ann.at("confirm-dialog").getByText("You are signed in as ann").waitFor();
  await ann.page.keyboard.press("Escape");
  assert.ok(!ann.page.url().includes("invite="));
}

/** Others see how one is called, and what one is up to. */
async function introduces(ben, ann) {
  await ben.say("hello, I am new");
  await ben.at("me").click();
  await ben.at("display-name").fill("Ben Okafor");
  await ben.at("status-text").fill("back on Monday");
  await ben.at("profile-save").click();
  await ben.at("profile-done").getByText("Saved").waitFor();
  await ann.open("#welcome");
  await ann.at("message-author").getByText("Ben Okafor").waitFor();
  await ann.at("members").click();
  await ann.page.locator('[data-testid="member"][data-user="ben"]').getByText("back on Monday").waitFor();
  await ann.page.keyboard.press("Escape");
}

/** A group is called by its people; whoever likes it keeps it on top, or quiet, on every screen. */
async function talksToSeveral(stage, ann, ben, cleo) {
  await ann.at("open-finder").click();
  await ann.at("finder-several").click();
  for (const name of ["ben", "cleo"]) {
    await ann.at("finder-input").fill(name);
    await ann.page.locator(`[data-testid="finder-item"][data-target="@${name}"]`).click();
  }
  await isFit(ann, "finding people");
  await ann.at("finder-write").click();
  await ann.at("conversation-title").getByText("Ben Okafor, cleo").waitFor();
  await ann.say("just the three of us");
  await ben.at("sidebar").getByText("ann, cleo").click();
  await ben.sees("just the three of us");
  await ben.at("favourite").click();
  const account = await stage.account("ben").login();
  await eventually("the cluster keeps it, for other screens", async () => {
    return Object.keys((await account.must("GET", "/v1/me/preferences")).items).some((key) => key.startsWith("favourite:"));
  });
  // What was unread keeps its place while it is open.
  await ben.open("#welcome");
  await ben.at("sidebar").locator("section", { hasText: "Favorites" }).getByText("ann, cleo").click();
  await ben.at("favourite").click();
  await cleo.at("sidebar").getByText("ann, Ben Okafor").click();
  await cleo.at("notify").click();
  await cleo.at("notify-none").click();
  await cleo.open("#welcome");
  await ann.say("psst");
  await cleo.page.locator(".quiet[data-unread='1']").waitFor();
  assert.ok(!/^[(\u2022]/.test(await cleo.page.title()), "what is quiet calls nobody");
}

/** For everyone, as the other views are. */
async function isFit(seat, view) {
  assert.deepEqual(await violations(seat, view), []);
}

const person = (seat, name) => seat.page.locator(`[data-testid="person"][data-user="${name}"]`);

async function isAdmin(ann, ben) {
  assert.ok(!(await ben.at("open-team").isVisible()), "members look after nobody");
  await ann.at("open-team").click();
  await person(ann, "ben").getByTestId("role").selectOption("admin");
  await ann.confirm();
  await ben.at("open-team").waitFor();
}

/** A suspended user is out at once, and can sign in again when that is over. */
async function suspends(stage, ben, cleo) {
  stage.mayBeRefused(401, 403);
  await ben.at("open-team").click();
  assert.ok(!(await person(ben, "ann").getByTestId("suspend").isVisible()), "an admin does nothing to an owner");
  await person(ben, "cleo").getByTestId("suspend").click();
  await ben.confirm();
  await cleo.at("sign-form").waitFor();
  await cleo.at("sign-name").fill("cleo");
  await cleo.at("sign-password").fill(stage.director.password);
  await cleo.at("sign-in").click();
  await cleo.at("sign-error").getByText("suspended").waitFor();
  await person(ben, "cleo").getByText("Unsuspend").click();
  await eventually("she is let in", async () => (await person(ben, "cleo").getAttribute("data-suspended")) === "false");
  await cleo.at("sign-in").click();
  await cleo.isIn("cleo");
}

/** A channel is renamed, a password in it is gone for everyone, and in the end it is archived. */
async function looksAfter(ann, ben, cleo) {
  await cleo.open("#welcome");
  await cleo.say("the password is swordfish");
  await ben.open("#welcome");
  await ann.open("#welcome");
  await ann.act("the password is swordfish", "delete");
  await ann.confirm();
  for (const someone of [ann, ben, cleo]) await someone.message("the password is swordfish").waitFor({ state: "detached" });

  await ann.at("members").click();
  await isFit(ann, "a channel that one runs");
  await ann.at("tab-settings").click();
  await isFit(ann, "its settings");
  await ann.at("channel-rename").fill("lobby");
  await ann.at("channel-retopic").fill("Come in");
  await ann.at("channel-save").click();
  await ann.at("channel-done").getByText("Saved.").waitFor();
  await ann.at("channel-retention").selectOption("2592000");
  await ann.confirm();
  await eventually("the change waits for the undo period", () => ann.at("channel-retention").inputValue().then((time) => time === "forever"));
  await ann.page.keyboard.press("Escape");
  for (const someone of [ann, ben, cleo]) {
    await someone.isAt("#lobby");
    await someone.sees("hello, I am new");
  }
  await ann.at("members").click();
  const member = (name) => ann.page.locator(`[data-testid="member"][data-user="${name}"]`);
  await member("ben").getByTestId("member-runs").click();
  await eventually("ben runs it too", async () => (await member("ben").getByTestId("member-runs").getAttribute("aria-pressed")) === "true");
  await isFit(ann, "a channel that two run");
  await member("cleo").getByTestId("member-remove").click();
  await ann.confirm();
  await cleo.row("#lobby").waitFor({ state: "detached" });
  await ann.at("tab-settings").click();
  await ann.at("channel-archive").click();
  await ann.confirm();
  await ben.at("conversation-pane").getByText("This channel is archived").waitFor();
  assert.ok(!(await ben.at("composer").isVisible()), "nobody writes there");
}

/** Somebody has forgotten the password: a link from an owner sets another, and she learns whose it was. */
async function forgets(stage, ann, ben, cleo) {
  await ben.at("open-team").click();
  await person(ben, "cleo").getByTestId("suspend").waitFor();
  assert.ok(await person(ben, "cleo").getByTestId("reset-password").isHidden(), "without e-mail, an admin resets nothing");
  await ann.at("open-team").click();
  await ann.at("team-people").click();
  await person(ann, "cleo").getByTestId("reset-password").click();
  await ann.confirm();
  const link = await eventually("there is a link", () => ann.at("link").inputValue());
  await ann.page.keyboard.press("Escape");
  const screen = await stage.person(3, { hash: new URL(link).hash });
  await screen.at("sign-password").fill("quite another horse");
  await screen.at("sign-reset").click();
  await screen.isIn("cleo");
  await screen.at("reset-notice").getByText("with a link from @ann").waitFor();
  await screen.openSettings("security");
  await screen.at("security-resets").getByRole("heading", { name: "Resets by other people" }).waitFor();
  await inspect(screen, "reset-notice");
  await screen.at("reset-seen").click();
  await screen.at("reset-notice").waitFor({ state: "hidden" });
  await cleo.at("sign-notice").getByText("with a link from @ann").waitFor();
  await cleo.page.reload();
  await cleo.at("sign-notice").getByText("with a link from @ann").waitFor();
}

/** A link that is revoked lets nobody in; all of it is in the log. */
async function revokes(stage, ann, hash) {
  await ann.at("open-team").click();
  await isFit(ann, "the people");
  await ann.at("team-rules").click();
  await ann.at("pending-action").getByText(/#lobby.*30 days/).waitFor();
  await ann.at("retention").selectOption("2592000");
  await ann.at("cancel").click();
  await eventually("nothing is deleted by a slip", () => ann.at("retention").inputValue().then((time) => time === "forever"));
  await ann.at("usage").getByText("accounts").waitFor();
  await isFit(ann, "the settings");
  await ann.at("registration-invite").check();
  await ann.at("open-invite").click();
  await ann.at("invite-revoke").click();
  await ann.confirm();
  await ann.at("invitation").waitFor({ state: "detached" });
  await ann.page.keyboard.press("Escape");
  await ann.at("team-audit").click();
  for (const act of ["invite", "role", "suspend", "readmit", "reset", "revoke_invite", "registration"]) {
    await ann.page.locator(`[data-testid="audited"][data-act="${act}"]`).first().waitFor();
  }
  await isFit(ann, "the log");
  const late = await stage.person(1, { hash });
  await late.at("sign-notice").getByText("invalid or has already been used. Ask whoever sent it for a new link").waitFor();
}

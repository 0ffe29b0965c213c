// Three people set up a team and use threads, mentions, presence, formatting, search and attachments. The leader
// is killed halfway.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

import { inspect } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const ROOT = "Who takes the release?";

export async function play(stage) {
  const { director } = stage;
  const ann = await setsUpTheTeam(stage);
  const api = await stage.account("ann").login();
  assert.equal((await api.must("GET", "/v1/admin/settings")).link_previews, "public");
  const { token } = await api.must("POST", "/v1/admin/invites", { uses: 5 });
  const ben = await joins(stage, 2, `#invite=${token}`, "ben", "Борис Петров");
  const cleo = await joins(stage, 3, `#invite=${token}`, "cleo", "李小龙");
  for (const person of [ben, cleo]) await person.isAt("#general");
  await ben.at("conversation-pane").getByText("3 members").waitFor();
  await seeEachOther(ann, ben, cleo);
  await startAThread(ann, ben, cleo);

  stage.nodesMayDie();
  const leader = await api.leader();
  await reply(ben, "Tomorrow, then.", { send: false });
  await director.kill(leader);
  await ben.at("thread").getByTestId("composer").press("Enter");
  for (const person of [ann, ben, cleo]) await person.isServedByAnother(leader);

  await followTheThread(ann, ben, cleo);
  await findMentions(ann, ben, cleo);
  await seeEachOther(ann, ben, cleo);
  await addsAMentionedPerson(ann, ben, cleo);
  await sharesAndFindsAFile(ann, cleo);
  await formatsReactsAndViews(ann, cleo);
  await marksAsRead(ann, ben, api);
  await hidesAndIsSuspended(stage, ann, ben, cleo, api);
  await director.start(leader);
  await renamesAndReturns(ann, ben, api);
}

const texts = (pane) => pane.getByTestId("message-text").allInnerTexts();
const shows = (what, read, expected) =>
  eventually(
    `${what} is ${JSON.stringify(expected)}`,
    async () => JSON.stringify(await read()) === JSON.stringify(expected),
  );
const hasTitle = (person, title) => shows(`${person.name}'s title`, () => person.page.title(), title);
const isAccessible = async (person, view) => assert.deepEqual(await violations(person, view), []);
const summary = (person) => person.at("messages").getByTestId("replies");

async function joins(stage, node, hash, name, displayName) {
  const person = await stage.person(node, { hash });
  await person.at("sign-name").fill(name);
  await person.at("sign-display-name").fill(displayName);
  await person.at("sign-password").fill(stage.director.password);
  await person.at("sign-up").click();
  await person.isIn(name);
  await person.at("me").getByText(displayName).waitFor();
  return person;
}

async function setsUpTheTeam(stage) {
  const ann = await joins(stage, 1, `#setup=${stage.director.ownerToken}`, "ann", "Ann Müller");
  await ann.at("setup-name").fill("Acme");
  assert.ok(await ann.at("setup-invite").isChecked(), "the recommended choice is preselected");
  const [button, dialog] = await Promise.all(["setup-finish", "setup"].map((id) => ann.at(id).boundingBox()));
  assert.ok(button.y + button.height <= dialog.y + dialog.height, "the button is visible without scrolling");
  await ann.at("setup-previews").check();
  await inspect(ann, "setup");
  await ann.at("setup-finish").click();
  await ann.at("next-steps-done").click();
  await ann.isAt("#general");
  await ann.at("team").getByText("Acme").waitFor();
  return ann;
}

/** Presence and typing cross nodes. */
async function seeEachOther(ann, ben, cleo) {
  for (const person of [ann, ben, cleo]) await person.open("#general");
  await ann.at("conversation-title").click();
  for (const name of ["ben", "cleo"])
    await ann.page.locator(`[data-testid="member"][data-user="${name}"] [data-presence="online"]`).waitFor();
  await ann.page.locator('[data-testid="member"] [data-profile="ben"]').click();
  await ann.at("profile-card").getByText("Борис Петров").waitFor();
  await ann.at("profile-presence").getByText("Online").waitFor();
  await isAccessible(ann, "a profile card");
  await ann.page.keyboard.press("Escape");
  await ann.at("profile-card").waitFor({ state: "detached" });
  await ann.page.keyboard.press("Escape");
  await eventually("Ann and Cleo see Ben type", async () => {
    await ben.at("composer").press("x");
    const lines = await Promise.all([ann, cleo].map((person) => person.at("typing").textContent()));
    return lines.every((line) => line === "Борис Петров is typing …");
  });
  assert.equal(await ben.at("typing").textContent(), "");
  await ben.at("composer").fill("");
}

async function reply(person, text, { send = true } = {}) {
  const composer = person.at("thread").getByTestId("composer");
  await composer.fill(text);
  if (send) await composer.press("Enter");
}

async function startAThread(ann, ben, cleo) {
  await ann.say(ROOT);
  await ann.at("open-channels").click();
  await cleo.sees(ROOT);
  await cleo.at("open-channels").click();
  await ben.act(ROOT, "reply");
  await reply(ben, "I can.");
  await summary(ben).getByText("1 reply").waitFor();
  await ann.at("threads-badge").getByText("1").waitFor();
  await hasTitle(ann, "• Acme");
  await isAccessible(ben, "a thread");
}

/** Replies stay out of the channel, and only followers see them as unread. */
async function followTheThread(ann, ben, cleo) {
  await shows("Ben's thread", () => texts(ben.at("thread")), [ROOT, "I can.", "Tomorrow, then."]);
  await ann.open("#general");
  await summary(ann).getByText("2 new").waitFor();
  await summary(ann).getByText("Last reply").waitFor();
  assert.deepEqual(
    await summary(ann)
      .locator(".avatar")
      .evaluateAll((all) => all.map(({ dataset }) => dataset.person)),
    ["ben"],
  );
  assert.deepEqual(await texts(ann.at("messages")), [ROOT]);
  await cleo.unread("#general", 0);
  assert.ok(await cleo.at("threads-badge").isHidden());

  await ann.at("open-threads").click();
  await ann.at("feed-item").getByText("Tomorrow, then.").waitFor();
  await isAccessible(ann, "the Threads view");
  await ann.at("feed-open").click();
  await ann.at("threads-badge").waitFor({ state: "hidden" });
  await ann.at("also-send").check();
  await reply(ann, "Thanks, it ships **tomorrow**.");
  await cleo.unread("#general", 1);
  await hasTitle(cleo, "• Acme");
  await ann.at("follow-thread").click();
  await ann.page.locator('[data-testid="follow-thread"][aria-pressed="false"]').waitFor();
  await ann.at("close-thread").click();
}

async function findMentions(ann, ben, cleo) {
  const composer = ben.at("thread").getByTestId("composer");
  await composer.fill("");
  await composer.pressSequentially("@小龙");
  await ben.at("hint").getByText("@cleo").click();
  await composer.pressSequentially("please review");
  await composer.press("Enter");
  await hasTitle(cleo, "(1) Acme");
  await summary(ann).getByText("4 replies").waitFor();
  assert.ok(await ann.at("threads-badge").isHidden(), "an unfollowed thread stays quiet");

  await cleo.at("open-activity").click();
  await cleo.at("feed-item").getByText("Thread in #general").waitFor();
  await isAccessible(cleo, "the Activity view");
  await cleo.at("feed-item").click();
  await cleo.at("thread").locator(".target").getByText("please review").waitFor();
  await hasTitle(cleo, "Acme");

  // A deleted reply leaves the summary and the list of mentions.
  await cleo.at("open-activity").click();
  await cleo.at("feed-item").waitFor();
  await ben.act(await ben.at("message-text").filter({ hasText: "please review" }).textContent(), "delete");
  await ben.confirm();
  await cleo.at("activity-view").getByText("Nobody has mentioned you yet.").waitFor();
  await summary(ann).getByText("3 replies").waitFor();
  await ben.at("close-thread").click();
}

async function addsAMentionedPerson(ann, ben, cleo) {
  await ann.createChannel("budget", { isPrivate: true });
  await ann.say("@ben have a look");
  await ann.at("not-notified").getByText("Борис Петров is not in this conversation").waitFor();
  await isAccessible(ann, "a mention that notified nobody");
  await ann.at("add-mentioned").click();
  await ben.row("#budget").waitFor();
  await ann.at("not-notified").waitFor({ state: "detached" });

  await ann.at("conversation-title").click();
  await ann.at("invite-name").fill("李");
  await ann.at("person-option").waitFor();
  await isAccessible(ann, "choosing a person");
  await ann.at("invite-name").press("Enter");
  await cleo.row("#budget").waitFor();
  await ann.page.keyboard.press("Escape");
}

async function sharesAndFindsAFile(ann, cleo) {
  await ann
    .at("attach-input")
    .setInputFiles({ name: "forecast.txt", mimeType: "text/plain", buffer: Buffer.from("42") });
  await ann.say("a caption");
  await ann.seesSent("a caption");
  await ann.act("a caption", "edit");
  await ann.say("");
  await ann.message("a caption").waitFor({ state: "detached" });

  await cleo.page.keyboard.press("Control+Shift+F");
  await cleo.at("search-input").fill("forecast has:file");
  await cleo.at("search-input").press("Enter");
  await cleo.at("search-hit").click();
  await cleo.isAt("#budget");
  assert.equal((await cleo.at("search-input").inputValue()).trim(), "forecast has:file");
  await cleo.at("search-hit").getByText("Ann Müller").click();
  await cleo.at("profile-card").getByText("owner").waitFor();
  await cleo.page.keyboard.press("Escape");
  await cleo.at("search-close").click();
}

async function formatsReactsAndViews(ann, cleo) {
  await ann.say("SELECT a.*, b.* FROM t\n\nitem | cost\n--- | ---\ndisks | **400**");
  await cleo.at("messages").getByText("SELECT a.*, b.* FROM t").waitFor();
  await cleo.at("messages").getByRole("cell", { name: "400" }).waitFor();

  await ann.at("attach-input").setInputFiles(fileURLToPath(new URL("../images/square.jpg", import.meta.url)));
  await ann.say("the rack");
  await cleo.message("the rack").getByTestId("picture").click();
  await cleo.at("picture-dialog").waitFor();
  await cleo.page.keyboard.press("Escape");
  await cleo.act("the rack", "react");
  await cleo.at("skin-tone").selectOption("4");
  await cleo.at("emoji-search").fill("thumbs up");
  await cleo.at("picker").locator('[data-emoji="👍🏾"]:visible').first().click();
  await ann.message("the rack").locator('[data-testid="reaction"][data-emoji="👍🏾"]').waitFor();

  await ann.at("composer").fill("not yet");
  await ann.open("#general");
  await ann.row("#budget").getByTestId("draft").waitFor();
}

async function marksAsRead(ann, ben, api) {
  await ben.open("#budget");
  await ben.at("open-channels").click();
  for (const text of ["one", "two", "@ben three"]) await api.send("#general", text);
  await api.send("@ben", "hello");
  await api.send("#budget", "four");
  await hasTitle(ben, "(2) Acme");
  await ben.unread("#general", 3);
  assert.equal(await ben.row("#general").getByTestId("unread").innerText(), "1", "the red badge counts mentions");
  await ben.row("#budget").click({ button: "right" });
  await ben.at("mark-read").click();
  await ben.unread("#budget", 0);
  await ben.page.keyboard.press("Shift+Escape");
  await hasTitle(ben, "Acme");

  await ben.open("#general");
  await ben.act("two", "unread-again");
  await ben.unread("#general", 2);
  await ben.at("composer").press("Escape");
  await ben.unread("#general", 0);
  await ann.open("#general");
  await toolbarCoversNoText(ann);
}

async function toolbarCoversNoText(person) {
  await person.seesSent("three");
  for (const text of ["one", "two", await person.sent("three").getByTestId("message-text").textContent()]) {
    await person.message(text).hover();
    const bar = await person.page.getByRole("toolbar", { name: "Message actions" }).boundingBox();
    const boxes = await person
      .at("messages")
      .getByTestId("message-text")
      .evaluateAll((all) => all.map((one) => one.getBoundingClientRect().toJSON()));
    const covered = boxes.filter(
      (box) => box.left < bar.x + bar.width && bar.x < box.right && box.top < bar.y + bar.height && bar.y < box.bottom,
    );
    assert.deepEqual(covered, []);
  }
}

async function hidesAndIsSuspended(stage, ann, ben, cleo, api) {
  await ann.row("@ben").locator('[data-presence="online"]').waitFor();
  await ben.openSettings("security");
  await ben
    .at("session-row")
    .getByText(/Chrome on Linux/)
    .waitFor();
  await ben.at("tab-profile").click();
  await ben.at("appear-offline").check();
  await ann.row("@ben").locator('[data-presence="offline"]').waitFor();

  await cleo.open("#general");
  await cleo.say("goodbye");
  await ann.sees("goodbye");
  stage.mayBeRefused(401);
  await api.must("PATCH", "/v1/admin/users/cleo", { suspended: true });
  await ann.message("goodbye").getByTestId("suspended").waitFor();
  await ann.message("goodbye").getByTestId("message-author").click();
  await ann.at("profile-presence").getByText("Suspended").waitFor();
  await ann.page.keyboard.press("Escape");
  await ann.say("@cleo are you there?");
  await ann.at("not-notified").getByText("李小龙 is suspended").waitFor();
  assert.equal(await ann.at("add-mentioned").count(), 0);
}

async function renamesAndReturns(ann, ben, api) {
  await ann.at("open-team").click();
  await ann.at("team-rules").click();
  await eventually("the setting shows its value", () => ann.at("registration-invite").isChecked());
  await ann.at("team-name").fill("Acme <b>Labs</b>");
  await ann.at("team-name-save").click();
  await ben.at("team").getByText("Acme <b>Labs</b>").waitFor();

  await ann.page.goto("about:blank");
  await ann.page.goto(ann.url);
  await ann.isAt("#general");
  const history = await api.history("#general");
  const expected = history.filter((message) => !message.thread_only).map(({ seq }) => seq);
  await shows("the channel after a reload", async () => (await ann.shown()).map(({ seq }) => seq), expected);
  assert.equal(history.filter(({ text }) => text === "Tomorrow, then.").length, 1);
}

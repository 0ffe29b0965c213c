// The requests that reach an admin: repeating messages, a legal hold, an export, usage, a leaver, and the audit log.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { inflateRawSync } from "node:zlib";

import { speak } from "../stage/crowd.mjs";
import { inspect, navigate } from "../stage/screen.mjs";
import { upload } from "../stage/upload.mjs";
import { eventually } from "../stage/wait.mjs";

const ZIP_DIRECTORY_ENTRY = "PK\x01\x02";

/** @param {import("../stage/stage.mjs").Stage} stage */
export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("ops");
  const owner = await stage.account("ann").login();
  stage.mayBeRefused(404, 422);
  // Once the team has content, a shorter period would itself have to wait.
  await owner.must("PATCH", "/v1/admin/settings", { undo_within: 0 });
  await repeats(stage, ann, ben);
  const hook = await equipsLeaver(owner, cleo);
  await startsHold(ann, ben, cleo);
  await exportsEvidence(ann);
  await seesUsage(ann, cleo);
  await offboards(ann, owner, hook);
  await endsHold(ann, ben, owner);
  await deletesLeaver(ann, owner);
  await keepsSecondHold(ann);
  await readsAuditLog(ann, owner);
  await worksInGerman(stage);
}

async function openTeam(person, tab) {
  await navigate(person, "#/team");
  await person.at(`team-${tab}`).click();
}

function rowOf(person, name) {
  return person.page.locator(`[data-testid="person"][data-user="${name}"]`);
}

async function shows(locator, ...texts) {
  for (const text of texts) await locator.getByText(text).first().waitFor();
}

async function repeats(stage, ann, ben) {
  await ben.say("/remind #nowhere every Monday at 9:00 stand-up");
  await shows(ben.at("command-error"), /channel/i);
  await ben.say("/remind #ops every Monday at 9:00 stand-up");
  await shows(ben.at("toast"), /Scheduled for Mon.*9:00. Repeats every week/);
  await ben.at("scheduled-here").getByText("stand-up").waitFor();
  await ben.at("composer").fill("check the backups");
  await ben.at("send-later").click();
  await ben.page.locator('[name="every"]').selectOption("weekday");
  await inspect(ben, "repeat-send-later");
  await ben.at("form-submit").click();
  await shows(ben.at("scheduled-here"), "check the backups · Repeats Monday to Friday");
  await inspect(ben, "repeat-bar");

  // The dialog has whole minutes only, so the API brings the first occurrence forward.
  const api = await stage.account("ben").login();
  const { id, text, every, zone } = (await api.must("GET", "/v1/scheduled")).items.find((it) => it.every === "week");
  await api.must("PUT", `/v1/scheduled/${id}`, { text, every, zone, at: new Date(Date.now() + 2_000) });
  await ann.sees("stand-up");
  await ben.at("open-scheduled").click();
  const item = ben.at("scheduled-item").filter({ hasText: "stand-up" });
  const nextTime = async () => Date.parse(await item.locator("time").getAttribute("datetime"));
  await eventually("the list has the next occurrence", async () => (await nextTime()) > Date.now() + 6 * 86_400_000);

  await ann.at("members").click();
  await ann.at("tab-repeating").click();
  await shows(ann.at("repeating-row"), "ben", /Repeats every week · next on/, "Last message");
  assert.equal(await ann.at("repeating-row").count(), 1, "only what has been posted is listed");
  await inspect(ann, "repeat-channel");
  await ann.at("repeating-stop").click();
  await ann.confirm();
  await shows(ann.at("members-dialog"), "No repeating messages");
  await ann.page.keyboard.press("Escape");
  await shows(item, "A moderator stopped this repeating message");
  await inspect(ben, "repeat-stopped");
  await item.getByTestId("scheduled-send").click();
  await item.and(ben.page.locator('[data-state="pending"]')).waitFor();
  await ann.message("stand-up").nth(1).waitFor();
  await ben.open("#ops");
}

/** Cleo gets what a leaver has. Returns her bot's incoming webhook. */
async function equipsLeaver(owner, cleo) {
  await owner.must("PATCH", "/v1/admin/users/cleo", { role: "admin" });
  await owner.must("POST", "/v1/usergroups", { name: "oncall", users: ["cleo", "ben"] });
  await cleo.must("POST", "/v1/bots", { name: "deployer" });
  await cleo.must("POST", "/v1/tokens", { label: "ci", bot: "deployer" });
  await cleo.must("PUT", "/v1/commands/deploy", { bot: "deployer" });
  await cleo.must("POST", "/v1/admin/invites", {});
  const at = new Date(Date.now() + 86_400_000);
  await cleo.must("POST", "/v1/scheduled", { to: "#ops", text: "rotate", at, every: "day", zone: "UTC" });
  await cleo.must("POST", "/v1/channels", { name: "vault", private: true });
  await cleo.must("POST", "/v1/hooks", { channel: "vault", label: "secrets", bot: "deployer" });
  return cleo.must("POST", "/v1/hooks", { channel: "ops", label: "alerts", bot: "deployer" });
}

async function startsHold(ann, ben, cleo) {
  await ben.say("the evidence");
  await cleo.send("#ops", "unrelated talk");
  await openTeam(ann, "rules");
  await ann.at("hold-switch").click();
  await inspect(ann, "hold-start");
  await ann.confirm();
  await shows(ann.at("hold-state"), "A legal hold is on");
  await ann.at("legal-hold").evaluate((panel) => panel.scrollIntoView());
  await inspect(ann, "hold-settings");

  await ann.open("#ops");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("members-dialog").getByTestId("hold-note").scrollIntoViewIfNeeded();
  await inspect(ann, "hold-channel");
  await ann.at("channel-delete").click();
  await promisesNoErasure(ann, "hold-delete-channel");
  await ann.at("cancel").click();
  await ann.page.keyboard.press("Escape");

  await ben.act("the evidence", "delete");
  await promisesNoErasure(ben, "hold-delete-message");
  await ben.confirm();
  await ann.message("the evidence").waitFor({ state: "detached" });
  // A page that starts during the hold knows of it too.
  await ben.page.reload();
  await ben.openSettings("advanced");
  await shows(ben.at("hold-note"), "no account can be deleted");
  await ben.at("account-delete").scrollIntoViewIfNeeded();
  await inspect(ben, "hold-account");
  await ben.at("account-delete").click();
  await shows(ben.at("info-dialog"), "A legal hold is on");
  await ben.at("info-done").click();
}

async function promisesNoErasure(person, name) {
  await shows(person.at("confirm-dialog"), "A legal hold is on");
  assert.doesNotMatch(await person.at("confirm-dialog").textContent(), /permanently|erased from/);
  await inspect(person, name);
}

async function exportsEvidence(ann) {
  const refuses = async (text) => {
    await ann.at("team-export-start").click();
    await shows(ann.at("team-export-error"), text);
  };
  await openTeam(ann, "export");
  await ann.at("export-from").fill("@ben, nobody");
  await refuses(/no user named .*nobody/);
  await ann.at("export-from").fill("@ben");
  await ann.at("export-channels").fill("#nowhere");
  await refuses(/no channel named .*nowhere/);
  await ann.at("export-channels").fill("#ops");
  await ann.at("export-after").fill("2020-03-01");
  await ann.at("export-before").fill("2020-03-01");
  await refuses("The first date must be before the second");
  await ann.at("export-before").fill("");
  await ann.at("export-include_deleted").check();
  const [download] = await Promise.all([ann.page.waitForEvent("download"), ann.at("team-export-start").click()]);
  assert.match(download.url(), /^https?:/, "the browser streams it");
  assert.match(download.suggestedFilename(), /\.zip$/);
  const content = unzipped(readFileSync(await download.path()));
  assert.ok(content.includes("the evidence") && content.includes("stand-up"), content);
  assert.ok(!content.includes("unrelated talk"), content);
  await shows(ann.at("team-export-status"), "The download has started");
  await inspect(ann, "export");
}

/** The contents of all files in a small zip archive. */
function unzipped(zip) {
  let content = "";
  for (let at = zip.indexOf(ZIP_DIRECTORY_ENTRY); at >= 0; at = zip.indexOf(ZIP_DIRECTORY_ENTRY, at + 1)) {
    const header = zip.readUInt32LE(at + 42);
    const start = header + 30 + zip.readUInt16LE(header + 26) + zip.readUInt16LE(header + 28);
    const data = zip.subarray(start, start + zip.readUInt32LE(at + 20));
    content += zip.readUInt16LE(at + 10) === 0 ? data : inflateRawSync(data);
  }
  return content;
}

async function seesUsage(ann, cleo) {
  const send = async (to, kilobytes) => {
    const file = await upload(cleo, Buffer.alloc(kilobytes << 10), { filename: "dump.bin" });
    await cleo.send(to, "a dump", { files: [file] });
  };
  for (let number = 1; number <= 11; number += 1) {
    await cleo.must("POST", "/v1/channels", { name: `project-${number}` });
    await send(`#project-${number}`, number);
  }
  await send("@ben", 3);
  await openTeam(ann, "usage");
  const rows = (name) => ann.at(`usage-${name}`).locator("tbody tr");
  await shows(rows("channels").first(), "#project-11", "11 kB");
  assert.equal(await rows("channels").count(), 10);
  assert.equal(await rows("activity").first().locator("td").last().textContent(), "2", "ben and cleo have posted");
  await shows(rows("elsewhere").first(), "Private conversations", "3 kB");
  await shows(rows("people").first(), "cleo", "69 kB");
  await inspect(ann, "usage");
  await ann.at("usage-channels").getByTestId("usage-more").click();
  assert.equal(await rows("channels").count(), 11);
  await ann.at("usage-people").scrollIntoViewIfNeeded();
  await inspect(ann, "usage-end");
}

async function offboards(ann, owner, hook) {
  await owner.must("PATCH", "/v1/admin/users/ben", { role: "admin" });
  await openTeam(ann, "people");
  await rowOf(ann, "cleo").getByTestId("offboard").waitFor();
  await inspect(ann, "offboard-people");
  await rowOf(ann, "cleo").getByTestId("suspend").click();
  await shows(ann.at("confirm-dialog"), /revokes the tokens.* @deployer/);
  await inspect(ann, "offboard-warning");
  await ann.at("confirm-other").click();
  const plan = ann.at("form-dialog");
  await shows(plan, "removed from @oncall", "Their invite stops", "daily message in #ops", "@ann becomes");
  await shows(plan, "1 incoming webhook keeps posting", "API token “ci”", "slash command /deploy ", /^chatctl /);
  await plan.locator('[name="to"]').selectOption("ben");
  await shows(plan, "@ben becomes its manager", "It leaves 1 private channel", "1 incoming webhook in a private");
  await inspect(ann, "offboard-plan");
  await ann.at("form-submit").click();
  await rowOf(ann, "cleo").getByText("Unsuspend").waitFor();
  assert.equal((await owner.must("GET", "/v1/bots")).items[0].manager, "ben");
  await owner.must("POST", new URL(hook.url, owner.urls[0]).pathname, { text: "deployed" }).catch(textIsOk);
  await rowOf(ann, "cleo").getByTestId("delete-user").click();
  await shows(ann.at("info-dialog"), "A legal hold is on");
  await ann.at("info-done").click();
  await ann.at("team-integrations").click();
  await shows(ann.at("stopped-hooks"), "1 of its incoming webhooks cannot post");
  await inspect(ann, "stopped-hooks");
  await ann.open("#ops");
  await ann.sees("deployed");
}

/** An incoming webhook responds with `ok`, which is not JSON. */
function textIsOk(error) {
  if (!(error instanceof SyntaxError)) throw error;
}

async function endsHold(ann, ben, owner) {
  await openTeam(ben, "rules");
  await ben.at("hold-state").waitFor();
  for (const control of ["hold-switch", "team-export"]) assert.ok(await ben.at(control).isHidden(), "only for owners");
  await openTeam(ann, "rules");
  await ann.at("hold-switch").getByText("End legal hold").click();
  await shows(ann.at("confirm-dialog"), "This cannot be undone");
  await ann.confirm();
  for (const person of [ann, ben]) await person.at("hold-state").waitFor({ state: "hidden" });
  await owner.must("PATCH", "/v1/admin/settings", { undo_within: 86_400 });
}

async function deletesLeaver(ann, owner) {
  const row = rowOf(ann, "cleo");
  await openTeam(ann, "people");
  await row.getByTestId("delete-user").click();
  await shows(ann.at("form-dialog"), /unsuspending the account cancels.* can be undone until/);
  await ann.at("erase-messages").check();
  await inspect(ann, "delete-user");
  await ann.at("form-submit").click();
  await shows(row, "Will be deleted on");
  await inspect(ann, "delete-user-pending");
  await ann.at("open-activity").click();
  await shows(ann.at("pending-action"), "ann is deleting the account @cleo and its messages");
  await inspect(ann, "delete-user-activity");
  await ann.at("undo").click();
  await eventually("nothing is pending", async () => (await owner.must("GET", "/v1/undo")).items.length === 0);
}

async function keepsSecondHold(ann) {
  await openTeam(ann, "rules");
  await ann.at("hold-switch").click();
  await ann.confirm();
  await ann.at("hold-state").waitFor();
  await ann.at("retention").selectOption("2592000");
  await promisesNoErasure(ann, "hold-retention");
  await ann.confirm();
  await shows(ann.at("pending-action"), "Nothing is erased until the legal hold ends");
  await ann.at("undo").click();
  await ann.at("pending-action").waitFor({ state: "detached" });
  await ann.at("hold-switch").click();
  await shows(ann.at("confirm-dialog"), "The hold stays on until");
  await inspect(ann, "hold-end");
  await ann.confirm();
  await shows(ann.at("hold-state"), "It ends on");
  await shows(ann.at("pending-action"), "ann is ending the legal hold");
  await ann.at("legal-hold").evaluate((panel) => panel.scrollIntoView());
  await inspect(ann, "hold-ending");
  await ann.at("hold-switch").getByText("Keep the hold").click();
  await ann.at("pending-action").waitFor({ state: "detached" });
}

async function readsAuditLog(ann, owner) {
  await owner.must("PATCH", "/v1/channels/ops", { name: "operations" });
  await owner.must("PATCH", "/v1/channels/operations", { topic: "alerts", newcomers: true, posting: "moderators" });
  await owner.must("PATCH", "/v1/admin/files", { file_bytes: 10 << 20 });
  await openTeam(ann, "audit");
  await shows(
    ann.at("audit"),
    "ann created #ops",
    "ann stopped a repeating message of ben in #ops",
    "ann created the group @oncall",
    "cleo set the slash command /deploy for deployer",
    "ann started a legal hold",
    /ann exported the messages from @ben; in #ops; sent on or after .*2020.*Deleted content was included/,
    "ann offboarded cleo, and transferred 1 bot to ben",
    "ann requested the end of the legal hold",
    "ann undid the end of the legal hold",
    "ann requested the deletion of the account @cleo and its messages",
    "ann undid the deletion of an account (@cleo)",
    "ann renamed #ops to #operations",
    "ann changed the topic of #operations",
    "ann made #operations a default channel",
    "ann allowed only moderators to post in #operations",
    "ann set the file limits: 10 MB per file",
  );
  assert.doesNotMatch(await ann.at("audit").textContent(), /undefined|[a-z]_[a-z]/);
  await inspect(ann, "audit");
}

/** German has the longest labels, and a phone the least room for them. */
async function worksInGerman(stage) {
  await speak(await stage.account("ann").login(), "de");
  const ann = await stage.person(3, { phone: true, locale: "de-DE" });
  await ann.signIn("ann", stage.director.password);
  const marks = {
    people: "offboard",
    rules: "hold-switch",
    usage: "usage-people",
    export: "team-export-start",
    audit: "audited",
  };
  for (const [tab, mark] of Object.entries(marks)) {
    await openTeam(ann, tab);
    await ann.at(mark).filter({ visible: true }).first().scrollIntoViewIfNeeded();
    const overflow = await ann
      .at("team-view")
      .locator(".scroll")
      .evaluate((it) => it.scrollWidth - it.clientWidth);
    assert.equal(overflow, 0, `${tab} fits the screen`);
    await inspect(ann, `german-${tab}`);
  }
  await navigate(ann, "#/");
  await ann.open("#operations");
  await ann.at("members").click();
  await ann.at("tab-repeating").click();
  await ann.at("repeating-stop").waitFor();
  await inspect(ann, "german-repeating");
}

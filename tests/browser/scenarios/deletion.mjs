// Channel deletion: by an owner, by the last member leaving, and while a client misses the event.

import assert from "node:assert/strict";

import { speak } from "../stage/crowd.mjs";
import { eventually } from "../stage/wait.mjs";

/** @typedef {import("../stage/person.mjs").Person} Person */
/** @typedef {import("../stage/account.mjs").Account} Account */
/** @typedef {import("../stage/stage.mjs").Stage} Stage */

/** @param {Stage} stage */
export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("plans");
  // A read that is in flight when its channel is deleted gets 404.
  stage.mayBeRefused(404);
  await ownerDeletes(ann, ben, cleo);
  await nameIsReused(ben, cleo);
  await eventIsMissed(stage, ben, cleo);
  await lastMemberLeaves(ben, cleo);
  await ownerDeletesWithoutJoining(stage);
}

/**
 * @param {Person} person
 * @param {string[]} texts
 */
function showsOnly(person, texts) {
  return eventually(`${person.name} sees only ${texts}`, async () => {
    return String((await person.shown()).map(({ text }) => text)) === String(texts);
  });
}

/**
 * @param {Person} ann
 * @param {Person} ben
 * @param {Account} cleo
 */
async function ownerDeletes(ann, ben, cleo) {
  for (const text of ["old one", "old two"]) await cleo.send("#plans", text);
  await ben.sees("old two");
  await ben.at("members").click();
  await ben.at("member").first().waitFor();
  assert.equal(await ben.at("channel-delete").count(), 0, "members cannot delete");

  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("channel-delete").click();
  await ann.at("cancel").click();
  assert.equal((await cleo.history("#plans")).length, 2, "cancelling deletes nothing");
  await ann.at("channel-delete").click();
  await ann.at("confirm-dialog").getByText("Delete #plans?").waitFor();
  await ann.confirm();
  await Promise.all([ann, ben].map((person) => person.page.getByText("#plans was deleted.").waitFor()));
  for (const person of [ann, ben]) {
    await person.row("#plans").waitFor({ state: "detached" });
    await person.at("members-dialog").waitFor({ state: "detached" });
    await person.at("conversation-pane").waitFor({ state: "hidden" });
  }
  assert.equal((await cleo.call("GET", "/v1/channels/plans")).status, 404);
}

/**
 * @param {Person} ben
 * @param {Account} cleo
 */
async function nameIsReused(ben, cleo) {
  await cleo.must("POST", "/v1/channels", { name: "plans" });
  await cleo.must("POST", "/v1/channels/plans/invites", { user: "ben" });
  await cleo.send("#plans", "new one");
  await ben.unread("#plans", 1);
  await ben.open("#plans");
  await cleo.send("#plans", "new two");
  await showsOnly(ben, ["new one", "new two"]);
}

/**
 * A client that never receives the deletion frame notices the channel's new id.
 * @param {Stage} stage
 * @param {Person} ben
 * @param {Account} cleo
 */
async function eventIsMissed(stage, ben, cleo) {
  // Without the frame the client cannot discard a pending read mark, so none may be pending.
  const account = await stage.account("ben").login();
  await eventually("ben's read mark is stored", async () => {
    const { items } = await account.must("GET", "/v1/conversations");
    return items.some(
      (/** @type {{conversation: string, unread: number}} */ one) => one.conversation === "#plans" && one.unread === 0,
    );
  });
  await ben.page.evaluate(() => {
    const { parse } = JSON;
    JSON.parse = (text) => parse(text.replace('"channel_deleted"', '"unknown"'));
  });
  const owner = await stage.account("ann").login();
  await owner.must("DELETE", "/v1/channels/plans");
  await ben.row("#plans").waitFor({ state: "detached" });
  await cleo.must("POST", "/v1/channels", { name: "plans" });
  await cleo.send("#plans", "third");
  await cleo.must("POST", "/v1/channels/plans/invites", { user: "ben" });
  await ben.row("#plans").waitFor();
  await showsOnly(ben, ["third"]);
  await ben.page.reload();
  await ben.isIn("ben");
}

/**
 * @param {Person} ben
 * @param {Account} cleo
 */
async function lastMemberLeaves(ben, cleo) {
  await ben.createChannel("notes", { isPrivate: true });
  await ben.at("open-pins").waitFor();
  await ben.at("leave").click();
  await ben.at("confirm-dialog").getByText("You are the last member").waitFor();
  await ben.confirm();
  await ben.row("#notes").waitFor({ state: "detached" });
  await cleo.must("POST", "/v1/channels", { name: "notes" });
}

/** @param {Stage} stage */
async function ownerDeletesWithoutJoining(stage) {
  await speak(await stage.account("ann").login(), "de");
  const ann = await stage.person(3, { locale: "de-DE" });
  await ann.signIn("ann", stage.director.password);
  await ann.find("#notes");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("channel-delete").getByText("Kanal löschen").click();
  await ann.at("confirm-dialog").getByText("#notes löschen?").waitFor();
  await ann.confirm();
  await ann.page.getByText("#notes wurde gelöscht.").waitFor();
}

// The undo period: an owner sets it, restores a deleted channel, and withdraws a retention. A last member returns.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

/** @typedef {import("../stage/person.mjs").Person} Person */
/** @typedef {import("../stage/account.mjs").Account} Account */

/** @param {import("../stage/stage.mjs").Stage} stage */
export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("plans");
  // A read that is in flight when its channel is deleted gets 404, and a name that is taken 409.
  stage.mayBeRefused(404, 409);
  await retentionIsWithdrawn(ann);
  await channelIsRestored(ann, ben, cleo);
  await lastMemberReturns(ben, cleo);
}

/** @param {Person} ann */
async function retentionIsWithdrawn(ann) {
  await ann.at("open-team").click();
  await ann.at("team-rules").click();
  await eventually("the period is a week", async () => (await ann.at("undo-within").inputValue()) === "604800");
  await ann.at("undo-within").selectOption("0");
  await ann.at("undo-suggestion").waitFor();
  await ann.at("undo-within").selectOption("604800");
  await ann.at("undo-suggestion").waitFor({ state: "hidden" });
  await ann.at("retention").selectOption("2592000");
  await ann
    .at("confirm-dialog")
    .getByText(/can be undone until .* erased from all disks by/)
    .waitFor();
  await ann.confirm();
  await ann.at("pending-action").getByText("is shortening message retention to 30 days").waitFor();
  assert.equal(await ann.at("retention").inputValue(), "forever");
  await ann.at("undo").click();
  await ann.at("pending-action").waitFor({ state: "detached" });
}

/**
 * @param {Person} ann
 * @param {Person} ben
 * @param {Account} cleo
 */
async function channelIsRestored(ann, ben, cleo) {
  await cleo.send("#plans", "the old plan");
  await ben.sees("the old plan");
  await ann.open("#plans");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("channel-delete").click();
  await ann.at("confirm-dialog").getByText("can be undone until").waitFor();
  await ann.confirm();
  await ben.row("#plans").waitFor({ state: "detached" });
  await cleo.must("POST", "/v1/channels", { name: "plans" });

  for (const person of [ann, ben]) {
    await person.at("open-activity").click();
    await person.at("pending-action").getByText("deleted #plans").waitFor();
  }
  assert.equal(await ben.at("undo").count(), 0, "members cannot restore");
  await ann.at("undo").click();
  await ann.at("undo-name").fill("old-plans");
  await ann.at("form-submit").click();
  await eventually(
    "the lists are empty",
    async () => (await ann.at("pending-action").count()) + (await ben.at("pending-action").count()) === 0,
  );
  await ben.open("#old-plans");
  await ben.sees("the old plan");
}

/**
 * @param {Person} ben
 * @param {Account} cleo
 */
async function lastMemberReturns(ben, cleo) {
  await ben.createChannel("board", { isPrivate: true });
  await ben.say("the budget");
  await ben.at("leave").click();
  await ben
    .at("confirm-dialog")
    .getByText(/last member.* can be undone until/)
    .waitFor();
  await ben.confirm();
  await ben.at("toast").getByText("You were the last member").waitFor();
  assert.deepEqual((await cleo.must("GET", "/v1/undo")).items, []);
  await ben.at("toast-undo").click();
  await ben.open("#board");
  await ben.sees("the budget");
}

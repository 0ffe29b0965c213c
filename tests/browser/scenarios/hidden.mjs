// Messages that are deleted only for their reader, and menu items whose state changes while the menu is open.

import assert from "node:assert/strict";

import { inspect } from "../stage/screen.mjs";

/** @typedef {import("../stage/person.mjs").Person} Person */
/** @typedef {import("../stage/account.mjs").Account} Account */

const HIDDEN = "Deleted only for you";

/** @param {import("../stage/stage.mjs").Stage} stage */
export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("ops");
  await inChannel(ann, ben, cleo);
  await inThread(ann, cleo);
  await menuKeepsItsWord(ann, cleo);
}

/** @param {Person} person @param {{id: string}} message */
function rowOf(person, { id }) {
  return person.page.locator(`[data-testid="message"][data-id="${id}"]`);
}

/** @param {Account} reader @param {{id: string}} message */
function read(reader, { id }) {
  return reader.must("GET", `/v1/messages/${id}`);
}

/** @param {Person} moderator @param {string} text @param {{id: string}} message */
async function hide(moderator, text, message) {
  await moderator.act(text, "delete");
  await moderator.at("confirm-other").click();
  await rowOf(moderator, message).getByText(HIDDEN).waitFor();
}

/** @param {Person} ann @param {Person} ben @param {Account} cleo */
async function inChannel(ann, ben, cleo) {
  const text = "my password is hunter2";
  const leak = await cleo.send("#ops", text);
  await hide(ann, text, leak);
  await ben.act(text, "delete");
  await ben.confirm();
  await rowOf(ben, leak).getByText(HIDDEN).waitFor();
  assert.equal(await ben.at("delete-for-everyone").count(), 0, "only a moderator is offered it");
  assert.equal((await read(cleo, leak)).text, text);

  await ann.page.reload();
  await ann.at("delete-for-everyone").waitFor();
  await inspect(ann, "hidden-message");
  await ann.at("delete-for-everyone").click();
  await ann.confirm();
  for (const person of [ann, ben]) await rowOf(person, leak).getByText("Message deleted").waitFor();
  assert.equal(await ann.at("delete-for-everyone").count(), 0);
  assert.equal((await read(cleo, leak)).text, null);
}

/** @param {Person} ann @param {Account} cleo */
async function inThread(ann, cleo) {
  const root = await cleo.send("#ops", "the key?");
  const leak = await cleo.send("#ops", "it is 1234", { reply_to: root.id, thread_only: true });
  await rowOf(ann, root).getByTestId("replies").click();
  await hide(ann, "it is 1234", leak);
  await ann.page.reload();
  await ann.at("delete-for-everyone").waitFor();
  await inspect(ann, "hidden-reply");
  await ann.at("delete-for-everyone").press("Enter");
  await ann.confirm();
  await rowOf(ann, leak).waitFor({ state: "detached" });
  assert.equal((await read(cleo, leak)).text, null);
  await ann.at("close-thread").click();
}

/** "Pin" must not unpin a message that somebody else has pinned meanwhile. @param {Person} ann @param {Account} cleo */
async function menuKeepsItsWord(ann, cleo) {
  const message = await cleo.send("#ops", "the runbook");
  const row = rowOf(ann, message);
  await row.hover();
  await row.getByTestId("more").click();
  await ann.at("pin").waitFor();
  await cleo.must("PUT", `/v1/messages/${message.id}/pin`);
  await row.getByTestId("pinned").waitFor();
  await ann.at("pin").click();
  // The page's requests reach its node in order.
  await ann.say("pinned");
  await ann.seesSent("pinned");
  assert.equal((await read(cleo, message)).pinned, true);
}

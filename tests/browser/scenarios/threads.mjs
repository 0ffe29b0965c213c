// What people do with messages beside writing them, as it reaches the others: reactions, mentions, threads, unread
// again, pins, and what one saves for oneself. The leader dies half-way, and nothing is lost or there twice.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const THUMB = "\u{1f44d}";

export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("plans");
  await reacts(ann, ben, cleo);
  await isMeant(ann, ben, cleo);
  stage.nodesMayDie();
  const leader = await cleo.leader();
  await stage.director.kill(leader);
  for (const person of [ann, ben]) await person.isServedByAnother(leader);
  await threads(ann, ben, cleo);
  await stage.director.start(leader);
  await comesBack(ann);
  await leavesUnread(stage, ann, cleo);
  await pins(ann, ben);
  await saves(stage, ann);
  await isWhole(ann, ben, cleo);
}

const said = (thread) => thread.getByTestId("message-text").allInnerTexts();
const reaction = (person, text, emoji) => person.message(text).locator(`[data-testid="reaction"][data-emoji="${emoji}"]`);

/** A reaction is there at once, for everybody; nothing moves when it comes. */
async function reacts(ann, ben, cleo) {
  const { id } = await cleo.send("#plans", "Lunch at one?");
  await cleo.send("#plans", "Or at two?");
  await ann.sees("Or at two?");
  const place = () => ann.message("Or at two?").evaluate((one) => one.getBoundingClientRect().top);
  const before = await place();
  await ben.act("Lunch at one?", "react");
  await ben.at("picker").locator(`[data-emoji="${THUMB}"]`).first().click();
  await reaction(ann, "Lunch at one?", THUMB).waitFor();
  assert.equal(await place(), before, "what stands below stays there");
  await reaction(ann, "Lunch at one?", THUMB).click();
  await eventually("both have", async () => (await reaction(ben, "Lunch at one?", THUMB).getAttribute("data-count")) === "2");
  assert.deepEqual((await cleo.must("GET", `/v1/messages/${id}`)).reactions, { [THUMB]: ["ann", "ben"] });
  await reaction(ben, "Lunch at one?", THUMB).click();
  await eventually("one took it back", async () => (await reaction(ann, "Lunch at one?", THUMB).getAttribute("data-count")) === "1");
  assert.deepEqual(await violations(ann, "reactions"), []);
}

/** What is for somebody is counted apart, also for who was not there. */
async function isMeant(ann, ben, cleo) {
  await ann.at("open-channels").click();
  await cleo.send("#plans", "nothing for anybody, not even `@ann`");
  await cleo.send("#plans", "@Ann, and @all");
  await ann.unread("#plans", 2);
  await eventually("it has a colour", async () => (await ann.row("#plans").getAttribute("data-called")) !== null);
  await ann.page.reload();
  await ann.isIn("ann");
  await ann.unread("#plans", 2);
  await eventually("still", async () => (await ann.row("#plans").getAttribute("data-called")) !== null);
  await ann.open("#plans");
  await ann.unread("#plans", 0);
  await ben.open("#plans");
}

/** A thread opens beside the conversation, with answers to answers; it is said in both. */
async function threads(ann, ben, cleo) {
  const { id } = await cleo.send("#plans", "Who brings the cake?");
  const { id: answer } = await cleo.send("#plans", "Not me.", { reply_to: id });
  await cleo.send("#plans", "You did last time.", { reply_to: answer });
  await eventually("answers are counted", async () => (await ann.message("Who brings the cake?").getByTestId("replies").getAttribute("data-count")) === "2 replies");
  await ann.message("Who brings the cake?").getByTestId("replies").click();
  const thread = ann.at("thread");
  await eventually("all of it is there", async () => (await said(thread)).length === 3);
  await thread.getByTestId("also-send").check();
  await thread.getByTestId("composer").fill("I do.");
  await thread.getByTestId("composer").press("Enter");
  await ben.sees("I do.");
  await ben.message("I do.").getByTestId("answered").getByText("Who brings the cake?").waitFor();
  await cleo.send("#plans", "Thank you!", { reply_to: id });
  await eventually("it goes on", async () => (await said(thread)).at(-1) === "Thank you!");
  assert.deepEqual(await said(thread), ["Who brings the cake?", "Not me.", "You did last time.", "I do.", "Thank you!"]);
  assert.deepEqual(await violations(ann, "a thread"), []);
}

/** What was open is open after a reload, until it is closed. */
async function comesBack(ann) {
  const thread = ann.at("thread");
  await ann.page.reload();
  await ann.isIn("ann");
  await eventually("the thread is there", async () => (await said(thread)).length === 5);
  await thread.getByTestId("composer").press("Escape");
  await thread.waitFor({ state: "hidden" });
}

/** From a message on it is unread again, on every device, however long one looks at it. */
async function leavesUnread(stage, ann, cleo) {
  for (const text of ["one more", "and another"]) await cleo.send("#plans", text);
  await ann.sees("and another");
  await ann.unread("#plans", 0);
  await ann.act("one more", "unread-again");
  await ann.unread("#plans", 2);
  await ann.at("unread-marker").waitFor();
  const account = await stage.account("ann").login();
  const counted = async () => (await account.must("GET", "/v1/conversations")).items.find((one) => one.conversation === "#plans").unread;
  assert.equal(await counted(), 2);
  await ann.at("open-channels").click();
  await ann.unread("#plans", 2);
  await ann.open("#plans");
  await ann.unread("#plans", 0);
}

/** What is pinned is found by everybody. */
async function pins(ann, ben) {
  await ann.act("Who brings the cake?", "pin");
  await ben.message("Who brings the cake?").getByTestId("pinned").waitFor();
  await ben.at("open-pins").click();
  await ben.at("found").getByText("Who brings the cake?").click();
  await ben.act("Who brings the cake?", "pin");
  await ben.at("pins").getByText("No pinned messages").waitFor();
  await ben.at("list-close").click();
  await ann.message("Who brings the cake?").getByTestId("pinned").waitFor({ state: "detached" });
}

/** What is saved is one's own, on every screen. */
async function saves(stage, ann) {
  await ann.act("Who brings the cake?", "save");
  const other = await stage.person(3);
  await other.signIn("ann", stage.director.password);
  await other.at("open-saved").click();
  await other.at("found").getByText("Who brings the cake?").waitFor();
  assert.deepEqual(await violations(other, "what is saved"), []);
  await other.at("found").click();
  await other.isAt("#plans");
  await ann.act("Who brings the cake?", "save");
  await other.at("saved").getByText("No saved messages").waitFor();
}

/** All have the same messages, each once and in one order. */
async function isWhole(ann, ben, cleo) {
  const history = (await cleo.history("#plans")).map(({ text }) => text);
  assert.equal(new Set(history).size, history.length, "nothing is there twice");
  for (const person of [ann, ben]) {
    await eventually("all of it is shown", async () => JSON.stringify((await person.shown()).map(({ text }) => text)) === JSON.stringify(history));
  }
}

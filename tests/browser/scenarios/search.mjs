// Messages are found by their texts from anywhere, and open at their place in the conversation; also while the node
// dies that serves the page. What others wrote stays text.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const HOSTILE = '<b>budget</b> <img src=x onerror="document.title=1"> &amp; \u202e';

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  for (const [name, more] of [["general", {}], ["plans", {}], ["hush", { private: true }]]) await ben.must("POST", "/v1/channels", { name, ...more });
  await ben.send("#general", "The Budget meeting is on Friday");
  for (let number = 1; number <= 70; number += 1) await ben.send("#general", `line ${number}`);
  await ben.send("#plans", HOSTILE);
  await ben.send("#hush", "a budget for presents");
  const ann = await stage.person(1);
  await ann.signUp("ann", password);
  await ann.joinChannel("general");
  await finds(ann);
  await opensAtItsPlace(ann);
  await goesOn(ann);
  stage.mayBeRefused(400, 404);
  await tells(ann);
  await looksWell(stage, password);
  stage.nodesMayDie();
  const serving = await ann.servedBy();
  await ask(ann, "friday");
  await stage.director.kill(serving);
  await ann.at("finder-input").fill("budget");
  await eventually("another node finds it", async () => (await texts(ann)).length === 2);
  await ann.page.keyboard.press("Escape");
  await ann.isServedByAnother(serving);
}

const texts = (person) => person.at("finder-text").locator(".gist").allInnerTexts();

async function ask(person, text) {
  await person.page.keyboard.press("Control+k");
  await person.at("finder-input").fill(text);
}

/** Newest first, in public channels too, and not in private ones of others. */
async function finds(ann) {
  await ask(ann, "budget");
  await eventually("both are there", async () => (await texts(ann)).length === 2);
  const [hostile, meeting] = await texts(ann);
  assert.match(hostile, /^<b>budget<\/b> <img src=x onerror="document\.title=1"> &amp; \u27e8U\+202E\u27e9$/);
  assert.equal(meeting, "The Budget meeting is on Friday");
  assert.deepEqual(await ann.at("finder-text").locator("mark").allInnerTexts(), ["budget", "Budget"]);
  assert.equal(await ann.at("finder").locator("img, .gist b").count(), 0, "text stays text");
  assert.deepEqual(await violations(ann, "the finder"), []);
}

/** By the keyboard alone, far up in the conversation. */
async function opensAtItsPlace(ann) {
  await ann.page.keyboard.press("ArrowDown");
  await eventually("the second one is chosen", async () => (await ann.at("finder-text").nth(1).getAttribute("aria-selected")) === "true");
  await ann.page.keyboard.press("Enter");
  await ann.at("finder").waitFor({ state: "detached" });
  await ann.isAt("#general");
  await eventually("it is in sight", async () => {
    const box = await ann.message("The Budget meeting is on Friday").boundingBox();
    return box !== null && box.y > 0 && box.y < 800;
  });
}

/** Only the newest are listed, and the search panel has the rest; people and channels stand above. */
async function goesOn(ann) {
  await ask(ann, "line");
  await eventually("the newest ones", async () => (await texts(ann)).length === 8);
  assert.equal((await texts(ann))[0], "line 70");
  await ann.at("finder-all").click();
  await ann.at("search-hit").nth(19).waitFor();
  await ann.at("search-older").click();
  await ann.at("search-hit").nth(39).getByText("line 31").waitFor();
  await ann.at("search-close").click();
  await ann.page.keyboard.press("Control+k");
  await ann.at("finder-input").fill("general");
  await ann.page.locator('[data-testid="finder-item"][data-target="#general"]').waitFor();
  await ann.page.keyboard.press("Escape");
}

/** Filters work in the same box; what cannot be meant is said. */
async function tells(ann) {
  await ask(ann, "in:plans budget");
  await eventually("one channel alone", async () => (await texts(ann)).length === 1);
  await ann.at("finder-input").fill("budget from:ann");
  await ann.at("finder").getByText("No results.").waitFor();
  await ann.at("finder-input").fill("budget before:soon");
  await ann.at("finder").getByText("is not a valid date. Write a day like").waitFor();
  await ann.page.keyboard.press("Escape");
}

/** Dark, and on a phone. */
async function looksWell(stage, password) {
  const seat = await stage.person(2, { dark: true, phone: true });
  await seat.signIn("ann", password);
  await seat.at("open-finder").click();
  await seat.at("finder-input").fill("budget");
  await eventually("all is there", async () => (await texts(seat)).length === 2);
  assert.deepEqual(await violations(seat, "the finder on a phone"), []);
  await seat.page.context().close();
}

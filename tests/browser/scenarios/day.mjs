// What a team does with each other all day: writing so that it is understood, calling people by name,
// answering each other.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const MARKED = "**Important:** the *new* disk is in ~~node 3~~ `node 2`, see www.example.org/disks.";
const LISTED = "> Is it over?\nNearly:\n1. stop it\n2. change the disk\n   - with a **torx**\n\nThat is all.";
/** More than fit on a screen. */
const LATER = 30;
const CODE = "for disk in a b; do\n\techo **$disk**\ndone";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  await ben.must("POST", "/v1/channels", { name: "talk" });
  const ann = await stage.person(1);
  await ann.signUp("ann", password);
  await ann.joinChannel("talk");
  await reads(ann, ben);
  await copies(ann);
  await completes(ann, ben);
  stage.mayBeRefused(404);
  await answers(ann, ben);
  await deletes(ann);
  await composes(ann);
}

/** Marks are shown as what they mean, and stand in code as they are. */
async function reads(ann, ben) {
  for (const text of [MARKED, LISTED, `look:\n\`\`\`sh\n${CODE}\n\`\`\``, "\u{1f389}", "@Ann, and @all of `@ann`"]) await ben.send("#talk", text);
  const inner = (text, selector) => ann.message(text).getByTestId("message-text").locator(selector).allInnerTexts();
  await ann.sees(MARKED);
  assert.deepEqual(await inner(MARKED, "strong, em, s, code, a"), ["Important:", "new", "node 3", "node 2", "www.example.org/disks"]);
  assert.deepEqual(await inner(LISTED, "blockquote, li"), ["Is it over?", "1.\nstop it", "2.\nchange the disk\nwith a torx", "with a torx"]);
  assert.equal(await ann.page.locator("pre").innerText(), CODE);
  const size = (text) => ann.message(text).getByTestId("message-text").evaluate((one) => Number.parseFloat(getComputedStyle(one).fontSize));
  assert.ok((await size("\u{1f389}")) > 1.5 * (await size(MARKED)), "an emoji alone is large");
  assert.deepEqual(await ann.at("mention").allInnerTexts(), ["@Ann", "@all"]);
  assert.deepEqual(await violations(ann, "marked texts"), []);
}

/** What is copied out is what was typed. */
async function copies(ann) {
  const { keyboard } = ann.page;
  const pasted = async () => {
    await ann.at("composer").fill("");
    await ann.at("composer").press("Control+v");
    return ann.at("composer").inputValue();
  };
  for (const text of [MARKED, LISTED]) {
    await ann.message(text).getByTestId("message-text").evaluate((one) => getSelection().selectAllChildren(one));
    await keyboard.press("Control+c");
    assert.equal(await pasted(), text);
  }
  await ann.message(MARKED).locator("strong").dblclick();
  await keyboard.press("Control+c");
  assert.match(await pasted(), /^Important:? ?$/, "a part is a part");
  await ann.at("copy-code").click();
  await eventually("the code is copied", async () => (await pasted()) === CODE);
  await ann.at("composer").fill("");
}

/** Names and emoji are completed while one types; in code Enter begins a line. */
async function completes(ann, ben) {
  const { keyboard } = ann.page;
  await ann.at("composer").click();
  await keyboard.type("done :tada: @be");
  await ann.at("hint").getByText("@ben").waitFor();
  assert.deepEqual(await violations(ann, "hints"), []);
  await keyboard.press("Enter");
  await keyboard.type("`:tada:` :thumbs");
  await ann.at("hint").getByText(":+1:").waitFor();
  await keyboard.press("Tab");
  await keyboard.press("Enter");
  await ann.seesSent("@ben `:tada:` \u{1f44d}");
  assert.equal(await ann.at("message-text").last().innerText(), "done \u{1f389} @ben :tada: \u{1f44d} ");
  assert.equal((await ben.history("#talk")).at(-1).text, "done :tada: @ben `:tada:` \u{1f44d} ");
  await keyboard.type("```");
  await keyboard.press("Enter");
  await keyboard.type("a");
  await keyboard.press("Enter");
  await keyboard.type("```");
  await keyboard.press("Enter");
  await eventually("the lines are one message", async () => (await ben.history("#talk")).at(-1).text === "```\na\n```");
}

/** A reply shows what it answers, and leads there; so does the link to a message, from anywhere. */
async function answers(ann, ben) {
  const { id } = await ben.send("#talk", "Coffee at **three**?");
  for (let number = 1; number <= LATER; number += 1) await ben.send("#talk", `later ${number}`);
  await ann.sees(`later ${LATER}`);
  await ann.act("Coffee at **three**?", "quote-reply");
  await ann.at("replying").getByText("Reply to ben: Coffee at three?").waitFor();
  await ann.say("Gladly.");
  await ann.seesSent("Gladly.");
  assert.equal((await ben.history("#talk")).at(-1).reply_to, id);
  const question = ann.message("Coffee at **three**?");
  await eventually("one is at the end", async () => !(await isInSight(question)));
  await ann.message("Gladly.").getByTestId("answered").click();
  await eventually("it leads there", () => isInSight(question));

  await ann.act("Coffee at **three**?", "link");
  await ann.at("toast").getByText("copied").waitFor();
  await ann.at("composer").press("Control+v");
  const link = await ann.at("composer").inputValue();
  await ann.at("composer").fill("");
  await ann.page.goto("about:blank");
  await ann.page.goto(link);
  await ann.isAt("#talk");
  await eventually("the link leads there", () => isInSight(question));
  await ann.page.evaluate(() => (location.hash = "#/m/1"));
  await ann.at("toast").getByText("This message does not exist").waitFor();
  await ann.open("#talk");
}

const isInSight = (message) =>
  message.evaluate((one) => {
    const [pane, { top, bottom }] = [one.closest('[data-testid="messages"]').getBoundingClientRect(), one.getBoundingClientRect()];
    return top >= pane.top && bottom <= pane.bottom;
  });

/** The author's name stays above several messages when the first one is gone; no bin is near the text. */
async function deletes(ann) {
  for (const text of ["one", "two", "three"]) await ann.say(text);
  await ann.seesSent("three");
  await ann.message("three").hover();
  assert.deepEqual(await ann.message("three").getByRole("button").evaluateAll((all) => all.map(({ dataset }) => dataset.testid)), [...Array(3).fill("quick-reaction"), "reply", "react", "edit", "more"]);
  await ann.act("one", "delete");
  await ann.confirm();
  await ann.message("one").waitFor({ state: "detached" });
  const author = await ann.message("two").evaluate((one) => {
    let line = one;
    while (line && !line.querySelector('[data-testid="message-author"]')) line = line.previousElementSibling;
    return line?.querySelector('[data-testid="message-author"]').textContent;
  });
  assert.equal(author, "ann");
}

/** What helps with writing is within reach, by mouse and by keys; what was begun survives a reload. */
async function composes(ann) {
  const { keyboard } = ann.page;
  const text = () => ann.at("composer").inputValue();
  await ann.at("composer").fill("so good");
  await keyboard.press("Control+a");
  await ann.at("write-bold").click();
  assert.equal(await text(), "**so good**");
  await keyboard.press("Control+b");
  assert.equal(await text(), "so good", "a second time takes the marks away");
  await keyboard.press("Control+z");
  assert.equal(await text(), "**so good**", "and there is a way back");
  await keyboard.press("End");
  await ann.at("write-emoji").click();
  assert.deepEqual(await violations(ann, "the emoji"), []);
  await ann.at("emoji-search").fill("rocket");
  await keyboard.press("Enter");
  assert.equal(await text(), "**so good**\u{1f680}");
  await ann.at("write-mention").click();
  await ann.at("hint").getByText("@ben").waitFor();
  await keyboard.press("Escape");

  await ann.page.reload();
  await ann.isIn("ann");
  await eventually("the draft is there", async () => (await text()) === "**so good**\u{1f680}@");
  await ann.at("composer").fill("");
  await ann.page.reload();
  await ann.isIn("ann");
  await ann.isAt("#talk");
  assert.equal(await text(), "", "what is gone stays gone");
}

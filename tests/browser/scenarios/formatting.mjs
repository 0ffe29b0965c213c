// Text is stored as typed and formatted from the node's tree, also after the reader's node has been killed.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const DOCUMENT = [
  "## Release plan :rocket:",
  "See [the runbook](https://wiki.example.org/runbook) and #ops, not #nowhere.",
  "- [x] build",
  "- [ ] deploy",
  "",
  "| node | free |",
  "|---|--:|",
  "| one | 12 GB |",
  "```rust",
  'let name = "holdfast"; // a line that is much wider than a phone, so that it has to be scrolled',
  "```",
].join("\n");
const LITERAL = ["SELECT a.*, b.* FROM t", "имя_файла_новое", "¯\\_(ツ)_/¯", "@all-hands is at 3", "@ann.smyth"];

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  for (const name of ["talk", "ops"]) await ben.must("POST", "/v1/channels", { name });
  const ann = await stage.person(1);
  await ann.signUp("ann", password);
  await ann.joinChannel("talk");
  await typesCode(ann, ben);
  await seesTextAsTyped(ann, ben);
  await seesADocument(ann, ben);
  await unfolds(ann, ben);
  await seesOneHeart(ann, ben);

  stage.nodesMayDie();
  const served = await ann.servedBy();
  await stage.director.kill(served);
  await ann.isServedByAnother(served);
  await ben.send("#talk", "still **bold**");
  await ann.at("message-text").locator("strong", { hasText: "bold" }).waitFor();
  await ann.at("channel-link").first().click();
  await ann.isAt("#ops");
}

const byId = (person, id) => person.page.locator(`[data-testid="message"][data-id="${id}"]`);

async function typesCode(ann, ben) {
  const typed = "```\ny = a[:100:2]\nvalidates :id\n```";
  await ann.at("composer").click();
  await ann.page.keyboard.type(`${typed}\n`);
  await eventually("the code is stored as typed", async () => (await ben.history("#talk")).at(-1)?.text === typed);
  await ann.page.keyboard.type("a[:100:2] in #op");
  await ann.at("hint").getByText("#ops").waitFor();
  await ann.page.keyboard.type("\n\n");
  await eventually(
    "the channel is completed",
    async () => (await ben.history("#talk")).at(-1).text === "a[:100:2] in #ops ",
  );
}

async function seesTextAsTyped(ann, ben) {
  for (const text of LITERAL) {
    const message = byId(ann, (await ben.send("#talk", text)).id);
    assert.equal(await message.getByTestId("message-text").innerText(), text);
  }
  assert.equal(await ann.at("mention").count(), 0);
  const code = byId(ann, (await ben.send("#talk", "```ls\npwd```\nhi...@ann")).id);
  assert.equal(await code.locator("pre").innerText(), "ls\npwd");
  assert.equal(await code.getByTestId("mention").innerText(), "@ann");
}

async function seesADocument(ann, ben) {
  const message = byId(ann, (await ben.send("#talk", DOCUMENT)).id);
  assert.equal(await message.locator(".heading").innerText(), "Release plan 🚀");
  assert.equal(
    await message.getByRole("link", { name: "the runbook" }).getAttribute("href"),
    "https://wiki.example.org/runbook",
  );
  assert.equal(await message.getByTestId("link-host").innerText(), "(wiki.example.org)");
  await message.getByTestId("channel-link").waitFor();
  assert.deepEqual(await message.getByTestId("channel-link").allInnerTexts(), ["#ops"]);
  assert.deepEqual(await message.locator(".task").evaluateAll((all) => all.map((one) => one.ariaLabel)), [
    "Done",
    "Not done",
  ]);
  assert.deepEqual(await message.locator("th, td").allInnerTexts(), ["node", "free", "one", "12 GB"]);
  await message.locator(".token-keyword", { hasText: "let" }).waitFor();
  const [code, button] = [
    await message.locator("pre").boundingBox(),
    await message.getByTestId("copy-code").boundingBox(),
  ];
  assert.ok(button.x >= code.x + code.width, "the copy button covers no code");
  for (const colorScheme of ["dark", "light"]) {
    await ann.page.emulateMedia({ colorScheme });
    assert.deepEqual(await violations(ann, `a document, ${colorScheme}`), []);
  }

  await message.getByTestId("message-text").evaluate((one) => getSelection().selectAllChildren(one));
  await ann.page.keyboard.press("Control+c");
  await ann.at("composer").fill("");
  await ann.at("composer").press("Control+v");
  assert.equal(await ann.at("composer").inputValue(), DOCUMENT, "copying gives what was typed");
  await ann.at("composer").fill("");
}

async function unfolds(ann, ben) {
  const { id } = await ben.send("#talk", Array.from({ length: 60 }, (_, line) => `line ${line}`).join("\n"));
  const message = byId(ann, id);
  const height = async () => (await message.boundingBox()).height;
  const folded = await height();
  await message.getByRole("button", { name: "Show more" }).click();
  assert.ok((await height()) > 2 * folded);
  await ben.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent("👍")}`);
  await message.getByTestId("reaction").waitFor();
  await message.getByRole("button", { name: "Show less" }).click();
}

async function seesOneHeart(ann, ben) {
  const { id } = await ben.send("#talk", "**thanks**");
  await ben.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent("\u2764")}`);
  const heart = byId(ann, id).getByTestId("reaction");
  assert.equal(await heart.getAttribute("data-emoji"), "\u2764\ufe0f");
  await heart.click();
  await eventually(
    "both have one reaction",
    async () => (await ben.history("#talk")).at(-1).reactions["\u2764\ufe0f"].length === 2,
  );
  assert.equal(await heart.getAttribute("data-count"), "2");
  assert.equal(await byId(ann, id).locator("strong").count(), 1, "reacting keeps the formatting");
}

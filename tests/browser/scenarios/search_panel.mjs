// The search panel keeps its results while a hit is open, and never shows what the user may no longer read.
// The quick switcher finds people and group DMs by name in any script.

import assert from "node:assert/strict";

import { upload } from "../stage/upload.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const [api, yuki, olga] = await Promise.all(["ann", "yuki", "olga"].map((name) => stage.account(name).register()));
  await yuki.must("PATCH", "/v1/me", { display_name: "山田雪" });
  await olga.must("PATCH", "/v1/me", { display_name: "Ольга Иванова" });
  await ben.must("POST", "/v1/channels", { name: "general" });
  await ben.must("POST", "/v1/channels", { name: "secret", private: true });
  await ben.must("POST", "/v1/channels/secret/invites", { user: "ann" });
  for (const member of [api, yuki]) await member.must("POST", "/v1/channels/general/join");
  const group = await ben.must("POST", "/v1/groups", { users: ["ann", "olga"] });
  const file = await upload(ben, Buffer.from("1,2"), { filename: "figures.csv", filetype: "text/csv" });
  const sent = {
    draft: await ben.send("#general", "budget draft", { files: [file] }),
    typo: await ben.send("#general", "budget typo"),
    oops: await ben.send("#general", "budget oops"),
    secret: await ben.send("#secret", "budget secret"),
  };
  await yuki.send("#general", "budget 会议");
  await ben.send(`#${group.name}`, "budget for three");
  await ben.must("PATCH", "/v1/admin/users/olga", { suspended: true });
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await switcherFindsPeople(ann);
  await inputMethodKeepsItsKeys(ann);
  await keepsResults(ann);
  await dropsWithdrawnHits(ann, ben, sent);
  await completesFilters(ann);
  await findsAFileName(ann);
  await opensAThreadReply(ann, ben, sent);
  await typingGoesOnAfterTheSwitcher(ann);
  await returnsOnAPhone(stage);
  await ann.signOut();
  assert.equal(await ann.at("search-hit").count(), 0, "signing out leaves no results");
}

async function showsHits(person, expected) {
  const texts = () => person.at("search-hit").locator(".gist").allTextContents();
  await eventually(`the hits are ${expected}`, async () => (await texts()).join("|") === expected.join("|"));
}

/** Presses Enter and Esc as an input method does, to accept or cancel a candidate. */
async function pressWhileComposing(input) {
  for (const key of ["Enter", "Escape"]) {
    await input.dispatchEvent("keydown", { key, isComposing: true });
    // Safari ends the composition before it reports the key.
    await input.dispatchEvent("keydown", { key, keyCode: 229 });
  }
}

// The browser loses the caret only about every second time.
async function typingGoesOnAfterTheSwitcher(ann) {
  await ann.find("@ben");
  for (let round = 0; round < 8; round += 1) {
    await ann.at("composer").fill("xy");
    await ann.page.keyboard.press("ArrowLeft");
    await ann.page.keyboard.press("Control+k");
    await ann.at("finder-item").first().waitFor();
    await ann.page.keyboard.press("Escape");
    await ann.at("finder").waitFor({ state: "detached" });
    await ann.page.keyboard.type("abc");
    assert.equal(await ann.at("composer").inputValue(), "xabcy");
  }
  await ann.at("composer").fill("");
}

async function switcherFindsPeople(ann) {
  const items = ann.at("finder-item");
  await ann.at("open-finder").click();
  await items.filter({ hasText: "general" }).waitFor();
  assert.doesNotMatch(await ann.at("finder").innerText(), /group-\d/);
  await ann.at("finder-input").fill("иван");
  await eventually(
    "Olga and her group DM are listed",
    async () => (await items.count()) === 2 && (await items.filter({ hasText: "@olga" }).count()) === 1,
  );
  const [group, person] = await items.allInnerTexts();
  assert.match(person, /Ольга Иванова\s+@olga\s+suspended/);
  assert.match(group, /^ben, Ольга Иванова\s+3 members$/);
  await ann.at("finder-input").fill("?!");
  await ann.at("finder").getByText("No matching people").waitFor();
  await ann.at("finder-input").fill("会议");
  await ann.at("finder-text").waitFor();
  assert.equal(await items.count(), 0, "a query without Latin letters lists no unrelated people");
}

async function inputMethodKeepsItsKeys(ann) {
  const url = ann.page.url();
  await pressWhileComposing(ann.at("finder-input"));
  assert.ok(await ann.at("finder").isVisible());
  assert.equal(ann.page.url(), url);
  await ann.page.keyboard.press("Escape");
  await ann.at("finder").waitFor({ state: "detached" });
  await ann.page.keyboard.press("Control+Shift+F");
  await ann.page.keyboard.type("budget");
  await pressWhileComposing(ann.at("search-input"));
  assert.ok(await ann.at("search-help").getByText("has:link").isVisible(), "the panel is open and has not searched");
}

async function keepsResults(ann) {
  const all = ["budget for three", "budget 会议", "budget secret", "budget oops", "budget typo", "budget draft"];
  await ann.page.keyboard.press("Enter");
  await showsHits(ann, all);
  assert.match(await ann.at("search-hit").first().innerText(), /ben, Ольга Иванова/);
  assert.equal(await ann.at("hit-file").textContent(), "figures.csv");
  for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await ann.page.keyboard.press(key);
  await ann.isAt("#general");
  await ann.sees("budget 会议");
  await showsHits(ann, all);
  assert.equal(await ann.at("search-input").inputValue(), "budget");
  assert.match(await ann.at("search-panel").locator("[aria-current]").innerText(), /会议/);
  await ann.at("search-help").locator("summary").click();
  assert.deepEqual(await violations(ann, "the search panel"), []);
}

async function dropsWithdrawnHits(ann, ben, sent) {
  await ben.must("DELETE", `/v1/messages/${sent.oops.id}`);
  await ben.must("PATCH", `/v1/messages/${sent.typo.id}`, { text: "something else" });
  await ben.must("PATCH", `/v1/messages/${sent.draft.id}`, { text: "budget final" });
  await ben.must("DELETE", "/v1/channels/secret/members/ann");
  await showsHits(ann, ["budget for three", "budget 会议", "budget final"]);
}

async function completesFilters(ann) {
  const input = ann.at("search-input");
  await input.fill("budget from:雪");
  await ann.at("search-suggestion").getByText("山田雪").waitFor();
  assert.deepEqual(await violations(ann, "search suggestions"), []);
  await input.press("Enter");
  await showsHits(ann, ["budget 会议"]);
  assert.equal(await input.inputValue(), "budget from:yuki ");
  await input.fill("-会议 in:gen");
  await ann.at("search-suggestion").getByText("#general").click();
  await showsHits(ann, ["something else", "budget final"]);
  await input.fill("from:me");
  await input.press("Enter");
  await ann.at("search-status").getByText("No results.").waitFor();
  await input.press("Escape");
  await ann.at("search-panel").waitFor({ state: "hidden" });
  await ann.page.keyboard.press("Control+k");
  await ann.at("finder-input").fill("final");
  await ann.page.keyboard.press("Control+Shift+F");
  await showsHits(ann, ["budget final"]);
}

async function findsAFileName(ann) {
  await ann.at("search-input").fill("figures");
  await ann.at("search-input").press("Enter");
  await showsHits(ann, ["figures.csv"]);
  assert.equal(await ann.at("hit-file").locator("mark").textContent(), "figures");
}

async function opensAThreadReply(ann, ben, sent) {
  await ben.send("#general", "quiet reply", { reply_to: sent.draft.id, thread_only: true });
  await ann.at("search-input").fill("quiet");
  await ann.at("search-input").press("Enter");
  await showsHits(ann, ["quiet reply"]);
  await ann.at("search-hit").filter({ hasText: "#general in a thread" }).click();
  await ann.sees("quiet reply");
}

async function returnsOnAPhone(stage) {
  const phone = await stage.person(1, { phone: true, dark: true });
  await phone.signIn("ann", stage.director.password);
  await phone.at("open-finder").tap();
  await phone.at("finder-input").fill("final");
  await phone.at("finder-all").tap();
  await showsHits(phone, ["budget final"]);
  assert.equal((await phone.at("search-panel").boundingBox()).width, phone.page.viewportSize().width);
  assert.deepEqual(await violations(phone, "the search panel on a phone"), []);
  for (const goBack of [
    () => phone.page.goBack(),
    () => phone.at("conversation-pane").locator(".back").first().tap(),
  ]) {
    await phone.at("search-hit").tap();
    await phone.sees("budget final");
    await phone.at("search-panel").waitFor({ state: "hidden" });
    await goBack();
    await phone.at("search-hit").waitFor();
  }
  await phone.at("search-close").tap();
  await phone.row("#general").waitFor();
}

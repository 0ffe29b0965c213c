// The emoji picker: its data agrees with the nodes, is loaded on first use, and comes from any node that is up.
// In a large channel, coalesced reactions, joins and name changes arrive, also across a failover.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { OUTPUT, generate } from "../emoji/generate.mjs";
import { violations } from "./access.mjs";

const ROWS = Object.values(JSON.parse(readFileSync(OUTPUT, "utf8")).groups).flat();
const SHORTCODES_PER_MESSAGE = 150;
/** With one more member, a channel is large enough for its reactions to be coalesced. */
const CROWD = 101;
const AT_ONCE = 8;
const PARTY = encodeURIComponent("🎉");

export async function play(stage) {
  // This is no unit test, because those run without npm packages.
  assert.ok(
    readFileSync(OUTPUT, "utf8") === generate(),
    "the emoji data is outdated: run `node tests/browser/emoji/generate.mjs`",
  );
  const { password, ownerToken } = stage.director;
  const api = await stage.account("ann").register(ownerToken);
  for (const name of ["talk", "data"]) await api.must("POST", "/v1/channels", { name });
  const { id } = await api.send("#talk", "hello");
  await agreesWithTheNodes(api);
  const crowd = await addCrowd(api, stage);
  const ann = await stage.person(1, { locale: "de-DE", dark: true });
  const requests = [];
  ann.page.on("request", (request) => request.url().includes("emoji.json") && requests.push(request));
  await ann.signIn("ann", password);
  await ann.open("#talk");
  await ann.sees("hello");
  assert.equal(requests.length, 0, "the data is not part of the first load");
  await browsesByKeyboard(ann);
  await ann.at("skin-tone").selectOption("4");
  const frames = [];
  ann.page.on("websocket", (socket) =>
    socket.on("framereceived", ({ payload }) => frames.push(JSON.parse(payload).type)),
  );
  await ann.page.reload();
  await ann.isIn("ann");
  await seesTheCrowd(ann, crowd, id);
  stage.nodesMayDie();
  await offersRecentEmojiWithoutData(ann);
  // The page's cursor passes this change while the node still holds it back.
  await crowd[0].must("DELETE", `/v1/messages/${id}/reactions/${PARTY}`);
  await api.send("#talk", "goodbye");
  await ann.sees("goodbye");
  await stage.director.kill(1);
  await ann.isServedByAnother(1);
  await seesParties(ann, CROWD - 1);
  const changes = new Set(frames.filter((type) => /^(reactions?|members?|person|people|resync)$/.test(type)));
  assert.deepEqual([...changes].sort(), ["members", "people", "reactions"]);
  await ann.act("hello", "react");
  await ann.at("emoji-search").fill("Daumen hoch");
  await ann.at("emoji-search").press("Enter");
  // The skin tone was remembered, and the data came from another node.
  await ann.message("hello").locator('[data-testid="reaction"][data-emoji="👍🏾"]').waitFor();
}

/** Creates bots, which need no password hash, and has them join the channel. */
async function addCrowd(api, stage) {
  const crowd = Array.from({ length: CROWD }, (_, number) => stage.account(`bot${number}`));
  await inBatches(crowd, async (bot) => {
    await api.must("POST", "/v1/bots", { name: bot.name });
    bot.token = (await api.must("POST", "/v1/tokens", { label: "test", bot: bot.name })).token;
    await bot.must("POST", "/v1/channels/talk/join");
  });
  return crowd;
}

async function inBatches(crowd, act) {
  for (let start = 0; start < crowd.length; start += AT_ONCE)
    await Promise.all(crowd.slice(start, start + AT_ONCE).map(act));
}

function seesParties(ann, count) {
  return ann.message("hello").locator(`[data-testid="reaction"][data-emoji="🎉"][data-count="${count}"]`).waitFor();
}

async function seesTheCrowd(ann, crowd, id) {
  await crowd[0].send("#talk", "I am here");
  await ann.sees("I am here");
  await inBatches(crowd, (bot) => bot.must("PUT", `/v1/messages/${id}/reactions/${PARTY}`));
  await crowd[0].must("PATCH", "/v1/me", { display_name: "First Bot" });
  await crowd[1].must("POST", "/v1/channels/talk/leave");
  await seesParties(ann, CROWD);
  await ann.message("I am here").getByText("First Bot").waitFor();
  await ann.page.getByText(`${CROWD} Mitglieder`).first().waitFor();
}

/** Every shortcode expands to its emoji, and each Unicode version is accepted as a reaction. */
async function agreesWithTheNodes(api) {
  const pairs = ROWS.flatMap(([sign, , names]) => names.map((name) => [`:${name}:`, sign]));
  for (let start = 0; start < pairs.length; start += SHORTCODES_PER_MESSAGE) {
    const batch = pairs.slice(start, start + SHORTCODES_PER_MESSAGE);
    const { id } = await api.send("#data", batch.map(([shortcode]) => shortcode).join(" "));
    const { rich } = await api.must("GET", `/v1/messages/${id}?format=rich`);
    assert.deepEqual(
      rich[0].children.filter(({ type }) => type === "emoji").map(({ text, value }) => [text, value]),
      batch,
    );
  }
  // Nodes accept any single pictograph, so the longest sequence of a version is the one that tests their table.
  const longest = new Map();
  for (const [sign, version, , tones] of ROWS) {
    const sample = tones[0] ?? sign;
    if (sample.length > (longest.get(version)?.length ?? 0)) longest.set(version, sample);
  }
  for (const sign of longest.values()) {
    const { id } = await api.send("#data", "reaction");
    const { reactions } = await api.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent(sign)}`);
    assert.deepEqual(reactions[sign], ["ann"], sign);
  }
}

async function browsesByKeyboard(ann) {
  const { keyboard } = ann.page;
  const focused = () => ann.page.evaluate(() => document.activeElement.ariaLabel);
  await ann.at("write-emoji").click();
  await ann.at("picker").getByRole("heading", { name: "Flaggen" }).waitFor();
  assert.ok((await ann.at("emoji").count()) < 700, "only the sections in view have buttons");
  for (const key of ["ArrowDown", "ArrowDown"]) await keyboard.press(key);
  assert.equal(await focused(), "grinsendes Gesicht");
  assert.deepEqual(await violations(ann, "the emoji picker"), []);
  await ann.at("picker").getByRole("button", { name: "Flaggen" }).press("Enter");
  await keyboard.press("Tab");
  assert.equal(await focused(), "Zielflagge");
  for (const key of ["ArrowRight", "Enter"]) await keyboard.press(key);
  assert.equal(await ann.at("composer").inputValue(), "🚩");
  await ann.at("composer").fill("");
  await ann.act("hello", "react");
}

async function offersRecentEmojiWithoutData(ann) {
  await ann.page.route("**/emoji.json", (route) => route.abort());
  await ann.at("write-emoji").click();
  await ann.at("picker").getByText("konnten nicht geladen werden").waitFor();
  await ann.at("emoji").first().click();
  assert.equal(await ann.at("composer").inputValue(), "🚩");
  await ann.page.unroute("**/emoji.json");
}

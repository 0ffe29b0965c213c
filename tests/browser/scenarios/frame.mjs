// The frame around everything: the team's name and no machinery, conversations in sections that keep
// their order, a beginning for whoever is new, and channels that others make meanwhile.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

const CHANNELS = 22;
const PEOPLE = 8;
const IN_SIGHT = 20;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ann = await stage.person(1);
  await ann.signUp("ann", password, ownerToken);
  await begins(ann);
  const ben = await stage.account("ben").register();
  await appears(stage, ann, ben);
  await fill(stage, ann, ben);
  await ordered(ann, ben);
  await called(ann, ben);
  await overtaken(stage, ann, ben);
}

/** A new user is told where to begin, and in which team. */
async function begins(ann) {
  assert.match(await ann.at("team").innerText(), /\S/, "the team has a name");
  assert.ok(!(await ann.at("banner").isVisible()), "nothing is wrong, and nothing says so");
  await ann.page.locator(".welcome").getByTestId("start-person").click();
  await ann.at("finder-input").waitFor();
  await ann.page.keyboard.press("Escape");
  await ann.page.locator(".welcome").getByTestId("start-channel").click();
  await ann.at("channel-name").fill("first");
  await ann.at("channel-submit").click();
  await ann.isAt("#first");
}

/** Made by someone else, or by oneself on another screen. */
async function appears(stage, ann, ben) {
  await ann.at("open-channels").click();
  await ann.at("channel-row").first().waitFor();
  await ben.must("POST", "/v1/channels", { name: "made-by-ben" });
  await ann.page.locator('[data-testid="channel-row"][data-channel="made-by-ben"]').waitFor();
  const other = await stage.account("ann").login();
  await other.must("POST", "/v1/channels", { name: "made-elsewhere" });
  await ann.row("#made-elsewhere").waitFor();
}

/** So many conversations as a team has. */
async function fill(stage, ann, ben) {
  const own = await stage.account("ann").login();
  for (let number = 1; number <= CHANNELS; number += 1) {
    await own.must("POST", "/v1/channels", { name: `topic-${String(number).padStart(2, "0")}` });
  }
  for (let number = 1; number <= PEOPLE; number += 1) {
    const someone = await stage.account(`person-${number}`).register();
    await own.send(`@${someone.name}`, "welcome");
  }
  await ben.must("POST", "/v1/channels/topic-07/join");
  for (const last of [`#topic-${CHANNELS}`, `@person-${PEOPLE}`]) await ann.row(last).waitFor();
  const seen = await ann.at("conversation").evaluateAll((rows) => {
    const { top, bottom } = document.querySelector(".sidebar-body").getBoundingClientRect();
    return rows.map((row) => row.getBoundingClientRect()).filter((box) => box.top >= top && box.bottom <= bottom).length;
  });
  assert.ok(seen >= IN_SIGHT, `${seen} conversations are in sight`);
}

/** What is unread stands above while it is, and then where it was. */
async function ordered(ann, ben) {
  const order = () => ann.at("conversation").evaluateAll((rows) => rows.map(({ dataset }) => dataset.conversation));
  const before = await order();
  assert.deepEqual(before, [...before].sort(), "channels, then people, by name");
  await ben.send("#topic-07", "look");
  await ann.unread("#topic-07", 1);
  assert.deepEqual(await order(), before, "rows stay in place by default");
  await ann.at("sidebar-menu").click();
  await ann.at("group-unread").click();
  await eventually("it stands above", async () => (await order())[0] === "#topic-07");
  const weight = (label) => ann.row(label).evaluate((row) => Number(getComputedStyle(row).fontWeight));
  assert.ok((await weight("#topic-07")) > (await weight("#topic-08")), "what is read is not bold");
  await ann.open("#topic-07");
  await ann.unread("#topic-07", 0);
  assert.equal((await order())[0], "#topic-07", "it does not run away from whoever opened it");
  await ann.open("#first");
  await eventually("it is back", async () => JSON.stringify(await order()) === JSON.stringify(before));
}

/** One's own name stands out, in the list and in the text. */
async function called(ann, ben) {
  const badge = (label) => ann.row(label).getByTestId("unread").evaluate((one) => getComputedStyle(one).backgroundColor);
  await ben.send("#topic-07", "nothing much");
  await ann.unread("#topic-07", 1);
  const plain = await badge("#topic-07");
  await ben.send("#topic-07", "@anna and @ann, look");
  await ann.unread("#topic-07", 2);
  assert.notEqual(await badge("#topic-07"), plain, "being called has a colour");
  await ann.open("#topic-07");
  assert.deepEqual(await ann.at("mention").allInnerTexts(), ["@ann"]);
}

/** A conversation that begins while the list is on its way stays when that older list arrives. */
async function overtaken(stage, ann, ben) {
  const own = await stage.account("ann").login();
  /** Lists that a node has given and the page has not got yet: each call hands one over. */
  const held = [];
  await ann.page.route(/\/v1\/conversations/, async (route) => {
    const response = await route.fetch();
    const json = await response.json();
    // A row that no event brings shows when the page has taken this list in.
    json.items.push({ conversation: "#only-listed", unread: 0, mentions: 0, read_upto: 0, last: null });
    held.push(() => route.fulfill({ response, json }));
  });
  await own.must("POST", "/v1/channels", { name: "asks-for-the-list" });
  const deliver = await eventually("the list is asked for", () => held[0]);
  await ben.send("@ann", "faster than the list");
  await ann.row("@ben").waitFor();
  await deliver();
  await ann.row("#only-listed").waitFor();
  assert.ok(await ann.row("@ben").isVisible(), "the older list takes nothing away");
  await ann.page.unrouteAll({ behavior: "ignoreErrors" });
}

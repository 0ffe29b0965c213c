// A phone: one pane at a time, everything within the width, fingers instead of a mouse.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

const THUMB_PX = 44;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const owner = await stage.account("owner").register(ownerToken);
  await owner.must("POST", "/v1/channels", { name: "general" });
  await owner.send("#general", `a word of ${"w".repeat(2_000)}`);
  await owner.send("#general", "hello from the desk");

  const ann = await stage.person(3, { phone: true });
  await fits(ann, "signing in");
  await installs(ann);
  await ann.signUp("ann", password);
  await fits(ann, "an empty list");
  await ann.joinChannel("general");
  await ann.sees("hello from the desk");
  await fits(ann, "a conversation");
  assert.equal(await ann.at("sidebar").isVisible(), false, "one pane at a time");

  await ann.at("composer").fill("hello from the train");
  await fits(ann, "writing");
  await ann.at("write-emoji").tap();
  await fits(ann, "the emoji");
  await ann.page.keyboard.press("Escape");
  await ann.longPress(ann.message("hello from the desk"));
  await fits(ann, "a message");
  await ann.page.keyboard.press("Escape");
  await ann.at("rest").tap();
  await fits(ann, "what one needs seldom");
  await ann.page.keyboard.press("Escape");
  await ann.at("send").tap();
  await ann.seesSent("hello from the train");
  await ann.at("composer").tap();
  await ann.message("hello from the train").getByTestId("message-author").tap();
  await ann.at("profile-card").waitFor();
  await fits(ann, "a profile card");
  await ann.page.keyboard.press("Escape");
  await ann.longPress(ann.message("hello from the desk"));
  await ann.at("action-sheet").getByTestId("reply").tap();
  await ann.at("also-send").waitFor();
  await fits(ann, "a thread");
  await ann.at("close-thread").tap();
  await ann.at("conversation-title").tap();
  await ann.at("member").first().waitFor();
  await fits(ann, "the members");
  await ann.page.keyboard.press("Escape");
  await ann.at("conversation-pane").getByTestId("back").tap();
  await eventually("the list is back", () => ann.row("#general").isVisible());
  assert.equal(await ann.at("composer").isVisible(), false, "one pane at a time");
  await fits(ann, "the list");

  await owner.send("#general", "still there?");
  await ann.unread("#general", 1);
  await ann.row("#general").tap();
  await ann.sees("still there?");
  await ann.page.goBack();
  await eventually("the phone's own way back works", () => ann.row("#general").isVisible());
}

/** It goes to the home screen: browsers ask for a name, a start and icons of these sizes. */
async function installs(ann) {
  const session = await ann.page.context().newCDPSession(ann.page);
  const { errors, data } = await session.send("Page.getAppManifest");
  assert.deepEqual(errors, []);
  const { name, start_url, display, icons } = JSON.parse(data);
  assert.ok(name && start_url === "/" && display === "standalone");
  for (const size of [192, 512]) {
    const { src } = icons.find(({ sizes }) => sizes === `${size}x${size}`);
    const width = await ann.page.evaluate(async (path) => {
      const picture = new Image();
      picture.src = path;
      await picture.decode();
      return picture.naturalWidth;
    }, src);
    assert.equal(width, size, src);
  }
  assert.ok(icons.some(({ purpose }) => purpose === "maskable"));
}

/** Nothing is wider than the screen, and what one can press is as large as a thumb. */
export async function fits(ann, what) {
  const wide = await ann.page.evaluate(() => document.documentElement.scrollWidth - window.innerWidth);
  assert.ok(wide <= 0, `${what}: ${wide} pixels too wide`);
  const small = await ann.page.evaluate((thumb) =>
    [...document.querySelectorAll("button, a.icon-button, a.row-link, select")]
      .map((button) => ({ name: button.textContent || button.ariaLabel, box: button.getBoundingClientRect() }))
      .filter(({ box }) => box.width > 0 && (box.width < thumb || box.height < thumb))
      .map(({ name, box }) => `${name}: ${box.width} x ${box.height}`), THUMB_PX);
  assert.deepEqual(small, [], `${what}: too small for a thumb`);
}

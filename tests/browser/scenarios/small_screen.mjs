// A small phone: the tab bar, news from elsewhere, the action sheet, media, and an on-screen keyboard.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const SCREEN = { width: 390, height: 664 };
const KEYBOARD_PX = 290;
const sample = (name) => readFileSync(new URL(`../images/${name}`, import.meta.url));

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ann = await stage.person(1, { phone: true });
  await ann.page.setViewportSize(SCREEN);
  await ann.signUp("ann", password, ownerToken);
  await ann.createChannel("talk");
  const ben = await stage.account("ben").register();
  await ben.must("PATCH", "/v1/me", { display_name: "Ben Okafor" });
  await ben.must("POST", "/v1/channels/talk/join");
  await news(ann, ben);
  await sheets(ann, ben);
  await media(ann);
  await keyboard(ann);
  await navigate(ann, "#/team");
  assert.equal(
    await ann.page
      .locator(".person select")
      .first()
      .evaluate((select) => getComputedStyle(select).fontSize),
    "16px",
  );
}

async function news(ann, ben) {
  const regret = await ben.send("@ann", "Wrong person");
  await ann.at("arrival").getByText("Wrong person").waitFor();
  await ben.must("DELETE", `/v1/messages/${regret.id}`);
  await ann.at("arrival").waitFor({ state: "hidden", timeout: 3_000 });
  await ben.send("@ann", "Are you **coming**?");
  await ann.at("arrival").getByText("Are you coming?").waitFor();
  await ann.at("back-badge").getByText("1").waitFor();
  await inspect(ann, "arrival");
  await ann.at("back").first().tap();
  await ben.send("#talk", "What do you think, @ann?");
  for (const tab of ["dms", "activity"]) await ann.at(`nav-${tab}-badge`).getByText("1").waitFor();
  await ann.at("arrival").getByRole("button").tap();
  await inspect(ann, "home");
  await ann.at("nav-dms").tap();
  await ann.at("direct-row").getByText("Are you coming?").waitFor();
  await ann.page.reload();
  await ann.at("direct-row").getByText("Are you coming?").waitFor();
  await inspect(ann, "dms");
  await ann.at("direct-row").tap();
  await ann.isAt("@ben");
  await ann.at("back").first().tap();
  await ann.at("dms-view").waitFor();
  await ann.at("nav-dms-badge").waitFor({ state: "hidden" });
  await ben.send("#talk", "@ann, one more thing");
  await ann.at("arrival").getByText("one more thing").tap();
  await ann.isAt("#talk");
}

async function sheets(ann, ben) {
  await ann.say("Thanks @ben!");
  await ann.seesSent("Thanks");
  const { id } = (await ben.history("#talk")).at(-1);
  await ben.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent("🎉")}`);
  const [text, reaction] = ["message-text", "reaction"].map((name) => ann.sent("Thanks").getByTestId(name));
  assert.ok(
    (await reaction.boundingBox()).x <= (await text.boundingBox()).x + 1,
    "reactions start a line of their own",
  );
  for (const [message, excerpt] of [
    ["one more thing", "@ann, one more thing"],
    ["Thanks", "Thanks @Ben Okafor!"],
  ]) {
    await ann.longPress(ann.sent(message).locator(".gutter"));
    const sheet = ann.at("action-sheet");
    await sheet.getByText(excerpt).waitFor();
    assert.ok(await sheet.evaluate((it) => it.scrollHeight <= it.clientHeight), "the sheet fits the screen");
    assert.deepEqual(
      await sheet
        .getByText(/thread$/)
        .allTextContents()
        .then((all) => all.filter((it) => !/follow/i.test(it))),
      ["Reply in thread"],
    );
    await inspect(ann, `sheet-${message.length}`);
    await sheet.getByLabel("Close").tap();
  }
  await ann.longPress(reaction, "reactions-sheet");
  await ann.at("reactions-sheet").getByText("Ben Okafor").waitFor();
  await inspect(ann, "reactions");
  await ann.at("reactions-sheet").getByLabel("Close").tap();
}

async function media(ann) {
  const send = async (files, text) => {
    await ann.at("attach-input").setInputFiles(files.map(([name, mimeType, buffer]) => ({ name, mimeType, buffer })));
    await ann.say(text);
    await ann.seesSent(text);
    return ann.sent(text);
  };
  // Chromium decodes the third by its content, as Safari decodes a real HEIC file.
  const photos = await send(
    [
      ["a.jpg", "image/jpeg", sample("plain.jpg")],
      ["b.jpg", "image/jpeg", sample("square.jpg")],
      ["c.heic", "image/heic", sample("plain.jpg")],
    ],
    "Three photos",
  );
  await photos.getByTestId("picture").nth(2).waitFor();
  const tops = await photos
    .getByTestId("picture")
    .evaluateAll((all) => all.map((it) => it.getBoundingClientRect().top));
  assert.equal(new Set(tops).size, 1, "they share a row");
  const clip = await send([["clip.webm", "video/webm", sample("clip.webm")]], "A clip");
  await clip.getByTestId("duration").getByText("1:00").waitFor();
  assert.ok(
    await clip.getByTestId("poster").evaluate((it) => it.getContext("2d").getImageData(1, 1, 1, 1).data[3] > 0),
    "the poster has a frame",
  );
  await inspect(ann, "media");
  await clip.getByTestId("play").tap();
  const video = clip.locator("video");
  await eventually("it plays", () => video.evaluate((it) => it.currentTime > 0));
  assert.deepEqual(
    await video.evaluate((it) => [it.src.includes("ticket="), it.seekable.end(0) === it.duration]),
    [true, true],
    "it is streamed, and can seek",
  );
  const table = await send([["sizes.csv", "text/csv", Buffer.from("\ufeffGr\xf6\xdfe;1", "utf16le")]], "A table");
  await table.getByTestId("file-excerpt").getByText("Größe").waitFor();
}

/** As on an iPhone, the window keeps its size. The visual viewport shrinks, and moves down to the message box. */
async function keyboard(ann) {
  for (const offsetTop of [KEYBOARD_PX, 0]) {
    const height = SCREEN.height - KEYBOARD_PX;
    await ann.page.evaluate(
      (values) => {
        for (const [name, value] of Object.entries(values))
          Object.defineProperty(visualViewport, name, { value, configurable: true });
        visualViewport.dispatchEvent(new Event("resize"));
      },
      { offsetTop, height },
    );
    const isVisible = (locator) =>
      eventually(`${locator} is above the keyboard`, async () => {
        const box = await locator.boundingBox();
        return box.y >= offsetTop && box.y + box.height <= offsetTop + height + 1;
      });
    for (const part of [ann.at("conversation-title"), ann.at("message").last(), ann.at("send")]) await isVisible(part);
    // A tap right after the menu has closed counts as the tap that closed it.
    await eventually("the menu opens", () =>
      ann
        .at("rest")
        .tap()
        .then(() => ann.page.locator(".popover").isVisible()),
    );
    await isVisible(ann.page.locator(".popover"));
    await ann.at("move-to-section").tap();
    await isVisible(ann.at("form-dialog"));
    await ann.at("form-dialog").getByLabel("Close").tap();
  }
  await ann.page.reload();
}

// Link previews, calls, profiles, the theme, and finding a channel's files and days.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";

import { pair, times } from "../stage/crowd.mjs";
import { image } from "../stage/images.mjs";
import { inspect } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const PAGE =
  '<title>&lt;b&gt;Launch&lt;/b&gt; @all</title><meta property="og:site_name" content="Wiki"><meta name="description" content="The &rlm;plan for &#x202b;the launch."><meta property="og:image" content="/a.jpg">';

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  assert.equal(await ann.at("start-call").isVisible(), false);
  await ann.at("open-team").click();
  await ann.at("team-rules").click();
  await ann.at("link-previews").selectOption("public");
  await ann.at("call-url").fill(`${ann.url}/call/{room}`);
  await ann.at("call-url").press("Enter");
  await inspect(ann, "link-settings");
  await ann.open("#general");
  await calls(ann, api);
  await previews(ann);
  await jobTitles(ann, ben);
  await oldThings(ann, ben);
  await profiles(ann);
  await ann.signOut();
  await ann.at("sign-name").fill("ann@example.org");
  await ann.at("sign-password").fill("a long password");
  await ann.at("sign-in").click();
  await ann.page.getByText("Enter your username").waitFor();
}

async function calls(ann, api) {
  for (const count of [1, 2]) {
    await ann.at("start-call").click();
    await inspect(ann, "call");
    await ann.at("call-post").click();
    await eventually("the link is posted", async () => (await api.history("#general")).length === count);
  }
  const rooms = (await api.history("#general")).map(({ text }) => /call\/([0-9a-f]{32})$/.exec(text)[1]);
  assert.notEqual(...rooms);
  const link = ann.at("call-link").nth(1);
  assert.deepEqual(
    [await link.innerText(), await link.getAttribute("href")],
    ["Join call", `${ann.url}/call/${rooms[1]}`],
  );
  await inspect(ann, "call-link");
}

/** The stage fails if the browser itself contacts the site. */
async function previews(ann) {
  const site = createServer(({ url }, response) =>
    response.setHeader("content-type", "text/html").end(url === "/a.jpg" ? image("plain.jpg") : PAGE),
  );
  await once(site.unref().listen(0, "127.0.0.1"), "listening");
  await ann.say(`http://127.0.0.1:${site.address().port}/launch`);
  const preview = ann.at("link-preview");
  await preview.getByText("<b>Launch</b> @all").waitFor();
  await eventually("the image is shown", () => preview.locator("img").evaluate((it) => it.naturalWidth > 0));
  assert.equal(await preview.locator("p").textContent(), "The \u200fplan for the launch.");
  assert.equal(await ann.sent("launch").getAttribute("data-edited"), "false");
  await inspect(ann, "link-preview");
  await ann.at("remove-previews").click();
  await preview.waitFor({ state: "detached" });
  await ann.say(`http://127.0.0.1:${site.address().port}/a.jpg`);
  await eventually("a linked image is shown larger", () =>
    preview.locator("img").evaluate((it) => it.naturalWidth > 0 && it.height > 72),
  );
  site.closeAllConnections();
  await inspect(ann, "linked-image");
}

/** A job title finds a person, after everything that has the name. */
async function jobTitles(ann, ben) {
  await ben.must("PATCH", "/v1/me", { job_title: "General channel manager" });
  await ann.page.keyboard.press("Control+k");
  await ann.at("finder-input").fill("gener");
  const found = ann.at("finder").getByRole("option");
  await found.nth(1).getByText("General channel manager").waitFor();
  await inspect(ann, "finder-title");
  await ann.page.keyboard.press("Escape");
  await ann.at("composer").fill("@chann");
  await ann.at("hint").nth(1).getByText("@ben · General channel manager").waitFor();
  assert.match(await ann.at("hint").first().textContent(), /^@channel/);
  await inspect(ann, "hint-title");
  await ann.at("composer").fill("");
}

async function oldThings(ann, ben) {
  const broken = image("plain.jpg").subarray(0, 20);
  const files = [
    ["IMG_1.HEIC", "image/heic", image("plain.jpg"), "picture"],
    ["IMG_2.jpg", "image/jpeg", image("gps.heic"), "file"],
    ["IMG_3.png", "image/png", broken.subarray(4), "file"],
  ];
  for (const [name, mimeType, buffer, shownAs] of files) {
    await ann.at("attach-input").setInputFiles({ name, mimeType, buffer });
    await ann.say(`about ${name}`);
    await ann.sent(`about ${name}`).getByTestId(shownAs).waitFor();
  }
  await times(60, (number) => ben.send("#general", `line ${number}`));
  await ann.at("rest").click();
  await ann.at("rest-files").click();
  await ann.at("files").getByTestId("file").nth(2).waitFor();
  await eventually("the thumbnail is shown", () =>
    ann
      .at("thumbnail")
      .last()
      .evaluate((it) => it.naturalWidth > 0),
  );
  await inspect(ann, "file-list");
  await ann.at("list-filter").fill("HEIC");
  await eventually("one file matches", async () => (await ann.at("files").getByTestId("file").count()) === 1);
  await ann.at("files").getByTestId("file").click();
  await ann.at("picture-dialog").locator("img").last().waitFor();
  await ann.page.keyboard.press("Escape");
  await ann.at("files").getByRole("link").click();
  await ann.page.locator(".message.target").getByText("about IMG_1").waitFor();
  await ann.at("list-close").click();

  await ann.at("rest").click();
  await ann.at("rest-date").click();
  await ann.at("jump-day").fill("2020-01-01");
  await inspect(ann, "jump-to-date");
  await ann.at("form-submit").click();
  await ann.page.locator('.message.target[data-seq="1"]').waitFor();
}

async function profiles(ann) {
  await ann.openSettings("profile");
  await ann.at("job-title").fill("Head of tea");
  await ann.at("time-zone").selectOption("Asia/Tokyo");
  await ann.at("profile-save").click();
  await ann.at("profile-done").getByText(/./).waitFor();
  await inspect(ann, "profile");
  await ann.at("theme").selectOption("dark");
  await ann.page.reload();
  await ann.isIn("ann");
  assert.equal(await ann.page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(17, 21, 20)");

  await eventually("the form has the profile", async () => (await ann.at("job-title").inputValue()) === "Head of tea");
  await ann.at("open-directory").click();
  await ann
    .at("directory-person")
    .getByText(/Head of tea · \d+:\d\d local time/)
    .waitFor();
  await inspect(ann, "directory");
  await ann.at("directory-person").first().getByRole("button").click();
  await ann.at("profile-card").getByText("Head of tea").waitFor();
  await inspect(ann, "profile-card");
  await ann.page.keyboard.press("Escape");
  await ann.at("list-filter").fill("be");
  await eventually("one person matches", async () => (await ann.at("directory-person").count()) === 1);
  await ann.at("directory-person").getByRole("button").click();
  await ann.at("profile-action").click();
  await ann.isAt("@ben");
}

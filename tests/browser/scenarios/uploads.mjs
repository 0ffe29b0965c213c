// A message with an attachment is sent even if the user moves on, and an upload that cannot work fails at once.

import assert from "node:assert/strict";
import { appendFile, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const api = await stage.account("ann").register(ownerToken);
  for (const name of ["plans", "other"]) await api.must("POST", "/v1/channels", { name });
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await sendsAfterSwitching(ann, api);
  await reportsAChangedFile(ann);
  await limitsImageHeight(ann);
  await tellsAnOldBrowser(ann);
}

/** Holds back the creation of uploads until the returned function is called. */
async function holdUploads(ann) {
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await ann.page.route("**/v1/files", (route) => released.then(() => route.continue()), { times: 1 });
  return release;
}

async function sendsAfterSwitching(ann, api) {
  await ann.open("#plans");
  await ann.at("attach").waitFor();
  const release = await holdUploads(ann);
  await ann.at("attach-input").setInputFiles({ name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("plan") });
  await ann.say("the plan");
  for (const conversation of ["#other", "#plans"]) await ann.open(conversation);
  await ann.at("open-channels").click();
  await ann.at("channel-row").first().waitFor();
  release();
  await eventually("the message is sent", async () => (await api.history("#plans")).length > 0);
  await ann.open("#plans");
  await ann.seesSent("the plan");
  assert.equal(await ann.at("composer").inputValue(), "");
  assert.deepEqual(
    (await api.history("#plans")).map(({ text, files }) => [text, files[0].name]),
    [["the plan", "plan.txt"]],
  );
  assert.deepEqual(await api.history("#other"), []);
}

async function reportsAChangedFile(ann) {
  const directory = await mkdtemp(join(tmpdir(), "holdfast-upload-"));
  try {
    const file = join(directory, "growing.log");
    await writeFile(file, "first");
    const release = await holdUploads(ann);
    const requested = ann.page.waitForRequest("**/v1/files");
    await ann.at("attach-input").setInputFiles(file);
    await requested;
    await appendFile(file, " and more");
    release();
    await ann.at("upload").getByText("the file has changed").waitFor();
    await ann.at("upload-drop").click();
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function limitsImageHeight(ann) {
  const url = await ann.page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 4, height: 2000 });
    canvas.getContext("2d").fillRect(0, 0, 4, 2000);
    return canvas.toDataURL();
  });
  await ann
    .at("attach-input")
    .setInputFiles({ name: "tall.png", mimeType: "image/png", buffer: Buffer.from(url.split(",")[1], "base64") });
  await ann.say("tall");
  await ann.seesSent("tall");
  const image = ann.at("picture").locator("img");
  await eventually("the image has loaded", () => image.evaluate((one) => one.naturalWidth > 0));
  assert.ok((await image.boundingBox()).height <= 300);
}

async function tellsAnOldBrowser(ann) {
  await ann.page.addInitScript(() => delete AbortSignal.any);
  await ann.page.reload();
  await ann.page.getByText("This browser is too old").waitFor();
}

// A new team's first days: onboarding, catching up, the keyboard, and attachments.

import assert from "node:assert/strict";

import { image } from "../stage/images.mjs";
import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { upload } from "../stage/upload.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const ann = await stage.person(1, { hash: `#setup=${stage.director.ownerToken}` });
  const { api, ben } = await setsUp(stage, ann);
  await catchesUp(ann, api, ben);
  await usesTheKeyboard(ann);
  await reacts(ann, ben);
  await opensFiles(stage, ann, ben);
  await pastesALongText(ann, api);
  await losesItsNode(stage, ann);
}

async function setsUp(stage, ann) {
  await ann.at("sign-name").fill("ann");
  await ann.at("sign-password").fill("password");
  await ann.at("sign-up").click();
  await ann.at("sign-error").getByText("too easy to guess").waitFor();
  await ann.signUp("ann", stage.director.password);
  await ann.at("setup-name").fill("Acme");
  await ann.at("setup-finish").click();
  await ann.at("start-push").click();
  await ann.page.getByText("Push is on for the team.").waitFor();
  await inspect(ann, "next-steps");
  await ann.at("start-import").click();
  await inspect(ann, "import-help");
  await ann.page.keyboard.press("Escape");
  await ann.at("next-steps-done").click();
  const api = await stage.account("ann").login();
  const { registration, push } = await api.must("GET", "/v1/admin/settings");
  assert.deepEqual([registration, push], ["invite", true]);

  const { token } = await api.must("POST", "/v1/admin/invites", {});
  const invited = await stage.person(1, { hash: `#invite=${token}` });
  await invited.page.getByText("ann has invited you to Acme.").waitFor();
  await inspect(invited, "invitation");
  await invited.page.context().close();
  const ben = await stage.account("ben").register(token);
  await ben.must("PATCH", "/v1/me", { display_name: "Ben O'Neil" });
  await ann.at("notice").getByText("Ben O'Neil joined.").waitFor();
  return { api, ben };
}

async function catchesUp(ann, api, ben) {
  await ann.at("open-threads").click();
  const root = await api.send("#general", "a question");
  const reply = (text) => ben.send("#general", text, { reply_to: root.id, thread_only: true });
  await ben.send("@ann", "unopened");
  for (const text of ["ordinary", "hello @ann"]) await ben.send("#general", text);
  for (const text of ["first", "what do **you** think, @ann?", "third"]) await reply(text);
  await ann.at("feed-reply").click();
  await ann.page.keyboard.type("my ");
  await reply("fourth");
  await eventually(
    "the root and every unread reply are shown",
    async () => (await ann.at("feed-item").getByTestId("message-text").count()) === 5,
  );
  await ann.page.keyboard.type("answer");
  await inspect(ann, "threads");
  await ann.page.keyboard.press("Enter");
  await ann.at("feed-item").getByTestId("message-text").getByText("my answer").waitFor();
  assert.equal((await api.history("#general")).at(-1).thread_only, true);

  await reply("fifth");
  for (const view of ["threads", "activity"]) {
    await ann.at(`${view}-badge`).getByText("1").click();
    await ann.at(`${view}-view`).getByTestId("feed-item").first().waitFor();
    await ann.at(`${view}-view`).getByTestId("read-all").click();
    await ann.at(`${view}-badge`).waitFor({ state: "hidden" });
  }
  await eventually(
    "the thread is read",
    async () => (await api.must("GET", "/v1/threads?unread=true")).items.length === 0,
  );
  const { items } = await api.must("GET", "/v1/conversations");
  assert.deepEqual(
    items.map((it) => [it.conversation, it.unread_collapsed, it.mentions]),
    [
      ["#general", 2, 0],
      ["@ben", 1, 0],
    ],
  );
}

async function usesTheKeyboard(ann) {
  const { keyboard } = ann.page;
  await keyboard.press("Control+k");
  assert.deepEqual(await ann.at("finder-item").evaluateAll((all) => all.map(({ dataset }) => dataset.target)), [
    "@ben",
    "#general",
  ]);
  await inspect(ann, "switcher");
  await ann.at("finder-item").last().click();
  await ann.message("ordinary").getByTestId("message-text").click();
  await keyboard.type("sure thing @Ben O");
  await ann.at("hint").waitFor();
  await keyboard.press("Tab");
  await boxHolds(ann, "sure thing @ben ");
  await keyboard.press("Enter");
  await ann.sent("sure thing").getByText("@Ben O'Neil").waitFor();
  for (const [key, testid] of [
    ["F6", "conversation"],
    ["F6", "messages"],
    ["F6", "composer"],
    ["Shift+F6", "messages"],
  ]) {
    await keyboard.press(key);
    assert.equal(await ann.page.evaluate(() => document.activeElement.dataset.testid), testid);
  }
}

async function reacts(ann, ben) {
  const message = ann.message("ordinary");
  await message.hover();
  await ann.at("quick-reaction").first().click();
  const path = `/v1/messages/${await message.getAttribute("data-id")}`;
  await eventually("the reaction is stored", async () => (await ben.must("GET", path)).reactions["👍"]);
  for (const emoji of ["🎉", "✅"]) await ben.must("PUT", `${path}/reactions/${encodeURIComponent(emoji)}`);
  await ann.page.reload();
  await message.waitFor();
  assert.deepEqual(await ann.at("reaction").evaluateAll((all) => all.map(({ dataset }) => dataset.emoji)), [
    "👍",
    "🎉",
    "✅",
  ]);
}

async function opensFiles(stage, ann, ben) {
  const send = async (filename, filetype, bytes) =>
    ben.send("#general", filename, { files: [await upload(ben, Buffer.from(bytes), { filename, filetype })] });
  await send(
    "build.log",
    "application/octet-stream",
    `\u001b[31m<b>error</b>\u001b[0m\r\n${"next line\n".repeat(1_000)}`,
  );
  await ann.at("file-excerpt").getByText("error").waitFor();
  assert.equal(await ann.at("file-excerpt").textContent(), `<b>error</b>${"\nnext line".repeat(4)}`);
  for (const [kind, name] of [
    ["audio", "tone.ogg"],
    ["video", "clip.webm"],
  ]) {
    const { id } = await send(name, "application/octet-stream", image(name));
    await ann.sent(name).getByTestId("play").click();
    const player = ann.page.locator(kind);
    await eventually(`${name} plays`, () => player.evaluate((it) => it.currentTime > 0));
    await player.evaluate((it) => (it.currentTime = 30));
    await ben.must("PUT", `/v1/messages/${id}/pin`);
    await ann.sent(name).getByTestId("pinned").waitFor();
    await eventually(`${name} plays on after seeking`, () =>
      player.evaluate((it) => it.currentTime > 30 && !it.paused),
    );
  }
  await inspect(ann, "files");

  await send("streamed.mp4", "text/html", "<script>alert(1)</script>");
  await ann.sent("streamed.mp4").getByTestId("play").click();
  await ann.sent("streamed.mp4").getByText("This browser cannot play the file.").waitFor();

  // A node without a seal key issues no tickets, so the page holds the file itself.
  stage.mayBeRefused(409);
  await ann.page.route("**/ticket", (route) =>
    route.fulfill({ status: 409, json: { error: { code: "no_seal_key" } } }),
  );
  // A page under another name gets an address whose type no browser runs as a document.
  await ann.page.evaluate(() => {
    const create = URL.createObjectURL;
    window.blobTypes = [];
    URL.createObjectURL = (blob) => (window.blobTypes.push(blob.type), create(blob));
    Object.defineProperty(navigator, "pdfViewerEnabled", { value: true });
    window.open = () => ({ document: document.implementation.createHTMLDocument(), location: { replace() {} } });
  });
  for (const [name, testid, type] of [
    ["page.mp4", "play", "video/mp4"],
    ["page.pdf", "open-pdf", "application/pdf"],
    ["page.html", "file", "application/octet-stream"],
  ]) {
    await send(name, "text/html", "<script>alert(1)</script>");
    await ann.sent(name).getByTestId(testid).click();
    assert.equal(await eventually(`${name} is opened`, () => ann.page.evaluate(() => window.blobTypes.pop())), type);
  }
  await ann.sent("page.mp4").getByText("This browser cannot play the file.").waitFor();

  const gif = Buffer.concat([
    Buffer.from("R0lGODlhAQABAIAAAAAAAP///ywAAAAAAQABAAACAUwAOw==", "base64"),
    Buffer.alloc(70_000),
  ]);
  await ann.at("attach-input").setInputFiles({ name: "large.gif", mimeType: "image/gif", buffer: gif });
  await ann.say("an animation");
  await ann.sent("an animation").getByTestId("play-mark").waitFor();
}

async function pastesALongText(ann, api) {
  const text = "a line of a log\n".repeat(100);
  await ann.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await ann.page.evaluate((copied) => navigator.clipboard.writeText(copied), text);
  await ann.at("composer").fill("the log:");
  await ann.page.keyboard.press("Control+v");
  await ann.at("paste-as-file").waitFor();
  await inspect(ann, "long-paste");
  await ann.at("paste-as-file").click();
  await ann.page.keyboard.press("Enter");
  await ann.seesSent("the log:");
  const sent = (await api.history("#general")).at(-1);
  assert.deepEqual([sent.text, String(await api.bytes(`/v1/files/${sent.files[0].id}`))], ["the log:", text]);
}

async function losesItsNode(stage, ann) {
  await navigate(ann, "#/d/ben");
  await ann.sees("unopened");
  await ann.at("composer").fill("half a thought");
  stage.nodesMayDie();
  await stage.director.kill(1);
  await ann.isServedByAnother(1);
  await ann.act("unopened", "link");
  await ann.at("toast").getByText("Link copied.").waitFor();
  assert.equal((await fetch(await ann.page.evaluate(() => navigator.clipboard.readText()))).status, 200);
  await ann.page.context().clearCookies();
  await ann.page.reload();
  await ann.signIn("ann", stage.director.password);
  await boxHolds(ann, "half a thought");
  assert.equal(new URL(ann.page.url()).hash, "#/d/ben");
  // The other node has set the cookie.
  await ann.page.reload();
  await ann.isIn("ann");
}

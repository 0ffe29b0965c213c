// Files and pictures, as people send them: chosen, pasted and dropped. The node that takes one dies half-way, and the
// others have it whole.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile, statfs } from "node:fs/promises";
import { tmpdir } from "node:os";

import { attachLarge } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

/** Whoever opened it would run it. */
const HOSTILE = `<script>document.title = "taken"</script>`;
const LARGE_BYTES = 20 << 20;

export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("plans");
  await pictures(ann, ben);
  await others(ann, ben);
  await dropped(ann, ben);
  await longAudioIsStreamed(ann, ben);
  await isCancelled(stage, ann);
  await goesOn(stage, ann, cleo);
  await isDeleted(stage, ann, ben, cleo);
  await warns(stage, ann);
}

const tray = (person, state) => person.page.locator(`[data-testid="upload"][data-state="${state}"]`);

/** A picture is seen at once where it will stay, and whole at a click. */
async function pictures(ann, ben) {
  await ann.at("composer").evaluate(paste, { width: 1600, height: 900 });
  await tray(ann, "done").waitFor();
  assert.deepEqual(await violations(ann, "a file in the tray"), []);
  await ann.say("The harbour");
  await ben.sees("The harbour");
  const picture = ben.message("The harbour").getByTestId("picture").locator("img");
  const { width, height } = await picture.boundingBox();
  await eventually("the picture is there", () => picture.evaluate((one) => one.complete && one.naturalWidth > 0));
  assert.ok(Math.abs(width / height - 16 / 9) < 0.02, `${width} x ${height}`);
  const after = await picture.boundingBox();
  assert.deepEqual([after.width, after.height], [width, height], "nothing moves when it comes");
  await ben.message("The harbour").getByTestId("picture").click();
  const whole = ben.at("picture-dialog").locator("img");
  await eventually("it is seen as it was sent", () => whole.evaluate((one) => one.naturalWidth === 1600));
  assert.deepEqual(await violations(ben, "a picture"), []);
  await ben.page.keyboard.press("Escape");
}

/** Everything else is a download, whatever it is called. */
async function others(ann, ben) {
  const name = "<img src=x onerror=alert(1)>.html";
  await ann.at("attach-input").setInputFiles([
    { name, mimeType: "text/html", buffer: Buffer.from(HOSTILE) },
    { name: "notes.txt", mimeType: "text/plain", buffer: Buffer.from("one\n") },
  ]);
  await ann.at("upload").nth(1).waitFor();
  await ann.at("upload").nth(1).getByTestId("upload-drop").click();
  await eventually("one is taken away", async () => (await ann.at("upload").count()) === 1);
  // Without a word: it goes out as soon as it can.
  await ann.at("composer").press("Enter");
  const file = ben.at("file").filter({ hasText: name });
  await file.waitFor();
  const [download] = await Promise.all([ben.page.waitForEvent("download"), file.click()]);
  assert.equal(await readFile(await download.path(), "utf8"), HOSTILE);
  assert.notEqual(await ben.page.title(), "taken");
}

/** Two files are dropped on the conversation, and go with one message. */
async function dropped(ann, ben) {
  await ann.at("composer").evaluate(drop, ["first.txt", "second.txt"]);
  await tray(ann, "done").nth(1).waitFor();
  await ann.say("Both lists");
  await ben.sees("Both lists");
  const names = await ben.message("Both lists").getByTestId("file").allTextContents();
  assert.deepEqual(names.map((name) => name.match(/\w+\.txt/)[0]), ["first.txt", "second.txt"]);
}

/** A long recording plays from a ticket, and continues where it was after its stream breaks. */
async function longAudioIsStreamed(ann, ben) {
  const buffer = Buffer.alloc(9 << 20, 128);
  buffer.write("RIFF....WAVEfmt ");
  buffer.write("data", 36);
  // The lengths, then 8-bit mono PCM at 8,000 samples per second.
  for (const [at, value] of [[4, buffer.length - 8], [16, 16], [20, 0x10001], [24, 8000], [28, 8000], [32, 0x80001], [40, buffer.length - 44]]) buffer.writeUInt32LE(value, at);
  await attachLarge(ann, "call.wav", buffer);
  await tray(ann, "done").waitFor();
  await ann.say("The call");
  await ben.message("The call").getByTestId("play").click();
  const audio = ben.message("The call").locator("audio");
  await eventually("it is loaded", () => audio.evaluate((one) => one.duration > 1000));
  const first = await audio.evaluate((one) => Object.assign(one, { currentTime: 600 }).src);
  assert.match(first, /\/download\?ticket=/);
  await audio.dispatchEvent("error");
  await eventually("it resumes", () => audio.evaluate((one, first) => one.src !== first && one.duration > 1000 && one.currentTime >= 600, first));
}

/** Chooses a large file. Its first piece comes, the second is held back until `goOn` is called. */
async function begun(ann, buffer) {
  const { promise: released, resolve: goOn } = signal();
  const { promise: held, resolve: isHeld } = signal();
  await ann.page.route("**/v1/files/*", async (route) => {
    if (Number(route.request().headers()["upload-offset"]) > 0) {
      isHeld();
      await released;
    }
    // A request that was cancelled meanwhile goes nowhere.
    await route.continue().catch(() => {});
  });
  await attachLarge(ann, "plans.bin", buffer);
  await held;
  const bar = tray(ann, "going").locator("progress");
  await eventually("its progress is shown", () => bar.evaluate((one) => one.value > 0 && one.value < one.max));
  return async () => {
    goOn();
    await ann.page.unrouteAll({ behavior: "wait" });
  };
}

function signal() {
  let resolve;
  return { promise: new Promise((done) => (resolve = done)), resolve };
}

/** A file that is cancelled on its way takes no room. */
async function isCancelled(stage, ann) {
  const owner = await stage.account("ann").login();
  const count = async () => (await owner.must("GET", "/v1/admin/files")).files;
  const before = await count();
  const goOn = await begun(ann, Buffer.alloc(1 << 20));
  assert.equal(await count(), before + 1);
  await ann.at("upload-drop").click();
  await goOn();
  await ann.at("upload").waitFor({ state: "detached" });
  await eventually("the nodes have given it up", async () => (await count()) === before);
}

/** An owner sees what files take, and is warned of the largest when they take 80 % of their room. */
async function warns(stage, ann) {
  const owner = await stage.account("ann").login();
  const { bytes } = await owner.must("GET", "/v1/admin/files");
  await owner.must("PATCH", "/v1/admin/files", { all_bytes: Math.floor(bytes / 0.85) });
  await ann.at("open-team").click();
  await ann.at("team-rules").click();
  await ann.at("file-warning").getByText("85 %").waitFor();
  assert.match(await ann.page.locator(".largest li").first().textContent(), /plans\.bin/);
  await ann.at("all-bytes").selectOption(String(4 * 2 ** 40));
  const { bavail, bsize } = await statfs(tmpdir());
  await ann.at("space-warning").getByText("4 TB").waitFor({ state: bavail * bsize < 4 * 2 ** 40 ? "visible" : "hidden" });
  await ann.at("all-bytes").selectOption(String(1 << 30));
  await ann.at("file-warning").waitFor({ state: "hidden" });
}

/** What has come to a node that dies is with the others, and the rest follows. */
async function goesOn(stage, ann, cleo) {
  const buffer = Buffer.alloc(LARGE_BYTES, (_, at) => at);
  for (let at = 0; at < LARGE_BYTES; at += 4096) buffer.writeUInt32LE(at, at);
  stage.nodesMayDie();
  // A piece whose answer was lost comes once more, and is there.
  stage.mayBeRefused(409);
  const goOn = await begun(ann, buffer);
  await ann.say("All of it");
  const node = await ann.servedBy();
  await stage.director.kill(node);
  await goOn();
  await ann.isServedByAnother(node);
  await seesUploaded(ann, "All of it");
  const { items } = await cleo.must("GET", "/v1/channels/plans/messages");
  const [sent, ...more] = items.filter(({ text }) => text === "All of it");
  assert.deepEqual(more, [], "it is there once");
  const got = await cleo.bytes(`/v1/files/${sent.files[0].id}`);
  assert.equal(hash(got), hash(buffer));
  // The page's own node is dead, so the browser streams the file from another one.
  stage.mayOpenEmptyTabs = true;
  const opened = ann.page.waitForEvent("popup").then((tab) => tab.waitForEvent("download"));
  const started = Promise.any([ann.page.waitForEvent("download"), opened]);
  await ann.message("All of it").getByTestId("file").click();
  const download = await started;
  assert.match(download.url(), /\/download\?ticket=/);
  assert.equal(hash(await readFile(await download.path())), hash(buffer));
  await stage.director.start(node);
}

/** Waits until a message with an attachment is sent. The timeout starts again whenever a node confirms more bytes. */
async function seesUploaded(person, text) {
  let confirmed = 0;
  person.page.on("response", (response) => {
    confirmed = Math.max(confirmed, Number(response.headers()["upload-offset"] ?? 0));
  });
  const isSent = () => person.sent(text).isVisible();
  while (!(await isSent())) {
    const before = confirmed;
    await eventually(`the upload passes ${before} bytes, or its message is sent`, () => confirmed > before || isSent());
  }
}

/** A file goes with its message. */
async function isDeleted(stage, ann, ben, cleo) {
  const { items } = await cleo.must("GET", "/v1/channels/plans/messages");
  const { files } = items.find(({ text }) => text === "The harbour");
  await ann.act("The harbour", "delete");
  await ann.confirm();
  await eventually("nobody sees it", async () => (await ben.at("picture").count()) === 0);
  assert.equal((await cleo.call("GET", `/v1/files/${files[0].id}`)).status, 404);
}

const hash = (bytes) => createHash("sha256").update(bytes).digest("hex");

/** Runs in the page: files are dragged onto the conversation. */
function drop(field, names) {
  const dataTransfer = new DataTransfer();
  for (const name of names) dataTransfer.items.add(new File([name], name, { type: "text/plain" }));
  for (const type of ["dragover", "drop"]) field.dispatchEvent(new DragEvent(type, { dataTransfer, bubbles: true, cancelable: true }));
}

/** Runs in the page: a screenshot comes with the clipboard. */
async function paste(field, { width, height }) {
  const canvas = document.createElement("canvas");
  Object.assign(canvas, { width, height });
  const context = canvas.getContext("2d");
  const paint = context.createLinearGradient(0, 0, width, height);
  for (const [at, colour] of ["#1f6b5c", "#e3efeb", "#b4533c"].entries()) paint.addColorStop(at / 2, colour);
  context.fillStyle = paint;
  context.fillRect(0, 0, width, height);
  const blob = await new Promise((done) => canvas.toBlob(done, "image/png"));
  const clipboardData = new DataTransfer();
  clipboardData.items.add(new File([blob], "harbour.png", { type: "image/png" }));
  field.dispatchEvent(new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true }));
}

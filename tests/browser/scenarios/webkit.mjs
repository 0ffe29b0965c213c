// The everyday workflows in WebKit: signing in, writing, a thread, uploads, an outage with a start from a snapshot,
// and a failover.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

import { testId } from "../stage/firefox.mjs";
import { storedText } from "../stage/storage.mjs";
import { eventually, pause } from "../stage/wait.mjs";
import { KEYS } from "../stage/webkit.mjs";

export { openStage } from "../stage/webkit.mjs";

const PANE = testId("conversation-pane");
const COMPOSER = `${PANE} ${testId("composer")}`;
const SENT = testId("message", { state: "sent" });
const sample = (name) => fileURLToPath(new URL(`../images/${name}`, import.meta.url));

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const account = await stage.account("ann").register();
  for (const name of ["talk", "other"]) await ben.must("POST", "/v1/channels", { name });
  await account.must("POST", "/v1/channels/talk/join");
  for (let number = 1; number <= 30; number += 1) await ben.send("#talk", `line ${number}`);
  await account.must("POST", "/v1/read-all");

  const ann = await stage.person(1);
  await ann.click(testId("sign-tab-in"));
  await ann.type(testId("sign-name"), "ann");
  await ann.type(testId("sign-password"), password + KEYS.enter);
  await connectedNode(ann);
  await writing(ann, ben);
  await threads(ann, ben);
  await catchingUp(ann, account, ben);
  await media(ann);
  await call(ann, ben);
  await otherWindow(stage, ann, account, ben);
  await outage(stage, ann, ben);
  await failover(stage, ann, ben);
  await ann.watch();
}

async function connectedNode(ann) {
  return Number(
    await eventually("the page is connected", () =>
      ann.evaluate(
        (selector) => document.querySelector(selector)?.dataset.node,
        testId("banner", { state: "connected" }),
      ),
    ),
  );
}

async function open(ann, hash, selector) {
  await ann.evaluate((to) => void (location.hash = to), hash);
  await ann.sees(selector);
}

async function send(ann, text, ...files) {
  for (const file of files) await ann.upload(`${PANE} ${testId("attach-input")}`, sample(file));
  await ann.type(COMPOSER, text + KEYS.enter);
}

async function writing(ann, ben) {
  // The message box is hidden in a channel that one has not joined.
  await open(ann, "#/c/other", testId("join"));
  await open(ann, "#/c/talk", COMPOSER);
  await ann.sees(SENT, "line 30");
  assert.ok(
    await ann.evaluate((selector) => document.querySelector(selector).offsetHeight >= 36, COMPOSER),
    "the message box has its height",
  );

  await ann.type(COMPOSER, "**list**\n- a\nb\nc\nd\ne");
  await ben.send("#talk", "while typing");
  await ann.sees(SENT, "while typing");
  const hidden = (selector) =>
    [document.querySelector(selector)].map((it) => it.scrollHeight - it.scrollTop - it.clientHeight)[0];
  await eventually("the newest message is in sight", async () => (await ann.evaluate(hidden, testId("messages"))) < 2);
  await ann.click(testId("write-preview"));
  await ann.sees(`${testId("draft-preview")} li`, "e");
  await ann.inspect("writing");
  await ann.click(testId("write-preview"));
  await ann.press(KEYS.enter);
  await ann.sees(`${SENT} strong`, "list");
  assert.equal((await ben.history("#talk")).at(-1).text, "**list**\n- a\n- b\n- c\n- d\n- e");
}

async function threads(ann, ben) {
  const { id, seq } = await ben.send("#talk", "Who brings the cake?");
  const message = `${PANE} ${testId("message", { id })}`;
  await ann.hover(message);
  await ann.click(`${message} ${testId("quick-reaction")}`);
  await ann.sees(`${message} ${testId("reaction")}`);
  await ann.press(`sure thing${KEYS.enter}`);
  await ann.sees(SENT, "sure thing");
  await ann.hover(message);
  await ann.click(`${message} ${testId("reply")}`);
  await ann.type(`${testId("thread")} ${testId("composer")}`, `I do.${KEYS.enter}`);
  await eventually("the reply is in the thread", async () =>
    (await ben.history("#talk")).some(({ text, thread }) => text === "I do." && thread === seq),
  );
  await ann.click(testId("close-thread"));
  await ann.sees(`${message} ${testId("replies")}`, "1 reply");
}

async function media(ann) {
  await send(ann, "media", "plain.jpg", "square.jpg", "clip.webm", "tone.ogg");
  await ann.sees(`${SENT} ${testId("photo-grid")} img[src]`);
  await ann.sees(testId("duration"), "1:00");
  await ann.inspect("media");
  for (const kind of ["video", "audio"]) {
    await ann.click(`.player.${kind} ${testId("play")}`);
    await eventually(`one click plays the ${kind}`, () =>
      ann.evaluate((kind) => document.querySelector(kind)?.currentTime > 0, kind),
    );
  }
}

/** The call arrives long after the last gesture, when WebKit would start no new audio context. */
async function call(ann, ben) {
  await ben.must("PATCH", "/v1/admin/settings", { call_url: "https://meet.invalid/{room}" });
  await ann.evaluate(() => {
    const { start } = OscillatorNode.prototype;
    OscillatorNode.prototype.start = function (time) {
      this.onended = () => (globalThis.hasSounded = true);
      start.call(this, time);
    };
  });
  await eventually("the gesture is over", () => ann.evaluate(() => !navigator.userActivation.isActive));
  await ben.send("@ann", `https://meet.invalid/${"0f".repeat(16)}`);
  await eventually("it rings", () => ann.evaluate(() => globalThis.hasSounded === true));
  await ann.click(testId("call-decline"));
}

/** The focus really leaves the window, which stays visible. */
async function otherWindow(stage, ann, account, ben) {
  const unread = async () =>
    (await account.must("GET", "/v1/conversations")).items.find((it) => it.conversation === "#talk").unread;
  await eventually("all is read", async () => (await unread()) === 0);
  const own = await stage.command("GET", "/window");
  const { handle } = await stage.command("POST", "/window/new", { type: "window" });
  await stage.command("POST", "/window", { handle });
  await eventually("the other window has the focus", () => ann.evaluate(() => document.hasFocus()));
  await ben.send("#talk", "while she is elsewhere");
  await pause(1_000);
  assert.equal(await unread(), 1);
  await stage.command("DELETE", "/window");
  await stage.command("POST", "/window", { handle: own });
  await ann.click(COMPOSER);
  await eventually("it is read", async () => (await unread()) === 0);
}

async function catchingUp(ann, account, ben) {
  await account.must("PUT", "/v1/me/keywords", { keywords: ["cake"] });
  await account.must("PUT", "/v1/me/preferences/section:a", { value: "1 Projects" });
  await account.must("POST", "/v1/scheduled", {
    to: "#talk",
    text: "Good morning",
    at: new Date(Date.now() + 3_600_000).toISOString(),
  });
  await ben.send("@ann", "Lunch at **noon**?");
  await open(ann, "#/unreads", `${testId("unread-group")} strong`);
  await ann.inspect("unreads");
  await open(ann, "#/activity", `${testId("activity-view")} ${testId("keyword")}`);
  await ann.inspect("activity");
  await ann.narrow(async () => {
    for (const [name, hash, selector] of [
      ["home", "#/", "nav-dms-badge"],
      ["dms", "#/dms", "direct-row"],
      ["unreads", "#/unreads", "unread-group"],
      ["talk", "#/c/talk", "scheduled-here"],
    ]) {
      await open(ann, hash, testId(selector));
      await ann.inspect(`narrow-${name}`);
    }
    await ann.sees(testId("back-badge"), "1");
  });
}

/** The browser keeps no `Blob`, so the photo survives the reload only as bytes. */
async function outage(stage, ann, ben) {
  const { director } = stage;
  await open(ann, "#/account/profile", testId("keep-messages"));
  await ann.click(testId("keep-messages"));
  await eventually("the snapshot is written", async () => (await ann.evaluate(storedText)).includes("line 30"));
  await open(ann, "#/c/talk", COMPOSER);
  for (const node of [2, 3]) await director.kill(node);
  await send(ann, "during the outage", "plain.jpg");
  await ann.sees(testId("message", { state: "pending" }), "during the outage");
  await eventually("all is stored", () =>
    ann.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true }))),
  );
  await ann.reload();
  await ann.sees(SENT, "line 30");
  await ann.sees(testId("message", { state: "pending" }), "during the outage");
  await ann.sees(testId("banner"), "Last updated");
  await ann.inspect("snapshot");
  await director.spawn(2);
  await director.start(3);
  await ann.sees(SENT, "during the outage");
  const sent = (await ben.history("#talk")).filter(({ text }) => text === "during the outage");
  assert.deepEqual(
    sent.map(({ files }) => files.map(({ name }) => name)),
    [["plain.jpg"]],
  );
}

async function failover(stage, ann, ben) {
  const node = await connectedNode(ann);
  await stage.director.kill(node);
  await send(ann, "still there");
  await ann.sees(SENT, "still there");
  await ben.send("#talk", "yes");
  await ann.sees(SENT, "yes");
  assert.notEqual(await connectedNode(ann), node);
  assert.deepEqual(
    (await ben.history("#talk")).slice(-2).map(({ text }) => text),
    ["still there", "yes"],
  );
}

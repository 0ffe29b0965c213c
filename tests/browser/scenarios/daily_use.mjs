// Sending, reloading and links keep a reader's place and unread messages. Texts are drawn as they were written.

import assert from "node:assert/strict";

import { pair, times } from "../stage/crowd.mjs";
import { inspect, isOnScreen, navigate } from "../stage/screen.mjs";
import { eventually, pause } from "../stage/wait.mjs";

/** Longer than a page takes to send a read marker. */
const MARKER_MS = 700;

export async function play(stage) {
  const team = await pair(stage);
  const unreadIn = async (path) => (await team.api.must("GET", path)).items[0].unread;
  await backlog(team, () => unreadIn("/v1/conversations"));
  await replies(team, () => unreadIn("/v1/threads?messages=false"));
  await links(stage, team);
  await texts(team);
}

async function backlog({ ann, ben }, unread) {
  await navigate(ann, "#/activity");
  await ben.send("#general", "the oldest");
  await times(105, (number) => ben.send("#general", `backlog ${number}`));
  await ben.send("#general", "the newest");
  await ann.unread("#general", 107);
  await ann.open("#general");
  await ann.at("unread-marker").waitFor();
  await ann.say("catching up");
  await eventually("her message is shown", () => isOnScreen(ann.sent("catching up")));
  await ann.at("jump-unread").waitFor();
  await pause(MARKER_MS);
  assert.ok((await unread()) > 60, "sending skips nothing");
  await ann.page.keyboard.press("Escape");
  await ann.unread("#general", 0);

  await ann.act("the newest", "unread-again");
  await ann.unread("#general", 1);
  await ann.page.reload();
  await ann.at("unread-marker").waitFor();
  await pause(MARKER_MS);
  assert.equal(await unread(), 1, "a reload is no new visit");
  await navigate(ann, "#/activity");
  await ann.at("activity-view").waitFor();
  await ann.open("#general");
  await ann.unread("#general", 0);
}

async function replies({ ann, api, ben }, unread) {
  const root = await api.send("#general", "a question");
  const inThread = { reply_to: root.id, thread_only: true };
  await times(60, (number) => ben.send("#general", `reply ${number}`, inThread));
  await ben.send("#general", "the last reply", inThread);
  await api.send("#general", "written elsewhere", inThread);
  assert.equal(await unread(), 61);
  await navigate(ann, `#/c/general/${root.seq}/thread`);
  const pane = ann.at("thread");
  await pane.getByTestId("unread-marker").waitFor();
  await pane.getByTestId("composer").fill("an answer");
  await pane.getByTestId("composer").press("Enter");
  await eventually("her reply is shown", () => isOnScreen(ann.sent("an answer")));
  await pause(MARKER_MS);
  assert.ok((await unread()) > 30, "replying skips nothing");
  await api.must("POST", "/v1/read-all");
  await ann.at("threads-badge").waitFor({ state: "hidden" });

  await ann.act("the last reply", "unread-again");
  await ann.at("threads-badge").waitFor();
  await pane.getByTestId("composer").fill("a draft");
  await ann.at("also-send").check();
  await pause(MARKER_MS);
  await ann.page.reload();
  await pane.getByTestId("unread-marker").waitFor();
  await pause(MARKER_MS);
  assert.deepEqual([await unread(), await ann.at("also-send").isChecked()], [1, true]);
  await ann.at("close-thread").click();
}

async function links(stage, { ann, ben }) {
  const shows = (text) => eventually(`"${text}" is shown`, () => isOnScreen(ann.message(text)));
  await shows("a question");
  await ann.page.keyboard.press("Control+Shift+F");
  await ann.page.keyboard.type("oldest\n");
  await ann.at("search-hit").click();
  await shows("the oldest");
  await ann.at("messages").evaluate((log) => (log.scrollTop += 900));
  await eventually("she has scrolled away", async () => !(await isOnScreen(ann.message("the oldest"))));
  await ann.at("search-hit").click();
  await shows("the oldest");
  await ann.page.goBack();
  await shows("a question");
  await ann.page.goForward();
  await shows("the oldest");
  await ann.at("search-close").click();

  stage.mayBeRefused(404);
  await ben.must("POST", "/v1/channels", { name: "secret", private: true });
  const address = ann.page.url();
  await navigate(ann, `#/m/${(await ben.send("#secret", "hidden")).id}`);
  await ann.at("toast").getByText("you do not have access").waitFor();
  await eventually("the address is back", () => ann.page.url() === address);
  await shows("the oldest");
}

async function texts({ ann, ben }) {
  await ben.send("@ann", "@ann שלום `ls /tmp/` עולם!");
  await ben.send("@ann", "See:\n- ראשון\n\n> ציטוט");
  await ben.send("@ann", "> ```\n> x = 1\n>   y\n> ```");
  await ann.open("@ben");
  const log = ann.at("messages");
  await log.locator("pre").waitFor();
  const direction = (selector) =>
    log
      .locator(selector)
      .first()
      .evaluate((it) => getComputedStyle(it).direction);
  const directions = await Promise.all([".text", ".text code", ".text li", ".text blockquote"].map(direction));
  assert.deepEqual(directions, ["rtl", "ltr", "rtl", "rtl"]);
  assert.equal(await log.locator("pre").textContent(), "x = 1\n  y");
  await ann
    .at("attach-input")
    .setInputFiles({ name: "four.txt", mimeType: "text/plain", buffer: Buffer.from("a\nb\nc\nd") });
  await ann.say("a file");
  await eventually("all four lines are shown", () =>
    ann
      .at("file-excerpt")
      .evaluateAll(([it]) => it?.textContent.endsWith("d") && it.scrollHeight <= it.clientHeight + 1),
  );
  await inspect(ann, "right-to-left");
}

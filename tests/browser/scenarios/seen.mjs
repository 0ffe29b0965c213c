// A message becomes read only when its reader has seen it, in channels and in threads.

import assert from "node:assert/strict";

import { blur, comeBack, walkAway } from "../stage/attention.mjs";
import { pair, times } from "../stage/crowd.mjs";
import { inspect, isOnScreen, navigate } from "../stage/screen.mjs";
import { eventually, pause } from "../stage/wait.mjs";

/** Longer than a page takes to send a read marker. */
const MARKER_MS = 700;

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  const team = {
    ann,
    api,
    ben,
    counts: async () => (await api.must("GET", "/v1/conversations")).items.find((it) => it.conversation === "#general"),
  };
  await unattended(team);
  await jump(team);
  await thread(team);
  await longThread(team);
  await ann.page.context().close();
  await covered(stage, team);
}

async function unattended({ ann, ben, counts }) {
  await ann.page.evaluate(() => {
    globalThis.notified = [];
    globalThis.Notification = class {
      static permission = "granted";
    };
    ServiceWorkerRegistration.prototype.showNotification = async (_, { body }) => globalThis.notified.push(body);
    document.dispatchEvent(new Event("visibilitychange"));
  });
  for (const leave of [blur, walkAway]) {
    await leave(ann);
    await ben.send("#general", `${leave.name}, @ann`);
    await eventually("she is notified", () =>
      ann.page.evaluate((start) => globalThis.notified.at(-1)?.startsWith(start), leave.name),
    );
    await ann.unread("#general", 1);
    assert.equal((await counts()).unread, 1);
    await comeBack(ann);
    await ann.at("unread-marker").waitFor();
    await eventually("it is read", async () => (await counts()).unread === 0);
  }
}

/** A link to a later mention leaves the earlier one unread, and the page offers the way up. */
async function jump({ ann, ben, counts }) {
  await navigate(ann, "#/activity");
  await ben.send("#general", "the first one");
  for (const mention of ["early", "late"]) {
    await times(36, (number) => ben.send("#general", `before ${mention} ${number}`));
    await ben.send("#general", `${mention}, @ann`);
  }
  await ann.at("feed-item").filter({ hasText: "late," }).click();
  await ann.at("jump-unread").waitFor();
  // A look at the messages above the link, and back, is no skip.
  await ann.at("messages").evaluate(async (log) => {
    for (const by of [-100, 100])
      await new Promise((resolve) => (log.addEventListener("scroll", resolve, { once: true }), (log.scrollTop += by)));
  });
  await pause(MARKER_MS);
  assert.deepEqual([(await counts()).unread, (await counts()).mentions], [75, 2]);
  await inspect(ann, "way-up");
  await ann.at("jump-unread").click();
  await eventually("it shows the first unread message", () => isOnScreen(ann.message("the first one")));
  await eventually("one screen is read", async () => (await counts()).unread < 75);
  assert.equal((await counts()).mentions, 2);
  await ann.at("jump-newest").click();
  await ann.unread("#general", 0);
}

async function thread({ ann, api, ben }) {
  const root = await api.send("#general", "a question");
  const reply = (text) => ben.send("#general", text, { reply_to: root.id, thread_only: true });
  const status = async () =>
    (await api.must("GET", "/v1/threads?messages=false")).items.find(({ id }) => id === root.id);
  for (let number = 1; number <= 40; number += 1) await reply(number === 30 ? "reply 30, @ann" : `reply ${number}`);
  await ann.message("a question").getByText("40 new").click();
  const pane = ann.at("thread");
  await pane.getByTestId("unread-marker").waitFor();
  assert.ok(await isOnScreen(ann.message("reply 1")));
  await eventually("one screen is read", async () => (await status()).unread < 40);
  await pause(MARKER_MS);
  assert.equal((await status()).mentions, 1);
  await inspect(ann, "thread-new");
  await pane.getByRole("log").evaluate((log) => (log.scrollTop = log.scrollHeight));
  await eventually("all is read", async () => (await status()).unread === 0);
  await ann.at("threads-badge").waitFor({ state: "hidden" });

  // It stays unread while it is open. A thread that was not followed is followed again.
  await api.must("DELETE", `/v1/messages/${root.id}/follow`);
  await pane.locator('[data-testid="follow-thread"][aria-pressed="false"]').waitFor();
  await ann.act("reply 38", "unread-again");
  await pane.locator('[data-testid="unread-marker"] + .message').getByText("reply 38").waitFor();
  await pause(MARKER_MS);
  assert.equal((await status()).unread, 3);
  await ann.at("close-thread").click();
  await ann.message("a question").getByText("3 new").click();
  await eventually("it is read again", async () => (await status()).unread === 0);
  await ann.at("close-thread").click();
}

/** A thread loads pages as a channel does. */
async function longThread({ ann, ben }) {
  const root = await ben.send("#general", "a long thread");
  const reply = (text) => ben.send("#general", text, { reply_to: root.id, thread_only: true });
  const first = await reply("the first reply");
  await times(1_020, (number) => reply(`more ${number}`));
  await navigate(ann, `#/m/${first.id}`);
  await eventually("the link shows its reply", () => isOnScreen(ann.message("the first reply")));
  const pane = ann.at("thread");
  await pane.getByText("a long thread").waitFor();
  await pane.getByTestId("composer").fill("the last reply");
  await pane.getByTestId("composer").press("Enter");
  await ann.seesSent("the last reply");
  assert.ok(await isOnScreen(ann.message("the last reply")));
  const top = () => pane.getByTestId("message").first().getAttribute("data-seq");
  const before = await top();
  await pane.getByRole("log").evaluate((log) => (log.scrollTop = 0));
  await eventually("earlier replies load", async () => Number(await top()) < Number(before));
}

/** On a phone, a thread, a panel and a dialog each cover the conversation. */
async function covered(stage, { api, ben, counts }) {
  const root = await api.send("#general", "a root");
  await api.must("POST", "/v1/read-all");
  const phone = await stage.person(1, { phone: true });
  await phone.signIn("ann", stage.director.password);
  await phone.open("#general");
  await phone.sees("a root");
  const covers = [
    ["thread", () => navigate(phone, `#/c/general/${root.seq}/thread`), () => phone.at("close-thread").tap()],
    [
      "list-panel",
      () =>
        phone
          .at("rest")
          .tap()
          .then(() => phone.at("rest-files").tap()),
      () => phone.at("list-close").tap(),
    ],
    ["members-dialog", () => phone.at("conversation-title").tap(), () => phone.page.keyboard.press("Escape")],
  ];
  for (const [name, open, close] of covers) {
    await open();
    await phone.at(name).waitFor();
    await ben.send("#general", `under ${name}, @ann`);
    await times(29, (number) => ben.send("#general", `line ${number}\nof ${name}`));
    await phone.page
      .locator('[data-testid="conversation"][data-conversation="#general"][data-unread="30"]')
      .waitFor({ state: "attached" });
    await pause(MARKER_MS);
    assert.equal((await counts()).unread, 30, name);
    await close();
    await eventually(`the first new message is shown after ${name}`, () =>
      isOnScreen(phone.message(`under ${name}, @ann`)),
    );
    await eventually("the mention is read", async () => (await counts()).mentions === 0);
    if (name === "thread") await inspect(phone, "returned");
    await phone.at("jump-newest").tap();
    await eventually("all is read", async () => (await counts()).unread === 0);
  }

  // The first screen of a phone shows what is new.
  await phone.at("back").first().tap();
  await api.must("POST", "/v1/channels", { name: "announcements" });
  await ben.send("#general", "news");
  await phone.unread("#general", 1);
  await phone.row("#announcements").waitFor();
  assert.equal(await phone.at("conversation").first().getAttribute("data-conversation"), "#general");
  await inspect(phone, "phone-home");
}

// Notifications for people who are not looking, and use of the page by keyboard alone.

import assert from "node:assert/strict";

import { eventually, pause } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

/** A device has so long to show a message before another one calls. */
const CALL_MS = 2_000;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  await ben.must("POST", "/v1/channels", { name: "talk" });
  await ben.send("#talk", "good morning");
  const ann = await stage.person(1);
  await ann.signUp("ann", password);
  await ann.joinChannel("talk");
  await byKeys(ann, ben);
  await isCalled(stage, ben);
}

/** From one unread conversation to the next, to the messages and back, without a mouse; and one can hear it. */
async function byKeys(ann, ben) {
  const { keyboard } = ann.page;
  await ben.must("POST", "/v1/channels", { name: "second" });
  await ann.joinChannel("second");
  await ben.send("#talk", "look here");
  await ann.unread("#talk", 1);
  await keyboard.press("Alt+ArrowDown");
  await ann.isAt("#talk");
  await ann.unread("#talk", 0);
  await keyboard.press("Alt+ArrowDown");
  await ann.at("toast").getByText("No unread messages").waitFor();

  await keyboard.press("Shift+Tab");
  await ann.message("look here").and(ann.page.locator(":focus")).waitFor();
  await keyboard.press("ArrowUp");
  await keyboard.press("ArrowDown");
  await keyboard.press("r");
  await ann.at("thread").getByTestId("composer").and(ann.page.locator(":focus")).waitFor();
  await keyboard.press("Escape");
  await ann.at("thread").waitFor({ state: "hidden" });
  await keyboard.press("Control+/");
  await ann.at("keys-dialog").getByText("Next unread conversation").waitFor();
  assert.deepEqual(await violations(ann, "the keys"), []);
  await keyboard.press("Escape");

  await ben.send("#talk", "can you **hear** me?");
  await ann.at("told").getByText("ben: can you hear me?").waitFor({ state: "attached" });
}

/** A person who is not looking is notified of what is meant for them: once, and not if it was read elsewhere. */
async function isCalled(stage, ben) {
  const cleo = await stage.person(2);
  const context = cleo.page.context();
  const shown = [];
  await context.exposeFunction("noteNotice", (title, body) => shown.push(`${title}: ${body}`));
  await context.addInitScript(() => {
    // As with an untrusted certificate. The push scenarios cover notifications through the service worker.
    navigator.serviceWorker.register = () => Promise.reject(new DOMException("untrusted", "SecurityError"));
    window.Notification = class {
      static permission = "granted";
      constructor(title, { body }) {
        window.noteNotice(title, body);
        window.lastNotice = this;
      }
      close() {}
    };
  });
  await cleo.signUp("cleo", stage.director.password);
  await cleo.joinChannel("talk");
  const account = await stage.account("cleo").login();
  // Two windows, and nobody looks at either.
  const other = await context.newPage();
  for (const page of [cleo.page, other]) {
    await page.goto(`${cleo.url}/#/c/second`);
    await page.locator('[data-testid="banner"][data-state="connected"]').waitFor({ state: "attached" });
    await page.evaluate(() => Object.defineProperty(document, "hidden", { get: () => true }));
  }
  const from = Date.now();
  await ben.send("#talk", "nothing much");
  await ben.send("#talk", "@Cleo: **look**");
  await eventually("she is called", () => shown.length > 0);
  assert.ok(Date.now() - from >= CALL_MS, "another device may show it first");
  await ben.send("@cleo", "read elsewhere");
  await account.must("POST", "/v1/direct/ben/read", { upto: 1 });
  await pause(CALL_MS + 500);
  assert.deepEqual(shown, ["ben in #talk: @cleo: look"], "a mention is shown by the person's name");

  const { id } = (await account.must("GET", "/v1/conversations")).items.find((one) => one.conversation === "#talk");
  await account.must("PUT", `/v1/me/preferences/notify:${id}`, { value: "all" });
  await ben.send("#talk", "for everybody");
  await eventually("she wants all of it", () => shown.at(-1) === "ben in #talk: for everybody");
  await account.must("PUT", `/v1/me/preferences/notify:${id}`, { value: "none" });
  await ben.send("#talk", "@cleo?");
  await pause(CALL_MS + 500);
  assert.equal(shown.length, 2, "and then nothing");
  await account.must("PUT", `/v1/me/preferences/notify:${id}`, { value: "" });
  const inHours = (hours) => new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16);
  await account.must("PUT", "/v1/me/preferences/quiet", { value: `${inHours(-1)}-${inHours(1)}` });
  await ben.send("#talk", "@cleo, are you awake?");
  await pause(CALL_MS + 500);
  assert.equal(shown.length, 2, "nor at night");
  assert.match(await cleo.page.locator('link[rel="icon"]').getAttribute("href"), /^data:image/, "the tab's icon tells it too");

  // A click opens the notification's own message. Either window may have shown it.
  await account.must("PUT", "/v1/me/preferences/quiet", { value: "" });
  for (const page of [cleo.page, other]) await page.evaluate(() => delete window.lastNotice);
  const { seq } = await ben.send("#talk", "@cleo, this one");
  await eventually("she is notified again", () => shown.at(-1) === "ben in #talk: @cleo, this one");
  for (const page of [cleo.page, other]) await page.evaluate(() => window.lastNotice?.onclick());
  await eventually("it is opened", () => [cleo.page, other].some((page) => page.url().endsWith(`#/c/talk/${seq}`)));

  // A reply notifies the followers of its thread, and opens there.
  for (const page of [cleo.page, other]) await page.evaluate(() => delete window.lastNotice);
  const [foreign, own] = [await ben.send("#talk", "his"), await account.send("#talk", "hers")];
  await ben.send("#talk", "not for her", { reply_to: foreign.id, thread_only: true });
  const reply = await ben.send("#talk", "for her", { reply_to: own.id, thread_only: true });
  await eventually("she is notified of the reply", () => shown.at(-1) === "ben in #talk: for her");
  assert.equal(shown.length, 4);
  for (const page of [cleo.page, other]) await page.evaluate(() => window.lastNotice?.onclick());
  await eventually("its thread is opened", () => [cleo.page, other].some((page) => page.url().endsWith(`/${own.seq}/thread/${reply.seq}`)));
}

// Unsent messages and attachments survive reloads and browser restarts, and go only where they were meant to.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { attach, boxHolds, inspect, isSaved } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const api = await stage.account("ann").register(stage.director.ownerToken);
  for (const name of ["plans", "old", "doomed"]) await api.must("POST", "/v1/channels", { name });
  stage.nodesMayDie();
  const profile = mkdtempSync(join(tmpdir(), "holdfast-profile-"));
  let context = await stage.persistentProfile(profile);
  try {
    await queuesWithoutNodes(stage, await stage.tab(context, 1, "#/c/plans"));
    await context.close();
    await stage.director.start(1);
    await api.must("PATCH", "/v1/channels/old", { name: "new" });
    await api.must("DELETE", "/v1/channels/doomed");
    for (const name of ["old", "doomed"]) await api.must("POST", "/v1/channels", { name });
    context = await stage.persistentProfile(profile);
    const ann = await stage.tab(context, 1, "#/c/plans");
    await sendsAfterARestart(ann, api);
    await freesTheBoxDuringAnUpload(ann, api);
    await asksAboutAnOldMessage(ann, api);
    await followsRenamesWhileClosed(stage, ann, api);
    await resumesInTheNextSession(stage, ann, api);
    await signingOutClears(ann);
  } finally {
    await context.close();
    rmSync(profile, { recursive: true });
  }
  await warnsWithoutStorage(stage);
}

const texts = async (api, label) => (await api.history(label)).map(({ text }) => text);

async function queuesWithoutNodes(stage, ann) {
  await ann.signIn("ann", stage.director.password);
  await ann.at("attach").waitFor();
  await ann.row("#old").waitFor();
  await ann.page.evaluate(() => navigator.serviceWorker.ready);
  await stage.director.kill(1);
  await ann.at("banner").getByText("sent when the connection is back").waitFor();
  await ann.say("one");
  await attach(ann, "two.bin", "contents");
  await ann.say("two");
  await ann.say("three");
  await attach(ann, "draft.bin", "not sent yet");
  await isSaved(ann);
  await inspect(ann, "waiting");
  for (const name of ["old", "doomed"]) {
    await ann.open(`#${name}`);
    await ann.page.getByText("This conversation loads when").waitFor();
    await ann.say(`for ${name}`);
  }
  await ann.page.reload();
  await ann.page.getByText("Your 5 unsent messages are saved").waitFor();
  await inspect(ann, "unreachable");
}

async function sendsAfterARestart(ann, api) {
  await ann.seesSent("three");
  assert.deepEqual(await texts(api, "#plans"), ["one", "two", "three"]);
  const [file] = (await api.history("#plans"))[1].files;
  assert.equal(String(await api.bytes(`/v1/files/${file.id}`)), "contents");
  await ann.at("upload").filter({ hasText: "draft.bin" }).and(ann.page.locator('[data-state="done"]')).waitFor();
  await ann.at("upload-drop").click();

  await eventually("the message follows the rename", async () => (await texts(api, "#new"))[0] === "for old");
  await ann.at("failed-messages").click();
  await ann.message("for doomed").getByText("The conversation was deleted").waitFor();
  await inspect(ann, "failed");
  assert.deepEqual([await texts(api, "#old"), await texts(api, "#doomed")], [[], []]);
  await ann.at("rewrite").click();
  await boxHolds(ann, "for doomed");
  await ann.at("failed-messages").waitFor({ state: "hidden" });
}

async function freesTheBoxDuringAnUpload(ann, api) {
  await ann.open("#old");
  let held;
  await ann.page.route("**/v1/files", (route) => void (held = route), { times: 1 });
  await attach(ann, "recording.bin", "sound");
  await ann.say("here is the recording");
  await ann.page.keyboard.type("see 0:42");
  await boxHolds(ann, "see 0:42");
  await ann.page.keyboard.press("Enter");
  await ann.message("here is the recording").getByTestId("queued-upload").waitFor();
  await (await eventually("the upload starts", () => held)).continue();
  await ann.seesSent("see 0:42");
  assert.deepEqual(await texts(api, "#old"), ["here is the recording", "see 0:42"]);
}

/** The nodes no longer know whether a request from two days ago was applied. */
async function asksAboutAnOldMessage(ann, api) {
  await ann.page.evaluate(() => {
    const now = performance.now() - 2 * 86_400_000;
    performance.now = () => now;
    const box = document.querySelector("textarea");
    box.value = "from last week";
    box.dispatchEvent(new Event("input"));
    box.form.requestSubmit();
    delete performance.now;
  });
  await ann.page.reload();
  await ann.page.getByText("This may have been sent.").waitFor();
  assert.equal((await api.history("#old")).length, 2);
  await ann.at("retry").click();
  await ann.seesSent("from last week");
}

/** The message is committed, but its acknowledgement is lost. The draft has an attachment. */
async function followsRenamesWhileClosed(stage, ann, api) {
  await ann.page.evaluate(() => {
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function (data) {
      if (data.includes("only once")) this.onmessage = null;
      send.call(this, data);
    };
  });
  await ann.say("only once");
  await eventually("it is committed", async () => (await texts(api, "#old")).includes("only once"));
  await attach(ann, "kept.bin", "kept");
  await isSaved(ann);
  await ann.page.goto("about:blank");
  await api.must("PATCH", "/v1/channels/old", { name: "older" });
  await ann.page.goto(`${ann.url}/#/c/older`);
  await ann.at("upload").getByText("kept").waitFor();
  await eventually("only the attachment is left", async () => (await stored(ann)) === "1,0,1");
  assert.equal((await texts(api, "#older")).filter((text) => text === "only once").length, 1);

  const other = await stage.tab(ann.page.context(), 1, "#/c/older");
  await other.at("upload-drop").click();
  await ann.at("upload").waitFor({ state: "detached" });
  await other.page.close();
}

async function resumesInTheNextSession(stage, ann, api) {
  stage.mayBeRefused(401);
  let held;
  await ann.page.route("**/v1/files", (route) => void (held = route), { times: 1 });
  await attach(ann, "slow.bin", "slow");
  for (const text of ["with a file", "after it"]) await ann.say(text);
  await eventually("the upload starts", () => held);
  const { items } = await api.must("GET", "/v1/me/sessions");
  await api.must("DELETE", `/v1/me/sessions/${items.find(({ current }) => !current).id}`);
  await ann.at("sign-form").waitFor();
  await held.continue();
  await ann.signIn("ann", stage.director.password);
  await ann.seesSent("after it");
  assert.deepEqual((await texts(api, "#older")).slice(-2), ["with a file", "after it"]);
}

/** Counts the stored file contents, messages and uploads. */
function stored(ann) {
  return ann.page.evaluate(async () => {
    const result = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const database = await result(indexedDB.open("holdfast"));
    return (
      await Promise.all(
        [...database.objectStoreNames].map((name) => result(database.transaction(name).objectStore(name).count())),
      )
    ).join();
  });
}

async function signingOutClears(ann) {
  await ann.page.route("**/v1/files", () => {});
  await attach(ann, "private.bin", "private");
  await ann.say("private");
  await isSaved(ann);
  await eventually("only this message is stored", async () => (await stored(ann)) === "1,1,1");
  await ann.signOut({ hasDrafts: true });
  await eventually("nothing is stored", async () => (await stored(ann)) === "0,0,0");
}

async function warnsWithoutStorage(stage) {
  const ann = await stage.person(1, { hash: "#/c/plans" });
  await ann.page.evaluate(() => {
    IDBFactory.prototype.open = Storage.prototype.setItem = () => {
      throw new DOMException("", "QuotaExceededError");
    };
  });
  await ann.signIn("ann", stage.director.password);
  await stage.director.kill(1);
  await ann.say("only in memory");
  assert.equal(await ann.page.evaluate(() => dispatchEvent(new Event("beforeunload", { cancelable: true }))), false);
  await stage.director.start(1);
  await ann.seesSent("only in memory");
  await isSaved(ann);
}

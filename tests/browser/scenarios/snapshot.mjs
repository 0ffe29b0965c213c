// The app opens from a snapshot without a network, and the snapshot never outlives what it must not.

import assert from "node:assert/strict";

import { times } from "../stage/crowd.mjs";
import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { storedText } from "../stage/storage.mjs";
import { eventually, pause } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const api = await stage.account("ann").register();
  await ben.must("PATCH", "/v1/me", { display_name: "Ben Baker" });
  for (const name of ["general", "plans", "doomed", "brief"]) {
    await ben.must("POST", "/v1/channels", { name });
    await api.must("POST", `/v1/channels/${name}/join`);
  }
  await ben.must("PUT", "/v1/channels/plans/runners/ann");
  await ben.must("PATCH", "/v1/channels/plans", { posting: "moderators" });
  await ben.must("PATCH", "/v1/admin/settings", { undo_within: 0 });
  await ben.must("PATCH", "/v1/channels/brief", { retention: 3_600 });
  await times(60, (number) => ben.send("#general", `line ${number}`));
  await ben.must("PUT", `/v1/messages/${(await ben.history("#general")).at(-1).id}/reactions/%F0%9F%91%8D`);
  await api.must("POST", "/v1/read-all");
  for (const to of ["#plans", "#doomed", "#brief", "@ann"]) await ben.send(to, `kept in ${to.slice(1)}`);
  stage.nodesMayDie();
  const ann = await stage.person(1, { phone: true });
  await ann.signIn("ann", password);
  await ann.page.evaluate(() => navigator.serviceWorker.ready);
  const team = { stage, ann, api, ben, has: async (text) => (await ann.page.evaluate(storedText)).includes(text) };

  await pause(1_500);
  assert.ok(!(await team.has("kept in")), "a browser tab keeps nothing by default");
  await navigate(ann, "#/account/profile");
  await ann.at("keep-messages").check();
  await eventually("it is written", () => team.has("kept in plans"));
  await inspect(ann, "keep-messages");
  assert.ok(!(await team.has("kept in brief")), "a message that expires before the snapshot is left out");

  await tunnel(team);
  await removals(team);
  await unusable(team);
  await slowDevice(team);
  await signOutOffline(team);
  await endedSession(team);
  await forbidden(team);
}

/** Loads the page again, without a network. */
async function startOffline({ page, url }, hash) {
  await page.goto("about:blank");
  await page.context().setOffline(true);
  await page.goto(`${url}/${hash}`);
}

async function goOnline(ann) {
  await ann.page.context().setOffline(false);
  await ann.isIn("ann");
}

async function tunnel({ stage, ann, api, ben, has }) {
  const [edited, deleted] = (await ben.history("#general")).slice(-2);
  await startOffline(ann, "#/");
  await ann.unread("@ben", 1);
  await ann.row("@ben").getByText("Ben Baker").waitFor();
  await ann
    .at("banner")
    .getByText(/Last updated \d+ seconds? ago/)
    .waitFor();
  await inspect(ann, "snapshot-home");
  await ann.open("#plans");
  await ann.sees("kept in plans");
  await ann.at("composer").fill("a draft");
  for (const [hash, view] of [
    ["#/c/unknown", "conversation-pane"],
    ["#/activity", "activity-view"],
    ["#/unreads", "unreads-view"],
  ]) {
    await navigate(ann, hash);
    await ann.at(view).getByText("This needs a connection.").first().waitFor();
    assert.ok(await ann.at("composer").isHidden());
  }
  await navigate(ann, "#/c/general");
  await ann.sees(deleted.text);
  await ann.message(deleted.text).getByTestId("reaction").tap();
  await ann.at("toast").getByText("This needs a connection.").waitFor();
  await ann.say("from the tunnel");
  await ann.sees("from the tunnel");
  await inspect(ann, "snapshot-channel");

  await ben.must("PATCH", `/v1/messages/${edited.id}`, { text: "corrected" });
  await ben.must("DELETE", `/v1/messages/${deleted.id}`);
  await ben.must("PATCH", "/v1/channels/plans", { name: "goals" });
  await ben.must("DELETE", "/v1/channels/doomed");
  await ben.send("#general", "meanwhile");
  await goOnline(ann);
  await ann.seesSent("from the tunnel");
  assert.equal((await api.history("#general")).filter(({ text }) => text === "from the tunnel").length, 1);
  await ann.unread("#general", 0);

  // It equals a page that has never had a snapshot, and has marked nothing as read from its rows.
  const fresh = await stage.person(1, { phone: true, hash: "#/c/general" });
  await fresh.signIn("ann", stage.director.password);
  const state = async (person) =>
    JSON.stringify([
      (await person.shown()).slice(-30),
      await person
        .at("conversation")
        .evaluateAll((rows) =>
          rows.map(({ dataset, textContent }) => [dataset.conversation, dataset.unread, textContent]),
        ),
    ]);
  await eventually("both show the same", async () => (await state(ann)) === (await state(fresh)));
  await fresh.page.context().close();
  stage.people.pop();
  assert.equal(await ann.row("#goals").getAttribute("data-unread"), "1");
  await navigate(ann, "#/c/goals");
  await boxHolds(ann, "a draft");
  await ann.at("composer").fill("");
  await eventually(
    "what was removed meanwhile is gone",
    async () => (await has("corrected")) && !(await has("kept in doomed")) && !(await has(`"${deleted.text}"`)),
  );
}

/** Each is gone at once, and not only with the next refresh. */
async function removals({ ann, api, ben, has }) {
  const [direct] = await ben.history("@ann");
  const changes = [
    ["kept in ann", () => ben.must("DELETE", `/v1/messages/${direct.id}`)],
    ["kept in plans", () => api.must("POST", "/v1/channels/goals/leave")],
  ];
  await navigate(ann, "#/");
  await eventually("the read marker has arrived", async () =>
    (await api.must("GET", "/v1/conversations")).items.some((it) => it.conversation === "#goals" && it.unread === 0),
  );
  for (const [text, change] of changes) {
    assert.ok(await has(text), text);
    await change();
    await eventually(`"${text}" is gone`, async () => !(await has(text)) && (await has("corrected")), 10_000);
  }
}

/** A snapshot that has expired, is from the future or from another build is deleted and not shown. */
async function unusable({ ann, has }) {
  for (const change of [{ expiresMs: 1 }, { contactMs: Date.now() + 3_600_000 }, { build: "another" }]) {
    await ann.page.goto(`${ann.url}/help`);
    await ann.page.evaluate(
      (change) =>
        new Promise((resolve) => {
          indexedDB.open("holdfast-snapshot").onsuccess = ({ target: { result } }) => {
            const store = result.transaction("snapshot", "readwrite").objectStore("snapshot");
            store.get("snapshot").onsuccess = ({ target }) =>
              (store.put({ ...target.result, ...change }, "snapshot").onsuccess = () => resolve(result.close()));
          };
        }),
      change,
    );
    await startOffline(ann, "#/c/general");
    await ann.page.getByText("Cannot reach the server").waitFor();
    assert.ok(!(await has("corrected")), JSON.stringify(change));
    await goOnline(ann);
    await eventually("it is written again", () => has("corrected"));
  }
}

/** The snapshot has the last message before the network dropped, and is shown however late it is read. */
async function slowDevice({ ann, has }) {
  await ann.say("the last words");
  await ann.seesSent("the last words");
  await ann.page.context().setOffline(true);
  await eventually("it is written", () => has("the last words"));
  // The capitals select the slow start.
  await ann.page.addInitScript(() => {
    if (location.hash !== "#/c/GENERAL") return;
    const { set } = Object.getOwnPropertyDescriptor(IDBTransaction.prototype, "oncomplete");
    Object.defineProperty(IDBTransaction.prototype, "oncomplete", {
      set(listener) {
        set.call(this, this.db.name === "holdfast-snapshot" ? () => setTimeout(listener, 1_500) : listener);
      },
    });
  });
  await startOffline(ann, "#/c/GENERAL");
  await ann.sees("the last words");
  await startOffline(ann, "#/c/general");
  await goOnline(ann);
}

/** It takes effect at once in all tabs, survives a reload, and ends the session later. */
async function signOutOffline({ stage, ann, api, has }) {
  const sessions = async () => (await api.must("GET", "/v1/me/sessions")).items.length;
  const before = await sessions();
  await startOffline(ann, "#/account/profile");
  const other = await stage.tab(ann.page.context(), 1, "#/c/general");
  await other.sees("corrected");
  await ann.at("sign-out").click();
  for (const person of [ann, other]) await person.at("sign-form").waitFor();
  await other.page.close();
  stage.people.pop();
  assert.ok(!(await has("corrected")));
  await ann.page.reload();
  await ann.at("sign-form").waitFor();
  await ann.page.context().setOffline(false);
  await eventually("the session has ended", async () => (await sessions()) === before - 1);
  await ann.signIn("ann", stage.director.password);
  await eventually("it is written again", () => has("corrected"));
}

async function endedSession({ stage, ann, api, has }) {
  await ann.page.goto("about:blank");
  const { items } = await api.must("GET", "/v1/me/sessions");
  await api.must("DELETE", `/v1/me/sessions/${items.at(-1).id}`);
  await ann.page.goto(`${ann.url}/#/c/general`);
  await ann.at("sign-form").waitFor();
  assert.ok(!(await has("corrected")));
  assert.equal(await ann.at("message").count(), 0);
  await ann.signIn("ann", stage.director.password);
}

/** A short erasure deadline ends a snapshot while it is shown, and an owner can forbid it. */
async function forbidden({ stage, ann, ben, has }) {
  await ben.must("PATCH", "/v1/admin/settings", { erase_within: 8 });
  await ann.page.reload();
  await eventually("it has the new deadline", async () => {
    const [, contact, expires] = /"contactMs":(\d+),"expiresMs":(\d+)/.exec(await ann.page.evaluate(storedText)) ?? [];
    return expires - contact === 8_000;
  });
  await startOffline(ann, "#/c/general");
  await ann.page.getByText("Cannot reach the server").waitFor();
  assert.ok(!(await has("corrected")));
  assert.equal(await ann.at("message").count(), 0);

  await ben.must("PATCH", "/v1/admin/settings", { erase_within: 3_600 });
  await goOnline(ann);
  await eventually("it is written again", () => has("corrected"));
  const owner = await stage.person(1, { hash: "#/team" });
  await owner.page.evaluate(() => (navigator.standalone = true));
  await owner.signIn("ben", stage.director.password);
  await eventually("an installed app keeps one by default", async () =>
    (await owner.page.evaluate(storedText)).includes("corrected"),
  );
  await owner.at("team-rules").click();
  await owner.at("policy-device_snapshots").uncheck();
  await eventually("it is forbidden", async () => !(await ben.must("GET", "/v1/me/snapshot-policy")).allowed);
  await inspect(owner, "devices");
  await navigate(ann, "#/account/profile");
  await ann.page.reload();
  await ann.page.getByText("An owner has turned this off").waitFor();
  assert.ok(!(await has("corrected")));
}

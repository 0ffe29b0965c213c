// Calls ring on a laptop with two tabs, and on a phone whose clock is wrong.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";

import { uuid7 } from "../stage/account.mjs";
import { inspect } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const HOUR_MS = 3_600_000;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const owner = await stage.account("owner").register(ownerToken);
  await eventually(
    "calls are set up",
    async () =>
      (await owner.call("PATCH", "/v1/admin/settings", { call_url: `${stage.director.url(1)}/call/{room}` })).status <
      300,
  );
  const ann = await stage.account("ann").register();
  const callers = {};
  for (const name of ["ben", "cleo", "dora", "emil", "finn"]) callers[name] = await stage.account(name).register();
  await callers.ben.must("PATCH", "/v1/me", { display_name: "Ben Okafor" });
  const [laptop, phone] = [await stage.person(1), await stage.person(2, { phone: true })];
  await phone.page.addInitScript((aheadMs) => {
    const { now } = Date;
    Date.now = () => now() + aheadMs;
  }, HOUR_MS);
  for (const device of [laptop, phone]) {
    await device.page.context().addInitScript(instrument);
    await device.page.reload();
    await device.signIn("ann", password);
  }
  const scene = { stage, ann, laptop, phone, link: () => `${laptop.url}/call/${randomBytes(16).toString("hex")}` };
  await owner.send("@ann", "ready");
  for (const device of [laptop, phone]) await device.unread("@owner", 1);
  await acceptOnOneDevice(scene, callers.ben);
  await declineInAGroup(scene, callers.cleo);
  await retryAndForeignLink(scene, callers.dora);
  await twentyCalls(scene, callers.emil);
  await reconnectLate(scene, callers.finn);
}

/** Runs in the page. It records the sockets, the notes that are played, and every call that is shown. */
function instrument() {
  Object.assign(globalThis, { sockets: [], notes: 0, rung: [] });
  globalThis.WebSocket = class extends WebSocket {
    constructor(...parameters) {
      super(...parameters);
      globalThis.sockets.push(this);
    }
  };
  OscillatorNode.prototype.start = () => (globalThis.notes += 1);
  OscillatorNode.prototype.stop = () => {};
  new MutationObserver(() => {
    const href = document.querySelector('[data-testid="call-accept"]')?.href;
    if (href && globalThis.rung.at(-1) !== href) globalThis.rung.push(href);
  }).observe(document, { childList: true, subtree: true });
}

const ringsFor = (device, url) =>
  device
    .at("call-accept")
    .and(device.page.locator(`[href="${url}"]`))
    .waitFor();
const isSilent = (device) => device.at("incoming-call").waitFor({ state: "hidden" });
const takeRung = (device) => device.page.evaluate(() => globalThis.rung.splice(0));
const unreadIn = async (account, label) =>
  (await account.must("GET", "/v1/conversations")).items.find((it) => it.conversation === label).unread;

/** Clicks a link to a room, and checks that it opens. */
async function join({ stage }, link, url) {
  const [popup] = await Promise.all([link.page().waitForEvent("popup"), link.click()]);
  assert.deepEqual(stage.problems.splice(0), [`opened ${url}`]);
  await popup.close();
}

async function acceptOnOneDevice(scene, ben) {
  const { stage, ann, laptop, phone } = scene;
  const tab = await stage.tab(laptop.page.context(), 1, "#/");
  await tab.isIn("ann");
  await tab.open("@owner");
  await tab.at("start-call").waitFor();
  await laptop.open("@owner");
  await laptop.at("composer").fill("half a sen");
  const url = scene.link();
  const call = await ben.send("@ann", `Started a call: ${url}`);
  for (const device of [laptop, tab, phone]) await ringsFor(device, url);
  assert.ok(await laptop.at("composer").evaluate((box) => box === document.activeElement), "typing goes on");
  assert.match(await phone.at("incoming-call").innerText(), /Ben Okafor\s+Incoming call\s+Decline\s+Accept/);
  const playing = async () =>
    (await Promise.all([laptop, tab].map(({ page }) => page.evaluate(() => globalThis.notes)))).filter(Boolean).length;
  await eventually("the ringtone plays", playing);
  await inspect(laptop, "ringing");
  assert.equal(await playing(), 1, "one tab plays it");
  await join(scene, laptop.at("call-accept"), url);
  for (const device of [laptop, tab, phone]) await isSilent(device);
  await tab.page.close();
  assert.equal((await ann.must("GET", "/v1/me/preferences")).items["call-answered"], call.id);
  await eventually("the call is read", async () => (await unreadIn(ann, "@ben")) === 0);

  // An open conversation reads the call at once, which stops nothing. The message's own button does.
  await laptop.open("@ben");
  const second = scene.link();
  await ben.send("@ann", second);
  await laptop.at("call-link").nth(1).waitFor();
  await eventually("it is read", async () => (await unreadIn(ann, "@ben")) === 0);
  for (const device of [laptop, phone]) await ringsFor(device, second);
  await inspect(phone, "ringing-phone");
  await join(scene, laptop.at("call-link").nth(1), second);
  await isSilent(phone);
}

async function declineInAGroup({ ann, laptop, phone, link }, cleo) {
  const group = `#${(await cleo.must("POST", "/v1/groups", { users: ["ann", "ben"] })).name}`;
  const [first, second] = [link(), link()];
  const { id } = await cleo.send(group, first);
  for (const device of [laptop, phone]) await ringsFor(device, first);
  await laptop.at("incoming-call").getByText("Group call with").waitFor();
  await cleo.must("DELETE", `/v1/messages/${id}`);
  for (const device of [laptop, phone]) await isSilent(device);

  await cleo.send(group, "read this first");
  await laptop.at("start-call").click();
  await cleo.send(group, second);
  for (const device of [laptop, phone]) await ringsFor(device, second);
  await inspect(laptop, "ringing-over-dialog");
  await laptop.at("call-decline").click();
  await laptop.page.keyboard.press("Escape");
  for (const device of [laptop, phone]) await isSilent(device);
  await laptop.unread(group, 2);
  assert.equal(await unreadIn(ann, group), 2);
}

async function retryAndForeignLink({ laptop, phone, link }, dora) {
  await takeRung(phone);
  const [first, last, key] = [link(), link(), uuid7()];
  const send = () => dora.call("POST", "/v1/messages", { to: "@ann", text: first }, key);
  await send();
  await ringsFor(laptop, first);
  await phone.at("call-decline").tap();
  await isSilent(laptop);
  assert.ok((await send()).status < 300);
  for (const text of [link().replace(laptop.url, "https://meet.invalid"), `${link()}?next=1`, `\`${link()}\``])
    await dora.send("@ann", text);
  await dora.send("@ann", last);
  await ringsFor(phone, last);
  assert.deepEqual(await takeRung(phone), [first, last]);
  await phone.at("call-decline").tap();
  await isSilent(laptop);
}

async function twentyCalls({ laptop, phone, link }, emil) {
  const urls = Array.from({ length: 20 }, link);
  for (const [number, url] of urls.entries()) {
    await emil.send("@ann", url);
    for (const device of number < 3 ? [laptop, phone] : []) await ringsFor(device, url);
  }
  await phone.unread("@emil", 20);
  await phone.at("call-decline").tap();
  await isSilent(laptop);
  assert.deepEqual(await takeRung(phone), urls.slice(0, 3));
}

async function reconnectLate({ stage, laptop, phone, link }, finn) {
  stage.nodesMayDie();
  stage.mayWrite(/already in CLOSING/);
  const whileOffline = async (action) => {
    await phone.page.context().setOffline(true);
    await phone.page.evaluate(() => globalThis.sockets.splice(0).forEach((socket) => socket.close()));
    await action();
    await phone.page.context().setOffline(false);
  };
  const [answered, fresh] = [link(), link()];
  await whileOffline(async () => {
    await finn.send("@ann", answered);
    await ringsFor(laptop, answered);
    const stored = laptop.page.waitForResponse(/preferences\/call-answered$/);
    await laptop.at("call-decline").click();
    await stored;
  });
  await phone.row("@finn").waitFor();
  await whileOffline(() => finn.send("@ann", fresh));
  await ringsFor(phone, fresh);
  assert.deepEqual(await takeRung(phone), [fresh]);
}

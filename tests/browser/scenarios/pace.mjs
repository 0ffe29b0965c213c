// How fast the page feels, with the conversations and messages that a team has. Other programs may have the
// processor meanwhile: so the best of several tries counts, and each as if the machine were its own.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

const CONVERSATIONS = 30;
const MESSAGES = 800;
/** So many are written at a time. */
const AT_ONCE = 16;
const TRIES = 5;
const SPIN_MS = 60;
const WIRE_BYTES_MAX = 300 << 10;

/** How many times longer everything takes, since others have the processor as well. */
function crowding() {
  const before = process.cpuUsage();
  const start = performance.now();
  while (performance.now() - start < SPIN_MS);
  const { user, system } = process.cpuUsage(before);
  return Math.max(1, (SPIN_MS * 1_000) / (user + system));
}

/** The best of several tries, each of which gives its milliseconds. */
async function best(attempt) {
  const tries = [];
  for (let number = 0; number < TRIES; number += 1) {
    const crowd = crowding();
    const took = await attempt(number);
    tries.push(took / Math.max(crowd, crowding()));
  }
  return Math.min(...tries);
}

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const rooms = Array.from({ length: CONVERSATIONS }, (_, place) => `room-${String(place + 1).padStart(2, "0")}`);
  for (const name of rooms) await ben.must("POST", "/v1/channels", { name });
  const ann = await stage.person(1);
  await ann.signUp("ann", password);
  const account = await stage.account("ann").login();
  await Promise.all(rooms.map((name) => account.must("POST", `/v1/channels/${name}/join`)));
  for (let number = 0; number < MESSAGES; number += AT_ONCE) {
    // Every second one is in the first room.
    const room = (place) => (place % 2 === 0 ? rooms[0] : rooms[((number + place) >> 1) % CONVERSATIONS]);
    await Promise.all(Array.from({ length: AT_ONCE }, (_, place) => ben.send(`#${room(place)}`, `**message** ${number + place} for \`everybody\``)));
  }
  for (const name of rooms) await account.must("POST", `/v1/channels/${name}/read`, { upto: MESSAGES }).catch(() => {});
  const found = { ...(await begins(ann)), ...(await opens(ann, rooms)), ...(await writes(ann)) };
  await isStill(ann, ben);
  assert.ok(found.wire <= WIRE_BYTES_MAX, `the first load transfers ${found.wire} bytes`);
  return found;
}

/** From an address to the first message, and all that comes over the wire for it. */
export async function begins(ann, room = "room-01") {
  const { page } = ann;
  const session = await page.context().newCDPSession(page);
  await session.send("Network.enable");
  await session.send("Network.setCacheDisabled", { cacheDisabled: true });
  // This session does not see what the service worker downloads.
  await session.send("Network.setBypassServiceWorker", { bypass: true });
  let wire = 0;
  session.on("Network.loadingFinished", ({ encodedDataLength }) => (wire += encodedDataLength));
  session.on("Network.webSocketFrameReceived", ({ response }) => (wire += response.payloadData.length));
  const first = await best(async () => {
    await page.goto("about:blank");
    wire = 0;
    await page.goto(`${ann.url}/#/c/${room}`, { waitUntil: "commit" });
    return page.evaluate(painted, '[data-testid="message"]');
  });
  await ann.isConnected();
  return { first, wire };
}

/** When something that fits is on the screen, since the page began. */
export function painted(selector) {
  return new Promise((done) => {
    const look = () => {
      if (document.querySelector(selector)) requestAnimationFrame(() => setTimeout(() => done(performance.now())));
      else requestAnimationFrame(look);
    };
    look();
  });
}

async function opens(ann, rooms) {
  const open = async (name) => {
    const took = await ann.page.evaluate(opened, `#${name}`);
    await ann.isAt(`#${name}`);
    return took;
  };
  const other = await best((number) => open(rooms[number + 1]));
  const again = await best(async () => {
    await open(rooms[1]);
    return open(rooms[0]);
  });
  return { other, again };
}

/** From the click on a conversation to its messages. */
function opened(label) {
  const row = document.querySelector(`[data-testid="conversation"][data-conversation="${label}"]`);
  const start = performance.now();
  row.click();
  return new Promise((done) => {
    const look = () => {
      if (document.querySelector(`[data-conversation="${label}"] [data-testid="message"]`)) requestAnimationFrame(() => setTimeout(() => done(performance.now() - start)));
      else setTimeout(look);
    };
    look();
  });
}

/** From a key to its letter, and from Enter to the message in its place. */
async function writes(ann) {
  const { page } = ann;
  await ann.open("#room-01");
  await ann.at("composer").click();
  await page.evaluate(() => {
    window.took = { letter: [], sent: [] };
    addEventListener("keydown", ({ key, timeStamp }) => {
      // After the next frame it is on the screen.
      requestAnimationFrame(() => setTimeout(() => window.took[key === "Enter" ? "sent" : "letter"].push(performance.now() - timeStamp)));
    }, true);
  });
  const timed = (what) => eventually("it is on the screen", () => page.evaluate((name) => window.took[name].pop(), what));
  const letter = await best(async () => {
    await page.keyboard.press("a");
    return timed("letter");
  });
  const sent = await best(async () => {
    await ann.at("composer").fill("fast");
    await page.keyboard.press("Enter");
    const last = ann.at("message").last().getByTestId("message-text");
    assert.equal(await last.innerText(), "fast", "it is there at once");
    return timed("sent");
  });
  return { letter, sent };
}

/** What is in sight does not move when something else comes. */
async function isStill(ann, ben) {
  await ann.page.evaluate(() => {
    window.moved = [];
    const what = ({ node, previousRect, currentRect }) => `${node?.className} from ${previousRect.top} to ${currentRect.top}`;
    new PerformanceObserver((list) => {
      for (const { sources, hadRecentInput } of list.getEntries()) if (!hadRecentInput) window.moved.push(...sources.map(what));
    }).observe({ type: "layout-shift" });
  });
  const first = () => ann.at("messages").getAttribute("data-first").then(Number);
  const before = await first();
  await ann.at("messages").hover();
  await ann.page.mouse.wheel(0, -2_000);
  await eventually("older messages come", async () => (await first()) < before);
  const history = await ben.history("#room-01");
  const loaded = await first();
  const own = history.find(({ seq }) => seq === loaded);
  await ben.must("PATCH", `/v1/messages/${own.id}`, { text: "mended\n\nand longer" });
  await ben.send("#room-01", "one more");
  await eventually("it has come", async () => Number(await ann.at("messages").getAttribute("data-last")) > history.at(-1).seq);
  assert.deepEqual(await ann.page.evaluate(() => window.moved), []);
}

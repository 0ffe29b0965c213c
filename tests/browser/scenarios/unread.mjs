// An unread conversation opens where reading stopped: the "new" line and the first unread message are
// in sight, however few or many they are, and what is read is marked as read.

import assert from "node:assert/strict";

import { eventually, pause } from "../stage/wait.mjs";

const OLD = 60;
/** More than fit on a screen, and more than a page loads at once. */
const MANY = 60;
const LATE_MS = 400;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = new Writer(await stage.account("ben").register(ownerToken));
  await ben.account.must("POST", "/v1/channels", { name: "long" });
  await ben.says(OLD);
  for (const phone of [false, true]) {
    const ann = await stage.person(phone ? 2 : 1, { phone });
    await ann.signUp(phone ? "ann-phone" : "ann", password);
    ann.account = await stage.account(ann.name).login();
    await ann.joinChannel("long");
    await opened(ann, ben);
    await late(ann, ben);
    if (!phone) {
      await reloaded(ann, ben);
      await scrolledDuringUpdate(ann, ben);
      await followed(ann, ben);
      await returned(ann, ben);
      await marksUnreadDuringSlowReadMarker(ann, ben);
      await slept(ann, ben);
    }
    await ann.page.context().close();
  }
}

/** Writes numbered lines to the channel. */
class Writer {
  count = 0;

  constructor(account) {
    this.account = account;
  }

  /** @returns the first of the new lines */
  async says(lines) {
    const [first, ...others] = Array.from({ length: lines }, (_, place) => `line ${this.count + place + 1}`);
    this.count += lines;
    await this.account.send("#long", first);
    // In whatever order: only the first and the last are looked for.
    await Promise.all(others.slice(0, -1).map((line) => this.account.send("#long", line)));
    if (others.length > 0) await this.account.send("#long", others.at(-1));
    return first;
  }
}

/** One to three at the end of a longer conversation, and more than a screen. */
async function opened(ann, ben) {
  for (const lines of [1, 2, 3, 20]) {
    await leave(ann);
    const first = await ben.says(lines);
    await ann.unread("#long", lines);
    await ann.open("#long");
    await beginsAt(ann, first);
    await readsOn(ann, ben);
  }
}

/** The page is loaded with the conversation open. */
async function reloaded(ann, ben) {
  await ann.page.goto("about:blank");
  const first = await ben.says(MANY);
  await ann.page.goto(`${ann.url}/#/c/long`);
  await beginsAt(ann, first);
  await readsOn(ann, ben);
}

/** An update that comes between a scroll and its event does not return to the "new" line. */
async function scrolledDuringUpdate(ann, ben) {
  await leave(ann);
  const first = await ben.says(MANY);
  await ann.unread("#long", MANY);
  await ann.open("#long");
  await beginsAt(ann, first);
  const moved = await ann.at("messages").evaluate(async (log) => {
    const before = log.scrollTop;
    log.scrollTop += 20;
    // The page updates all views in a microtask.
    dispatchEvent(new Event("offline"));
    await Promise.resolve();
    return log.scrollTop - before;
  });
  assert.equal(Math.round(moved), 20);
  await readsOn(ann, ben);
}

/** A link leads from one conversation to the other. */
async function followed(ann, ben) {
  await ann.page.evaluate(() => (location.hash = "#/d/ben"));
  await ann.isAt("@ben");
  const first = await ben.says(3);
  await ann.unread("#long", 3);
  assert.ok((await ann.page.title()).startsWith("\u2022"), "the title counts only mentions and direct messages");
  await ann.page.evaluate(() => (location.hash = "#/c/long"));
  await beginsAt(ann, first);
  await readsOn(ann, ben);
}

/** The list comes after the messages, and then the window becomes lower, as by a keyboard. */
async function late(ann, ben) {
  const { page } = ann;
  await page.goto("about:blank");
  const first = await ben.says(3);
  const slowly = async (route) => {
    await pause(LATE_MS);
    await route.continue();
  };
  await page.route(/\/v1\/conversations/, slowly);
  await page.goto(`${ann.url}/#/c/long`);
  await beginsAt(ann, first);
  await page.unroute(/\/v1\/conversations/, slowly);
  const { width, height } = page.viewportSize();
  await page.setViewportSize({ width, height: Math.round(height * 0.6) });
  await beginsAt(ann, first);
  await page.setViewportSize({ width, height });
  await readsOn(ann, ben);
}

/** Another window lay over the page while they came. */
async function returned(ann, ben) {
  await cover(ann, true);
  const first = await ben.says(MANY);
  await ann.sees(`line ${ben.count}`);
  assert.equal(await ann.row("#long").getAttribute("data-unread"), String(MANY), "what nobody looks at is not read");
  await cover(ann, false);
  await beginsAt(ann, first);
  await readsOn(ann, ben);
}

/** "Mark unread" wins over a read marker whose request, or whose response, is still in flight. */
async function marksUnreadDuringSlowReadMarker(ann, ben) {
  for (const slow of ["request", "response"]) {
    let release = null;
    const hold = async (route) => {
      const response = slow === "response" && (await route.fetch());
      await new Promise((resolve) => (release = resolve));
      await (response ? route.fulfill({ response }) : route.continue());
    };
    await ann.page.route(/\/long\/read$/, hold, { times: 1 });
    const text = await ben.says(1);
    await eventually("the read marker is in flight", () => release !== null);
    await ann.act(text, "unread-again");
    await ben.says(1);
    await pause(LATE_MS);
    release();
    await ann.unread("#long", 2);
    await eventually("the nodes agree", async () => {
      const { items } = await ann.account.must("GET", "/v1/conversations");
      return items.find(({ conversation }) => conversation === "#long").unread === 2;
    });
    await leave(ann);
    await ann.open("#long");
    await readsOn(ann, ben);
  }
}

/** The machine slept: its socket is dead, and the next one tells everything at once. */
async function slept(ann, ben) {
  const { page } = ann;
  let isCut = false;
  // The client infers a sleep from an overdue `alive` frame, and a stall of a busy machine looks the same.
  // So it gets one such frame only, and the cut lasts until the next one is overdue: exactly one sleep.
  let aliveMs = null;
  await page.routeWebSocket(/\/v1\/events(\?|$)/, (socket) => {
    const server = socket.connectToServer();
    let isDead = false;
    server.onMessage((data) => {
      isDead ||= isCut;
      const frame = JSON.parse(data);
      if (isDead || (frame.type === "alive" && aliveMs !== null)) return;
      if (frame.type === "alive") aliveMs = frame.next_ms;
      socket.send(data);
    });
  });
  await page.reload();
  await ann.isConnected();
  await ann.sees(`line ${ben.count}`);
  await eventually("the first `alive` frame has arrived", () => aliveMs !== null);
  isCut = true;
  const [first] = await Promise.all([ben.says(MANY), pause(aliveMs * 1.5 + LATE_MS)]);
  await eventually("it is noticed", async () => (await ann.at("banner").getAttribute("data-state")) !== "connected");
  isCut = false;
  await beginsAt(ann, first);
  await readsOn(ann, ben);
}

async function cover({ page }, isHidden) {
  await page.evaluate((hidden) => {
    Object.defineProperty(document, "hidden", { configurable: true, get: () => hidden });
    document.dispatchEvent(new Event("visibilitychange"));
  }, isHidden);
}

/** Back to where no conversation is open. */
async function leave(ann) {
  await ann.page.evaluate(() => (location.hash = "#/"));
  await ann.row("#long").waitFor();
}

/** The line and the message below it are wholly in sight, and stay there. */
async function beginsAt(ann, first) {
  await ann.isAt("#long");
  const look = () =>
    ann.at("messages").evaluate((log, text) => {
      const marker = log.querySelector('[data-testid="unread-marker"]');
      const message = marker?.nextElementSibling;
      const pane = log.getBoundingClientRect();
      const isSeen = (one) => {
        const { top, bottom } = one.getBoundingClientRect();
        return top >= pane.top && bottom <= pane.bottom + 1;
      };
      const said = message?.querySelector('[data-testid="message-text"]')?.textContent;
      return { said, isFirst: said === text, isSeen: Boolean(message) && isSeen(marker) && isSeen(message) };
    }, first);
  const isRight = async () => {
    const { isFirst, isSeen } = await look();
    return isFirst && isSeen;
  };
  const fail = async () => assert.fail(`${first} is not where it opens: ${JSON.stringify(await look())}`);
  await eventually(`${first} is in sight`, isRight, 10_000).catch(fail);
  await pause(LATE_MS);
  if (!(await isRight())) await fail();
}

/** Reading to the end marks everything as read, on the nodes too. */
async function readsOn(ann, ben) {
  await ann.at("messages").hover();
  await eventually("all is read", async () => {
    if (!/^[(\u2022]/.test(await ann.page.title())) return true;
    await ann.page.mouse.wheel(0, 600);
    return false;
  });
  await ann.sees(`line ${ben.count}`);
  await eventually("the nodes know it", async () => {
    const { items } = await ann.account.must("GET", "/v1/conversations");
    return items.every(({ unread }) => unread === 0);
  });
}

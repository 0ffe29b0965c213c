// Loading never moves the view, and only messages that the reader has reached are marked as read.

import assert from "node:assert/strict";

import { pair, times } from "../stage/crowd.mjs";
import { inspect, navigate } from "../stage/screen.mjs";
import { eventually, pause } from "../stage/wait.mjs";

const HALF = 150;
const DELAY_MS = 150;
const DAY_MS = 86_400_000;

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  await api.must("POST", "/v1/channels", { name: "other" });
  const old = await api.send("#general", "my old message");
  await ann.sees("my old message");
  await ann.open("#other");
  await times(HALF, (number) => ben.send("#general", `early ${number}`));
  await ben.send("#general", "look, @ann");
  await times(HALF, (number) => ben.send("#general", `late ${number}`));
  await ben.send("#general", "the end");
  await ann.unread("#general", 2 * HALF + 2);

  await ann.page.route(/\/messages\?/, (route) =>
    pause(DELAY_MS)
      .then(() => route.continue())
      .catch(() => {}),
  );
  const log = ann.at("messages");
  const counts = async () =>
    (await api.must("GET", "/v1/conversations")).items.find((it) => it.conversation === "#general");
  /** Scrolls to the last loaded row, and returns it once the next page is there. It must not have moved. */
  const scrollToLastRow = async () => {
    const seq = await log.evaluate((it) => ((it.scrollTop = it.scrollHeight), it.dataset.last));
    await ann.page.locator(`[data-testid="messages"]:not([data-last="${seq}"])`).waitFor();
    const [row, view] = [await log.locator(`[data-seq="${seq}"]`).boundingBox(), await log.boundingBox()];
    assert.ok(Math.abs(row.y + row.height - view.y - view.height) < 40, `the row is at ${row.y}`);
    return Number(seq);
  };

  await ann.open("#general");
  await ann.at("unread-marker").waitFor();
  const reached = await scrollToLastRow();
  await eventually("what was reached is read", async () => (await counts()).read_upto >= reached);
  const { read_upto, mentions } = await counts();
  assert.deepEqual([read_upto, mentions], [reached, 1]);

  await ann.at("jump-newest").click();
  await ann.sees("the end");
  await ann.unread("#general", 0);
  await navigate(ann, `#/m/${old.id}`);
  await ann.sees("my old message");
  await ann.at("composer").press("ArrowUp");
  assert.equal(await ann.at("composer").inputValue(), "", "an old message is not the latest one");
  await scrollToLastRow();

  // After a visit to old history, the conversation opens at its first unread message.
  await ann.open("#other");
  await ben.send("#general", "news");
  await ann.unread("#general", 1);
  const pages = [];
  ann.page.on("request", (request) => /messages\?.*after=/.test(request.url()) && pages.push(request.url()));
  await ann.open("#general");
  await ann.sees("news");
  assert.deepEqual(pages, [], "the history is not played forward");

  await keysInUnreads(ann, ben);
  await deletionWhileAway(ann, api, ben, counts);
  await newDay(ann);
}

async function keysInUnreads(ann, ben) {
  await ann.unread("#general", 0);
  await ann.at("open-unreads").click();
  await ben.send("#general", "first");
  await ben.send("#general", "second");
  const card = ann.at("unread-group");
  await card.getByText("second").waitFor();
  await card.getByTestId("mark-read").focus();
  for (const key of ["Tab", "ArrowUp", "ArrowUp"]) await ann.page.keyboard.press(key);
  await card.locator(".message:focus", { hasText: "first" }).waitFor();
  await inspect(ann, "unreads-selected");
  await ann.page.keyboard.press("r");
  await card.locator('[data-testid="composer"]:focus').waitFor();
  await ann.unread("#general", 2);
  await card.getByRole("log").press("Escape");
  await ann.page.keyboard.press("r");
  await ann.unread("#general", 0);
}

async function deletionWhileAway(ann, api, ben, counts) {
  await ann.open("#general");
  const secret = await ben.send("#general", "a password");
  await ann.sees("a password");
  await ann.open("#other");
  // A read marker that is in flight when she leaves elsewhere would be refused.
  await eventually("it is read", async () => (await counts()).read_upto === secret.seq);
  await api.must("POST", "/v1/channels/general/leave");
  await ann.row("#general").waitFor({ state: "detached" });
  await ben.must("DELETE", `/v1/messages/${secret.id}`);
  await api.must("POST", "/v1/channels/general/join");
  await ann.open("#general");
  assert.equal(
    await ann.page.locator(`[data-testid="message"][data-id="${secret.id}"]`).getAttribute("data-deleted"),
    "true",
  );
}

async function newDay(ann) {
  const separator = ann.at("date-separator").last();
  await separator.getByText(/Today|Yesterday/).waitFor();
  const before = await separator.textContent();
  await ann.page.evaluate((ms) => {
    const Real = Date;
    globalThis.Date = new Proxy(Real, {
      construct: (_, parts) => new Real(...(parts.length > 0 ? parts : [Real.now() + ms])),
    });
    document.dispatchEvent(new Event("visibilitychange"));
  }, DAY_MS);
  await eventually("the day has another name", async () => (await separator.textContent()) !== before);
}

// Nothing moves under a reader: not at another width, not on Back, and not in the Threads view.

import assert from "node:assert/strict";

import { pair, times } from "../stage/crowd.mjs";
import { isOnScreen, navigate } from "../stage/screen.mjs";
import { eventually, pause } from "../stage/wait.mjs";

const LONG = "and so it goes on ".repeat(8);
/** Longer than the Threads view waits before it reloads. */
const RELOAD_MS = 800;

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  await ann.page.setViewportSize({ width: 1_360, height: 800 });
  await navigate(ann, "#/activity");
  await times(150, (number) => ben.send("#general", `${number} ${LONG}`));
  await api.must("POST", "/v1/read-all");
  await ann.unread("#general", 0);
  await ann.open("#general");
  await ann.scrollToTheBeginning();

  const row = (seq) => ann.at("messages").locator(`[data-seq="${seq}"]`);
  const edge = (seq) =>
    row(seq).evaluate((it) => it.getBoundingClientRect().bottom - it.closest(".messages").getBoundingClientRect().top);
  const stays = async (what, seq, change) => {
    await ann.page.evaluate(
      () => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))),
    );
    const before = await edge(seq);
    await change();
    await pause(200);
    await eventually(`${what} keeps the place`, async () => Math.abs((await edge(seq)) - before) <= 2);
  };
  const scrollTo = (seq) => row(seq).evaluate((it) => (it.scrollIntoView(), (it.closest(".messages").scrollTop += 5)));

  await scrollTo(60);
  await stays("opening a thread", 68, () => navigate(ann, "#/c/general/68/thread"));
  await stays("closing it", 68, () => ann.at("close-thread").click());
  await scrollTo(60);
  await stays("opening search", 60, () => ann.page.keyboard.press("Control+Shift+F"));
  await stays("closing it", 60, () => ann.at("search-close").click());
  for (const width of [390, 844, 1_360])
    await stays(`a width of ${width}`, 60, () => ann.page.setViewportSize({ width, height: 800 }));
  for (const hash of ["#/d/ben", "#/threads", "#/c/general/140"]) {
    await stays(`Back from ${hash}`, 60, async () => {
      await navigate(ann, hash);
      await eventually("the place is left", async () => !(await isOnScreen(row(60))));
      await ann.page.goBack();
    });
  }
  await threadsView(ann, api, ben);
}

async function threadsView(ann, api, ben) {
  const roots = [await api.send("#general", "second"), await api.send("#general", "first")];
  const reply = (root, text) => ben.send("#general", text, { reply_to: root.id, thread_only: true });
  for (const root of roots) for (const number of [1, 2, 3, 4]) await reply(root, `${root.text} ${number}`);
  await navigate(ann, "#/threads");
  const cards = ann.at("threads-view").getByTestId("feed-item");
  await cards.first().getByText("first 4").waitFor();
  await cards.first().getByTestId("feed-reply").click();
  const box = cards.first().getByTestId("composer");
  await box.fill("my answer");
  await reply(roots[0], "second 5");
  await reply(await api.send("#general", "third"), "third 1");
  await cards.getByText("third 1").waitFor();
  await box.press("Enter");
  await ann.seesSent("my answer");
  await ann.page.locator(`[data-testid="feed-item"][data-id="${roots[1].id}"][data-unread="0"]`).waitFor();
  await pause(RELOAD_MS);
  const numbered = (text, count) => [text, ...Array.from({ length: count }, (_, index) => `${text} ${index + 1}`)];
  assert.deepEqual(await cards.getByTestId("message-text").allTextContents(), [
    ...numbered("first", 4),
    "my answer",
    ...numbered("second", 5),
    ...numbered("third", 1),
  ]);
}

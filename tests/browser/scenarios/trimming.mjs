// A long conversation holds a bounded number of rows, and trimming disturbs nothing that the reader uses.

import assert from "node:assert/strict";

import { pair, scrollOn, times } from "../stage/crowd.mjs";
import { image } from "../stage/images.mjs";
import { upload } from "../stage/upload.mjs";
import { eventually } from "../stage/wait.mjs";

const BURST = 300;
const ROWS_MAX = 250;

export async function play(stage) {
  const { ann, ben } = await pair(stage);
  const burst = async () => {
    await times(BURST, (number) => ben.send("#general", `line ${number}`));
    return (await ben.send("#general", "last")).seq;
  };
  const row = (seq) => ann.page.locator(`[data-testid="message"][data-seq="${seq}"]`);
  const isBounded = async () => {
    const seqs = (await ann.shown()).map(({ seq }) => seq);
    assert.ok(seqs.length <= ROWS_MAX, `${seqs.length} rows`);
    assert.deepEqual(
      seqs,
      seqs.map((_, index) => seqs[0] + index),
    );
  };

  const file = await upload(ben, image("tone.ogg"), { filename: "tone.ogg" });
  await ben.send("#general", "listen", { files: [file] });
  await ann.at("play").click();
  await eventually("it plays", () => ann.page.locator("audio").evaluate((it) => ((it.loop = true), !it.paused)));
  await ann.at("composer").focus();
  let last = await burst();
  await row(last).waitFor();
  assert.equal(await ann.page.locator("audio").evaluate((it) => it.paused || it.pause()), undefined);

  await row(last).focus();
  const focused = last;
  await row((last = await burst())).waitFor();
  assert.equal(await ann.page.evaluate(() => document.activeElement.dataset.seq), String(focused));

  await row(last)
    .getByTestId("message-text")
    .evaluate((it) => (document.activeElement.blur(), getSelection().selectAllChildren(it)));
  await row(await burst()).waitFor();
  assert.equal((await ann.page.evaluate(() => String(getSelection()))).trim(), "last");
  await ann.say("mine");
  await ann.seesSent("mine");
  await ann.page.keyboard.press("Escape");
  await ann.unread("#general", 0);
  await isBounded();

  for (let page = 0; page < 5; page += 1) {
    const top = await ann.at("messages").getAttribute("data-first");
    await scrollOn(ann, "first");
    const { y } = await row(top).boundingBox();
    assert.ok(y > 0 && y < 300, `the row that was at the top is at ${y}`);
    await isBounded();
  }
  await scrollOn(ann, "last");
  await isBounded();
  await ben.send("#general", "meanwhile");
  await ann.unread("#general", 1);
  await ann.at("jump-newest").click();
  await ann.sees("meanwhile");
}

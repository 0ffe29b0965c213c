// Two tabs send while they are reloaded, closed and taken offline, and while nodes are killed.
// `HOLDFAST_SEED` chooses the steps.

import assert from "node:assert/strict";

import { attach, isSaved } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const ROUNDS = 12;
const CHANNEL = "#/c/chaos";

export async function play(stage) {
  const { director } = stage;
  let state = Number(process.env.HOLDFAST_SEED ?? 1);
  const random = (count) => ((state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0) >>> 16) % count;
  const api = await stage.account("ann").register();
  await api.must("POST", "/v1/channels", { name: "chaos" });
  stage.nodesMayDie();
  // An upload resumes at the wrong offset, or another tab has sent its file.
  stage.mayBeRefused(404, 409);
  const first = await stage.person(1, { hash: CHANNEL });
  await first.signIn("ann", director.password);
  await first.page.evaluate(() => navigator.serviceWorker.ready);
  const context = first.page.context();
  const tabs = [first, await stage.tab(context, 1, CHANNEL)];
  const expected = [];

  const kill = async (nodes) => {
    for (const node of nodes) await director.kill(node);
    return async () => {
      for (const node of nodes) await director.spawn(node);
    };
  };
  // Each returns its repair.
  const faults = [
    async () => () => {},
    () => context.setOffline(true).then(() => () => context.setOffline(false)),
    async () => kill([await api.leader()]),
    () => kill([1, 2, 3]),
  ];
  const send = async (tab) => {
    const [text, hasFile] = [`message ${expected.length}`, random(4) === 0];
    if (hasFile) await attach(tab, "file.bin", text);
    await tab.say(text);
    if (hasFile) await isSaved(tab);
    expected.push([text, hasFile ? [text] : []]);
  };

  for (let round = 0; round < ROUNDS; round += 1) {
    for (const tab of tabs) await tab.at("attach").waitFor();
    const at = random(2);
    if (round > 0) await tabs[at].sees(expected.at(-1)[0]);
    await send(tabs[at]);
    const repair = await faults[round < faults.length ? round : random(faults.length)]();
    for (let count = random(3); count >= 0; count -= 1) await send(tabs[at]);
    const closed = [[], [at], [0, 1]][random(3)];
    for (const index of closed) await tabs[index].page.close();
    if (closed.length === 0) await tabs[at].page.reload();
    await repair();
    for (const index of closed) tabs[index] = await stage.tab(context, 1, CHANNEL);
  }

  for (const tab of tabs) {
    await tab.seesSent(expected.at(-1)[0]);
    const unsent = tab.page.locator('[data-testid="message"]:not([data-state="sent"])');
    await eventually("nothing is left to send", async () => (await unsent.count()) === 0).catch(async (error) => {
      throw new Error(`${error.message}: ${await unsent.allTextContents()}`);
    });
  }
  const contents = (files = []) => Promise.all(files.map(async ({ id }) => String(await api.bytes(`/v1/files/${id}`))));
  const history = await api.history("#chaos");
  assert.deepEqual(await Promise.all(history.map(async ({ text, files }) => [text, await contents(files)])), expected);
}

// A page is disconnected at random while others post, reply, react, edit and delete. It must end up showing the same as a
// fresh one. `HOLDFAST_SEED` chooses another sequence.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";

import { eventually, pause } from "../stage/wait.mjs";

const ROUNDS = 3;
const STEPS = 60;
const EMOJI = ["\u{1f44d}", "\u{1f389}"];

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const others = [await stage.account("ben").register(ownerToken), await stage.account("cleo").register()];
  const ann = await stage.person(1);
  await ann.page.addInitScript(trackSockets);
  await ann.visit();
  await ann.signUp("ann", password);
  stage.nodesMayDie();
  stage.mayWrite(/already in CLOSING/);
  const first = Number(process.env.HOLDFAST_SEED ?? 1);
  for (let seed = first; seed < first + ROUNDS; seed += 1) {
    const name = `seed-${seed}`;
    await ann.createChannel(name);
    for (const other of others) await other.must("POST", `/v1/channels/${name}/join`);
    await disturb(ann, others, `#${name}`, seed);
    const fresh = await stage.tab(ann.page.context(), 1, `#/c/${name}`);
    for (const person of [ann, fresh]) await person.sees("the end");
    const both = () => Promise.all([shown(ann), shown(fresh)]);
    await eventually("both show the same", async () => isDeepStrictEqual(...(await both())), 5_000).catch(async () =>
      assert.deepEqual(...(await both()), `seed ${seed}`),
    );
    await fresh.page.close();
  }
  await scrollDuringUpdate(ann, others[0], `#seed-${first + ROUNDS - 1}`);
}

/** The page is updated between a scroll and its event. */
async function scrollDuringUpdate(ann, other, channel) {
  await other.send(channel, "line\n".repeat(20));
  await other.send(channel, "last");
  await ann.sees("last");
  await ann.page.setViewportSize({ width: 1280, height: 400 });
  await eventually("the end is shown", () =>
    ann.at("messages").evaluate((it) => it.scrollHeight - it.scrollTop - it.clientHeight < 2),
  );
  const top = await ann.at("messages").evaluate(async (list) => {
    list.scrollTop = 0;
    dispatchEvent(new Event("offline"));
    await new Promise(requestAnimationFrame);
    return list.scrollTop;
  });
  assert.equal(top, 0);
}

async function disturb(ann, others, channel, seed) {
  let state = seed;
  const below = (bound) =>
    Math.floor(((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32) * bound);
  const messages = [];
  let isOffline = false;
  for (let step = 0; step < STEPS; step += 1) {
    if (below(6) === 0) await setOffline(ann, (isOffline = !isOffline));
    // Recent messages are chosen, so that one changes several times within an outage.
    const [actor, target, action] = [
      others[below(2)],
      messages.at(-1 - below(Math.min(5, messages.length))),
      below(10),
    ];
    const path = `/v1/messages/${target?.id}`;
    if (!target || action < 6) {
      const reply = target && action >= 2 ? { reply_to: target.id, thread_only: action > 2 } : {};
      messages.push({ ...(await actor.send(channel, `message ${step}`, reply)), by: actor });
    } else if (action < 8) {
      await actor.must(below(3) > 0 ? "PUT" : "DELETE", `${path}/reactions/${encodeURIComponent(EMOJI[below(2)])}`);
    } else if (action === 8) {
      await target.by.must("PATCH", path, { text: `edited in step ${step}` });
    } else {
      await target.by.must("DELETE", path);
      messages.splice(messages.indexOf(target), 1);
    }
    await pause(below(20));
  }
  await others[0].send(channel, "the end");
  await setOffline(ann, false);
}

async function setOffline({ page }, isOffline) {
  await page.context().setOffline(isOffline);
  if (isOffline) await page.evaluate(() => globalThis.sockets.splice(0).forEach((socket) => socket.close()));
}

function trackSockets() {
  globalThis.sockets = [];
  globalThis.WebSocket = class extends WebSocket {
    constructor(...parameters) {
      super(...parameters);
      globalThis.sockets.push(this);
    }
  };
}

function shown(person) {
  return person.at("message").evaluateAll((messages) =>
    messages.map((message) => ({
      ...Object.fromEntries(["seq", "deleted", "edited"].map((name) => [name, message.dataset[name]])),
      text: message.querySelector('[data-testid="message-text"]').textContent,
      replies: message.querySelector('[data-testid="replies"]')?.textContent,
      reactions: [...message.querySelectorAll(".reaction")].map(({ dataset }) => dataset.emoji + dataset.count).sort(),
    })),
  );
}

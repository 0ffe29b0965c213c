// A new owner kills nodes: the notice, the timeline, and a reload while the page's own node is down.

import assert from "node:assert/strict";

import { attach, boxHolds, inspect, isSaved, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { director } = stage;
  const ben = await stage.person(2);
  await ben.signUp("ben", director.password);
  const ann = await stage.person(1, { hash: `#setup=${director.ownerToken}` });
  await ann.signUp("ann", director.password);
  await ann.at("setup-name").fill("Acme");
  await ann.at("setup-finish").click();
  await ann.at("start-cluster").click();
  await timelineHas(ann, /The cluster started with node \d as leader/);
  await inspect(ann, "timeline-new");
  await navigate(ann, "#/c/general");
  const api = await stage.account("ann").login();
  stage.nodesMayDie();
  await eventually("node 1 leads", async () => {
    if ((await api.must("GET", "/v1/cluster")).leader === 1) return true;
    await api.must("POST", "/v1/admin/cluster/transfer", { to: 1 }).catch(() => {});
    return false;
  });
  await isCached(ann);

  await director.kill(1);
  await ann
    .at("failure-notice")
    .getByText(/1.* failed, and chat stayed up. Node [23] took over as leader in [\d.]+\ss/)
    .waitFor();
  assert.equal(await ben.at("failure-notice").count(), 0, "members are not disturbed");
  await ben.page.context().close();
  await inspect(ann, "failure-notice");

  await leavesWorkUnsent(ann);
  await ann.isIn("ann");
  await hasItsWork(ann, api);
  await navigate(ann, "#/cluster");
  await timelineHas(ann, /took over as leader.*Node 1 stopped responding/);

  // Node 1 learns from the others what happened while it was down.
  await director.start(1);
  await timelineHas(ann, /Node 1 has caught up/);
  await ann.page.reload();
  await ann.isIn("ann");
  assert.equal(await ann.servedBy(), 1);
  await timelineHas(ann, /Node 1 has caught up.*Node 1 is back.*took over as leader.*Node 1 stopped responding/);
  await inspect(ann, "timeline");
}

function timelineHas(person, hasText) {
  return person.at("cluster-timeline").filter({ hasText }).waitFor();
}

export function isCached(person) {
  return person.page.evaluate(() => navigator.serviceWorker.ready.then(() => true));
}

/** Writes a message with a file and a draft while offline, and opens the page again. */
export async function leavesWorkUnsent(ann) {
  const address = ann.page.url();
  await ann.page.context().setOffline(true);
  await attach(ann, "plan.txt", "the plan");
  await ann.say("unsent");
  await boxHolds(ann, "");
  await ann.at("composer").fill("half a thought");
  await isSaved(ann);
  await ann.page.goto("about:blank");
  await ann.page.context().setOffline(false);
  await ann.page.goto(address);
}

export async function hasItsWork(ann, api) {
  await ann.seesSent("unsent");
  await boxHolds(ann, "half a thought");
  assert.equal(ann.page.url(), `${ann.url}/#/c/general`);
  assert.deepEqual(
    (await api.history("#general")).map(({ text, files }) => [text, files.length]),
    [["unsent", 1]],
  );
  const readable = await ann.page.evaluate(() => JSON.stringify([document.cookie, localStorage, sessionStorage]));
  for (const { value } of await ann.page.context().cookies()) assert.ok(!readable.includes(value));
}

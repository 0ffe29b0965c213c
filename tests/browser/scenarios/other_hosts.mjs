// A reload while the page's node is down, and the others are on hosts that do not get its cookie.

import assert from "node:assert/strict";

import { boxHolds, inspect } from "../stage/screen.mjs";
import { hasItsWork, isCached, leavesWorkUnsent } from "./staying_up.mjs";

export async function play(stage) {
  const { director } = stage;
  const ann = await stage.person(1);
  await ann.signUp("ann", director.password, director.ownerToken);
  await ann.createChannel("general");
  await isCached(ann);
  stage.nodesMayDie();
  await director.kill(1);
  await leavesWorkUnsent(ann);
  await ann.at("sign-notice").getByText("down, but chat is up").waitFor();
  await ann.at("other-nodes").getByText("Your unsent message is saved").waitFor();
  await inspect(ann, "other-hosts");
  await ann.signIn("ann", director.password);
  await hasItsWork(ann, await stage.account("ann").login());

  // A link to another node says that the draft stays, and carries nothing of it into the browser's history.
  await ann.page.reload();
  await ann.at("other-nodes").getByText("drafts and unsent messages stay at this address").waitFor();
  const addresses = [];
  ann.page.on("framenavigated", (frame) => addresses.push(frame.url()));
  await ann.at("other-nodes").getByRole("link").first().click();
  await ann.page.waitForURL((url) => url.origin !== ann.url);
  await ann.signIn("ann", director.password);
  await ann.isAt("#general");
  await boxHolds(ann, "");
  assert.deepEqual([...new Set(addresses.map((url) => new URL(url).hash))], ["#/c/general"]);

  // Nobody has to sign in if the node returns first.
  await ann.visit("#/c/general");
  await director.start(1);
  await ann.isIn("ann");
  await boxHolds(ann, "half a thought");
}

// A tab that stops in the middle of an upload keeps its lock. Another one takes over. A browser without popovers is refused.

import assert from "node:assert/strict";

import { attach, isSaved } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ann = await stage.person(1);
  await ann.signUp("ann", password, ownerToken);
  await ann.createChannel("talk");
  let hasStalled = false;
  await ann.page.route("**/v1/files/*", (route) =>
    route.request().headers()["upload-offset"] > 0 ? (hasStalled = true) : route.continue(),
  );
  const contents = Buffer.alloc(1 << 20, "frozen");
  await attach(ann, "large.bin", contents);
  await ann.say("with a file");
  await ann.say("after it");
  await Promise.all([eventually("the upload stalls", () => hasStalled), isSaved(ann)]);
  await (await ann.page.context().newCDPSession(ann.page)).send("Page.setWebLifecycleState", { state: "frozen" });

  const second = await stage.tab(ann.page.context(), 1, "#/c/talk");
  await second.seesSent("after it");
  const account = await stage.account("ann").login();
  const history = await account.history("#talk");
  assert.deepEqual(
    history.map(({ text }) => text),
    ["with a file", "after it"],
  );
  assert.ok(contents.equals(await account.bytes(`/v1/files/${history[0].files[0].id}`)));

  await second.page.addInitScript(() => delete HTMLElement.prototype.showPopover);
  await second.page.reload();
  await second.page.getByText("Firefox 125").waitFor();
}

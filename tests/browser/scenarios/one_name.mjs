// The team has one address. Whichever node answers there dies, and nobody signs in again: neither the page that
// is open nor one that is loaded anew.

import assert from "node:assert/strict";

export async function play(stage) {
  const { director } = stage;
  stage.nodesMayDie();
  const ann = await stage.person("team");
  await ann.signUp("ann", director.password, director.ownerToken);
  await ann.createChannel("general");
  await ann.say("all are there");
  await ann.seesSent("all are there");

  for (const node of [1, 2]) {
    await director.kill(node);
    await ann.say(`without node ${node}`);
    await ann.seesSent(`without node ${node}`);
    await ann.page.reload();
    await ann.isIn("ann");
    await ann.sees(`without node ${node}`);
    await director.start(node);
  }
  assert.equal(new URL(ann.page.url()).origin, director.public);
  await outdated(stage, ann);
}

/** The nodes have another page by now: it is offered, and not pressed on anyone. */
async function outdated(stage, ann) {
  assert.equal(await ann.at("fresh").count(), 0, "this page is that of the nodes");
  await ann.page.addInitScript(() => {
    if (sessionStorage.getItem("played") !== null) return;
    sessionStorage.setItem("played", "once");
    // As if this window had never seen the newer one.
    sessionStorage.removeItem("holdfast-pages");
    new MutationObserver((_, observer) => {
      const build = document.querySelector('meta[name="holdfast-page"]');
      if (build === null) return;
      observer.disconnect();
      build.content = "an older one";
    }).observe(document, { childList: true, subtree: true });
  });
  await ann.page.reload();
  await ann.isIn("ann");
  await ann.at("fresh").getByText("new version").waitFor();
  await ann.at("fresh").getByText("Reload").click();
  await ann.at("fresh").waitFor({ state: "detached" });
  await ann.isIn("ann");
}

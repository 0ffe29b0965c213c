// A node dies while chat goes on: the owner's banner names it in each language, and leads to the steps.

import { speak } from "../stage/crowd.mjs";
import { inspect } from "../stage/screen.mjs";

/** @param {any} stage */
export async function play(stage) {
  const { ann } = await stage.trio("plans");
  stage.nodesMayDie();
  await stage.director.kill(3);
  for (const [language, text] of [
    ["en", "Node 3 is down"],
    ["de", "Knoten 3 ist ausgefallen"],
  ]) {
    await speak(await stage.account("ann").login(), language);
    await ann.page.locator(`html[lang="${language}"]`).waitFor();
    await ann.page.reload();
    await ann.at("banner").getByText(text).click();
    await ann
      .at("remarks")
      .getByText(/If the host of node 3 is lost, .*chatctl cluster replace 3/)
      .waitFor();
    await ann.at("remarks").locator('a[href$="/help/findings/node_down"]').waitFor();
    await inspect(ann, `dead-node-${language}`);
  }
  await stage.director.start(3);
  await ann.at("banner").waitFor({ state: "hidden" });
}

// The manual: reached from the sign-in page and the menu, and then read and searched while the cluster has no quorum.

import assert from "node:assert/strict";

import { inspect } from "../stage/screen.mjs";

export async function play(stage) {
  const { director } = stage;
  await stage.account("ann").register(director.ownerToken);
  const ann = await stage.person(1);
  const { page } = ann;
  assert.equal(await ann.at("sign-help").getAttribute("href"), "/help");
  await inspect(ann, "help-sign-in");
  await ann.signIn("ann", director.password);
  await page.evaluate(() => void (window.open = (url) => (window.opened = url)));
  await ann.at("sidebar-menu").click();
  await inspect(ann, "help-menu");
  await ann.at("open-help").click();
  const url = await page.evaluate(() => window.opened);

  stage.nodesMayDie();
  await director.kill(2);
  await director.kill(3);
  await page.goto(url);
  await inspect(ann, "help-contents");
  await page.getByRole("main").getByRole("link", { name: "Web client" }).click();
  await page.waitForFunction(() => document.querySelector("main img")?.naturalWidth > 0);
  assert.equal(await page.locator("[aria-current]").innerText(), "Web client");
  await inspect(ann, "help-picture");

  await page.getByRole("searchbox").fill("lost disk");
  await page.getByRole("searchbox").press("Enter");
  await page.locator(".results mark").first().waitFor();
  await inspect(ann, "help-search");
  await page.getByRole("link", { name: "Disaster recovery › Lost disks" }).click();
  await page.locator("h2:target").getByText("Lost disks").waitFor();

  for (const path of ["operations/install", "operations/monitoring", "overview"]) {
    await page.goto(`${url}/${path}`);
    await inspect(ann, `help-${path.split("/").pop()}`);
  }
  await page.setViewportSize({ width: 360, height: 800 });
  for (const link of await page.locator("#all-pages a").evaluateAll((all) => all.map((it) => it.href))) {
    await page.goto(link);
    assert.ok(
      await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
      `${link} is wider than a phone`,
    );
  }
}

// The page speaks the browser's language if it can, and another one for whoever chooses it.

import assert from "node:assert/strict";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ann = await stage.person(1, { locale: "de-AT" });
  await ann.at("sign-tab-up").getByText("Konto erstellen").waitFor();
  stage.mayBeRefused(401);
  await ann.at("sign-name").fill("ann");
  await ann.at("sign-password").fill("no such password");
  await ann.at("sign-in").click();
  await ann.at("sign-error").getByText("Benutzername oder Passwort ist falsch.").waitFor();
  await ann.signUp("ann", password, ownerToken);
  await ann.createChannel("first");
  await ann.at("composer").fill("not sent yet");
  assert.equal(await ann.page.locator("html").getAttribute("lang"), "de");

  await ann.at("me").click();
  await ann.at("language").selectOption("en");
  await ann.at("sign-out").getByText("Sign out").waitFor();
  await ann.open("#first");
  assert.equal(await ann.at("composer").inputValue(), "not sent yet", "nothing is lost by it");
  await ann.page.reload();
  await ann.isIn("ann");
  await ann.at("composer").waitFor();
  assert.match(await ann.at("composer").getAttribute("placeholder"), /^Message /, "it is remembered");
  assert.equal(await ann.page.locator("html").getAttribute("lang"), "en");

  const other = await stage.person(2, { locale: "is-IS" });
  await other.at("sign-tab-up").getByText("Create account").waitFor();
  await other.signIn("ann", password);
  await ann.at("me").click();
  await ann.at("language").selectOption("de");
  await other.page.locator("html[lang=de]").waitFor();

  // The page has stored its catalog.
  await ann.page.locator("html[lang=de]").waitFor();
  await ann.page.route(/assets\/lang/, (route) => route.abort());
  await ann.page.reload();
  await ann.at("sign-out").getByText("Abmelden").waitFor();

  // It retries a catalog that no node has sent, and gets it from another one.
  stage.nodesMayDie();
  const failed = ann.page.waitForEvent("requestfailed", (request) => request.url().endsWith("/es.json"));
  await ann.at("language").selectOption("es");
  await failed;
  await ann.page.unrouteAll();
  await ann.page.route(`${ann.url}/assets/lang/*`, (route) => route.abort());
  await ann.page.locator("html[lang=es]").waitFor();
}

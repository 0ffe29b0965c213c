// Touch screens of three widths in both languages, with the keyboard's space taken away.

import assert from "node:assert/strict";

import { speak } from "../stage/crowd.mjs";
import { attach, boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";
import { fits } from "./phone.mjs";

const SCREENS = [
  { width: 320, height: 300 },
  { width: 390, height: 480 },
  { width: 768, height: 620 },
];

export async function play(stage) {
  const ben = await stage.account("ben").register(stage.director.ownerToken);
  const api = await stage.account("ann").register();
  await api.must("POST", "/v1/channels", { name: "launch", title: "Product Launch" });
  await ben.must("POST", "/v1/channels/launch/join");
  await ben.must("PATCH", "/v1/admin/files", { file_bytes: 1 << 20 });
  const { id } = await api.send("#launch", "a question");
  await ben.send("#launch", "an answer", { reply_to: id, thread_only: true });
  stage.mayBeRefused(400, 413, 422);
  for (const [locale, tooLarge, badDate] of [
    ["en-GB", "larger than the limit of 1 MB", "is not a valid date"],
    ["de-DE", "größer als das Limit von 1 MB", "„on:gestern“ ist in einer Suche nicht gültig. Die Filter"],
  ]) {
    await speak(api, locale);
    const ann = await stage.person(1, { phone: true, locale, hash: "#/c/launch" });
    await ann.signIn("ann", stage.director.password);
    await ann.at("attach").waitFor();
    // Signing in has used the mouse, which would bring up the toolbar.
    await ann.page.mouse.move(0, 0);
    await usesTheSheet(ann, locale);
    for (const screen of SCREENS) {
      await ann.page.setViewportSize(screen);
      await writes(ann, locale, tooLarge);
      await visitsViews(ann, locale);
    }
    await ann.page.keyboard.press("Control+Shift+F");
    await ann.page.keyboard.type("on:gestern\n");
    await ann.at("search-panel").getByText(badDate).waitFor();
    await goesBack(ann, "search-panel");
    await ann.page.context().close();
  }
}

/** Back closes this panel and nothing else. */
async function goesBack(ann, testid) {
  const place = () => ann.page.evaluate(() => `${location.href} ${history.state.position}`);
  const before = await place();
  await ann.page.evaluate(() => history.back());
  await ann.at(testid).waitFor({ state: "hidden" });
  await eventually("the view stays", async () => (await place()) === before);
  await ann.isAt("#launch");
}

async function usesTheSheet(ann, locale) {
  const [message, count] = [ann.message("a question"), locale === "en-GB" ? 1 : 2];
  await ann.longPress(message);
  await inspect(ann, `sheet-${locale}`);
  await ann.at("action-sheet").getByTestId("quick-reaction").nth(count).tap();
  await ann
    .at("reaction")
    .nth(count - 1)
    .waitFor();
  await ann.longPress(message);
  await goesBack(ann, "action-sheet");
  await ann.at("members").tap();
  await ann.at("member-remove").tap();
  await goesBack(ann, "confirm-dialog");
  assert.ok(await ann.at("members-dialog").isVisible());
  await goesBack(ann, "members-dialog");
}

async function writes(ann, locale, tooLarge) {
  const layout = async () => [
    await ann.at("attach").boundingBox(),
    await ann.at("send").boundingBox(),
    (await ann.at("composer").boundingBox()).width,
  ];
  await ann.at("replies").locator(".unread").waitFor();
  assert.ok(await ann.at("replies").evaluate((it) => it.scrollWidth <= it.clientWidth), "the thread's badge is whole");
  const before = await layout();
  await Promise.all([ann.page.waitForEvent("filechooser"), ann.at("attach").tap()]);
  await attach(ann, "too-large.bin", Buffer.alloc((1 << 20) + 200_000));
  await ann.at("upload").getByText(tooLarge).waitFor();
  assert.ok(await ann.at("upload-again").isHidden());
  await ann.at("composer").tap();
  await ann.page.keyboard.type("one\ntwo");
  await boxHolds(ann, "one\ntwo");
  assert.deepEqual(await layout(), before, "no control moves");
  await fits(ann, "writing");
  await inspect(ann, `writing-${locale}`);
  await ann.at("upload-drop").tap();
  await ann.at("send").tap();
  await boxHolds(ann, "");
  assert.deepEqual(await layout(), before);
}

async function visitsViews(ann, locale) {
  for (const [view, testid] of [
    ["threads", "feed-reply"],
    ["account/profile", "language"],
    ["account/notifications", "quiet-from"],
    ["account/security", "password-new"],
    ["account/advanced", "account-delete"],
  ]) {
    await navigate(ann, `#/${view}`);
    await ann.at(testid).waitFor();
    await fits(ann, view);
    assert.ok(
      await ann.page.locator(".scroll:visible").evaluate((it) => it.scrollWidth <= it.clientWidth),
      `${view} fits in ${locale}`,
    );
    const tooWide = (inputs) =>
      inputs.filter((it) => it.offsetWidth > it.parentElement.offsetWidth).map((it) => it.dataset.testid);
    assert.deepEqual(
      await ann.page.locator(".field > input:visible").evaluateAll(tooWide),
      [],
      `${view}: inputs fit their fields`,
    );
  }
  await navigate(ann, "#/c/launch");
}

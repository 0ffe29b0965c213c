// An import as people see it: a page that stays open, a page that was closed, claiming an account, and the export.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

import { inspect } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const OLD = "2019-03-14T09:00:00Z";
const EXPLANATION = /imported this message from another chat service/;

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const owner = await stage.account("ann").register(ownerToken);
  await owner.must("POST", "/v1/channels", { name: "general" });
  await owner.send("#general", "a test message");
  const [ann, phone] = await Promise.all([stage.person(1), stage.person(1, { phone: true })]);
  for (const person of [ann, phone]) {
    await person.signIn("ann", password);
    await person.open("#general");
    await person.sees("a test message");
    await person.at("composer").fill("a draft");
  }
  await eventually("the draft is stored", () =>
    phone.page.evaluate(() => localStorage.getItem("holdfast-drafts")?.includes("#general|id")),
  );
  await phone.page.goto("about:blank");

  const finish = await beginImport(owner);
  await seesImportRunning(ann);
  await finish();
  await seesHistory(ann, owner);
  await searches(ann);
  await comesBack(phone);
  const link = await issuesClaimLink(ann);
  await phone.signOut({ hasDrafts: true });
  await claims(stage, phone, link);
  await exportsData(stage, ann);
}

/** Imports accounts and conversations, and returns a function that imports the messages and ends the import. */
async function beginImport(owner) {
  const { id } = await owner.must("POST", "/v1/import", { digest: "ab".repeat(32) });
  let first = 0;
  const apply = async (...steps) => {
    await owner.must("POST", "/v1/import/steps", { import: id, first, steps });
    first += steps.length;
  };
  const ids = async (kind) => (await owner.must("GET", `/v1/import/${kind}`)).items.map((item) => item.id);
  await apply({ type: "account", name: "ann", merge: true }, { type: "account", name: "ben", display_name: "Ben Old" });
  const [ann, ben] = await ids("accounts");
  const shared = { type: "conversation", created: OLD, members: [ann, ben] };
  await apply(
    { ...shared, kind: "public", name: "general", replace: true },
    { ...shared, kind: "direct", name: "ann-ben" },
  );
  const [conversation] = await ids("conversations");
  const message = (seq, author, text, more) => ({
    type: "message",
    conversation,
    seq,
    author,
    text,
    time: new Date(Date.parse(OLD) + seq * 1000).toISOString(),
    ...more,
  });
  return () =>
    apply(
      message(1, ben, "the old budget, @ann"),
      message(2, ben, ""),
      message(3, ben, "an orphaned reply", { reply_to_seq: 2, thread_only: true }),
      message(4, ann, "just before the move", { time: new Date(Date.now() - 1000).toISOString() }),
      { type: "reactions", conversation, seq: 1, emoji: ":party-parrot:", accounts: [ben] },
      { type: "finish" },
    );
}

/** The open page follows the replaced channel with its draft. The new channel is locked. */
async function seesImportRunning(ann) {
  await ann.isAt("#general-old");
  assert.equal(await ann.at("composer").inputValue(), "a draft");
  await ann.open("#general");
  await ann.page.getByText("very beginning of #general.").waitFor();
  assert.equal(await ann.at("composer").inputValue(), "");
  await ann.say("too early");
  await ann.message("too early").getByText("History is being imported").waitFor();
  await ann.at("discard").click();
  await ann.at("composer").fill("after the move");
}

async function seesHistory(ann, owner) {
  await ann.sees("just before the move");
  assert.match(await ann.at("date-separator").first().innerText(), /14 March 2019/);
  assert.equal(await ann.at("message-time").first().innerText(), "09:00");
  await ann.at("message").first().hover();
  assert.match(await ann.at("message-time").first().getAttribute("title"), EXPLANATION);
  assert.equal((await owner.must("GET", "/v1/me")).unread, 0);
  await ann.at("composer").press("Enter");
  await ann.seesSent("after the move");
  const native = ann.message("after the move");
  await native.getByTestId("message-author").waitFor();

  // One line separates the imported messages from the others.
  const line = ann.at("messages").getByRole("button", { name: "End of the imported history" });
  const tops = await Promise.all(
    [ann.message("just before the move"), line, native].map(async (row) => (await row.boundingBox()).y),
  );
  assert.deepEqual(
    tops,
    tops.toSorted((one, other) => one - other),
  );
  await line.press("Enter");
  await ann.at("imported-note").getByText("imported the messages above").press("Escape");
  await ann.at("imported-note").waitFor({ state: "detached" });
  await ann.page.locator('.reaction.missing[data-emoji=":party-parrot:"]').waitFor();

  await ann.page.locator('[data-deleted="true"]').getByTestId("replies").click();
  await ann.at("thread").getByText("an orphaned reply").waitFor();
  await ann.at("thread").getByTestId("imported-tag").waitFor();
  await inspect(ann, "imported");
  await ann.open("@ben");
  await ann.page.getByText("No messages with Ben Old yet.").waitFor();
  await ann.open("#general-old");
  await ann.sees("a test message");
  assert.equal(await ann.at("composer").inputValue(), "a draft");
}

async function searches(ann) {
  await ann.page.keyboard.press("Control+Shift+F");
  await ann.at("search-input").fill("budget");
  await eventually("the message is indexed", async () => {
    if ((await ann.at("search-hit").count()) > 0) return true;
    await ann.at("search-input").press("Enter");
    await ann
      .at("search-panel")
      .getByText(/^(\d+ results?|No results)/)
      .waitFor();
    return false;
  });
  assert.match(await ann.at("search-hit").innerText(), /2019/);
  await ann.at("search-hit").getByTestId("imported-tag").click();
  await ann.at("imported-note").press("Escape");
  await ann.isAt("#general-old");
}

/** A draft that was written before the import belongs to the old channel, although the address names the new one. */
async function comesBack(phone) {
  await phone.page.goto(`${phone.url}/#/c/general`);
  await phone.sees("after the move");
  await eventually("the draft has left", async () => (await phone.at("composer").inputValue()) === "");
  await phone.at("messages").getByTestId("imported-tag").tap();
  await phone.at("imported-note").getByText("chat service").press("Escape");
  await phone.at("back").first().click();
  await phone.unread("#general", 0);
  await phone.open("#general-old");
  assert.equal(await phone.at("composer").inputValue(), "a draft");
  await phone.at("back").first().click();
}

/** Returns the fragment of Ben's claim link. */
async function issuesClaimLink(ann) {
  await ann.at("open-team").click();
  const row = ann.page.locator('[data-testid="person"][data-user="ben"]');
  await row.getByText("not claimed yet").waitFor();
  await row.getByTestId("claim-link").click();
  await ann.confirm();
  const { hash } = new URL(await ann.at("link").inputValue());
  await ann.page.keyboard.press("Escape");
  await ann.at("team-audit").click();
  for (const text of ["ann started an import", "ann finished an import", "ann created 1 claim link"])
    await ann.at("audit").getByText(text).waitFor();
  return hash;
}

async function claims(stage, ben, link) {
  await ben.visit(link);
  await ben.at("sign-claim").waitFor();
  await ben.at("sign-password").fill(stage.director.password);
  await ben.at("sign-claim").click();
  await ben.at("claimed-name").getByText("ben").waitFor();
  await ben.at("claimed-done").click();
  await ben.isAt("#general");
  await ben.sees("after the move");
  await ben.at("back").first().click();
  await ben.unread("#general", 0);
  await ben.signOut();

  await ben.visit(link);
  await ben.at("sign-notice").getByText("already claimed").waitFor();
  await ben.at("sign-in").waitFor();
}

async function exportsData(stage, ann) {
  await ann.openSettings("advanced");
  stage.mayBeRefused(503);
  const refusal = { status: 503, json: { error: { code: "busy", message: "too many exports are in progress" } } };
  await ann.page.route("**/v1/me/export", (route) => route.fulfill(refusal), { times: 1 });
  await ann.at("export").click();
  await ann.at("export-error").getByText("The export could not start. The server is busy.").waitFor();

  const [download] = await Promise.all([ann.page.waitForEvent("download"), ann.at("export").click()]);
  assert.match(download.suggestedFilename(), /^holdfast-ann-[\d-]+\.zip$/);
  const zip = readFileSync(await download.path());
  assert.ok(zip.includes("general/") && zip.includes("PK\x05\x06"), "the zip is complete");
  await ann.at("export-status").getByText("Export complete").waitFor();
}

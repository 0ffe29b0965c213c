// Nothing typed is lost by switching, by a rename or by signing in again, and links work after signing in.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const api = await stage.account("ann").register();
  const ann = await stage.person(1);
  await ann.at("sign-tab-up").click();
  await ann.page.getByText("This team has no owner yet.").waitFor();
  await becomesTheOwner(ann, password, ownerToken, api);

  for (const name of ["plans", "notes", "other"]) await api.must("POST", "/v1/channels", { name });
  const root = await api.send("#plans", "a question");
  await api.send("#notes", "a typo");
  await beginsDrafts(ann);
  await hasDrafts(ann, "plans", "notes", root);

  await ann.page.evaluate((seq) => (location.hash = `#/c/plans/${seq}/thread`), root.seq);
  await api.must("PATCH", "/v1/channels/plans", { name: "goals" });
  await ann.isAt("#goals");
  await ann.at("thread").getByText("#goals", { exact: true }).waitFor();
  await hasDrafts(ann, "goals", "notes", root);

  stage.mayBeRefused(401);
  await endsTheSession(ann, api);
  await api.must("PATCH", "/v1/channels/notes", { name: "minutes" });
  await ann.signIn("ann", password);
  await hasDrafts(ann, "goals", "minutes", root);

  await sendsAnUploadAfterARename(ann, api, root);
  await editsWhileAnUploadWaits(ann, api);
  await keepsAFailedEdit(stage, ann);
  await loadsPastThreadReplies(ann, api);
  await dropsDraftsOfADeletedChannel(ann, api);
  await offersNoReplyWhenArchived(ann, api, root);
  await signsOut(ann);
  await followsLinks(stage, api);
}

const composer = (person, pane = "conversation-pane") => person.at(pane).getByTestId("composer");
const holds = (field, text) =>
  eventually(`the composer holds "${text}"`, async () => (await field.inputValue()) === text);

/** A founder who signed up without the token can still use the owner link. */
async function becomesTheOwner(ann, password, ownerToken, api) {
  await ann.signIn("ann", password);
  await ann.page.evaluate((hash) => (location.hash = hash), `#setup=${ownerToken}`);
  await ann.at("setup-name").waitFor();
  assert.equal((await api.must("GET", "/v1/me")).role, "owner");
  await ann.page.keyboard.press("Escape");
}

async function beginsDrafts(ann) {
  await ann.open("#plans");
  await ann.act("a question", "quote-reply");
  await composer(ann).fill("an answer");
  await ann.act("a question", "reply");
  await composer(ann, "thread").fill("in the thread");
  await ann.open("#notes");
  await composer(ann).fill("under the edit");
  await ann.act("a typo", "edit");
  await composer(ann).fill("no typo");
}

async function hasDrafts(ann, plans, notes, root) {
  await ann.open("#other");
  for (const name of [plans, notes]) await ann.row(`#${name}`).getByTestId("draft").waitFor();
  await ann.open(`#${notes}`);
  await holds(composer(ann), "no typo");
  await ann.at("editing").waitFor();
  assert.ok(await ann.row("#other").getByTestId("draft").isHidden());
  await ann.page.evaluate((hash) => (location.hash = hash), `#/c/${plans}/${root.seq}/thread`);
  await holds(composer(ann), "an answer");
  await ann.at("replying").getByText("a question").waitFor();
  await holds(composer(ann, "thread"), "in the thread");
}

async function endsTheSession(ann, api) {
  const { items } = await api.must("GET", "/v1/me/sessions");
  await api.must("DELETE", `/v1/me/sessions/${items.find(({ current }) => !current).id}`);
  await ann.at("sign-form").waitFor();
}

/** Attaches a file whose upload does not start until the returned function is called. */
async function attachSlowly(person, pane) {
  let release;
  const released = new Promise((resolve) => (release = resolve));
  await person.page.route("**/v1/files", (route) => released.then(() => route.continue()), { times: 1 });
  await person
    .at(pane)
    .getByTestId("attach-input")
    .setInputFiles({ name: "plan.txt", mimeType: "text/plain", buffer: Buffer.from("plan") });
  return release;
}

async function editsWhileAnUploadWaits(ann, api) {
  await ann.say("earlier");
  await ann.seesSent("earlier");
  const release = await attachSlowly(ann, "conversation-pane");
  await ann.say("the caption");
  await ann.act("earlier", "edit");
  await composer(ann).fill("earlier, edited");
  release();
  await ann.seesSent("the caption");
  await composer(ann).press("Enter");
  await ann.sees("earlier, edited");
  await holds(composer(ann), "");
  assert.deepEqual(
    (await api.history("#other")).map(({ text, files = [] }) => [text, files.length]),
    [
      ["earlier, edited", 0],
      ["the caption", 1],
    ],
  );
}

async function keepsAFailedEdit(stage, ann) {
  stage.mayBeRefused(403);
  const refusal = { status: 403, json: { error: { code: "not_allowed", message: "refused" } } };
  await ann.page.route(/\/v1\/messages\/\d+$/, (route) => route.fulfill(refusal), { times: 1 });
  await ann.act("the caption", "edit");
  await ann.say("a refused edit");
  await ann.at("toast").waitFor();
  await holds(composer(ann), "a refused edit");
  await composer(ann).press("Escape");
  await holds(composer(ann), "");
}

/** The next channel with its name does not inherit them. */
async function dropsDraftsOfADeletedChannel(ann, api) {
  await composer(ann).fill("for the old channel");
  await api.must("DELETE", "/v1/channels/busy");
  await ann.row("#busy").waitFor({ state: "detached" });
  await api.must("POST", "/v1/channels", { name: "busy" });
  await ann.open("#busy");
  assert.equal(await composer(ann).inputValue(), "");
}

async function sendsAnUploadAfterARename(ann, api, root) {
  const release = await attachSlowly(ann, "thread");
  await composer(ann, "thread").press("Enter");
  await api.must("PATCH", "/v1/channels/goals", { name: "aims" });
  await ann.isAt("#aims");
  await ann.open("#other");
  release();
  const sent = await eventually("the reply is sent", async () => (await api.history("#aims"))[1]);
  assert.deepEqual(
    [sent.text, sent.files[0].name, sent.thread, sent.thread_only],
    ["in the thread", "plan.txt", root.seq, true],
  );
}

/** Pages of the collapsed view join up, although their `seq` numbers have gaps. */
async function loadsPastThreadReplies(ann, api) {
  await api.must("POST", "/v1/channels", { name: "busy" });
  const roots = await Promise.all(Array.from({ length: 10 }, (_, index) => api.send("#busy", `root ${index}`)));
  for (let round = 0; round < 6; round += 1) {
    await Promise.all(
      roots.flatMap(({ id }, index) => [
        api.send("#busy", "reply", { reply_to: id, thread_only: true }),
        api.send("#busy", `message ${round} ${index}`),
      ]),
    );
  }
  await api.send("#busy", "reply", { reply_to: roots[0].id, thread_only: true });
  await ann.open("#busy");
  await ann.scrollToTheBeginning();
  await api.send("#busy", "live");
  await ann.sees("live");
  const expected = (await api.history("#busy")).filter((message) => !message.thread_only).map(({ seq }) => seq);
  assert.deepEqual(
    (await ann.shown()).map(({ seq }) => seq),
    expected,
  );
}

/** A response from before the channel was archived arrives after the event, and must not undo it. */
async function offersNoReplyWhenArchived(ann, api, root) {
  const outdated = await api.must("GET", "/v1/channels/aims");
  let held;
  await ann.page.route("**/v1/channels/aims", (route) => void (held = route), { times: 1 });
  await ann.page.evaluate((seq) => (location.hash = `#/c/aims/${seq}/thread`), root.seq);
  await composer(ann, "thread").waitFor();
  await eventually("the page requests the channel", () => held !== undefined);
  await api.must("PATCH", "/v1/channels/aims", { archived: true });
  for (const pane of ["thread", "conversation-pane"]) await composer(ann, pane).waitFor({ state: "hidden" });
  await Promise.all([ann.page.waitForRequest("**/v1/channels/aims"), held.fulfill({ json: outdated })]);
  await ann.at("messages").getByTestId("message").hover();
  await ann.at("more").waitFor();
  assert.equal(await ann.at("reply").count(), 0);
}

/** Signing out warns, and then leaves nothing in the browser. */
async function signsOut(ann) {
  await ann.signOut({ hasDrafts: true });
  assert.doesNotMatch(await ann.page.evaluate(() => JSON.stringify(localStorage)), /typo|answer|aims/);
}

async function followsLinks(stage, api) {
  const { password } = stage.director;
  await stage.account("ben").register();
  await api.must("POST", "/v1/channels", { name: "secret", private: true });
  const { token } = await api.must("POST", "/v1/admin/invites", { channels: ["secret"] });
  const invited = await stage.person(1, { hash: `#invite=${token}` });
  await invited.signIn("ben", password);
  await invited.isAt("#secret");

  const { id, seq } = await api.send("#secret", "linked");
  const reply = await api.send("#secret", "linked reply", { reply_to: id, thread_only: true });
  for (const [hash, text] of [
    [`#/c/secret/${seq}`, "linked"],
    [`#/m/${reply.id}`, "linked reply"],
  ]) {
    const person = await stage.person(1, { hash });
    await person.signIn("ben", password);
    await person.message(text).and(person.page.locator(".target")).waitFor();
  }

  // Nothing of a private channel stays on the screen of a member who is removed.
  await invited.at("replies").click();
  await invited.sees("linked reply");
  await api.must("DELETE", "/v1/channels/secret/members/ben");
  await eventually("its messages are gone", async () => (await invited.at("message").count()) === 0);
  await api.must("POST", "/v1/channels/secret/invites", { user: "ben" });
  await invited.sees("linked");
}

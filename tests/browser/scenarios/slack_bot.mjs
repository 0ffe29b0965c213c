// An admin connects a real Bolt bot to node 3. People on nodes 1 and 2 click its buttons and get its private replies.

import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";

import { inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const BOT = new URL("../stage/bolt_bot.mjs", import.meta.url);

export async function play(stage) {
  const { director } = stage;
  const owner = await createTeam(stage);
  const [ann, ben] = await Promise.all([stage.person(1), stage.person(2)]);
  const sockets = watchSockets(ben);
  await Promise.all([ann.signIn("ann", director.password), ben.signIn("ben", director.password)]);
  const settings = await connect(ann);
  const bot = await startBot({ ...settings, SLACK_API_URL: `${director.url(3)}/slack/api/` });
  try {
    await listsUnknownMethods(ann);
    await Promise.all([ann.open("#ops"), ben.open("#ops")]);
    await repliesPrivately(ann, ben, owner, sockets);
    await approvesByKeyboard(ann, ben, owner);
    await rejectsInThread(ben, owner);
    await runsCommands(ben);
    await keepsButtonsWithTheirText(ben);
    await survivesBadNetwork(stage, ben, owner);
    await refusesOutsiders(stage, ann, owner);
    const clicks = bot.clicks.map(({ user, action, value }) => `${user} ${action} ${value}`);
    assert.deepEqual(
      clicks,
      ["details", "details", "approve", "details", "reject"].map((action) => `ben ${action} v42`),
    );
  } finally {
    await bot.stop();
  }
  await reportsSilence(stage, ben);
  await owner.must("PATCH", "/v1/channels/ops", { archived: true });
  await ben.page.getByText("This channel is archived").waitFor();
  await isRefused(ben, "channel_archived");
}

async function createTeam(stage) {
  const owner = await stage.account("ann").register(stage.director.ownerToken);
  for (const name of ["ops", "random"]) await owner.must("POST", "/v1/channels", { name });
  await owner.must("POST", "/v1/bots", { name: "deployer" });
  for (const name of ["ben", "gina"]) await stage.account(name).register();
  for (const user of ["ben", "gina", "deployer"]) await owner.must("POST", "/v1/channels/ops/invites", { user });
  await owner.must("POST", "/v1/channels/random/invites", { user: "ben" });
  await owner.must("PATCH", "/v1/admin/settings", { registration: "invite" });
  await owner.must("PATCH", "/v1/admin/users/gina", { role: "guest" });
  return owner;
}

/** Records the types of the frames that each of a page's sockets sends. */
function watchSockets({ page }) {
  const sockets = [];
  page.on("websocket", (socket) => {
    const sent = new Set();
    sockets.push(sent);
    socket.on("framesent", ({ payload }) => sent.add(JSON.parse(payload).type));
  });
  return sockets;
}

async function startBot(settings) {
  // The scenario's own stdout belongs to the test.
  const child = fork(BOT, {
    env: { ...settings, NODE_EXTRA_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS },
    stdio: ["ignore", 2, 2, "ipc"],
  });
  const exit = once(child, "exit");
  assert.deepEqual((await Promise.race([once(child, "message"), exit]))[0], "ready");
  const clicks = [];
  child.on("message", (click) => clicks.push(click));
  return { clicks, stop: () => (child.kill(), exit) };
}

function button(scope, name) {
  return scope.getByRole("button", { name, exact: true });
}

function hasFocus(locator) {
  return eventually(`${locator} has the focus`, () =>
    locator.evaluate((element) => element === document.activeElement),
  );
}

function toast(person, code) {
  return person.page.getByRole("status").locator(`[data-testid="toast"][data-code="${code}"]`);
}

/** Returns the settings that the bot's page shows, and adds a command without a URL. */
async function connect(ann) {
  await ann.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await navigate(ann, "#/team");
  await ann.at("team-integrations").click();
  await ann.at("slack-connect").click();
  await ann.at("secret-dialog").getByText("sends the token to Slack").waitFor();
  await ann.at("copy-secret").click();
  await ann.at("secret-dialog").getByText("Copied.").waitFor();
  const copied = await ann.page.evaluate(() => navigator.clipboard.readText());
  assert.match(copied, /^SLACK_API_URL=\S+\nSLACK_BOT_TOKEN=xoxb-([0-9a-f]+)\nSLACK_APP_TOKEN=xapp-\1$/);
  const settings = Object.fromEntries(copied.split("\n").map((line) => line.split("=")));
  assert.equal(settings.SLACK_API_URL, `${ann.url}/slack/api/`);
  await inspect(ann, "slack-connect");
  await ann.at("secret-done").click();
  await ann
    .at("token")
    .filter({ hasText: /Slack bot.*Read and write/ })
    .waitFor();

  await ann.at("command-add").click();
  await ann.at("form-dialog").locator('[name="name"]').fill("/deploy");
  await ann.at("form-submit").click();
  await ann.at("command").getByText("/deploy").waitFor();
  assert.equal(await ann.at("secret").count(), 0, "a command without a URL has no secrets");
  return settings;
}

async function listsUnknownMethods(ann) {
  await ann.at("unknown-methods").getByText("views.publish").waitFor();
  await inspect(ann, "slack-bot-page");
}

async function repliesPrivately(ann, ben, owner, sockets) {
  await ben.say("@deployer please ship v1");
  const details = button(ben.sent("Deploy v1?"), "<i>Details</i>");
  await details.dblclick();
  const reply = ben.at("ephemeral").getByTestId("command-reply");
  await reply
    .filter({ hasText: /deployer.*Only visible to you.*for ben/ })
    .locator("strong")
    .getByText("plan")
    .waitFor();
  await ben.open("#random");
  assert.equal(await reply.count(), 0);
  await ben.open("#ops");
  await reply.waitFor();
  await inspect(ben, "slack-buttons");
  // This message follows the private reply on Ann's socket, if she gets that.
  await ben.say("seen");
  await ann.sees("seen");
  assert.equal(await ann.at("command-reply").count(), 0);
  assert.doesNotMatch(JSON.stringify(await owner.history("#ops")), /Secret/);

  await ben.page.reload();
  await ben.sees("seen");
  assert.equal(await reply.count(), 0);
  await eventually("a new page sends `viewing`", () => sockets.length > 1 && sockets.at(-1).has("viewing"));
  const before = sockets.length;
  await ben.page.evaluate(() => dispatchEvent(new Event("online")));
  await eventually("a new socket sends `viewing`", () => sockets.length > before && sockets.at(-1).has("viewing"));
  await details.click();
  await button(reply, "Close").click();
  await reply.waitFor({ state: "detached" });
  await hasFocus(ben.at("composer"));
}

async function approvesByKeyboard(ann, ben, owner) {
  const { keyboard } = ben.page;
  const approve = button(ben.sent("Deploy v1?"), "Approve");
  await ben.page.locator('[data-testid="bot-button"]:not([aria-disabled])').first().waitFor();
  await keyboard.press("Shift+Tab");
  await keyboard.press("ArrowUp");
  await hasFocus(ben.sent("Deploy v1?"));
  await keyboard.press("Tab");
  await hasFocus(approve);

  // The request is held back, so that the busy state lasts through another key press and a redraw.
  const held = deferred();
  await ben.page.route("**/buttons/*", (route) => held.promise.then(() => route.continue()), { times: 1 });
  await keyboard.press("Enter");
  await approve.and(ben.page.locator('[aria-busy="true"][aria-disabled="true"]')).waitFor();
  await keyboard.press("Space");
  await owner.must(
    "PUT",
    `/v1/messages/${await ben.sent("Deploy v1?").getAttribute("data-id")}/reactions/${encodeURIComponent("👀")}`,
  );
  await ben.at("reaction").waitFor();
  await hasFocus(approve);
  held.resolve();

  for (const person of [ann, ben]) {
    await person.sent("Approved by ben").getByTestId("card").getByText("Rolling out").waitFor();
    assert.deepEqual(await person.at("bot-button").allInnerTexts(), ["Roll back"]);
  }
  await hasFocus(ben.sent("Approved by ben"));
}

async function rejectsInThread(ben, owner) {
  const root = await owner.send("#ops", "next release");
  await owner.send("#ops", "@deployer v2", { reply_to: root.id, thread_only: true });
  await ben.sent("next release").getByTestId("replies").click();
  const thread = ben.at("thread");
  await button(thread, "<i>Details</i>").waitFor();

  // The reply arrives while another conversation is open.
  const held = deferred();
  await ben.page.route("**/buttons/*", (route) => held.promise.then(() => route.continue()), { times: 1 });
  await button(thread, "<i>Details</i>").click();
  await ben.open("#random");
  held.resolve();
  await ben.at("toast").getByText("deployer sent you a private reply in a thread in #ops.").waitFor();
  await ben.open("#ops");
  assert.equal(await ben.at("command-reply").count(), 0);
  await ben.sent("next release").getByTestId("replies").click();
  await thread.getByTestId("command-reply").getByText("Secret").waitFor();

  const reject = button(thread, "Reject");
  await reject.click();
  await ben.at("confirm-dialog").getByText("The release will be <b>discarded</b>.").waitFor();
  await inspect(ben, "slack-confirm");
  await ben.page.keyboard.press("Escape");
  await hasFocus(reject);
  await inspect(ben, "slack-thread");
  await reject.press("Enter");
  await ben.confirm();
  await thread.getByText("Rejected by ben").waitFor();
  assert.equal(await thread.getByTestId("bot-button").count(), 0);
  await ben.at("close-thread").click();
  await thread.waitFor({ state: "hidden" });
}

async function runsCommands(ben) {
  await ben.say("/deploy staging");
  await ben.at("command-reply").filter({ hasText: "Only visible to you" }).getByText("Queued staging").waitFor();
  await ben.say("/deploy later");
  await ben.at("ephemeral").getByText("Done at last").waitFor();
  await eventually("the command has ended", async () => (await ben.at("composer").inputValue()) === "");
  assert.equal(await ben.at("command-reply").count(), 1, "the command is not reported as having no reply");
}

/** A failed click is not repeated, and a click on a button that has been replaced does nothing. */
async function survivesBadNetwork(stage, ben, owner) {
  await owner.send("#ops", "@deployer v3");
  const approve = button(ben.sent("Deploy v3?"), "Approve");
  stage.mayBeRefused(404, 503);
  await ben.page.route(
    "**/buttons/*",
    (route) => route.fulfill({ status: 503, json: { error: { code: "no_leader", message: "there is no leader" } } }),
    { times: 1 },
  );
  await approve.click();
  await ben.at("toast").getByText("may or may not have reached the bot").waitFor();

  const [{ id: outdated }] = (await owner.history("#ops")).find(({ text }) => text.includes("Approved")).buttons;
  await ben.page.route(
    "**/buttons/*",
    (route) =>
      route.continue({
        url: route
          .request()
          .url()
          .replace(/[^/]+$/, outdated),
      }),
    { times: 1 },
  );
  await approve.click();
  await toast(ben, "no_such_button").getByText("This button no longer exists").waitFor();
}

async function isRefused(person, code) {
  const approve = button(person.sent("Deploy v3?"), "Approve");
  await approve.and(person.page.locator('[aria-disabled="true"]:not([aria-busy])')).waitFor();
  await approve.press("Enter");
  await toast(person, code).waitFor();
}

async function refusesOutsiders(stage, ann, owner) {
  const gina = await stage.person(1, { phone: true, locale: "de-DE", hash: "#/c/ops" });
  await gina.signIn("gina", stage.director.password);
  await navigate(gina, "#/c/ops");
  await isRefused(gina, "not_for_guests");
  await inspect(gina, "slack-guest");
  const { id, buttons } = (await owner.history("#ops")).at(-1);
  const guest = await stage.account("gina").login();
  assert.equal(
    (await guest.call("POST", `/v1/messages/${id}/buttons/${buttons[0].id}`)).json.error.code,
    "not_for_guests",
  );

  await owner.must("POST", "/v1/channels/ops/leave");
  await ann.at("join").waitFor();
  await isRefused(ann, "not_a_member");
}

async function reportsSilence(stage, ben) {
  stage.mayBeRefused(409);
  const approve = button(ben.sent("Deploy v3?"), "Approve");
  await approve.click();
  await toast(ben, "bot_silent").getByText("The bot did not answer").waitFor();
  await hasFocus(approve);
  await inspect(ben, "slack-silent");
  await ben.say("/deploy staging");
  await ben.at("command-error").getByText("/deploy may or may not have run. The bot did not answer.").waitFor();
}

function deferred() {
  let resolve;
  const promise = new Promise((done) => (resolve = done));
  return { promise, resolve };
}

async function keepsButtonsWithTheirText(ben) {
  await ben.say("/deploy list");
  const list = ben.sent("Request for");
  const shows = (text) =>
    eventually(
      text,
      async () => (await list.getByTestId("message-text").textContent()).replace(/Request for|[\s*]/g, "") === text,
    );
  await shows("webTakeapiTakedbTake");
  await ben.page.getByText("ran without a reply").waitFor({ state: "detached" });
  await ben.say("/deploy stop");
  await button(ben.page, "Stop").waitFor();
  await inspect(ben, "bot-blocks");
  await button(ben.page, "Stop").click();
  await ben.page.getByText("Stopped v42").waitFor();
  assert.equal(await ben.page.getByText("Sure?").count(), 0);
  await button(list, "Take").nth(1).click();
  await shows("webTakedbTake");
}

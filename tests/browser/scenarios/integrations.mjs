// An owner sets up an incoming webhook and a bot. A member on a phone reads an alert and creates an API token.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text as readText } from "node:stream/consumers";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const ALERT = {
  attachments: [
    {
      color: "#d00000",
      pretext: "An alert is *firing*",
      title: "Disk full",
      title_link: "https://alerts.example.org/1",
      text: "Only `2%` left",
      fields: [
        { title: "Host", value: "db1", short: true },
        { title: "Severity", value: "page", short: true },
        { title: "Runbook", value: "Delete old logs" },
      ],
      footer: "Prometheus",
    },
  ],
};

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const receiver = await startReceiver();
  try {
    const owner = await stage.account("ann").register(ownerToken);
    await owner.must("POST", "/v1/channels", { name: "ops" });
    const member = await stage.account("ben").register();
    await member.must("POST", "/v1/channels/ops/join");
    const [ann, ben] = await Promise.all([stage.person(1), stage.person(1, { phone: true, dark: true })]);
    await Promise.all([ann.signIn("ann", password), ben.signIn("ben", password)]);
    stage.mayBeRefused(409);
    await Promise.all([personalToken(stage, ben), setUpBot(ann, receiver)]);
    await incomingWebhook(ann, ben);
    await owner.must("POST", "/v1/channels/ops/invites", { user: "deployer" });
    await slashCommands(ann, owner, receiver);
    await botTags(ann);
    await manageBot(ann, owner, receiver);
  } finally {
    receiver.server.closeAllConnections();
    receiver.server.close();
  }
}

/** Receives the bot's events and slash commands. */
async function startReceiver() {
  const commands = [];
  const server = createServer(async (request, response) => {
    const body = await readText(request);
    if (request.url === "/events") return response.writeHead(503).end();
    const text = new URLSearchParams(body).get("text");
    commands.push(text);
    const reply = { text: `Deploying *${text}*`, response_type: text === "production" ? "in_channel" : "ephemeral" };
    response
      .writeHead(text === "broken" ? 500 : 200, { "content-type": "application/json" })
      .end(JSON.stringify(reply));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, commands, url: `http://127.0.0.1:${server.address().port}` };
}

function go(person, hash) {
  return person.page.evaluate((target) => (location.hash = target), hash);
}

/** Opens a form with `opener`, fills it in and submits it. */
async function submit(person, opener, inputs, selects = {}) {
  await opener.click();
  const form = person.at("form-dialog");
  for (const [name, value] of Object.entries(selects)) await form.locator(`[name="${name}"]`).selectOption(value);
  for (const [name, value] of Object.entries(inputs)) await form.locator(`[name="${name}"]`).fill(value);
  await person.at("form-submit").click();
}

async function takeSecret(person) {
  const secret = await person.at("secret").first().inputValue();
  await person.at("secret-done").click();
  await person.at("secret").first().waitFor({ state: "detached" });
  return secret;
}

function botPanel(person, name) {
  return person.at("bot").and(person.page.locator(`[data-user="${name}"]`));
}

async function personalToken(stage, ben) {
  await ben.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await go(ben, "#/account/advanced");
  await submit(ben, ben.at("token-create"), { label: "Backup script" }, { scope: "read", expiry: "30 days" });
  await ben.at("copy-secret").click();
  await ben.at("secret-dialog").getByText("Copied.").waitFor();
  const script = stage.account("ben");
  script.token = await ben.page.evaluate(() => navigator.clipboard.readText());
  assert.equal(await takeSecret(ben), script.token);
  await ben
    .at("token")
    .filter({ hasText: /Backup script.*Read only.*Expires.*Never used/ })
    .waitFor();
  assert.equal((await script.must("GET", "/v1/me")).name, "ben");
  assert.equal((await script.call("POST", "/v1/messages", { to: "#ops", text: "hi" })).json.error.code, "token_scope");
  await ben.at("token-revoke").click();
  await ben.confirm();
  await ben.at("token").waitFor({ state: "detached" });
  assert.equal((await script.call("GET", "/v1/me")).status, 401);
  await go(ben, "#/c/ops");
}

async function setUpBot(ann, receiver) {
  await go(ann, "#/team");
  await ann.at("team-integrations").click();
  await submit(ann, ann.at("bot-create"), { name: "ben" });
  await ann.at("form-error").getByText("That name is taken").waitFor();
  await ann.at("form-dialog").locator('[name="name"]').fill("deployer");
  await ann.at("form-submit").click();
  const bot = botPanel(ann, "deployer");
  await submit(ann, bot.getByTestId("token-create"), { label: "CI" });
  await takeSecret(ann);
  await submit(ann, bot.getByTestId("webhook-set"), { url: `${receiver.url}/events`, word: "ship" }, { on: "word" });
  assert.match(await takeSecret(ann), /^whsec_/);
  await submit(ann, bot.getByTestId("command-add"), {
    name: "/deploy",
    url: `${receiver.url}/command`,
    description: "Deploy a service",
  });
  assert.match(await takeSecret(ann), /^whsec_/);
  await bot.getByTestId("command").getByText("/deploy").waitFor();
}

async function incomingWebhook(ann, ben) {
  await submit(ann, ann.at("hook-create"), { label: "Alerts", channel: "#ops" });
  const url = await takeSecret(ann);
  const post = () => fetch(url, { method: "POST", body: JSON.stringify(ALERT) });
  assert.equal(await (await post()).text(), "ok");

  const card = ben.at("card");
  await ben.at("card-pretext").locator("strong").getByText("firing").waitFor();
  assert.equal(
    await card.getByRole("link", { name: "Disk full" }).getAttribute("href"),
    "https://alerts.example.org/1",
  );
  assert.equal(await card.evaluate((element) => getComputedStyle(element).borderLeftColor), "rgb(208, 0, 0)");
  assert.equal(await ben.at("message").getByText("Prometheus").count(), 1, "the text is not shown beside the cards");
  const [host, severity, runbook] = await Promise.all(
    [0, 1, 2].map((index) => ben.at("card-field").nth(index).boundingBox()),
  );
  assert.ok(host.y === severity.y && runbook.y > host.y && runbook.width > 2 * host.width, "short fields share a row");
  await ben.at("message").getByTestId("bot-tag").waitFor();

  await ann.at("hook").getByText("#ops").waitFor();
  assert.deepEqual((await Promise.all([violations(ann, "integrations"), violations(ben, "a card")])).flat(), []);
  await ann.at("hook-revoke").click();
  await ann.confirm();
  await ann.at("hook").waitFor({ state: "detached" });
  assert.equal((await post()).ok, false);
}

async function slashCommands(ann, owner, receiver) {
  await ann.open("#ops");
  const composer = ann.at("composer");
  await composer.pressSequentially("/de");
  await ann.at("hint").getByText("Deploy a service").waitFor();
  await composer.press("Tab");
  await composer.pressSequentially("staging");
  await composer.press("Enter");
  await ann
    .at("command-reply")
    .filter({ hasText: "Only visible to you" })
    .locator("strong")
    .getByText("staging")
    .waitFor();
  assert.equal(await composer.inputValue(), "");

  await ann.say("/deploy broken");
  await ann.at("command-error").getByText("/deploy failed.").waitFor();
  assert.equal(await composer.inputValue(), "/deploy broken");
  await ann.say("/deploy production");
  await ann.seesSent("Deploying");
  assert.equal(await ann.at("ran-command").innerText(), "ann used /deploy");
  const texts = ["/etc/hosts is wrong", "/deployment is slow", "ship it"];
  for (const text of texts) {
    await ann.say(text);
    if (text.startsWith("/deployment")) await ann.at("send-as-text").click();
    await ann.seesSent(text);
  }
  assert.deepEqual(receiver.commands, ["staging", "broken", "production"]);
  assert.deepEqual(
    (await owner.history("#ops")).slice(1).map(({ text }) => text),
    ["Deploying **production**", ...texts],
  );
}

async function botTags(ann) {
  await ann.at("composer").fill("@depl");
  await ann.at("hint").getByTestId("bot-tag").waitFor();
  await ann.at("composer").fill("");
  await ann.at("members").click();
  await ann.at("member").filter({ hasText: "deployer" }).getByTestId("bot-tag").waitFor();
  await ann.page.keyboard.press("Escape");
  await ann.at("message-author").getByText("deployer").click();
  await ann.at("profile-card").getByTestId("bot-tag").waitFor();
  await ann.at("profile-manager").getByText("Managed by ann").waitFor();
  await ann.at("profile-action").click();
  await ann.isAt("@deployer");
  await ann.at("conversation-pane").getByRole("heading").getByTestId("bot-tag").waitFor();
  await go(ann, "#/team");
  await ann.at("team-people").click();
  const row = ann.at("person").filter({ hasText: "deployer" });
  await row.getByTestId("bot-tag").waitFor();
  for (const action of ["role", "reset-password"]) assert.equal(await row.getByTestId(action).isVisible(), false);
}

async function manageBot(ann, owner, receiver) {
  const bot = botPanel(ann, "deployer");
  await ann.at("team-integrations").click();
  await bot.getByTestId("webhook").getByText("HTTP 503").waitFor();
  for (const label of ["Pause", "Resume"]) await bot.getByRole("button", { name: label }).click();
  await bot.getByTestId("webhook-edit").click();
  await owner.must("PUT", "/v1/bots/deployer/webhook", { url: `${receiver.url}/events`, on: "word:land" });
  const word = ann.at("form-dialog").locator('[name="word"]');
  await eventually("the open form shows the new trigger", async () => (await word.inputValue()) === "land");
  await ann.page.keyboard.press("Escape");
  await bot.getByTestId("bot-suspend").click();
  await ann.confirm();
  await bot.getByRole("button", { name: "Unsuspend" }).click();
  await owner.must("PATCH", "/v1/admin/users/ben", { role: "admin" });
  await submit(ann, bot.getByTestId("bot-transfer"), {}, { manager: "ben" });
  await bot.getByText("Managed by ben").waitFor();
  assert.equal(await bot.locator(".integration-rows > li").count(), 0, "a transfer revokes the bot's secrets");
  await bot.getByTestId("bot-delete").click();
  await ann.confirm();
  await bot.waitFor({ state: "detached" });
  await ann.at("team-audit").click();
  await ann.at("audited").getByText("ann transferred the bot deployer to ben").waitFor();
}

// Closed DMs, drafts, polls, reactions in Activity, pinned links, notification settings, and making a channel private.

import assert from "node:assert/strict";

import { pair, times } from "../stage/crowd.mjs";
import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

const PEOPLE = 22;
const [ONE, TWO, THUMB] = ["1\ufe0f\u20e3", "2\ufe0f\u20e3", "\u{1f44d}"];
const react = (account, { id }, emoji) =>
  account.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent(emoji)}`);

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  const phone = await stage.person(1, { phone: true, timezoneId: "Europe/Oslo" });
  await phone.signIn("ann", stage.director.password);
  await phone.at("zone-offer").getByText("Europe/Oslo").waitFor();
  await inspect(phone, "zone-offer");
  await phone.at("zone-accept").tap();
  await phone.at("zone-offer").waitFor({ state: "hidden" });
  assert.equal((await api.must("GET", "/v1/me")).time_zone, "Europe/Oslo");

  await polls(ann, phone, api, ben);
  await reactions(ann, api, ben);
  await pinnedLinks(ann, phone, ben);
  await drafts(ann);
  await notifications(ann, phone, api, ben);
  await api.must("PATCH", "/v1/channels/general", { newcomers: true });
  await times(PEOPLE, async (number) => (await stage.account(`person${number}`).register()).send("@ann", "hello"));
  await broadcast(ann, api);
  await closing(ann, phone, api, ben);
  await phone.page.context().close();
  await conversion(stage, ann, api, ben);
}

async function polls(ann, phone, api, ben) {
  await ann.say("/poll Lunch?");
  await ann.at("command-error").getByText("2 to 10 options").waitFor();
  await ann.say("/poll Lunch on **Friday**? | Pizza | Salad <b>");
  await ann.at("poll-option").nth(1).getByText("Salad <b>").waitFor();
  const [poll] = await api.history("#general");
  assert.equal(poll.text, `\u{1f4ca} Lunch on **Friday**?\n${ONE} Pizza\n${TWO} Salad <b>`);
  for (const emoji of [ONE, THUMB]) await react(ben, poll, emoji);
  const shows = (...expected) =>
    eventually(`the votes are ${expected}`, async () => {
      const options = await ann
        .at("poll-option")
        .evaluateAll((all) =>
          all.map((it) => `${it.querySelector("button").dataset.count} ${it.style.getPropertyValue("--share")}`),
        );
      return options.join() === expected.join();
    });
  await shows("1 100%", "0 0%");
  await ann.at("poll-option").nth(1).getByRole("button").press("Enter");
  await shows("1 50%", "1 50%");
  await eventually(
    "the vote is a reaction",
    async () => (await api.history("#general"))[0].reactions[TWO]?.[0] === "ann",
  );
  await ann.page.locator(".poll-option:last-child button:focus").waitFor();
  await ann.page.locator(`.reactions [data-emoji="${THUMB}"]:only-child`).waitFor();
  await inspect(ann, "poll");
  await phone.open("#general");
  await phone.at("poll-option").nth(1).getByRole("button").tap();
  await shows("1 100%", "0 0%");
  await inspect(phone, "poll-phone");
}

async function reactions(ann, api, ben) {
  const root = await api.send("#general", "shall we ship?");
  await ann.at("open-activity").click();
  await ann.at("filter-reactions").click();
  await ann.at("feed-item").getByText("Lunch").waitFor();
  await react(ben, root, THUMB);
  await ann.at("feed-item").filter({ hasText: "shall we ship?" }).getByTestId("reactors").getByText("ben").waitFor();
  await inspect(ann, "activity-reactions");

  const reply = await ben.send("#general", "tomorrow", { reply_to: root.id, thread_only: true });
  await ann.at("open-threads").click();
  await react(ben, reply, THUMB);
  await ann.message("tomorrow").locator('.reaction[data-count="1"]').click();
  await eventually(
    "she has reacted in Threads",
    async () => (await api.must("GET", `/v1/messages/${reply.id}`)).reactions[THUMB].length === 2,
  );
  await inspect(ann, "threads-reactions");
}

async function pinnedLinks(ann, phone, ben) {
  await ann.open("#general");
  const pinned = await ben.send("#general", "the [runbook](https://wiki.test/runbook) and https://status.test/");
  await times(40, (number) => ben.send("#general", `line ${number}`));
  await ben.send("#general", "the last line");
  await ann.sees("the last line");
  await ann.at("messages").evaluate((it) => (it.scrollTop -= 200));
  await ann
    .at("sticky-date")
    .getByText(/Today|Yesterday/)
    .waitFor();
  const position = async () => (await ann.message("the last line").boundingBox()).y;
  const before = await position();
  await ben.must("PUT", `/v1/messages/${pinned.id}/pin`);
  for (const person of [ann, phone]) await person.at("pinned-links").getByText("status.test").waitFor();
  assert.deepEqual(
    await ann
      .at("pinned-links")
      .getByRole("link")
      .evaluateAll((all) => all.map((it) => [it.textContent, it.href])),
    [
      ["runbookwiki.test", "https://wiki.test/runbook"],
      ["status.test", "https://status.test/"],
    ],
  );
  await eventually("the messages stay in place", async () => Math.abs((await position()) - before) <= 1);
  await inspect(phone, "pinned-links-phone");

  await ann.at("open-pins").click();
  await ann.at("found").click();
  await ann.page.locator(".message.target", { hasText: "runbook" }).waitFor();
  await inspect(ann, "pins-panel");
  await phone.at("rest").tap();
  await phone.at("rest-pins").tap();
  await phone.at("found").waitFor();
  await inspect(phone, "pins-phone");
  await phone.at("found").tap();
  await phone.page.locator(".message.target").waitFor();
  await ben.must("DELETE", `/v1/messages/${pinned.id}`);
  await ann.at("pins").getByText("No pinned messages").waitFor();
  await ann.at("pinned-links").waitFor({ state: "hidden" });
  await ann.at("list-close").click();
  await phone.page.goBack();
  await phone.at("list-close").tap();
  await navigate(phone, "#/");

  await ann.at("messages").evaluate((it) => (it.scrollTop = it.scrollHeight));
  await ann.at("sticky-date").click();
  await ann.at("jump-day").press("Escape");
}

async function drafts(ann) {
  await ann.at("composer").fill("half a thought");
  await navigate(ann, "#/c/general/2/thread");
  await ann.at("thread").getByTestId("composer").fill("half a <reply>");
  await ann.at("drafts-badge").getByText("2").click();
  await ann.at("draft-item").filter({ hasText: "Thread in #general" }).getByText("half a <reply>").waitFor();
  await inspect(ann, "drafts");
  await ann.at("draft-delete").first().click();
  await ann.confirm();
  await ann.at("drafts-badge").getByText("1").waitFor();
  await ann.at("draft-item").click();
  await boxHolds(ann, "half a thought");
  await ann.at("composer").fill("");
}

async function notifications(ann, phone, api, ben) {
  await ann.page.evaluate(() => {
    const { start } = OscillatorNode.prototype;
    globalThis.notes = 0;
    OscillatorNode.prototype.start = function (time) {
      globalThis.notes += 1;
      start.call(this, time);
    };
  });
  await ann.openSettings("notifications");
  await ann.at("default-level").selectOption("all");
  await eventually(
    "the default is stored",
    async () => (await api.must("GET", "/v1/me/preferences")).items.notify === "all",
  );
  await ben.send("#general", "without a mention");
  await ann.at("told").getByText("without a mention").waitFor({ state: "attached" });
  const notes = () => ann.page.evaluate(() => globalThis.notes);
  assert.equal(await notes(), 0, "the sound is off by default");
  await ann.at("sound").check();
  const sample = await notes();
  await inspect(ann, "notification-settings");
  // A tone that follows another too soon is left out.
  await eventually(
    "a message plays the tone",
    async () =>
      (await ben.send("@ann", "ping")) && (await new Promise((done) => setTimeout(done, 500)).then(notes)) > sample,
  );
  await ann.at("sound").uncheck();

  const levels = async () => Object.values((await api.must("GET", "/v1/me/preferences")).items);
  await ann.open("#general");
  await ann.at("notify").click();
  await ann.at("notify-none").click();
  await eventually("the channel is muted", async () => (await levels()).includes("none"));
  await phone.open("#general");
  await phone.at("rest").tap();
  await phone.at("notify-reset").waitFor();
  await inspect(phone, "channel-menu");
  await phone.at("notify-reset").tap();
  await navigate(phone, "#/");
  await eventually("only the default is left", async () => !(await levels()).includes("none"));
}

async function broadcast(ann, api) {
  await ann.open("#general");
  await ann
    .at("conversation-pane")
    .getByText(`${PEOPLE + 2} members`)
    .waitFor();
  await ann.say("@channel lunch is here");
  await ann
    .at("confirm-dialog")
    .getByText(`Notify ${PEOPLE + 1} people?`)
    .waitFor();
  await inspect(ann, "broadcast");
  await ann.at("cancel").click();
  await boxHolds(ann, "@channel lunch is here");
  await ann.at("composer").press("Enter");
  await ann.confirm();
  await ann.seesSent("lunch is here");
  await boxHolds(ann, "");
  assert.equal((await api.history("#general")).filter(({ text }) => text?.includes("lunch is here")).length, 1);
}

async function closing(ann, phone, api, ben) {
  const rows = ann.page.locator('[data-testid="conversation"][data-conversation^="@"]');
  await ann.page.setViewportSize({ width: 1280, height: 520 });
  await ann.page.locator(".sidebar-body").evaluate((it) => (it.scrollTop = it.scrollHeight));
  await ann.at("unread-up").waitFor();
  await inspect(ann, "sidebar-scrolled");
  assert.ok((await ann.at("open-unreads").boundingBox()).y > 0, "the views stay in sight");
  await ann.page.setViewportSize({ width: 1280, height: 800 });
  await api.must("POST", "/v1/read-all");
  await eventually("the latest 20 are listed", async () => (await rows.count()) === 20);

  await ben.send("@ann", "one more thing");
  await ann.open("@ben");
  await ann.unread("@ben", 0);
  await phone.row("@ben").waitFor();
  await ann.row("@ben").hover();
  await inspect(ann, "close-dm");
  await ann.row("@ben").hover();
  await ann.page.locator('[data-conversation="@ben"] + [data-testid="close-conversation"]').click();
  for (const person of [ann, phone]) await person.row("@ben").waitFor({ state: "detached" });
  await phone.page.reload();
  await phone.row("#general").waitFor();
  assert.equal(await phone.row("@ben").count(), 0);
  await ben.send("@ann", "back again");
  await phone.open("@ben");
  await ann.unread("@ben", 0);
  await phone.at("rest").tap();
  await inspect(phone, "dm-menu");
  await phone.at("rest-close").tap();
  await ann.row("@ben").waitFor({ state: "detached" });
}

async function conversion(stage, ann, api, bensApi) {
  await api.must("POST", "/v1/channels", { name: "plans" });
  const { id } = await api.send("#plans", "the secret plan");
  for (const [method, path] of [
    ["POST", "channels/plans/join"],
    ["PUT", `messages/${id}/saved`],
    ["POST", "channels/plans/leave"],
  ])
    await bensApi.must(method, `/v1/${path}`);
  const ben = await stage.person(1, { hash: "#/c/plans" });
  await ben.signIn("ben", stage.director.password);
  await ben.sees("the secret plan");
  await ben.at("open-saved").click();
  await ben.at("found").waitFor();
  await inspect(ben, "saved-panel");

  await ann.open("#plans");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await inspect(ann, "channel-settings");
  await ann.at("channel-convert").click();
  await inspect(ann, "make-private");
  // His page may be polling the channel at that moment.
  stage.mayBeRefused(404);
  await ann.confirm();
  await ann.at("notice").getByText("ann made the channel private.").waitFor();
  await ben.page.getByText("#plans is no longer available.").waitFor();
  await eventually(
    "nothing of it is left",
    async () => !(await ben.page.locator("body").textContent()).includes("secret plan"),
  );
}

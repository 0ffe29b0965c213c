// A team with more channels than the sidebar shows: the sidebar, the switcher, Unreads, lists, and undoing.

import assert from "node:assert/strict";

import { pair, speak, times } from "../stage/crowd.mjs";
import { inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  // A link leads to a message that Ann cannot read, and a channel is deleted while it is open.
  stage.mayBeRefused(404);
  await mentionsAndMembers(stage, ann, api);
  await unreads(stage, ann, api, ben);
  await undoing(ann, api, ben);
  await problems(ann, api, ben);
  await manyChannels(stage, ann, api, ben);
}

async function mentionsAndMembers(stage, ann, api) {
  await times(9, (number) => stage.account(`carla${number}`).register());
  await (await stage.account("carol").register()).must("POST", "/v1/channels/general/join");
  await ann.at("composer").pressSequentially("@car");
  await ann.at("hint").first().getByText("@carol", { exact: true }).waitFor();
  await ann.at("hint").nth(1).getByText("not in this channel").waitFor();
  await ann.at("composer").fill("");

  await times(4, (number) => api.must("POST", "/v1/channels/general/invites", { user: `carla${number}` }));
  await ann.at("members").click();
  await ann.at("members-filter").fill("caro");
  await eventually("one member matches", async () => (await ann.at("member").count()) === 1);
  await inspect(ann, "members");
  await ann.page.keyboard.press("Escape");
  await ann.page.keyboard.press("Escape");

  await api.must("PATCH", "/v1/admin/settings", { registration: "invite", undo_within: 86_400 });
  await api.must("PATCH", "/v1/admin/users/carol", { role: "guest" });
  await ann.row("#general").getByTestId("row-guests").waitFor();
  await ann.at("open-team").click();
  await ann.at("person").nth(11).waitFor();
  assert.equal(await ann.page.locator('[data-testid="remove-totp"]:visible').count(), 0);
  await inspect(ann, "team");
  await ann.at("people-role").selectOption("guest");
  await eventually("only the guest is listed", async () => (await ann.at("person").count()) === 1);
}

/** An admin sees why an invite or a bot does not work, and whom a setting would lock out. */
async function problems(ann, api, ben) {
  await api.must("PATCH", "/v1/admin/users/ben", { role: "admin" });
  await ben.must("POST", "/v1/bots", { name: "deployer" });
  await api.must("PATCH", "/v1/admin/users/ben", { role: "member" });
  await api.must("POST", "/v1/admin/invites", {});
  await api.must("PATCH", "/v1/admin/settings", { registration: "closed" });
  await ann.at("open-team").click();
  await ann.at("open-invite").click();
  await ann.at("problem").getByText("sign-ups are closed").waitFor();
  await inspect(ann, "problem-invite");
  await ann.page.keyboard.press("Escape");
  await api.must("PATCH", "/v1/admin/settings", { registration: "invite" });
  await ann.at("team-integrations").click();
  await ann.at("problem").getByText("must transfer this bot").waitFor();
  await inspect(ann, "problem-bot");
  await ann.at("team-rules").click();
  await ann.at("policy-require_second_factor").click();
  await ann.page.getByText("This affects @ann, @ben").waitFor();
  await inspect(ann, "problem-lockout");
  await ann.page.keyboard.press("Escape");
  await ann.open("#plans");
}

async function unreads(stage, ann, api, ben) {
  const original = await ben.send("@ben", "note");
  const question = await ben.send("#general", "a question");
  await ben.send("#general", "an answer", { reply_to: question.id, thread_only: true });
  await ben.send("#general", `see this\n${ann.url}/#/m/${question.id}`);
  await ben.send("#general", `${ann.url}/#/m/${original.id}`);
  await ann.page.keyboard.press("Control+Shift+1");
  const group = ann.at("unread-group");
  await group.getByTestId("message-preview").waitFor();
  assert.equal(await group.locator(".text a:visible").count(), 1, "only a link without a preview is shown");
  const row = group.locator(`[data-id="${question.id}"]`);
  await row.getByTestId("replies").waitFor();
  await ben.must("PUT", `/v1/messages/${question.id}/reactions/%F0%9F%8E%89`);
  await row.getByTestId("reaction").click();
  await row.locator('[data-testid="reaction"][data-count="2"]').waitFor();
  await row.getByTestId("reply").click();
  await group.getByTestId("has-guests").waitFor();
  await ann.page.keyboard.type("just like rain");
  await inspect(ann, "unreads-reply");
  await group.getByTestId("composer").press("Enter");
  await row.getByText("2 replies").waitFor();
  assert.equal((await api.history("#general")).at(-1).text, "just like rain");

  await speak(api, "de");
  const phone = await stage.person(1, { phone: true, locale: "de-DE" });
  await phone.signIn("ann", stage.director.password);
  await navigate(phone, "#/unreads");
  await phone.at("unread-group").getByTestId("replies").waitFor();
  assert.deepEqual(
    await phone
      .at("unreads-view")
      .locator("h1, .feed-place a")
      .evaluateAll((all) => all.map((it) => it.scrollWidth > it.clientWidth)),
    [false, false],
  );
  await inspect(phone, "unreads-german");
  await phone.page.context().close();
  await speak(api, "en");
  await ann.page.locator("html[lang=en]").waitFor();

  await ann.page.keyboard.press("Control+Shift+2");
  await ann.at("threads-view").getByTestId("feed-reply").click();
  await ann.at("threads-view").getByTestId("has-guests").waitFor();
}

async function undoing(ann, api, ben) {
  const { id } = await ben.must("POST", "/v1/channels", { name: "plans" });
  await api.must("POST", "/v1/channels/plans/join");
  await api.must("PUT", "/v1/me/preferences/section:s", { value: "1 Work" });
  await api.must("PUT", `/v1/me/preferences/in-section:${id}`, { value: "s" });
  await ben.send("#plans", "the plan");
  await ann.open("#plans");
  await ann.act("the plan", "forward");
  await ann.page.locator('[data-testid="finder-item"][data-target="#general"]').click();
  await ann.at("form-dialog").getByText("Guests cannot read the original").waitFor();
  await inspect(ann, "forward-guests");
  await ann.page.keyboard.press("Escape");

  await ben.must("PATCH", "/v1/channels/plans", { retention: 360 });
  await ann.at("pending-retention").getByText("6 minutes").waitFor();
  await ann.at("activity-badge").getByText("1").waitFor();
  await inspect(ann, "pending-retention");
  await ann.at("undo-retention").click();
  await ann.at("activity-badge").waitFor({ state: "hidden" });

  await api.must("DELETE", "/v1/channels/plans");
  await ann.at("toast-undo").waitFor();
  await inspect(ann, "toast-undo");
  await ann.at("toast-undo").click();
  await ann.at("own-section").locator('[data-conversation="#plans"]').waitFor();
}

async function manyChannels(stage, ann, api, ben) {
  await ben.send("#general", "@ann look");
  await times(205, async (number) => {
    await api.must("POST", "/v1/channels", { name: `eng-${number}` });
    await api.send(`#eng-${number}`, "newer");
  });
  await api.must("POST", "/v1/channels", { name: "sales-billing" });
  await ann.row("#sales-billing").waitFor();
  await ann.at("unread-down").waitFor();
  await inspect(ann, "sidebar-pointer");
  await ann.at("unread-down").click();
  await ann.page.keyboard.press("ArrowDown");
  assert.equal(await ann.page.evaluate(() => document.activeElement.dataset.conversation), "#sales-billing");

  await ann.at("section-toggle").getByText("Channels").click();
  await ann.row("#sales-billing").waitFor({ state: "detached" });
  await ann.row("#general").click({ button: "right" });
  await ann.at("row-leave").waitFor();
  await ann.at("row-mute").click();
  await ann.page.locator('.quiet[data-conversation="#general"]').waitFor();

  await ann.at("open-team").click();
  await ann.at("open-invite").click();
  await ann.at("invite-filter").fill("bill");
  await ann.at("invite-dialog").getByLabel("#sales-billing").check();
  assert.equal(await ann.at("invite-dialog").getByRole("checkbox").count(), 1);
  await inspect(ann, "invite-search");
  await ann.page.keyboard.press("Escape");

  stage.nodesMayDie();
  await ann.page.context().setOffline(true);
  await ann.at("open-finder").click();
  for (const [typed, found] of [
    ["billing", "sales-billing"],
    ["unreads", "Unreads"],
    ["sales bill", "sales-billing"],
  ]) {
    await ann.at("finder-input").fill(typed);
    await ann.at("finder").getByRole("option").first().getByText(found).waitFor();
  }
}

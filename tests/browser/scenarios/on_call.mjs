// Three people use a user group, an announcement channel, notification controls and scheduling, while the leader dies.

import assert from "node:assert/strict";

import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  stage.mayBeRefused(404, 409, 422);
  const { ann, ben, cleo: cleoApi } = await stage.trio("ops");
  const cleo = await stage.person(3, { phone: true });
  await cleo.signIn("cleo", stage.director.password);
  await cleo.open("#ops");
  await stage.account("dan").register();
  const apis = [await stage.account("ann").login(), await stage.account("ben").login(), cleoApi];
  await createsAGroup(ann);
  await schedules(ann, ben, cleo);
  await restrictsPosting(ann, ben, apis);
  stage.nodesMayDie();
  await stage.director.kill(await cleoApi.leader());
  await seeWhatWasDue(ann, ben, cleo);
  await controlNotifications(ann, ben, cleo);
  assert.equal((await cleoApi.history("#ops")).filter(({ text }) => text.includes("standup")).length, 1);
}

async function submit(person, values, error) {
  for (const [name, value] of Object.entries(values))
    await person.at("form-dialog").locator(`[name="${name}"]`).fill(value);
  await person.at("form-submit").click();
  await (error
    ? person.at("form-error").getByText(error).waitFor()
    : person.at("form-dialog").waitFor({ state: "detached" }));
}

async function createsAGroup(ann) {
  await ann.at("open-team").click();
  await ann.at("team-groups").click();
  await ann.at("group-create").click();
  await submit(ann, { name: "ben", users: "ben, cloe" }, "no user named cloe");
  await submit(ann, { users: "ben, @cleo dan" }, "is taken");
  await inspect(ann, "group-form");
  await submit(ann, { name: "oncall", bot: "nobody" }, "Bot not found");
  await submit(ann, { bot: "" });
  await ann.at("group-row").getByText("3 members").waitFor();
  await inspect(ann, "groups");
  await ann.open("#ops");
  await ann.at("composer").pressSequentially("disk full @onc");
  await ann.at("hint").getByText("@oncall").click();
  await ann.page.keyboard.press("Enter");
  await ann.at("not-notified").getByText("dan").waitFor();
  await ann.at("group-mention").waitFor();
}

async function schedules(ann, ben, cleo) {
  await ann.at("composer").fill("standup");
  await ann.at("send-later").click();
  await submit(ann, { date: "2020-01-01" }, "in the future");
  await inspect(ann, "send-later");
  await boxHolds(ann, "standup");
  await ann.page.locator('[name="preset"]').selectOption("monday");
  await submit(ann, {});
  await boxHolds(ann, "");
  await ann.say("/remind me in 2 hours to rotate the keys");
  await ann.at("open-scheduled").click();
  await ann.at("scheduled-item").filter({ hasText: "standup" }).getByTestId("scheduled-edit").click();
  await submit(ann, { text: "@oncall standup" });
  await inspect(ann, "scheduled");
  await ann.at("scheduled-item").filter({ hasText: "rotate the keys" }).getByTestId("scheduled-cancel").click();
  await ann.at("scheduled-item").nth(1).waitFor({ state: "detached" });

  await ben.act("disk full @oncall", "remind");
  await submit(ben, { text: "check the disk" });
  await cleo.at("composer").fill("my own news");
  await inspect(cleo, "phone-box");
  await cleo.at("send-later").tap();
  await submit(cleo, {});
}

async function restrictsPosting(ann, ben, apis) {
  await ann.open("#ops");
  await ann.at("members").click();
  await ann.page.getByRole("tab", { name: "Settings" }).click();
  await ann.at("channel-posting").check();
  await inspect(ann, "posting");
  // The dialog has whole minutes only, so the API brings the items forward, while everyone may still post.
  for (const api of apis) {
    for (const { id, text } of (await api.must("GET", "/v1/scheduled")).items)
      await api.must("PUT", `/v1/scheduled/${id}`, { text, at: new Date(Date.now() + 8_000) });
  }
  await ann.at("channel-save").click();
  await ben.page.getByText("Only moderators can post here.").waitFor();
  await ann.page.keyboard.press("Escape");
  await ann.at("open-scheduled").click();
}

async function seeWhatWasDue(ann, ben, cleo) {
  await ann.page.getByText("No scheduled messages").waitFor();
  await ben.act("@oncall standup", "reply");
  await ben.at("thread").getByTestId("composer").fill("coming");
  await ben.page.keyboard.press("Enter");
  await cleo.page.getByText("1 reply").waitFor();
  assert.equal(await ben.at("also-send").isVisible(), false);
  await inspect(cleo, "announcements");
  await navigate(cleo, "#/activity");
  await cleo.at("scheduled-item").filter({ hasText: "my own news" }).getByText("Not sent. Only moderators").waitFor();
  await inspect(cleo, "not-sent");
  await ben.at("open-activity").click();
  await ben.at("scheduled-item").filter({ hasText: "check the disk" }).getByTestId("message-preview").waitFor();
  await ben.at("feed-item").getByText("@oncall standup").waitFor();
  await inspect(ben, "reminder");
  await ben.at("scheduled-cancel").click();
  await ben.at("activity-badge").waitFor({ state: "hidden" });
}

async function controlNotifications(ann, ben, cleo) {
  await navigate(cleo, "#/account/notifications");
  await cleo.at("keywords-change").tap();
  await submit(cleo, { keywords: "a,".repeat(21) }, "at most 20");
  await submit(cleo, { keywords: "сбой, release notes" });
  await cleo.at("days-change").tap();
  await cleo.page.locator('[name="sat"]').selectOption("Quiet all day");
  await cleo.page.locator('[name="fri"]').selectOption("custom");
  await inspect(cleo, "quiet-days");
  await submit(cleo, { "fri-from": "16:00" });
  await cleo.at("days-state").getByText("Fri: 16:00-09:00, Sat: Quiet all day").waitFor();

  await ben.open("#ops");
  await ben.at("notify").click();
  await ben.at("notify-none").click();
  await navigate(ben, "#/d/cleo");
  await ann.open("#ops");
  await ann.say("@here Сбой");
  await cleo.at("told").getByText("@here Сбой").waitFor({ state: "attached" });
  await ann.say("the Release Notes");
  await cleo.at("told").getByText("Release Notes").waitFor({ state: "attached" });
  await eventually("ben has both", async () => (await ben.row("#ops").getAttribute("data-unread")) === "2");
  assert.equal(await ben.row("#ops").getAttribute("data-called"), null);

  await cleo.at("pause-change").tap();
  await cleo.at("pause-tomorrow").tap();
  await ben.at("conversation-pane").getByText("Notifications paused until").waitFor();
  await inspect(cleo, "controls");
  await inspect(ben, "paused");
}

// Forms keep what another device has saved, and show each result beside its control. Links are checked first.

import assert from "node:assert/strict";

import { pair, times } from "../stage/crowd.mjs";
import { inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const team = await pair(stage);
  stage.mayBeRefused(400, 403, 409, 422);
  await profile(team);
  await channel(team);
  await settings(team);
  await lists(team);
  await links(stage, team);
}

const holds = (ann, testid, value) =>
  eventually(`${testid} is "${value}"`, async () => (await ann.at(testid).inputValue()) === value);
const says = (ann, testid, text = /./) => ann.at(testid).getByText(text).waitFor();

async function profile({ ann, api }) {
  await navigate(ann, "#/account/profile");
  await ann.at("display-name").fill("Ann Archer");
  await api.must("PATCH", "/v1/me", { job_title: "Cook", status: "cooking" });
  await holds(ann, "job-title", "Cook");
  await holds(ann, "display-name", "Ann Archer");
  const request = ann.page.waitForRequest((it) => it.method() === "PATCH");
  await ann.at("profile-save").click();
  assert.deepEqual((await request).postDataJSON(), { display_name: "Ann Archer" });
  await says(ann, "profile-done");
  await ann.at("status-until").fill("2020-01-01");
  await ann.at("profile-save").click();
  await says(ann, "profile-error");
}

async function channel({ ann, api }) {
  await api.must("POST", "/v1/channels", { name: "taken" });
  await ann.open("#general");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("channel-rename").fill("taken");
  await api.must("PATCH", "/v1/channels/general", { topic: "from elsewhere" });
  await holds(ann, "channel-retopic", "from elsewhere");
  await ann.at("channel-save").click();
  await says(ann, "channel-error");
  await holds(ann, "channel-rename", "taken");
  await ann.at("channel-retention").selectOption("2592000");
  await ann.confirm();
  await ann.at("members-dialog").getByTestId("pending-change").waitFor();
  await inspect(ann, "form-channel");
  await ann.page.keyboard.press("Escape");
}

async function settings({ ann, api }) {
  await navigate(ann, "#/team");
  await ann.at("team-rules").click();
  await eventually("the settings are loaded", async () => (await ann.at("retention").inputValue()) === "forever");
  const name = "株式会社テスト開発本部 プラットフォーム基盤チーム";
  await ann.at("team-name").fill(name);
  await api.must("PATCH", "/v1/admin/settings", { call_url: "https://meet.example.org/{room}" });
  await holds(ann, "call-url", "https://meet.example.org/{room}");
  await ann.at("team-name-save").click();
  await says(ann, "team-name-done");
  assert.equal((await api.must("GET", "/v1/admin/settings")).name, name);

  await ann.at("call-url").fill("ftp://meet.example.org/{room}");
  await ann.at("call-url-save").click();
  await says(ann, "call-url-error");
  await ann.at("policy-require_second_factor").click();
  await ann.confirm();
  await says(ann, "policy-require_second_factor-error");
  assert.equal(await ann.at("policy-require_second_factor").isChecked(), false);
  await inspect(ann, "form-refused");

  await ann.at("retention").selectOption("7776000");
  await ann.confirm();
  await ann.page
    .locator(".setting", { has: ann.at("retention") })
    .getByTestId("pending-change")
    .waitFor();
  await holds(ann, "call-url", "ftp://meet.example.org/{room}");
  await inspect(ann, "form-pending");
}

async function lists({ ann, api }) {
  await times(55, (number) => api.must("POST", "/v1/channels", { name: `more-${100 + number}` }));
  await navigate(ann, "#/channels");
  const rows = ann.at("channel-row");
  await rows.nth(49).waitFor();
  await ann.at("channels-view").getByRole("button", { name: "More" }).click();
  await rows.nth(56).waitFor();
  await api.must("PATCH", "/v1/channels/taken", { topic: "a new topic" });
  await api.must("POST", "/v1/channels", { name: "zoo" });
  await rows.nth(57).waitFor();
  await rows.getByText("a new topic").waitFor();
}

async function links(stage, { ann, api, ben }) {
  await api.must("PATCH", "/v1/admin/users/ben", { role: "admin" });
  await ben.must("POST", "/v1/channels", { name: "club", private: true });
  const { token } = await ben.must("POST", "/v1/admin/invites", { uses: 1, channels: ["club"] });
  await navigate(ann, `#invite=${token}`);
  await ann.confirm();
  await ann.isAt("#club");

  const stranger = await stage.person(1);
  for (const [hash, advice] of [
    [`#invite=${token}`, "Ask whoever sent it"],
    [`#reset=${token}`, /new one|new link/],
  ]) {
    await navigate(stranger, hash);
    await says(stranger, "sign-notice", advice);
    await stranger.at("sign-in").waitFor();
  }
}

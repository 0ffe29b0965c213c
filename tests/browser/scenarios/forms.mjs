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
  await switches(team);
  await dialogs(team);
  await settings(team);
  await lists(stage, team);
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

async function openSettings(ann) {
  await ann.at("team-rules").click();
  for (const testid of ["retention", "file-retention"]) await holds(ann, testid, "forever");
}

/** Refuses the page's writes during `act`. */
async function refuse({ page }, act) {
  const error = { code: "forbidden", message: "not allowed" };
  const answer = (route) =>
    route.request().method() === "GET" ? route.fallback() : route.fulfill({ status: 403, json: { error } });
  await page.route(/\/v1\/(me|admin|usergroups|scheduled)/, answer);
  await act();
  await page.unrouteAll();
}

/** Each control that saves at once: its test id, the change of another device, its value then, and another one. */
async function switches({ ann, api }) {
  const own = (key, value) => ["PUT", `/v1/me/preferences/${key}`, { value }];
  const team = (change) => ["PATCH", "/v1/admin/settings", change];
  const files = (change) => ["PATCH", "/v1/admin/files", change];
  const pages = {
    "#/account/profile": [
      ["appear-offline", own("presence", "hidden"), true, false],
      ["language", own("language", "en"), "en", "fr"],
    ],
    "#/account/notifications": [["default-level", own("notify", "all"), "all", "none"]],
    "#/team": [
      ["policy-push", team({ push: false }), false, true],
      ["policy-device_snapshots", team({ device_snapshots: false }), false, true],
      ["link-previews", team({ link_previews: "public" }), "public", "all"],
      ["erase-within", team({ erase_within: 7_200 }), "7200", "3600"],
      ["undo-within", team({ undo_within: 14 * 86_400 }), String(14 * 86_400), "0"],
      ["file-bytes", files({ file_bytes: 7 << 20 }), String(7 << 20), String(10 << 20)],
      ["all-bytes", files({ all_bytes: 3 * 2 ** 30 }), String(3 * 2 ** 30), String(2 ** 30)],
    ],
  };
  for (const [hash, controls] of Object.entries(pages)) {
    await navigate(ann, hash);
    if (hash === "#/team") await openSettings(ann);
    for (const [, change] of controls) await api.must(...change);
    for (const [testid, , value, other] of controls) {
      const [control, isSwitch] = [ann.at(testid), typeof value === "boolean"];
      const isCurrent = async () => (await (isSwitch ? control.isChecked() : control.inputValue())) === value;
      await eventually(`${testid} shows the other device's value`, isCurrent);
      await refuse(ann, async () => {
        await (isSwitch ? control.click() : control.selectOption(other));
        await says(ann, `${testid}-error`);
      });
      await eventually(`${testid} has returned to it`, isCurrent);
      const [box, result] = [await control.boundingBox(), await ann.at(`${testid}-error`).boundingBox()];
      assert.ok(result.y > box.y && result.y < box.y + 120, `the refusal of ${testid} is beside it`);
    }
  }

  await navigate(ann, "#/account/notifications");
  await ann.at("quiet-from").focus();
  await api.must(...own("quiet", "22:00-07:00"));
  await holds(ann, "quiet-to", "07:00");
  await refuse(ann, () =>
    ann
      .at("quiet-to")
      .fill("08:00")
      .then(() => says(ann, "quiet-error")),
  );
  await ann.at("quiet-to").fill("09:00");
  await says(ann, "quiet-done");
  assert.equal((await api.must("GET", "/v1/me/preferences")).items.quiet, "22:00-09:00");
}

/** In each dialog, the user edits one value, another device changes a second, and both remain after a refusal. */
async function dialogs({ ann, api }) {
  const field = (name) => ann.at("form-dialog").locator(`[name="${name}"]`);
  const shows = (name, value) =>
    eventually(`${name} is "${value}"`, async () => (await field(name).inputValue()) === value);
  const save = async () => {
    await refuse(ann, () =>
      ann
        .at("form-submit")
        .click()
        .then(() => says(ann, "form-error")),
    );
    await ann.at("form-submit").click();
    await ann.at("form-dialog").waitFor({ state: "detached" });
  };
  const preferences = async () => (await api.must("GET", "/v1/me/preferences")).items;

  await ann.at("days-change").click();
  await field("sat").selectOption("off");
  await api.must("PUT", "/v1/me/preferences/quiet:sun", { value: "10:00-11:00" });
  await shows("sun-to", "11:00");
  await save();
  assert.partialDeepStrictEqual(await preferences(), { "quiet:sat": "off", "quiet:sun": "10:00-11:00" });

  await ann.at("keywords-change").click();
  await api.must("PUT", "/v1/me/keywords", { keywords: ["cake", "tea"] });
  await shows("keywords", "cake, tea");
  await field("keywords").fill("cake, tea, pie");
  await api.must("PUT", "/v1/me/keywords", { keywords: ["tea", "jam"] });
  await says(ann, "keywords-state", "tea, jam");
  await save();
  assert.equal((await preferences()).keywords, "tea,pie,jam");

  await api.must("PUT", "/v1/me/preferences/section:a", { value: "1 Projects" });
  await ann.page.getByText("Projects", { exact: true }).hover();
  await ann.at("section-menu").click();
  await ann.at("section-rename").click();
  await field("name").fill("Work");
  await api.must("PATCH", "/v1/me/preferences", { items: { "section:a": "5 Projects", "section:b": "2 Other" } });
  await ann.page.getByText("Other", { exact: true }).waitFor();
  await save();
  assert.equal((await preferences())["section:a"], "5 Work");

  const reminder = { text: "tea", at: new Date(Date.now() + 86_400_000).toISOString() };
  const { id } = await api.must("POST", "/v1/scheduled", reminder);
  await navigate(ann, "#/scheduled");
  await ann.at("scheduled-item").getByTestId("scheduled-edit").click();
  await field("text").fill("coffee");
  const day = new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 10);
  await api.must("PUT", `/v1/scheduled/${id}`, { ...reminder, at: `${day}T10:30:00Z` });
  await shows("date", day);
  await save();
  const [{ text, at }] = (await api.must("GET", "/v1/scheduled")).items;
  assert.deepEqual([text, Date.parse(at)], ["coffee", Date.parse(`${day}T10:30:00Z`)]);

  await api.must("POST", "/v1/bots", { name: "pager" });
  await api.must("POST", "/v1/usergroups", { name: "oncall", users: ["ann"] });
  await navigate(ann, "#/team");
  await ann.at("team-groups").click();
  await ann.at("group-edit").waitFor();
  await api.must("PATCH", "/v1/usergroups/oncall", { users: ["ben"] });
  await ann.at("group-edit").click();
  await shows("users", "ben");
  await field("bot").fill("pager");
  await field("users").fill("");
  await api.must("PATCH", "/v1/usergroups/oncall", { users: ["ann", "ben"] });
  await save();
  assert.partialDeepStrictEqual((await api.must("GET", "/v1/usergroups")).items, [{ users: ["ann"], bot: "pager" }]);
}

async function settings({ ann, api }) {
  await navigate(ann, "#/team");
  await openSettings(ann);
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

async function lists(stage, { ann, api }) {
  await times(55, (number) => stage.account(`person${100 + number}`).register());
  await ann.at("team-people").click();
  await ann.at("team-view").getByRole("button", { name: "More", exact: true }).click();
  const last = ann.page.locator('[data-testid="person"][data-user="person154"]');
  await last.getByTestId("suspend").click();
  await ann.confirm();
  await last.getByText("suspended").first().waitFor();

  const row = ann.page.locator('[data-testid="person"][data-user="person100"]');
  const hasRole = (value) => eventually(value, async () => (await row.getByTestId("role").inputValue()) === value);
  await api.must("PATCH", "/v1/admin/users/person100", { role: "admin" });
  await hasRole("admin");
  await refuse(ann, async () => {
    await row.getByTestId("role").selectOption("member");
    await ann.confirm();
    await row.getByTestId("role-error").getByText(/./).waitFor();
  });
  await hasRole("admin");
  await inspect(ann, "form-role");
  await row.getByTestId("role").selectOption("member");
  await ann.confirm();
  await row.getByTestId("role-done").getByText(/./).waitFor();
  await hasRole("member");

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

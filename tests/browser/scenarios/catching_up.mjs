// The Unreads view, the sidebar's own sections, keywords in messages and in Activity, and quiet hours.

import assert from "node:assert/strict";

import { CONVERSATIONS_STEP, MESSAGES_MAX } from "../../../bin/node/assets/unread/unreads_view.js";
import { SECTIONS_MAX } from "../../../bin/node/assets/navigation/sections.js";
import { inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { ann, ben, cleo } = await stage.trio("talk");
  await ben.page.close();
  const account = await stage.account("ann").login();
  await keywords(ann, account, cleo);
  await sections(stage, ann, account);
  await unreads(stage, ann, account, cleo);
  await quietHours(ann, account);
}

async function keywords(ann, account, cleo) {
  await account.must("PUT", "/v1/me/keywords", { keywords: ["db down、🔥", "iptal"] });
  await cleo.send("#talk", "# Office closed\nWe are moving, @ann");
  await cleo.send("#talk", "**db** down :fire:");
  const cancelled = await cleo.send("#talk", "İPTAL edildi");
  await account.send("#talk", "my own db down");
  await ann.sees("my own db down");
  assert.deepEqual(await ann.at("keyword").allTextContents(), ["db", " down", "🔥", "İPTAL"]);
  await cleo.must("PUT", `/v1/messages/${cancelled.id}/reactions/${encodeURIComponent("👍")}`);
  await inspect(ann, "keywords");

  await ann.at("open-activity").click();
  const view = ann.at("activity-view");
  const lists = (...texts) =>
    eventually(
      `Activity lists ${texts}`,
      async () => String(await view.locator(".gist").allTextContents()) === String(texts),
    );
  const mention = "Office closed · We are moving, @ann";
  await lists("İPTAL edildi", "db down 🔥", mention);
  assert.deepEqual(await view.locator("mark").allTextContents(), ["İPTAL", "db down", "🔥", "@ann"]);
  await inspect(ann, "activity");
  await cleo.must("DELETE", `/v1/messages/${cancelled.id}`);
  await lists("db down 🔥", mention);
  await ann.at("filter-keywords").click();
  await lists("db down 🔥");
  await ann.at("filter-mentions").click();
  await lists(mention);
  await view.getByTestId("feed-reply").click();
  await ann.at("thread").getByTestId("composer").waitFor();
}

async function sections(stage, ann, account) {
  const other = await stage.person(2);
  await other.signIn("ann", stage.director.password);
  await account.must("POST", "/v1/channels", { name: "plans" });
  const show = (expected) =>
    eventually(`the sections are ${expected}`, async () => {
      const found = (person) =>
        person
          .at("own-section")
          .evaluateAll((all) =>
            all.map((it) =>
              [
                it.querySelector("h2").textContent,
                ...[...it.querySelectorAll("a")].map((row) => row.dataset.conversation),
              ].join(" "),
            ),
          );
      return String(await found(other)) === expected && String(await found(ann)) === expected;
    });
  const submit = async (name) => {
    await ann.at("form-dialog").locator("[name=name]").fill(name);
    await ann.at("form-submit").click();
  };
  await ann.row("#talk").click({ button: "right" });
  await ann.at("move-to-section").click();
  await inspect(ann, "section-dialog");
  await submit("Daily <work>");
  await show("Daily <work> #talk");
  await ann.at("sidebar-menu").click();
  await ann.at("new-section").click();
  await submit("Später");
  await ann.row("#plans").dragTo(ann.at("own-section").nth(1));
  await show("Daily <work> #talk,Später #plans");
  await navigate(ann, "#/");
  await inspect(ann, "sections");
  for (const [action, expected] of [
    ["up", "Später #plans,Daily <work> #talk"],
    ["delete", "Später #plans"],
  ]) {
    await ann.at("section-menu").nth(1).click();
    await ann.at(`section-${action}`).click();
    await show(expected);
  }
  await other.row("#talk").waitFor();
  await account.must("POST", "/v1/channels/plans/leave");
  await eventually(
    "nothing is left of both",
    async () =>
      !Object.keys((await account.must("GET", "/v1/me/preferences")).items).some((key) =>
        key.startsWith("in-section:"),
      ),
  );
  await other.page.close();

  const keys = Array.from({ length: SECTIONS_MAX - 1 }, (_, number) => `/v1/me/preferences/section:${number}`);
  for (const key of keys) await account.must("PUT", key, { value: "9 more" });
  await ann
    .at("own-section")
    .nth(SECTIONS_MAX - 1)
    .waitFor();
  await ann.at("sidebar-menu").click();
  await ann.at("new-section").click();
  await submit("One too many");
  await ann.at("form-error").getByText("20 sections").waitFor();
  await ann.page.keyboard.press("Escape");
  for (const key of keys) await account.must("PUT", key, { value: "" });
}

async function unreads(stage, ann, account, cleo) {
  const group = (label) => ann.page.locator(`[data-testid="unread-group"][data-conversation="${label}"]`);
  const hasFocus = (label) => group(label).and(ann.page.locator(":focus")).waitFor();
  const create = async (name, isPrivate = false) => {
    await cleo.must("POST", "/v1/channels", { name, private: isPrivate });
    await cleo.must("POST", `/v1/channels/${name}/invites`, { user: "ann" });
  };
  await create("secret", true);
  await cleo.send("#secret", "for members only");
  await cleo.send("@ann", "Lunch at **noon**?");
  const typo = await cleo.send("#talk", "a tpyo");
  await ann.unread("#talk", 1);
  await ann.at("open-unreads").click();
  await hasFocus("@cleo");
  await group("#secret").getByText("for members only").waitFor();
  await group("#talk").getByText("a tpyo").waitFor();
  assert.equal(await group("#talk").getByText("my own").count(), 0);
  await inspect(ann, "unreads");
  await cleo.must("PATCH", `/v1/messages/${typo.id}`, { text: "a typo" });
  await group("#talk").getByText("a typo").waitFor();
  stage.mayBeRefused(404);
  await cleo.must("DELETE", "/v1/channels/secret/members/ann");
  await group("#secret").waitFor({ state: "detached" });

  // Two messages are in the range already, so one of these does not fit.
  for (let number = 1; number < MESSAGES_MAX; number += 1) await cleo.send("#talk", `line ${number}`);
  await group("#talk").getByText("More messages follow").waitFor();
  const { keyboard } = ann.page;
  await keyboard.press("ArrowDown");
  await hasFocus("#talk");
  await keyboard.press("r");
  await group("#talk")
    .getByText(`line ${MESSAGES_MAX - 1}`)
    .waitFor();
  await ann.unread("#talk", 1);
  await keyboard.press("r");
  await hasFocus("@cleo");
  await keyboard.press("Enter");
  await ann.isAt("@cleo");
  await ann.unread("@cleo", 0);

  await ann.at("open-unreads").click();
  for (let number = 0; number <= CONVERSATIONS_STEP; number += 1) {
    await create(`c${number}`);
    await cleo.send(`#c${number}`, "news");
  }
  await ann.at("unreads-view").getByTestId("feed-more").click();
  await ann.at("unread-group").nth(CONVERSATIONS_STEP).waitFor();
  await ann.at("unreads-view").getByTestId("read-all").click();
  await ann.at("unreads-view").getByText("all caught up").waitFor();
  assert.ok((await account.must("GET", "/v1/conversations")).items.every(({ unread }) => unread === 0));
}

async function quietHours(ann, account) {
  const bell = () => ann.at("open-pause").locator("path").getAttribute("d");
  const plain = await bell();
  await ann.openSettings("notifications");
  for (const end of ["from", "to"]) await ann.at(`quiet-${end}`).fill("00:00");
  await ann.at("quiet-error").getByText("two different times").waitFor();
  assert.equal((await account.must("GET", "/v1/me/preferences")).items.quiet, undefined);
  await ann.at("quiet-to").fill("07:00");
  await ann.page
    .locator(".panel", { has: ann.at("quiet-to") })
    .getByTestId("days-change")
    .waitFor();
  await inspect(ann, "quiet-hours");
  await ann.at("open-pause").click();
  await ann.at("pause-30").click();
  await eventually("only a pause crosses the bell out", async () => (await bell()).length > plain.length);
}

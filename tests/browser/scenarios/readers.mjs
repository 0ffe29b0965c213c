// People see who reads along: group DMs, notices, channels that they have not joined, titles and message links.

import assert from "node:assert/strict";

import { attach, boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const [api, cleo, dan] = [
    await stage.account("ann").register(),
    await stage.account("cleo").register(),
    await stage.account("dan").register(),
  ];
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await addsToAGroup(ann, api, ben, dan);
  await readsWithoutJoining(ann, ben);
  await isAdded(ann, ben, cleo);
  stage.mayBeRefused(404);
  await followsARename(ann, ben);
  await previewsLinks(ann, ben);
  await usesCommands(ann, api, ben);
  await usesTitles(ann, api);
}

async function addsToAGroup(ann, api, ben, dan) {
  const { name } = await api.must("POST", "/v1/groups", { users: ["ben", "cleo"] });
  await ben.send(`#${name}`, "between us");
  await ann.open(`#${name}`);
  await ann.at("members").click();
  await ann.at("invite-name").fill("dan");
  await ann.at("invite-submit").click();
  await ann.at("confirm-dialog").getByText("can read its whole history").waitFor();
  await inspect(ann, "add-to-group");
  await ann.page.keyboard.press("Enter");
  await ann.at("conversation-title").getByText("ben, cleo, dan").waitFor();
  assert.equal((await dan.call("GET", `/v1/channels/${name}/messages`)).status, 404, "the default is a new group");

  await ann.open(`#${name}`);
  await ben.must("POST", `/v1/channels/${name}/invites`, { user: "dan" });
  await ann.at("notice").getByText("ben added dan.").waitFor();
  for (const place of [ann.at("conversation-title"), ann.row(`#${name}`)])
    await place.getByText("ben, cleo, dan").waitFor();
  await ann.page.getByPlaceholder("Message ben, cleo, dan").waitFor();
}

async function readsWithoutJoining(ann, ben) {
  await ben.must("POST", "/v1/channels", { name: "lab" });
  const root = await ben.send("#lab", "an experiment");
  const reply = await ben.send("#lab", "its result", { reply_to: root.id, thread_only: true });
  await navigate(ann, `#/m/${reply.id}`);
  await ann.sees("its result");
  await ben.send("#lab", "more results", { reply_to: root.id, thread_only: true });
  await ben.send("#lab", "news");
  await ben.must("PATCH", `/v1/messages/${root.id}`, { text: "a trial" });
  for (const text of ["more results", "news", "a trial"]) await ann.sees(text);
  await navigate(ann, "#/");
}

async function isAdded(ann, ben, cleo) {
  await cleo.must("POST", "/v1/channels/lab/join");
  for (const user of ["ann", "dan"]) await ben.must("POST", "/v1/channels/lab/invites", { user });
  await ann.at("activity-badge").getByText("1").click();
  await ann.at("feed-item").getByText("Added you").waitFor();
  await inspect(ann, "activity");
  await ann.at("feed-item").click();
  await ann.at("activity-badge").waitFor({ state: "hidden" });
  await ben.must("DELETE", "/v1/channels/lab/members/dan");
  await ann.at("notice").getByText("cleo joined. ben added ann and dan. ben removed dan.", { exact: true }).waitFor();
  await ann.unread("#lab", 0);
}

async function followsARename(ann, ben) {
  await ben.send("#lab", "see #lab");
  await ben.must("PATCH", "/v1/channels/lab", { name: "research", topic: "Trials" });
  await ann.at("notice").getByText("ben renamed the channel to #research. ben changed the topic.").waitFor();
  await navigate(ann, "#/c/lab");
  await ann.page.reload();
  await ann.isAt("#research");
  assert.equal(await ann.at("channel-link").getAttribute("href"), "#/c/research");
}

async function previewsLinks(ann, ben) {
  await ben.must("POST", "/v1/channels", { name: "board", private: true });
  const [secret, direct] = [await ben.send("#board", "the secret"), await ben.send("@ann", "the plan")];
  await ben.send("#research", `${ann.url}/#/m/${secret.id} and ${ann.url}/#/m/${direct.id}`);
  const previews = (count) =>
    eventually(`${count} previews`, async () => (await ann.at("message-preview").count()) === count);
  await ann.at("message-preview").getByText("the plan").waitFor();
  await previews(1);
  await ann.message("news").hover();
  await inspect(ann, "notices-and-preview");
  await ben.must("POST", "/v1/channels/board/invites", { user: "ann" });
  await previews(2);
  await ben.must("DELETE", "/v1/channels/board/members/ann");
  await previews(1);

  await ann.page.getByRole("link", { name: `#/m/${direct.id}` }).click();
  await ann.isAt("@ben");
  await ann.act("the plan", "forward");
  await ann.at("finder-item").filter({ hasText: "research" }).click();
  await inspect(ann, "forward");
  await ann.at("form-submit").click();
  await ann.isAt("#research");
  await previews(2);
  assert.equal((await ben.history("#research")).at(-1).text, `${ann.url}/#/m/${direct.id}`);
  await ben.must("DELETE", `/v1/messages/${direct.id}`);
  await previews(0);
}

async function usesCommands(ann, api, ben) {
  await ann.createChannel("ops");
  await ann.say("/deplyo token=abc");
  await ann.at("send-as-text").waitFor();
  await inspect(ann, "unknown-command");
  await boxHolds(ann, "/deplyo token=abc");
  for (const text of ["/dm secret", "/dm @nobody secret"]) {
    await ann.say(text);
    await ann.at("command-error").waitFor();
    await boxHolds(ann, text);
  }
  await attach(ann, "secret.bin", "secret");
  for (const text of ["/topic On call", "/status At lunch", "/invite @ben @cleo ", "/dm @ben secret"]) {
    await ann.say(text);
    await boxHolds(ann, "");
  }
  await ann.isAt("@ben");
  await ann.sent("secret").getByTestId("file").waitFor();
  await ann.open("#ops");
  await boxHolds(ann, "");
  await ann.say("/leave ");
  await ann.confirm();
  await ann.row("#ops").waitFor({ state: "detached" });
  const { topic, members, last_seq } = await ben.must("GET", "/v1/channels/ops");
  assert.deepEqual([topic, members, last_seq, (await api.must("GET", "/v1/me")).status], ["On call", 2, 0, "At lunch"]);
}

async function usesTitles(ann, api) {
  await ann.at("create-channel").click();
  await ann.at("channel-name").fill("продажи");
  await ann.page.getByText("Its address will be #prodazhi.").waitFor();
  await inspect(ann, "new-channel");
  await ann.at("channel-submit").click();
  await ann.row("#prodazhi").getByText("продажи").waitFor();
  await api.must("POST", "/v1/channels", { name: "sales" });
  await ann.open("#sales");
  await ann.at("members").click();
  await ann.at("tab-settings").click();
  await ann.at("channel-title").fill("Продажи");
  await ann.at("channel-save").click();
  for (const label of ["#sales", "#prodazhi"]) await ann.row(label).getByText(label).waitFor();
  await inspect(ann, "channel-settings");
  await ann.page.keyboard.press("Escape");
  await ann.at("open-finder").click();
  await ann.at("finder-input").fill("прод");
  await eventually("both are found by title", async () => (await ann.at("finder-item").count()) === 2);
}

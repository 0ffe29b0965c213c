// The pictures of the README and the manual: a small team in mid-conversation. Times on the pictures are those of the day
// they were taken on.

import { mkdirSync } from "node:fs";
import { join } from "node:path";

import { eventually } from "../stage/wait.mjs";

const TALK = [
  ["mira", "Morning! The new disks are in, **node 2** goes first."],
  ["jonas", "Do we have to announce a downtime?"],
  ["mira", "No. Two of three are enough, the page moves over by itself."],
  ["ines", "I'll keep typing while you pull the plug, and see whether I notice."],
  ["jonas", "Famous last words. \u{1f605}"],
  ["mira", "Node 2 is off."],
  ["ines", "\u2026 and I am still here. Did anyone see a gap?"],
  ["jonas", "Nothing. Everything once, everything in order:\n```sh\nchatctl read '#operations' --limit 3\n```"],
  ["ines", "Node 2 is back and has caught up. For the notes: https://wiki.example.org/disks"],
  ["mira", "Same again with node 3 after lunch. @jonas, will you pull the plug?"],
];
const REPLIES = [
  ["jonas", "Yes. My checklist:\n- [x] take a backup\n- [ ] drain node 3\n- [ ] swap the disk"],
  ["mira", "Good. Start at 14:00?"],
  ["ines", "I'll bring the cake."],
];
/** Reactions: the person, the number of the message, the emoji. */
const REACTIONS = [["ines", 0, "\u{1f389}"], ["jonas", 0, "\u{1f389}"], ["mira", 3, "\u{1f440}"], ["mira", 6, "\u{1f44d}"], ["jonas", 6, "\u{1f44d}"], ["ines", 7, "\u2705"]];

export async function play(stage) {
  const { password, ownerToken, settings } = stage.director;
  mkdirSync(settings.folder, { recursive: true });
  const people = { mira: await stage.account("mira").register(ownerToken) };
  for (const name of ["jonas", "ines"]) people[name] = await stage.account(name).register();
  const { mira, jonas, ines } = people;
  const names = { mira: "Mira Haddad", jonas: "Jonas Berg", ines: "Inês Costa" };
  for (const [name, display_name] of Object.entries(names)) await people[name].must("PATCH", "/v1/me", { display_name });
  await mira.must("PATCH", "/v1/admin/settings", { name: "Example Labs" });
  const channels = [
    ["announcements", "Once a week, at most"],
    ["operations", "What runs, what is down, who is on call"],
    ["random", "Everything else"],
  ];
  for (const [name, topic] of channels) {
    await mira.must("POST", "/v1/channels", { name, topic });
    for (const someone of [jonas, ines]) await someone.must("POST", `/v1/channels/${name}/join`);
  }
  await mira.send("#announcements", "The cluster has a third node since yesterday.");
  await ines.send("#random", "Who took my mug?");
  await jonas.send("#random", "It's in the server room. Don't ask.");
  await ines.send("@jonas", "Coffee at three?");
  await jonas.send("@ines", "Gladly.");
  const said = [];
  for (const [name, text] of TALK) said.push(await people[name].send("#operations", text));
  for (const [name, text] of REPLIES) await people[name].send("#operations", text, { reply_to: said.at(-1).id, thread_only: true });
  for (const [name, place, emoji] of REACTIONS) {
    await people[name].must("PUT", `/v1/messages/${said[place].id}/reactions/${encodeURIComponent(emoji)}`);
  }
  for (const [place, seq] of [["channels/operations", TALK.length + 1], ["channels/announcements", 1], ["direct/ines", 2]]) {
    await jonas.must("POST", `/v1/${place}/read`, { upto: seq });
  }
  await mira.send("@jonas", "Could you take the pager on Friday?");

  const online = await stage.person(2);
  await online.signIn("ines", password);
  await shoot(stage, 1, { dark: false }, join(settings.folder, "conversation.png"), async (seat) => {
    await seat.open("#operations");
    await seat.at("replies").click();
    await seat.sees("I'll bring the cake.");
    await seat.row("@ines").locator('[data-presence="online"]').waitFor();
  });
  await shoot(stage, 2, { phone: true }, join(settings.folder, "phone.png"), async (seat) => {
    await seat.open("#operations");
    await seat.at("replies").waitFor();
  });
  await shoot(stage, 1, {}, join(settings.folder, "main.png"), async (seat) => {
    await seat.open("#operations");
    await seat.at("replies").waitFor();
  });
  await shoot(stage, 1, {}, join(settings.folder, "search.png"), async (seat) => {
    await seat.open("#operations");
    await seat.page.keyboard.press("Control+Shift+F");
    await seat.page.keyboard.type("node");
    await seat.page.keyboard.press("Enter");
    await seat.page.locator(".search-hit").nth(2).waitFor();
  });
  await shoot(stage, 1, { name: "mira" }, join(settings.folder, "invite.png"), async (seat) => {
    await seat.at("open-team").click();
    await seat.at("open-invite").click();
    await seat.at("invite-dialog").getByLabel("#operations").check();
  });
  await shoot(stage, 3, { dark: true }, join(settings.folder, "cluster.png"), async (seat) => {
    await seat.at("open-cluster").click();
    await eventually("all nodes are seen", async () => {
      const seen = await seat.at("node-row").evaluateAll((rows) => rows.map(({ dataset }) => dataset.reachable));
      return seen.length === 3 && seen.every((reachable) => reachable === "true");
    });
  });
  stage.nodesMayDie();
  const leader = await mira.leader();
  await shoot(stage, (leader % 3) + 1, {}, join(settings.folder, "failed-node.png"), async (seat) => {
    await seat.at("open-cluster").click();
    await seat.at("node-row").first().waitFor();
    await stage.director.kill(leader);
    await mira.send("#operations", "The leader is off, and chat goes on.");
    await seat.page.locator('[data-testid="node-row"][data-reachable="false"]').waitFor();
    await seat.isConnected();
  });
}

async function shoot(stage, node, look, path, arrange) {
  const seat = await stage.person(node, look);
  await seat.signIn(look.name ?? "jonas", stage.director.password);
  await arrange(seat);
  const offer = seat.at("notify-offer");
  if (await offer.isVisible()) await offer.getByText("No", { exact: true }).click();
  await seat.page.mouse.move(0, 0);
  await seat.page.screenshot({ path, animations: "disabled", caret: "hide" });
  await seat.page.context().close();
}

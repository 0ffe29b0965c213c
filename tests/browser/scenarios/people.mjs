// A person from Samba keeps her imported history, is renamed while a colleague is offline, and gets mail at her directory
// address. The leader dies in the middle.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { Mailbox } from "../stage/mailbox.mjs";
import { attach, boxHolds, inspect, isSaved, navigate } from "../stage/screen.mjs";
import { goTo, signOut } from "../stage/sign_in.mjs";
import { eventually } from "../stage/wait.mjs";

const ADDRESS = "ann@example.org";
const LONG_NAME = "Анна Константиновна Преображенская-Заречная";

export async function play(stage) {
  const { director } = stage;
  const owner = await stage.account("olga").register(director.ownerToken);
  stage.mayBeRefused(401, 403, 409);
  const leader = await owner.leader();
  const { id: node } = director.nodes.find(({ id }) => id !== leader);
  const link = await importAnn(owner);
  await owner.must("PATCH", "/v1/admin/settings", { sso_signup: true, sso_group: "ldap" });
  const ann = await claimsLate(stage, owner, node, link);

  const [olga, ben] = [
    await signIn(stage, node, "olga"),
    await signIn(stage, node, (await stage.account("ben").register()).name),
  ];
  await owner.must("POST", "/v1/channels/history/invites", { user: "ben" });
  await owner.send("#history", "ask @ann");
  await navigate(ben, "#/d/ann");
  await ben.isAt("@ann");
  await ben.say("before the rename");
  await ben.seesSent("before the rename");
  await ann.open("@ben");
  await ann.at("composer").fill("her draft");

  stage.nodesMayDie();
  await ben.page.context().setOffline(true);
  await attach(ben, "plan.txt", "the plan");
  await ben.say("written offline");
  await ben.at("composer").fill("his draft");
  await isSaved(ben);
  await director.kill(leader);
  await renames(olga, "ann", "anna");
  await owner.must("PATCH", "/v1/admin/users/ben", { name: "benno" });

  await ann.isIn("anna");
  await ann.isAt("@benno");
  await boxHolds(ann, "her draft");
  await ben.page.context().setOffline(false);
  await ben.isIn("benno");
  await ben.isAt("@anna");
  await ben.seesSent("written offline");
  await boxHolds(ben, "his draft");
  await ann.sent("written offline").getByText("plan.txt").waitFor();
  assert.deepEqual(
    (await (await stage.account("ben").login()).history("@ann")).map(({ text }) => text),
    ["before the rename", "written offline"],
  );
  await oldLinksWork(ben);

  await ann.open("#history");
  await ann.at("mention").waitFor();
  await getsMail(stage, ann, ben);
  await olga.page.locator('[data-testid="person"][data-user="anna"]').getByTestId("show-email").click();
  await olga.page.getByText(ADDRESS).waitFor();
}

async function importAnn(owner) {
  const { id } = await owner.must("POST", "/v1/import", { digest: "ab".repeat(32) });
  let first = 0;
  const apply = (step) => owner.must("POST", "/v1/import/steps", { import: id, first: first++, steps: [step] });
  const ids = async (kind) => (await owner.must("GET", `/v1/import/${kind}`)).items.map((item) => item.id);
  await apply({ type: "account", name: "ann" });
  await apply({ type: "account", name: "olga", merge: true });
  const members = await ids("accounts");
  await apply({ type: "conversation", kind: "private", name: "history", created: "2024-01-01T00:00:00Z", members });
  const [conversation] = await ids("conversations");
  await apply({
    type: "message",
    conversation,
    seq: 1,
    author: members[0],
    time: "2024-01-02T00:00:00Z",
    text: "from Slack",
  });
  await apply({ type: "finish" });
  const [{ url }] = (await owner.must("POST", "/v1/admin/claim-links", { users: ["ann"] })).items;
  return new URL(url).hash;
}

async function enterCredentials(person, { password }) {
  await person.at("ldap-name").fill("ann");
  await person.at("ldap-password").fill(password);
  await person.at("ldap-password").press("Enter");
}

async function signIn(stage, node, name) {
  const person = await stage.person(node);
  await person.at("ldap-form").waitFor();
  await person.at("sign-with-password").click();
  await person.signIn(name, stage.director.password);
  return person;
}

/** She signs in before she opens her link, which creates a second account. */
async function claimsLate(stage, owner, node, link) {
  const ann = await stage.person(node);
  await enterCredentials(ann, stage.director.settings);
  await ann.isIn("ann-2");
  await signOut(ann);
  await goTo(ann, link);
  await ann.at("sign-notice").getByText("Company account").waitFor();
  await enterCredentials(ann, stage.director.settings);
  await ann.isIn("ann");
  await ann.open("#history");
  await ann.sees("from Slack");
  assert.equal((await owner.must("GET", "/v1/users?match=ann-2")).items[0].suspended, true);
  return ann;
}

async function renames(olga, old, name) {
  await navigate(olga, "#/team");
  const row = (user) => olga.page.locator(`[data-testid="person"][data-user="${user}"]`);
  await row(old).getByTestId("rename-user").click();
  await olga.at("new-username").fill("ann-2");
  await olga.at("form-submit").click();
  await olga.at("form-error").getByText("taken").waitFor();
  await olga.at("new-username").fill(name);
  await inspect(olga, "rename-form");
  await olga.at("form-submit").click();
  await row(name).waitFor();
  await inspect(olga, "rename-team");
}

async function oldLinksWork(ben) {
  await ben.open("#history");
  await navigate(ben, "#/d/ann");
  await ben.isAt("@anna");
  await ben.sees("before the rename");
  await ben.page.goto("about:blank");
  // The list arrives after the page has learnt the new name.
  await ben.page.route(
    "**/v1/conversations?*",
    async (route) => {
      await ben.page.waitForURL("**/#/d/anna", { timeout: 3_000 }).catch(() => {});
      await route.continue();
    },
    { times: 1 },
  );
  await ben.page.goto(`${ben.url}/#/d/ann`);
  await ben.isAt("@anna");
  await ben.row("@anna").waitFor();
  await boxHolds(ben, "his draft");
  assert.equal(await ben.row("@ann").count(), 0);
}

/** A recheck finds her new name and her address. */
async function getsMail({ director }, ann, ben) {
  const name = Buffer.from(LONG_NAME).toString("base64");
  const input = `dn: cn=ann,cn=Users,dc=example,dc=org\nchangetype: modify\nreplace: mail\nmail: ${ADDRESS}\n-\nreplace: displayName\ndisplayName:: ${name}\n`;
  execFileSync("ldapmodify", director.settings.ldapmodify, {
    input,
    env: { ...process.env, LDAPTLS_REQCERT: "never" },
  });
  await eventually("her name is whole", async () => (await ben.row("@anna").textContent()).includes(LONG_NAME));
  await navigate(ann, "#/account");
  await ann.at("email-current").getByText(ADDRESS).scrollIntoViewIfNeeded();
  await inspect(ann, "directory-address");
  await ann.page.goto("about:blank");
  await ben.say("while she is away");
  await new Mailbox(director).receive(ADDRESS, "/#/");
}

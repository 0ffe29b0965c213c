// How people call themselves, and whom one may help.

import assert from "node:assert/strict";
import { test } from "node:test";

import { People } from "../../../bin/node/assets/people.js";
import { Team } from "../../../bin/node/assets/team.js";

test("people are called as they say, and by their account's name until they do", () => {
  const people = new People();
  assert.equal(people.called("@mia"), "mia");
  people.learn({ name: "mia", display_name: "Mia Lund" });
  assert.equal(people.called("@mia"), "Mia Lund");
  people.hear([{ author: "mia", text: "hi" }, { deleted: true }]);
  assert.equal(people.called("mia"), "mia", "a message tells that she is called so no more");
});

test("people are found by what they are called", () => {
  const people = new People();
  for (const [name, display_name] of [["mia", "Mia Lund"], ["ben", "Ben Lund"], ["cleo", undefined]]) people.learn({ name, display_name });
  const found = (text) => people.named(text).map(({ name }) => name);
  assert.deepEqual([found("lund"), found("MIA"), found("cleo")], [["mia", "ben"], ["mia"], []]);
  people.learn({ name: "mia", deleted: true });
  assert.deepEqual(found("lund"), ["ben"], "who is gone is not found");
});

test("a status shows until its end", () => {
  const people = new People();
  people.learn({ name: "mia", status: "back on Monday", status_until: "2026-01-05T00:00:00Z" });
  people.learn({ name: "ben", status: "on call" });
  const monday = Date.parse("2026-01-05T00:00:00Z");
  assert.deepEqual([people.status("@mia", monday - 1), people.status("mia", monday)], ["back on Monday", ""]);
  assert.deepEqual([people.status("ben", monday), people.status("nobody", monday)], ["on call", ""]);
  people.hear([{ author: "mia", author_name: "Mia" }]);
  assert.equal(people.status("mia", monday - 1), "back on Monday", "a message says nothing of it");
});

test("what one may do follows the table of rights, and a snapshot offers none of it", () => {
  const as = (role, has_session = true) => new Team({ store: { me: { name: "ann", role } }, has_session });
  const [member, admin, owner] = ["member", "admin", "owner"].map((role) => ({ name: role, role }));
  const helped = (team) => [member, admin, owner].filter((one) => team.mayHelp(one)).map(({ name }) => name);
  assert.deepEqual(helped(as("member")), []);
  assert.deepEqual(helped(as("admin")), ["member"]);
  assert.deepEqual(helped(as("owner")), ["member", "admin", "owner"]);
  assert.deepEqual(helped(as("owner", false)), []);
  assert.ok(!as("owner").mayHelp({ name: "ann", role: "owner" }), "nobody suspends themselves");
  assert.ok(as("owner").maySetRole(admin) && !as("admin").maySetRole(member));
  const runs = (team, channel) => team.mayRun(channel);
  assert.ok(runs(as("admin"), { private: false }) && !runs(as("admin"), { private: true }), "a private channel is its members'");
  assert.ok(runs(as("member"), { private: true, runs: true }) && !runs(as("member"), { private: false }));
  assert.ok(!runs(as("member"), undefined) && !runs(as("owner", false), { private: false, runs: true }));
});

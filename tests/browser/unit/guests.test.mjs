// A guest's list of people, the end of their access, and the links in mails.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Guests } from "../../../bin/node/assets/guests/guests.js";
import { People } from "../../../bin/node/assets/people.js";
import { knownPeople } from "../../../bin/node/assets/people/people_search.js";
import { routeOf } from "../../../bin/node/assets/route.js";
import { Team } from "../../../bin/node/assets/team.js";

const member = (name, more) => ({ name, role: "member", ...more });

function appOf(role, more) {
  const app = {
    people: new People(),
    store: { me: { name: "me", role } },
    has_session: true,
    route: { label: "#a" },
    screen: "main",
    tell() {},
    ...more,
  };
  return Object.assign(app, { team: new Team(app), guests: new Guests(app) });
}

test("admins manage guests as they do members, and guests manage nothing", () => {
  assert.deepEqual(
    ["guest", "member", "admin"].map((role) => appOf("admin").team.mayHelp({ name: "other", role })),
    [true, true, false],
  );
  const { team } = appOf("guest");
  assert.deepEqual([team.is_mine, team.mayRun({ private: false })], [false, false]);
});

test("a change of members during a load causes one more, which hides who has left", async () => {
  const requests = [];
  const get = () => new Promise((resolve) => requests.push(resolve));
  const app = appOf("guest", { get, api: { get } });
  const respond = async (...items) => (requests.at(-1)({ items }), await new Promise(setImmediate));
  for (const user of ["ann", "ben", "cy"]) app.guests.receive({ type: "member", conversation: "#a", user });
  await respond(member("ann"), member("ben", { display_name: "Ben B", status: "away" }));
  await respond(member("ann"));
  assert.equal(requests.length, 2);
  assert.deepEqual(
    knownPeople(app, "").map(({ name }) => name),
    ["ann"],
  );
  assert.deepEqual([app.people.called("ben"), app.people.status("ben", 0)], ["Ben B", ""]);
});

test("a member reloads the open channel only for changes that may concern a guest", () => {
  const loaded = [];
  const app = appOf("member", { histories: { learnChannel: (label) => loaded.push(label) } });
  for (const person of [member("ann"), member("gina", { role: "guest" })]) app.people.learn(person);
  const reloads = (frame) => (app.guests.receive(frame), loaded.splice(0).length > 0);
  assert.ok(!reloads({ type: "member", conversation: "#a", user: "ann" }));
  assert.ok(!reloads({ type: "member", conversation: "#b", user: "gina" }));
  assert.ok(!reloads({ type: "person", person: member("ann") }));
  assert.ok(reloads({ type: "members", conversation: "#a", joined: ["ann", "gina"] }));
  assert.ok(reloads({ type: "people", people: [member("gina")] }));
});

test("a session's end is explained by the end date only once that has come", () => {
  const until = "2030-01-01T00:00:00Z";
  const noticeAt = (time, person) => {
    const app = appOf("guest", { clock: { now: () => Date.parse(time) } });
    app.people.learn({ name: "me", ...person });
    return app.guests.endNotice;
  };
  assert.match(noticeAt(until, { until }), /guest access has ended/);
  assert.deepEqual([noticeAt("2029-12-31T23:00:00Z", { until }), noticeAt(until, {})], [null, null]);
});

test("links from mails are routes", () => {
  assert.deepEqual(routeOf("#unsubscribe=12.a-B_1").mail, { kind: "unsubscribe", token: "12.a-B_1" });
  assert.equal(routeOf("#confirm-email=x").mail.kind, "confirm-email");
  for (const hash of ["#unsubscribe=", "#unsubscribe=../../logout", "#unsubscribe=..", "#unsubscribe=a?b"])
    assert.equal(routeOf(hash).mail, undefined, hash);
});

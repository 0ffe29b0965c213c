// Texts of other people: what is made visible.

import assert from "node:assert/strict";
import { test } from "node:test";

import { headline, remarks } from "../../../bin/node/assets/cluster/findings.js";
import { standing, standsHow, survives, toStart } from "../../../bin/node/assets/standing.js";
import { harmless, initials, tints, TINTS, visible } from "../../../bin/node/assets/text.js";

test("tags make the flag of a region, and are shown by their number where they hide words", () => {
  const tags = (word) => [...word].map((letter) => String.fromCodePoint(0xe0000 + letter.charCodeAt(0))).join("");
  const wales = `\u{1f3f4}${tags("gbwls\u007f")}`;
  for (const shown of [harmless, visible]) {
    assert.equal(shown(`${wales}${wales} and \u{1f3f4}`), `${wales}${wales} and \u{1f3f4}`);
    assert.equal(shown(`a${tags("b")}`), "a\u27e8U+E0062\u27e9");
    assert.ok(!shown(`\u{1f3f4}${tags("send money")}`).includes(tags("m")));
  }
});

test("what turns or hides text is shown by its number", () => {
  assert.equal(harmless("photo\u202egnp.exe"), "photo\u27e8U+202E\u27e9gnp.exe");
  assert.equal(harmless("a\u200d\tb\nc\r\nd"), "a\u200d\tb\nc\nd", "lines, tabs and joined emoji stay");
  assert.equal(visible("a\u200bb\u00adc"), "a\u27e8U+200B\u27e9b\u00adc");
  for (let code = 0x202a; code <= 0x202e; code += 1) assert.doesNotMatch(harmless(String.fromCodePoint(code)), /[\u202a-\u202e]/);
  for (let code = 0x2066; code <= 0x2069; code += 1) assert.doesNotMatch(harmless(String.fromCodePoint(code)), /[\u2066-\u2069]/);
  for (let code = 0; code < 0x20; code += 1) assert.doesNotMatch(visible(String.fromCodePoint(code)), /[\u0000-\u0008\u000b-\u001f]/);
});

test("a name has letters and tints of its own", () => {
  assert.equal(initials("@jonas"), "JO");
  assert.equal(initials("ann.lee"), "AL");
  assert.equal(initials(""), "?");
  const found = Array.from({ length: 2_000 }, (_, place) => tints(`user-${place}`));
  assert.equal(new Set(found.map(String)).size, TINTS * (TINTS - 1), "every pair is used");
  assert.ok(found.every(([first, second]) => first !== second));
  const team = ["maria", "marco", "mark", "martin", "anna", "andre", "andrea", "jan", "jana", "jakob", "thomas", "theo", "lena", "leon", "leo", "sven", "svea"];
  const signs = new Set(team.map((name) => `${initials(name)} ${tints(name)}`));
  assert.equal(signs.size, team.length, "a team can be told apart");
});

test("losses are said in words", () => {
  assert.equal(survives([], [1]), "has no redundancy left");
  assert.equal(survives([[1], [2], [3]], [1, 2, 3]), "survives the loss of any 1 node");
  assert.equal(survives([[2]], [1, 2, 3]), "survives the loss of node 2, but not of nodes 1 or 3");
});

test("a node's own words say what no set of nodes can", () => {
  const nodes = [1, 2, 3].map((id) => ({ id, part: "voter", reachable: true }));
  const summary = "chat is down: start node 3";
  assert.equal(standsHow({ nodes, survives: [[1], [2], [3]], summary }), "survives the loss of any 1 node");
  assert.equal(standsHow({ nodes, survives: [], summary }), summary);
  assert.equal(standsHow({ nodes, survives: [] }), "has no redundancy left");
});

test("what one may do something about is told node by node", () => {
  const node = { reachable: true, part: "voter", lag: 0, draining: false, faulty: 0 };
  const told = (...nodes) => remarks({ nodes, findings: [] }).map(({ text }) => text);
  assert.deepEqual(told({ ...node, id: 1 }), [], "all is well");
  const learner = { ...node, part: "learner", id: 6 };
  assert.match(told({ ...learner, lag: 9 })[0], /^Learner 6 is 9 entries behind/);
  assert.match(told(learner)[0], /^Node 6 has caught up/);
});

test("the banner has the most urgent finding, also one of a later release", () => {
  const notice = { code: "node_drained", severity: "notice", node: 1, detail: "drained", fix: "undo it", command: "undo" };
  const warning = { code: "unknown", severity: "warning", node: null, detail: "something new", command: null };
  const serious = { code: "backup_failed", severity: "serious", node: 2, command: "retry" };
  assert.equal(headline(null), null);
  assert.equal(headline({ findings: [notice] }), null);
  assert.deepEqual(headline({ findings: [notice, warning] }), { text: "Something new.", command: "", more: 0 });
  assert.deepEqual(headline({ findings: [warning, serious] }), { text: "The last backup on node 2 has failed.", command: "retry", more: 1 });
  const [{ text, detail, command }] = remarks({ nodes: [], findings: [notice] });
  assert.deepEqual([text, detail, command], ["Drained.", "Undo it.", "undo"]);
});

test("the warning about a fork is left out of the summary", () => {
  const summary = "node 2 has a forked history (it differs at index 14); has no redundancy left";
  assert.match(standsHow({ nodes: [], survives: [], summary, forks: [{ node: 2, index: 14 }] }), /^has no redundancy left$/);
});

test("a lost disk gets advice that works", () => {
  const cluster = { nodes: [{ id: 2, part: "voter" }], joiners: [2], needs: [[2]], lost_disks: [2] };
  assert.match(toStart({ ...cluster, needs_recovery: true }), /the disk of node 2 is lost/);
});

test("times that stand still are explained, with their end", () => {
  assert.match(standing({ times_stand: { since: "2026-12-23T12:00:00Z", until: "2031-07-25T12:00:00Z" } }), /^the server clocks were wrong: .*2031/);
  for (const cluster of [null, {}, { times_stand: null }]) assert.equal(standing(cluster), "");
});

// A form shows what other devices save, and saves only what was edited.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Edits } from "../../../bin/node/assets/ui/edits.js";

function form() {
  const shown = {};
  const field = (key) => ({ read: () => shown[key], write: (value) => (shown[key] = value) });
  const edits = new Edits({ name: field("name"), title: field("title") });
  edits.update({ name: "Ann", title: "" });
  return { shown, edits };
}

test("another device's change reaches the fields that are not edited, and is not sent back", () => {
  const { shown, edits } = form();
  shown.name = " Anna ";
  edits.update({ name: "Annie", title: "Cook" });
  assert.deepEqual(shown, { name: " Anna ", title: "Cook" });
  const changes = edits.begin();
  assert.deepEqual([changes, edits.begin()], [{ name: " Anna " }, {}]);
  edits.update({ name: "Anna", title: "Cook" });
  edits.end(changes, true);
  assert.deepEqual([shown.name, edits.begin()], ["Anna", {}]);
});

test("a refused edit stays or is reverted, as the form chooses", () => {
  const { shown, edits } = form();
  shown.name = "?";
  edits.end(edits.begin(), false);
  assert.equal(shown.name, "?");
  edits.end(edits.begin(), true);
  assert.equal(shown.name, "Ann");
});

test("an edit during a request outlasts its response, also one back to the old value", () => {
  const { shown, edits } = form();
  shown.name = "Anna";
  const first = edits.begin();
  shown.name = "Ann";
  const second = edits.begin();
  edits.update({ name: "Anna", title: "" });
  edits.end(first, true);
  assert.deepEqual([shown.name, second], ["Ann", { name: "Ann" }]);
});

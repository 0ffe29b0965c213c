// Drafts of a channel whose name has passed to another channel.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Drafts } from "../../../bin/node/assets/drafts.js";

function detached() {
  const drafts = new Drafts();
  drafts.set("#general", "old").set("#general/3", "a reply");
  drafts.detach("#general", "7");
  return drafts.set("#general", "new").set("#general|id", "9");
}

test("detached drafts follow their channel to its new name", () => {
  const drafts = detached();
  drafts.followRenames([
    { id: "9", conversation: "#general" },
    { id: "7", conversation: "#general-old" },
  ]);
  assert.deepEqual(
    ["#general", "#general-old", "#general-old/3"].map((key) => drafts.get(key)),
    ["new", "old", "a reply"],
  );
});

test("detached drafts are discarded if their channel is gone", () => {
  const drafts = detached();
  drafts.followRenames([{ id: "9", conversation: "#general" }]);
  assert.deepEqual([...drafts.keys()], ["#general", "#general|id"]);
});

test("another tab's change replaces neither what is being typed nor a text that is too long to be stored", () => {
  const items = new Map();
  globalThis.localStorage = {
    getItem: (key) => items.get(key) ?? null,
    setItem: items.set.bind(items),
    removeItem: items.delete.bind(items),
  };
  const [one, other] = [new Drafts(), new Drafts()];
  for (const tab of [one, other]) tab.open("ann");
  one.set("#long", "x".repeat(600_000)).hurry();
  one.set("#typed", "mine");
  other.set("#typed", "theirs").set("#new", "new").hurry();
  one.hurry();
  other.pull();
  assert.deepEqual([one.get("#long").length, one.get("#new"), other.get("#typed")], [600_000, "new", "mine"]);
});

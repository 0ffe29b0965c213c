// The reader of paginated lists.

import assert from "node:assert/strict";
import { test } from "node:test";

import { loadPages } from "../../../bin/node/assets/connection/pagination.js";

test("the first page of a long list is passed on before the next is requested", async () => {
  for (const [pages, expected] of [
    [[{ items: [1] }], ["get"]],
    [
      [{ items: [1], next: "a" }, { items: [2] }],
      ["get", [1], "get"],
    ],
  ]) {
    const [events, all] = [[], pages.flatMap(({ items }) => items)];
    const app = { get: async () => (events.push("get"), pages.shift()) };
    const list = await loadPages(app, "/v1/list", 9, (items) => events.push(items));
    assert.deepEqual([events, list], [expected, { items: all, isComplete: true }]);
  }
});

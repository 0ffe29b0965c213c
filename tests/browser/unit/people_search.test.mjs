// Finding people by their names and job titles.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { People } from "../../../bin/node/assets/people.js";
import { findPeople, matchesPerson } from "../../../bin/node/assets/people/people_search.js";

const TABLE = new URL("../../../bin/node/engine/src/service/features/users/name_query.json", import.meta.url);

test("names match as on the node", () => {
  for (const [query, name, display_name, expected] of JSON.parse(readFileSync(TABLE, "utf8"))) {
    assert.equal(matchesPerson({ name, display_name }, query), expected, `${query} in ${name} ${display_name}`);
  }
});

test("names still match when the cache of spellings is full", () => {
  for (let number = 0; number <= 20_000; number++) assert.ok(matchesPerson({ name: `u${number}` }, "u"));
});

test("a job title is found, but never displaces a name in a large team", async () => {
  const team = [
    { name: "ann", job_title: "Product designer" },
    { name: "bob", job_title: "Designer" },
    { name: "zoe", display_name: "Zoe Desai" },
  ];
  let requests = 0;
  const get = async (/** @type {string} */ path) => {
    const { q, limit, names_only } = Object.fromEntries(new URLSearchParams(path.split("?")[1]));
    requests++;
    return {
      items: team.filter((it) => matchesPerson(names_only ? { ...it, job_title: "" } : it, q)).slice(0, Number(limit)),
    };
  };
  /** @type {any} */
  const app = { people: new People(), has_session: true, get };
  const found = async (/** @type {string} */ query, limit = 2) =>
    (await findPeople(app, query, limit)).map(({ name }) => name);
  assert.deepEqual([await found("des"), requests], [["zoe", "ann"], 2]);
  assert.deepEqual([await found("designer", 3), requests], [["ann", "bob"], 3]);
  assert.deepEqual(await found("designer ann"), ["ann"]);
});

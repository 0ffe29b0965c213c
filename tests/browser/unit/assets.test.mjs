// Downloads of catalogs and emoji from slow, silent and failing nodes.

import assert from "node:assert/strict";
import { test } from "node:test";

import { downloadAsset } from "../../../bin/node/assets/connection/assets.js";

globalThis.location = { origin: "https://a" };
globalThis.document = { querySelector: () => ({ getAttribute: () => "https://a https://b https://c" }) };

/** Each host responds with its name after so many milliseconds, fails at once, or never responds. */
async function download(t, hosts) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const asked = [];
  t.mock.method(globalThis, "fetch", (url, { signal }) => {
    const { host } = new URL(url);
    asked.push(host);
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", reject);
      if (hosts[host] === "fails") resolve(new Response("", { status: 502 }));
      else if (host in hosts) setTimeout(() => resolve(Response.json(host)), hosts[host]);
    });
  });
  const result = downloadAsset("lang/de.json", 5_000);
  for (let ms = 0; ms < 10_000; ms += 100) {
    await new Promise(setImmediate);
    t.mock.timers.tick(100);
  }
  return [(await result)?.json, asked.join("")];
}

for (const [name, hosts, expected] of [
  ["only the page's node is asked if it responds", { a: 100, b: 0 }, ["a", "a"]],
  ["a slow network gets the whole time", { a: 4_500, b: 4_500, c: 4_500 }, ["a", "abc"]],
  ["the next node replaces a silent one", { b: 100 }, ["b", "ab"]],
  ["the next node replaces one that fails", { a: "fails", b: "fails", c: 4_000 }, ["c", "abc"]],
  ["the download ends if no node responds", {}, [undefined, "abc"]],
]) {
  test(name, async (t) => assert.deepEqual(await download(t, hosts), expected));
}

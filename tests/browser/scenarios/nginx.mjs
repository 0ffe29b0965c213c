// Uploads through a real nginx: with its default body limit of 1 MiB, with a lower one, and with one that no chunk fits.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";

export async function play(stage) {
  const { director } = stage;
  const owner = await stage.account("ann").register(director.ownerToken);
  await owner.must("POST", "/v1/channels", { name: "plans" });
  for (const [id, url] of Object.entries(director.settings)) director.nodes.push({ id, url });
  stage.mayBeRefused(413);

  const plain = await upload(stage, "default", 4 << 20, "done");
  assert.deepEqual(plain.refused, []);
  await checkArrival(owner, plain);

  const strict = await upload(stage, "strict", 1 << 20, "done");
  assert.deepEqual(strict.refused, [240 << 10, 120 << 10], "a refused size is not tried again");
  await checkArrival(owner, strict);

  const tiny = await upload(stage, "tiny", 1 << 20, "failed");
  assert.deepEqual(tiny.refused, [240 << 10, 120 << 10, 60 << 10, 30 << 10, 15 << 10]);
}

/** Attaches a file through one proxy and waits for this state. Returns the sizes of the chunks that got 413. */
async function upload(stage, proxy, size, state) {
  const person = await stage.person(proxy);
  await person.signIn("ann", stage.director.password);
  await person.open("#plans");
  await person.page.evaluate(recordChunks);
  const buffer = randomBytes(size).fill(0, 0, 16);
  await person.at("attach-input").setInputFiles([{ name: "plan.bin", mimeType: "application/octet-stream", buffer }]);
  await person.page.locator(`[data-testid="upload"][data-state="${state}"]`).waitFor();
  const chunks = await person.page.evaluate(() => window.chunks);
  assert.ok(chunks.length > 0 && chunks.every(({ url }) => url.startsWith(person.url)), "all chunks go through nginx");
  return { person, proxy, buffer, refused: chunks.filter(({ status }) => status === 413).map((chunk) => chunk.size) };
}

async function checkArrival(owner, { person, proxy, buffer }) {
  await person.say(proxy);
  await person.seesSent(proxy);
  const { files } = (await owner.history("#plans")).at(-1);
  assert.ok(buffer.equals(await owner.bytes(`/v1/files/${files[0].id}`)), `the file is intact behind ${proxy}`);
}

/** Runs in the page: records every PATCH. The clock is stopped, so that chunks grow on a slow machine too. */
function recordChunks() {
  const original = window.fetch;
  const now = performance.now();
  performance.now = () => now;
  window.chunks = [];
  window.fetch = async (url, options) => {
    const response = await original(url, options);
    if (options.method === "PATCH") window.chunks.push({ url, size: options.body.size, status: response.status });
    return response;
  };
}

// Uploads with the real tus-js-client: `node tus.mjs URL`, with a token in HOLDFAST_TOKEN. Every upload must store the
// right bytes or fail. Started by tests/cluster/uploads.rs.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";

import { Upload } from "tus-js-client";

const endpoint = `${process.argv[2]}/v1/files`;
const headers = { authorization: `Bearer ${process.env.HOLDFAST_TOKEN}` };
const metadata = { filename: "plan.pdf", filetype: "application/pdf" };
const contents = randomBytes(200_000);

/** Resolves to the URL of the upload when it is complete, or after the first chunk if `interrupts` is set. */
function upload(bytes, { interrupts = false, ...options }) {
  return new Promise((resolve, reject) => {
    const client = new Upload(bytes, {
      endpoint,
      headers,
      metadata,
      retryDelays: null,
      onError: reject,
      onSuccess: () => resolve(client.url),
      onChunkComplete: () => interrupts && client.abort().then(() => resolve(client.url), reject),
      ...options,
    });
    client.start();
  });
}

async function download(url) {
  const response = await fetch(url, { headers });
  assert.equal(response.status, 200);
  return Buffer.from(await response.arrayBuffer());
}

async function fileCount() {
  return (await (await fetch(new URL("admin/files", endpoint), { headers })).json()).files;
}

for (const options of [
  {},
  { chunkSize: 70_000 },
  { uploadDataDuringCreation: true },
  { uploadDataDuringCreation: true, chunkSize: 70_000 },
  { overridePatchMethod: true, chunkSize: 70_000 },
]) {
  assert.ok(contents.equals(await download(await upload(contents, options))), JSON.stringify(options));
}
assert.equal((await download(await upload(Buffer.alloc(0), {}))).length, 0);

const interrupted = await upload(contents, { chunkSize: 70_000, interrupts: true });
assert.equal((await fetch(interrupted, { method: "HEAD", headers })).headers.get("upload-offset"), "70000");
assert.equal(await upload(contents, { uploadUrl: interrupted }), interrupted, "the same upload is resumed");
assert.ok(contents.equals(await download(interrupted)));

await Upload.terminate(interrupted, { headers });
assert.equal((await fetch(interrupted, { headers })).status, 404);

const before = await fileCount();
for (const options of [
  { parallelUploads: 2 },
  { uploadLengthDeferred: true, chunkSize: 70_000 },
  { protocol: "ietf-draft-03" },
]) {
  await assert.rejects(upload(contents, options), /upload_unsupported/, JSON.stringify(options));
}
assert.equal(await fileCount(), before, "a refused upload leaves no file");

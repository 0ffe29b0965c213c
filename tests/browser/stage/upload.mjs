// Attachments as an API client sends them: without a thumbnail, and with dimensions only if they are given.

import assert from "node:assert/strict";

import { uuid7 } from "./account.mjs";

/** Uploads a file and returns its id. `metadata` has `filename` and `filetype`, and may have `width` and `height`. */
export async function upload(account, bytes, metadata) {
  const request = async (method, path, headers, body) => {
    const common = { authorization: `Bearer ${account.token}`, "idempotency-key": uuid7(), "tus-resumable": "1.0.0" };
    const response = await fetch(account.urls[0] + path, { method, headers: { ...common, ...headers }, body });
    assert.ok(response.ok, `${method} ${path}: ${response.status}`);
    return response;
  };
  const encoded = Object.entries(metadata).map(
    ([name, value]) => `${name} ${Buffer.from(String(value)).toString("base64")}`,
  );
  const created = await request("POST", "/v1/files", {
    "upload-length": String(bytes.length),
    "upload-metadata": encoded.join(","),
  });
  const { id } = await created.json();
  await request(
    "PATCH",
    `/v1/files/${id}`,
    { "upload-offset": "0", "content-type": "application/offset+octet-stream" },
    bytes,
  );
  return id;
}

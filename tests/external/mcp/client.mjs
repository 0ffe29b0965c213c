// Searches and posts with the TypeScript client: `node client.mjs URL TOKEN`. It prints the id of each post,
// and stops posting when its input ends.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";

import { connectAssistant } from "./connect.mjs";

const POSTS_MAX = 2_000;
const PAUSE_MS = 5;

const [url, token] = process.argv.slice(2);
await assert.rejects(connectAssistant(url, "wrong"), { code: 401 });
const { client, call } = await connectAssistant(url, token);
await client.ping();
assert.equal((await client.listTools()).tools.length, 5);
await assert.rejects(call("read_messages", { conversation: "#missing" }), { code: "no_such_channel" });
const post = async () => {
  const { message } = await call("post_message", { conversation: "#ops", text: "news" });
  console.log(message.id);
  return message;
};
process.stdin.resume();
for (let count = 0; !process.stdin.readableEnded; count += 1) {
  assert.ok(count < POSTS_MAX);
  await post();
  await pause(PAUSE_MS);
}
const last = await post();
assert.deepEqual((await call("search_messages", { query: "news in:#ops", limit: 1 })).messages, [last]);
await client.close();

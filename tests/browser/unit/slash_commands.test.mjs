// Which texts are slash commands, and that a command is sent at most once.

import assert from "node:assert/strict";
import { test } from "node:test";

import { ApiError } from "../../../bin/node/assets/api.js";
import { SlashCommands, parseInvocation } from "../../../bin/node/assets/commands/slash_commands.js";

test("a command's name ends at whitespace or at the end of the text", () => {
  assert.deepEqual(parseInvocation("/deploy"), { name: "deploy", text: "" });
  assert.deepEqual(parseInvocation("/Deploy  web\nnow "), { name: "deploy", text: "web\nnow" });
  for (const text of [
    "/etc/hosts is wrong",
    "/deploy, please",
    " /deploy",
    "a\n/deploy",
    "/",
    "//",
    "/..",
    "/ deploy",
  ]) {
    assert.equal(parseInvocation(text), null, text);
  }
});

test("an unknown name reloads the list, and is not taken for text before the first load", async () => {
  let items = null;
  const get = async () => (items ? { items } : Promise.reject(new ApiError(0, "unreachable")));
  const commands = new SlashCommands({ is_connected: true, get });
  await assert.rejects(commands.exists("deploy"), { code: "unreachable" });
  items = [{ name: "deploy-all" }];
  assert.equal(await commands.exists("deploy"), false);
  items = [{ name: "deploy" }];
  assert.equal(await commands.exists("deploy"), true);
  items = null;
  assert.equal(await commands.exists("shrug"), false);
});

test("a command is not retried after any failure", async () => {
  for (const status of [0, 401, 409, 429, 503, 504]) {
    let attempts = 0;
    const attempt = async () => {
      attempts += 1;
      return new ApiError(status, "failed");
    };
    const commands = new SlashCommands({ api: { attempt }, ids: { next: () => "id" }, nodes: { current: "" } });
    await assert.rejects(commands.run("#ops", { name: "deploy", text: "" }), { status });
    assert.equal(attempts, 1);
  }
});

// A member connects an assistant. The official client reads with the configuration shown, until the token is revoked.

import assert from "node:assert/strict";

import { connectAssistant } from "../../external/mcp/connect.mjs";
import { inspect } from "../stage/screen.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  await stage.account("ann").register(ownerToken);
  const ann = await stage.person(1);
  await ann.signIn("ann", password);
  await ann.page.evaluate(() => (location.hash = "#/account/advanced"));
  await ann.at("assistant-connect").click();
  await ann.at("form-dialog").getByText("vendor receives").waitFor();
  await inspect(ann, "assistant-form");
  await ann.at("form-submit").click();
  const { url, headers } = JSON.parse(await ann.at("secret").nth(2).inputValue()).mcpServers.holdfast;
  const token = await ann.at("secret").nth(1).inputValue();
  assert.deepEqual([url, headers], [await ann.at("secret").first().inputValue(), { Authorization: `Bearer ${token}` }]);
  await inspect(ann, "assistant-configuration");
  await ann.at("secret-done").click();
  await ann
    .at("token")
    .filter({ hasText: /AI assistant.*Read only.*Expires/ })
    .waitFor();
  await inspect(ann, "assistant-panel");

  const { client, call } = await connectAssistant(url, token);
  try {
    assert.deepEqual(await call("find_people", { query: "ann" }), { people: [{ name: "ann" }] });
    await assert.rejects(call("post_message", { conversation: "@ann", text: "hi" }), { code: "token_scope" });
    await ann.at("token-revoke").click();
    await ann.confirm();
    await ann.at("token").waitFor({ state: "detached" });
    await assert.rejects(call("list_conversations"), { code: 401 });
  } finally {
    await client.close();
  }
}

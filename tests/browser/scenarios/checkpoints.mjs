// Checkpoints fail their check: the owner is warned and finds the cause, and members are not disturbed.

import assert from "node:assert/strict";

import { inspect } from "../stage/screen.mjs";

export async function play(stage) {
  const { ann, ben } = await stage.trio("plans");
  const owner = await stage.account("ann").login();
  // The nodes of this test cannot load the state of a team with this name.
  await owner.must("PATCH", "/v1/admin/settings", { name: "injected-fault", erase_within: 5 });
  const { id } = await owner.must("POST", "/v1/messages", { to: "#plans", text: "deleted" });
  await owner.must("DELETE", `/v1/messages/${id}`);

  await ann.at("banner").getByText("Checkpoints are failing").click();
  await ann
    .at("remarks")
    .getByText(/node 2, .* erasure waits.*does not load/)
    .waitFor();
  await inspect(ann, "failing-checkpoints");
  await ben.say("chat goes on");
  await ben.seesSent("chat goes on");
  assert.ok(!(await ben.at("banner").isVisible()));
}

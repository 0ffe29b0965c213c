// The message box acts on the right thing: the same draft in all tabs, the right message, and no vote by surprise.

import assert from "node:assert/strict";

import { VOTES } from "../../../bin/node/assets/polls/poll.js";
import { comeBack } from "../stage/attention.mjs";
import { pair } from "../stage/crowd.mjs";
import { attach, boxHolds, inspect, isSaved } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  await tabs(stage, ann);
  await waitingMessage(stage, ann);
  await pasteWhileEditing(ann);
  await polls(ann, api, ben);
}

async function tabs(stage, ann) {
  const open = async () => {
    const tab = await stage.tab(ann.page.context(), 1, "#/c/general");
    await tab.isIn("ann");
    return tab;
  };
  await ann.at("composer").fill("only once");
  const second = await open();
  await boxHolds(second, "only once");
  await attach(ann, "plan.txt", "the plan");
  await isSaved(ann);
  await comeBack(second);
  await second.at("upload").waitFor();
  await second.at("composer").press("Enter");
  await boxHolds(ann, "");
  await ann.sent("only once").getByText("plan").first().waitFor();
  await ann.at("upload").waitFor({ state: "detached" });

  await second.at("composer").fill("a long draft");
  await boxHolds(ann, "a long draft");
  await second.page.close();
  stage.people.pop();
  await ann.page.reload();
  await boxHolds(ann, "a long draft");
  await ann.isConnected();
}

async function waitingMessage(stage, ann) {
  stage.nodesMayDie();
  await ann.page.context().setOffline(true);
  await ann.say("a tpyo");
  await ann.sees("a tpyo");
  await ann.at("composer").press("ArrowUp");
  assert.equal(await ann.at("composer").inputValue(), "", "the message before it is not edited");
  await ann.page.context().setOffline(false);
  await ann.seesSent("a tpyo");
  await eventually(
    "it can be edited",
    async () => (await ann.at("composer").press("ArrowUp"), (await ann.at("composer").inputValue()) === "a tpyo"),
  );
}

async function pasteWhileEditing(ann) {
  await ann.at("composer").evaluate((input) => {
    const clipboardData = new DataTransfer();
    clipboardData.items.add(new File(["x"], "plan.txt"));
    input.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
  });
  await ann.at("toast").getByText("cannot be added to a sent message").waitFor();

  // An edit is not queued, so the box keeps it while there is no network.
  await ann.page.context().setOffline(true);
  await ann.say("a typo");
  await ann.at("toast").getByText("needs a connection").waitFor();
  await boxHolds(ann, "a typo");
  await ann.page.context().setOffline(false);
  await ann.isConnected();
  await ann.at("composer").press("Enter");
  await ann.sees("a typo");
}

async function polls(ann, api, ben) {
  await ann.say("/poll Lunch?\n- Pizza\n- Salad\n- Soup");
  await ann.seesSent("Lunch?");
  const { id, text } = (await api.history("#general")).at(-1);
  const [question, pizza, salad, soup] = text.split("\n");
  assert.equal(pizza, `${VOTES[0]} Pizza`);
  await ben.must("PUT", `/v1/messages/${id}/reactions/${encodeURIComponent(VOTES[0])}`);
  await ann.at("poll-option").locator('[data-count="1"]').waitFor();
  const edit = async (...lines) => {
    await ann.at("composer").press("ArrowUp");
    await ann.at("editing").waitFor();
    await ann.say(lines.join("\n"));
  };

  await edit(question, pizza, soup, "Vote by **noon**");
  await ann.at("poll-note").getByText("Vote by").waitFor();
  assert.deepEqual(
    await ann
      .at("poll-option")
      .getByTestId("reaction")
      .evaluateAll((all) => all.map(({ dataset }) => dataset.emoji + dataset.count)),
    [`${VOTES[0]}1`, `${VOTES[2]}0`],
  );

  await edit(question, salad.replace(VOTES[1], VOTES[0]), soup);
  await ann.at("confirm-dialog").getByText("Pizza").waitFor();
  await inspect(ann, "poll-edit");
  await ann.at("cancel").click();
  assert.match((await api.must("GET", `/v1/messages/${id}`)).text, /Pizza/);
  await ann.at("composer").press("Enter");
  await ann.confirm();
  await ann.at("poll-option").getByText("Salad").waitFor();
}

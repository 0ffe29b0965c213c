// An approval bot on unchanged Bolt for JavaScript. The `slack_bot` scenario forks it with the three settings from the
// bot's page, and gets a report of each click.

import assert from "node:assert/strict";
import dns from "node:dns";

import { App, LogLevel } from "@slack/bolt";

// Bolt's default is slack.com. The nodes have IP addresses, so this process need not resolve any name.
assert.match(process.env.SLACK_API_URL, /^https?:\/\/127\.0\.0\.\d+:\d+\//);
dns.lookup = (name) => assert.fail(`the bot tried to resolve ${name}`);
process.once("disconnect", () => process.exit());

const { SLACK_BOT_TOKEN: token, SLACK_APP_TOKEN: appToken } = process.env;
const app = new App({ token, appToken, socketMode: true, logLevel: LogLevel.WARN });

const plain = (text) => ({ type: "plain_text", text });
const button = (id, label, more) => ({ type: "button", action_id: id, value: "v42", text: plain(label), ...more });
const question = {
  title: plain("Reject"),
  text: plain("The release will be <b>discarded</b>."),
  confirm: plain("Yes"),
  deny: plain("No"),
};

function withButtons(text, elements) {
  return {
    text,
    blocks: [
      { type: "section", text: { type: "mrkdwn", text } },
      { type: "actions", elements },
    ],
  };
}

app.event("app_mention", ({ event, say }) => {
  const buttons = [
    button("approve", "Approve", { style: "primary" }),
    button("reject", "Reject", { style: "danger", confirm: question }),
    button("details", "<i>Details</i>"),
  ];
  return say({ ...withButtons(`Deploy ${event.text.split(" ").at(-1)}?`, buttons), thread_ts: event.thread_ts });
});

app.action("sure", async ({ ack, action, respond }) => {
  await ack();
  await respond({ text: `Stopped ${action.value}`, replace_original: true });
});

app.action("take", async ({ ack, action, body, respond }) => {
  await ack();
  await respond({
    blocks: body.message.blocks.filter(({ block_id: id }) => id !== action.block_id),
    replace_original: true,
  });
});

app.action(/approve|reject|details|undo/, async ({ ack, action, body, client, respond }) => {
  const { user } = await client.users.info({ user: body.user.id });
  process.send({ action: action.action_id, value: action.value, user: user.name });
  await ack();
  const [channel, { ts, thread_ts }] = [body.channel.id, body.message];
  if (action.action_id === "details")
    await client.chat.postEphemeral({ channel, thread_ts, user: user.id, text: `Secret *plan* for ${user.name}` });
  else if (action.action_id === "reject") await respond({ text: `Rejected by ${user.name}`, replace_original: true });
  else
    await client.chat.update({
      channel,
      ts,
      ...withButtons(`Approved by ${user.name}`, [button("undo", "Roll back")]),
      attachments: [{ color: "good", text: "Rolling out" }],
    });
});

app.command("/deploy", async ({ ack, command, respond }) => {
  const request = (name) => ({
    type: "section",
    text: { type: "mrkdwn", text: `Request for *${name}*` },
    accessory: button("take", "Take"),
  });
  if (command.text === "list") return ack({ response_type: "in_channel", blocks: ["web", "api", "db"].map(request) });
  if (command.text === "stop") return ack(withButtons("Sure?", [button("sure", "Stop", { style: "danger" })]));
  if (command.text !== "later") return ack(`Queued ${command.text}`);
  await ack();
  await respond("Done at last");
});

await app.start();
await assert.rejects(app.client.views.publish({ user_id: "U1", view: { type: "home", blocks: [] } }), /unknown_method/);
process.send("ready");

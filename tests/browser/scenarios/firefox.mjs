// A smoke test in Firefox: the everyday workflows, a failover and a reload.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

import { testId } from "../stage/firefox.mjs";
import { eventually } from "../stage/wait.mjs";

export { openStage } from "../stage/firefox.mjs";

const THUMBS_UP = "\u{1f44d}";
const IMAGE = { path: fileURLToPath(new URL("../images/plain.jpg", import.meta.url)), width: 64 };
const MESSAGES = testId("messages");
const THREAD = testId("thread");
const SENT = testId("message", { state: "sent" });

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const ben = await stage.account("ben").register(ownerToken);
  const ann = await stage.person(1);
  await signUp(ann, "ann", password);
  for (const name of ["ops", "plans"]) {
    await createChannel(ann, name);
    await ben.must("POST", `/v1/channels/${name}/join`);
  }

  await sendFormattedMessage(ann);
  await uploadImage(ann);
  const question = await ben.send("#plans", "Who brings the cake?");
  await ann.sees(messageById(question.id), "Who brings the cake?");
  await react(ann, ben, question);
  await replyInThread(ann, ben, question);
  await jumpToChannel(ann, "#ops");
  await chatThroughFailover(stage, ann, ben);

  await ann.page.reload();
  await ann.sees(testId("app", { user: "ann" }));
  await ann.sees(SENT, "Still there?");
}

const messageById = (id) => `${MESSAGES} ${testId("message", { id })}`;
const pane = (conversation) => testId("conversation-pane", { conversation });

/** Waits until the web client is connected, and returns the id of its node. */
function connectedNode(user) {
  const read = (banners) => Number(banners[0]?.dataset.node);
  return eventually("the client is connected", () => user.page.$$eval(testId("banner", { state: "connected" }), read));
}

async function send(user, text, parent = "") {
  await user.type(`${parent} ${testId("composer")}`, text);
  await user.page.keyboard.press("Enter");
}

async function signUp(user, name, password) {
  await user.click(testId("sign-tab-up"));
  await user.type(testId("sign-name"), name);
  await user.type(testId("sign-password"), password);
  await user.click(testId("sign-up"));
  await user.sees(testId("app", { user: name }));
  await connectedNode(user);
}

async function createChannel(user, name) {
  await user.click(testId("create-channel"));
  await user.type(testId("channel-name"), name);
  await user.click(testId("channel-submit"));
  await user.sees(pane(`#${name}`));
}

async function sendFormattedMessage(ann) {
  await send(ann, "**bold** and `code`");
  await ann.sees(`${SENT} ${testId("message-text")} strong`, "bold");
  await ann.sees(`${SENT} ${testId("message-text")} code`, "code");
}

async function uploadImage(ann) {
  const input = await ann.page.$(testId("attach-input"));
  await input.uploadFile(IMAGE.path);
  await ann.sees(testId("upload", { state: "done" }));
  await send(ann, "The harbour");
  const image = `${SENT} ${testId("picture")} img`;
  await ann.sees(image);
  await eventually("the image is decoded", async () => {
    return (await ann.page.$eval(image, (element) => element.naturalWidth)) === IMAGE.width;
  });
}

async function react(ann, ben, { id }) {
  await ann.page.locator(messageById(id)).hover();
  await ann.click(`${messageById(id)} ${testId("react")}`);
  await ann.click(`${testId("picker")} [data-emoji="${THUMBS_UP}"]`);
  await ann.sees(`${messageById(id)} ${testId("reaction", { emoji: THUMBS_UP })}`);
  await eventually("the reaction is stored", async () => {
    const { reactions } = await ben.must("GET", `/v1/messages/${id}`);
    return reactions?.[THUMBS_UP]?.includes("ann");
  });
}

async function replyInThread(ann, ben, { id, seq }) {
  await ben.send("#plans", "Not me.", { reply_to: id });
  await ann.click(`${messageById(id)} ${testId("replies")}`);
  await ann.sees(`${THREAD} ${testId("message-text")}`, "Not me.");
  await send(ann, "I do.", THREAD);
  await ann.sees(`${THREAD} ${testId("message-text")}`, "I do.");
  await eventually("the reply is stored in the thread", async () => {
    return (await ben.history("#plans")).some(({ text, thread }) => text === "I do." && thread === seq);
  });
}

async function jumpToChannel(ann, channel) {
  const { keyboard } = ann.page;
  await keyboard.down("Control");
  await keyboard.press("k");
  await keyboard.up("Control");
  await ann.sees(`${testId("finder-input")}:focus`);
  await keyboard.type(channel.slice(1));
  await ann.sees(testId("finder-item", { target: channel }));
  await keyboard.press("Enter");
  await ann.sees(pane(channel));
}

async function chatThroughFailover(stage, ann, ben) {
  const node = await connectedNode(ann);
  stage.nodesMayDie();
  await stage.director.kill(node);
  await send(ann, "Still there?");
  await ann.sees(SENT, "Still there?");
  await ben.send("#ops", "Yes.");
  await ann.sees(SENT, "Yes.");
  assert.notEqual(await connectedNode(ann), node);
  assert.deepEqual(
    (await ben.history("#ops")).map(({ text }) => text),
    ["Still there?", "Yes."],
  );
  // The address bar still names this node, so a reload needs it.
  await stage.director.start(node);
}

// Writing as people are used to: pasting, lists, the preview, mentions, links, reminders and scheduled messages.

import assert from "node:assert/strict";

import { boxHolds, inspect, navigate } from "../stage/screen.mjs";
import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  stage.mayBeRefused(400);
  const { ann, ben, cleo } = await stage.trio("talk");
  await ben.page.close();
  await pasting(ann);
  await lists(ann);
  await preview(ann);
  await mentions(stage, ann, cleo);
  await links(ann, cleo);
  await reminders(ann);
  await scheduledMessages(ann, cleo);
  await titles(ann);
  await shortcutsOnAMac(ann);
}

/** Pastes as the browser would, which inserts the plain text unless the page has handled the event. */
function paste(person, plain, html = "") {
  return person.at("composer").evaluate(
    (input, [plain, html]) => {
      const clipboardData = new DataTransfer();
      clipboardData.setData("text/plain", plain);
      clipboardData.setData("text/html", html);
      input.focus();
      if (input.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true })))
        document.execCommand("insertText", false, plain);
    },
    [plain, html],
  );
}

async function pasting(ann) {
  for (const [html, markdown] of [
    [
      '<p>See <a href="https://a.org/x_(1)">the [new] plan</a>, <b>now </b>or <i>never</i>.</p><p>Next<br>line</p>',
      "See [the \u206e[new\u206e] plan](https://a.org/x_%281%29), **now** or _never_.\nNext\nline",
    ],
    [
      '<b style="font-weight:normal"><p><span style="font-weight:700">Docs</span><span> text</span></p><ol><li><p>one</p></li><ul><li><p>inner</p></li></ul><li>two</li></ol></b>',
      "**Docs** text\n1. one\n   - inner\n2. two",
    ],
    [
      "<style>p { color: red }</style><h2>Title</h2>\n<pre>a  \n\n\n  b</pre><blockquote>said</blockquote>",
      "## Title\n```\na  \n\n\n  b\n```\n> said",
    ],
    [
      "<table><tr><th>a</th><th>b</th></tr><tr><td><code>1</code></td><td>2</td></tr></table>",
      "| a | b |\n| --- | --- |\n| `1` | 2 |",
    ],
    [
      '<a href="javascript:alert(1)">run</a><img src="https://elsewhere.example/x" onerror="alert(1)"><script>alert(1)</script>',
      "plain",
    ],
    ['<div style="white-space: pre;"><div><span style="font-weight: bold;">def</span> f():</div></div>', "plain"],
    [`<b>large</b>${" ".repeat(1 << 20)}`, "plain"],
    [`${"<span>".repeat(200)}<b>deep</b>`, "plain"],
  ]) {
    await ann.at("composer").fill("");
    await paste(ann, "plain", html);
    assert.equal(await ann.at("composer").inputValue(), markdown);
  }
  await ann.at("composer").fill("read the plan today");
  await ann.at("composer").evaluate((input) => input.setSelectionRange(5, 14));
  await paste(ann, "https://a.org/plan");
  await boxHolds(ann, "read [the plan](https://a.org/plan) today");
  await ann.page.keyboard.press("Control+z");
  await boxHolds(ann, "read the plan today");
}

async function lists(ann) {
  for (const [first, expected] of [
    ["- a", "- a\n- b\nend"],
    ["9. a", "9. a\n10. b\nend"],
    ["  * [x] a", "  * [x] a\n  * [ ] b\nend"],
    ["-a", "-a\nb\n\nend"],
  ]) {
    await ann.at("composer").fill(first);
    for (const key of ["Shift+Enter", "b", "Shift+Enter", "Shift+Enter", ..."end"]) await ann.page.keyboard.press(key);
    await boxHolds(ann, expected);
  }
}

async function preview(ann) {
  const text = "*one star* and **two** for @ben\n- a list";
  await ann.at("composer").fill(text);
  await ann.at("emphasis-hint").waitFor();
  await ann.at("write-preview").click();
  const previewed = ann.at("draft-preview").getByTestId("message-text");
  await previewed.locator("em").getByText("one star").waitFor();
  await inspect(ann, "preview");
  const html = await previewed.innerHTML();
  await ann.at("send").click();
  await ann.sent("one star").locator("em").waitFor();
  assert.equal(await ann.sent("one star").getByTestId("message-text").innerHTML(), html);
  await ann.at("draft-preview").waitFor({ state: "hidden" });
  await ann.at("write-preview").click();
  await ann.at("composer").fill("*again*");
  assert.equal(await ann.at("emphasis-hint").isVisible(), false, "the hint is shown once");
}

async function mentions(stage, ann, cleo) {
  const { keyboard } = ann.page;
  await cleo.must("PATCH", "/v1/me", { display_name: "Cleo Okafor" });
  await cleo.send("#talk", "hello");
  await ann.at("message-author").getByText("Cleo Okafor").waitFor();
  await ann.at("composer").fill("");
  await keyboard.type("@cleo ok");
  await keyboard.press("Enter");
  await eventually("the word is sent", async () => (await cleo.history("#talk")).at(-1).text === "@cleo ok");
  await keyboard.insertText("確認＠ｃｌ");
  await ann.at("hint").getByText("@cleo").waitFor();
  await keyboard.press("Enter");
  await boxHolds(ann, "確認@cleo ");

  await ann.at("composer").fill("");
  await ann.message("hello").hover();
  await ann.at("quick-reaction").first().click();
  await ann.message("hello").getByTestId("reaction").waitFor();
  await keyboard.type("sure thing");
  await boxHolds(ann, "sure thing");

  const names = ["dan", "eve", "fay", "gus"];
  for (const name of names) await stage.account(name).register();
  await ann.say(
    names
      .slice(1)
      .map((name) => `＠${name}`)
      .join("、") + "!",
  );
  await ann.at("not-notified").getByText("3 people were not notified.").waitFor();
  await inspect(ann, "not-notified");
  await ann.at("add-mentioned").getByText("Add all").click();
  await eventually("all are added", async () => (await ann.at("not-notified").count()) === 0);
  assert.equal((await cleo.must("GET", "/v1/channels/talk")).members, 6);
}

async function links(ann, cleo) {
  await cleo.must("POST", "/v1/channels", { name: "other", topic: "Board: https://example.org/a_b *now*" });
  const linked = await cleo.send("#other", "the old text");
  await cleo.send("#talk", `${ann.url}/#/m/${linked.id}`);
  await ann.at("message-preview").getByText("the old text").waitFor();
  await cleo.must("PATCH", `/v1/messages/${linked.id}`, { text: "the new text" });
  await ann.at("message-preview").getByText("the new text").waitFor();
  await navigate(ann, "#/c/other");
  await ann.page.locator('.topic a[href="https://example.org/a_b"]').waitFor();
  assert.match(
    await ann.page.locator(".conversation > header .topic").first().textContent(),
    /Board: https:\/\/example.org\/a_b \*now\*$/,
  );
  await ann.open("#talk");
}

async function reminders(ann) {
  await ann.say("/remind @ben send the report in 10m");
  await ann.at("command-error").getByText("only for yourself").waitFor();
  await ann.say("/remind me every Friday at 3pm to water the plants");
  await ann
    .at("toast")
    .getByText(/Reminder set for Fri.*15:00. Repeats every week/)
    .waitFor();
  await ann.say("/remind me to renew the domain tomorrow evening");
  await ann.at("schedule-note").waitFor();
  const dialog = ann.at("form-dialog");
  assert.deepEqual(
    [await dialog.locator("[name=time]").inputValue(), await dialog.locator("[name=text]").inputValue()],
    ["18:00", "renew the domain"],
  );
  await dialog.locator("[name=every]").selectOption("day");
  await inspect(ann, "remind-dialog");
  await ann.at("form-submit").click();
  await ann.at("open-scheduled").click();
  for (const rule of ["Repeats every day", "Repeats every week"])
    await ann.at("scheduled-item").getByText(rule).waitFor();
  await inspect(ann, "repeating");
  await ann.open("#talk");
}

async function scheduledMessages(ann, cleo) {
  await ann.at("composer").fill("@dan look at this");
  await ann.at("send-later").click();
  await ann.at("form-submit").click();
  await ann.page.locator('[data-testid="not-notified"][data-user="dan"]').waitFor();
  await ann.at("scheduled-here").getByText("look at this").waitFor();
  await inspect(ann, "scheduled-here");
  await ann.at("scheduled-here").getByTestId("scheduled-send").click();
  await ann.seesSent("look at this");
  await ann.at("scheduled-here").waitFor({ state: "detached" });
  assert.equal((await cleo.history("#talk")).filter(({ text }) => text.endsWith("look at this")).length, 1);
}

async function titles(ann) {
  for (const [title, label] of [
    ["C++", "#c"],
    ["C#", "#c-2"],
  ]) {
    await ann.at("create-channel").click();
    await ann.at("channel-name").fill(title);
    await ann.at("channel-submit").click();
    await ann.isAt(label);
  }
}

async function shortcutsOnAMac(ann) {
  await ann.page.evaluate(() => Object.defineProperty(navigator, "platform", { value: "MacIntel" }));
  await ann.page.keyboard.press("Meta+/");
  assert.match(await ann.at("keys-dialog").textContent(), /^(?!.*Ctrl).*\u2318\+K/s);
}

// The main screens in every language. A pseudo-language with longer texts finds those that are hard-coded or cut off.

import assert from "node:assert/strict";

import { CATALOGS } from "../stage/catalogs.mjs";
import { pair, speak } from "../stage/crowd.mjs";
import { inspect, navigate } from "../stage/screen.mjs";

/** Each has its address, an element that shows it, and perhaps a control that leads there. */
const SCREENS = [
  ["home", "#/", "conversation"],
  ["channel", "#/c/general", "message"],
  ["thread", "#/c/general/1/thread", "also-send"],
  ["unreads", "#/unreads", "unreads-view"],
  ["threads", "#/threads", "feed-item"],
  ["activity", "#/activity", "activity-view"],
  ["channels", "#/channels", "channel-row"],
  ["reminder", "#/scheduled", "form-dialog", "new-reminder"],
  ["account", "#/account/profile", "profile-save"],
  ["notifications", "#/account/notifications", "sign-out"],
  ["team", "#/team", "person", "team-people"],
  ["settings", "#/team", "policies", "team-rules"],
  ["cluster", "#/cluster", "node-row"],
];
/** Every screen in every language would take minutes. */
const INSPECTED = ["channel", "settings"];
/** The words that come from people, from the nodes or from the browser's dates. */
const DATA =
  /^(ann|ben|general|team|https|meet|example|org|room|AN|BE|Holdfast|Ctrl|Shift|Enter|UTC|[kMGT]?B|Uhr|Jan|Feb|Mär|Apr|Mai|Jun|Jul|Aug|Sep|Okt|Nov|Dez)/;

/** Makes each word a third longer, in letters that no hard-coded text has. */
function pseudo(text) {
  return text.replace(/\{\w+\}|[A-Za-z]+/g, (word) =>
    word.startsWith("{")
      ? word
      : [...word, ...word.slice(0, word.length / 3)].map((it) => "áéíóúñçšž"[it.charCodeAt(0) % 9]).join(""),
  );
}

export async function play(stage) {
  const { ann, api, ben } = await pair(stage);
  const root = await api.send("#general", "1 + 1");
  await ben.send("#general", "2, @ann", { reply_to: root.id, thread_only: true });
  await ann.page.context().close();
  const texts = Object.fromEntries(Object.entries(CATALOGS.en).map(([key, text]) => [key, pseudo(text)]));
  const faults = [];
  for (const phone of [false, true]) {
    await speak(api, "en");
    const person = await stage.person(1, { phone });
    if (phone) await person.page.setViewportSize({ width: 320, height: 640 });
    await person.signIn("ann", stage.director.password);
    const switchTo = async (code) => {
      await speak(api, code);
      await person.page.locator(`html[lang="${code}"]`).waitFor();
    };
    await person.page.route(/lang\/de\.json/, (route) => route.fulfill({ json: texts }), { times: 1 });
    await switchTo("de");
    await visit(person, SCREENS, async (name) => {
      const { words, cut } = await person.page.evaluate(readScreen);
      const found = [...words.filter((word) => !DATA.test(word)), ...cut.map((text) => `cut off: ${text}`)];
      faults.push(...new Set(found.map((fault) => `${name}${phone ? " on a phone" : ""}: ${fault}`)));
    });
    for (const code of Object.keys(CATALOGS)
      .filter((it) => it !== "en")
      .reverse()) {
      await switchTo(code);
      await visit(
        person,
        SCREENS.filter(([name]) => INSPECTED.includes(name)),
        async (name) => {
          await inspect(person, `${code}-${name}`);
          faults.push(
            ...(await person.page.evaluate(readScreen)).cut.map((text) => `${name} in ${code}: cut off: ${text}`),
          );
        },
      );
    }
    await person.page.context().close();
  }
  assert.deepEqual(faults, []);
}

async function visit(person, screens, check) {
  for (const [name, hash, shown, control] of screens) {
    await navigate(person, hash);
    if (control) await person.at(control).click();
    await person.at(shown).filter({ visible: true }).first().waitFor();
    await check(name);
    if (shown === "form-dialog") await person.page.keyboard.press("Escape");
  }
}

/** Returns the visible words in ASCII, and the labels of controls and headings that are not shown whole. */
function readScreen() {
  const [words, cut] = [[], []];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const { parentElement: parent, data } = walker.currentNode;
    if (!parent.checkVisibility() || parent.closest('time, code, option, svg, table, .unseen, [lang="en"]')) continue;
    words.push(...(data.match(/(?<![\p{L}\d])[A-Za-z]{3,}(?![\p{L}\d])/gu) ?? []));
    if (!parent.closest("button, a, h1, h2, label, legend") || parent.closest("bdi, .gist") || data.trim() === "")
      continue;
    const range = document.createRange();
    range.selectNode(walker.currentNode);
    const { right } = range.getBoundingClientRect();
    for (let box = parent; box; box = box.parentElement) {
      const clips = getComputedStyle(box).overflowX !== "visible" || box.matches("button");
      if (clips && right > box.getBoundingClientRect().right + 1) cut.push(data);
    }
  }
  for (const list of document.querySelectorAll("select")) {
    if (list.getBoundingClientRect().right > list.parentElement.getBoundingClientRect().right + 1) cut.push(list.name);
  }
  return { words, cut: [...new Set(cut)] };
}

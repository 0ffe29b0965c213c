// Property: a pasted message has the words, lines and columns of its source.
//
// The browser is the reference. It lays out generated HTML, which is then really copied, pasted, sent and rendered.

import assert from "node:assert/strict";

import { pair } from "../stage/crowd.mjs";

const CASES = Number(process.env.HOLDFAST_PASTES ?? 40);
const WORDS = [
  "one",
  "two",
  "Grüße",
  "日本",
  "a_b",
  "_x_",
  "*",
  "**y**",
  "`",
  "~~",
  "~",
  "[z]",
  "(q)",
  "#",
  "-",
  "1.",
  "&gt;",
  "|",
  "---",
  "&lt;b&gt;",
  "\\",
  ":tada:",
  "end.",
  "https://a.test/x_y",
];
const INLINE = ["b", "i", "s", "code", "span", 'a href="https://b.test/"'];
const REPORTED = [
  "<pre>cd /srv<br>ls</pre>",
  "<pre><div>cd /srv</div><div>  ls</div></pre>",
  '<div style="white-space: pre-wrap">one\n<a href="https://a.test/">two</a>\nthree</div>',
  "<table><tr><th colspan=2>a<th>b<tr><td rowspan=2>c<td>d<td>e<tr><td>f<td>g</table>",
  "<p><b>Hel</b><b>lo</b> un<i>believ</i>able</p>",
  "<ul><li><input type=checkbox checked> done<li><input type=checkbox> open</ul>",
];

function generate(seed) {
  let state = seed;
  const below = (limit) => ((state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) >>> 12) % limit;
  const pick = (items) => items[below(items.length)];
  const some = (max, make) => Array.from({ length: 1 + below(max) }, make).join("");
  const wrap = (tag, content) => `<${tag}>${content}</${tag.split(" ")[0]}>`;
  const inline = (depth = 2) =>
    some(3, () => (depth > 0 && below(2) ? wrap(pick(INLINE), inline(depth - 1)) : pick(WORDS)) + pick(["", " ", " "]));
  const list = (depth) =>
    wrap(
      pick(["ul", "ol"]),
      some(3, () => wrap("li", inline() + (depth > 0 && below(3) === 0 ? list(depth - 1) : ""))),
    );
  const row = () =>
    wrap(
      "tr",
      some(2, () => wrap(pick(["td", "td", "td colspan=2", "td rowspan=2"]), inline(1))),
    );
  const blocks = [
    () => wrap("p", `${inline()}<br>${inline()}`),
    () => wrap(pick(["h2", "div", "blockquote"]), inline()),
    () =>
      wrap(
        'div style="white-space: pre-wrap"',
        some(3, () => `${inline()}\n`),
      ),
    () =>
      wrap(
        "pre",
        some(3, () => pick(["", "  "]) + inline(0) + pick(["\n", "<br>"])),
      ),
    () => wrap("table", wrap("tr", "<th>h".repeat(8)) + some(3, row)),
    () => list(1),
  ];
  return some(3, () => pick(blocks)());
}

/** Runs in the page: the visible lines, the code with its indentation, each cell with its column, and the checkboxes. */
function contentOf(parent) {
  // A row may replace its text at any time, so that is looked up here.
  const root = parent.querySelector(".text") ?? parent;
  const all = (selector) => [...root.querySelectorAll(selector)];
  for (const added of all(".host, .number, button, .after")) added.remove();
  const tidy = (text) => text.replace(/\s+/g, " ").trim();
  const lines = (element, clean) => element.innerText.split("\n").map(clean).filter(Boolean);
  const column = (cell) =>
    new Set(
      [...cell.closest("table").querySelectorAll("td, th")]
        .map((it) => it.offsetLeft)
        .filter((left) => left < cell.offsetLeft),
    ).size;
  return {
    lines: lines(root, tidy),
    code: all("pre").map((it) => lines(it, (line) => line.trimEnd())),
    cells: all("td, th")
      .filter((it) => tidy(it.innerText))
      .map((it) => `${column(it)} ${tidy(it.innerText)}`),
    boxes: all("input, .task").map((it) => it.checked ?? it.children.length > 0),
  };
}

export async function play(stage) {
  const { ann } = await pair(stage);
  const source = await ann.page.context().newPage();
  const paste = async (html, before = "", after = "") => {
    await source.setContent(html);
    await source.keyboard.press("Control+a");
    await source.keyboard.press("Control+c");
    await ann.at("composer").fill(before + after);
    await ann.at("composer").evaluate((it, at) => it.setSelectionRange(at, at), before.length);
    await ann.at("composer").press("Control+v");
    return ann.at("composer").inputValue();
  };
  const failures = [];
  for (const [index, html] of [
    ...REPORTED,
    ...Array.from({ length: CASES }, (_, seed) => generate(seed * 7_919)),
  ].entries()) {
    // Text without any formatting is pasted as it is, because it may be Markdown.
    // Every other block is pasted between typed words, which must then read like paragraphs around it. Of a
    // lone paragraph or quote, the browser copies only the text.
    const isBetween = index % 2 === 1 && /^<(ul|ol|table|pre|h2)>/.test(html) && /<\/(ul|ol|table|pre|h2)>$/.test(html);
    const markdown = await (isBetween
      ? paste(html, "**start**", "stop")
      : paste(`<p><b>start</b></p>${html}<p>stop</p>`));
    if (isBetween) await source.setContent(`<p>start</p>${html}<p>stop</p>`);
    await ann.at("composer").press("Enter");
    const shown = await ann.page.locator(`[data-seq="${index + 1}"]:has(.mark)`).evaluate(contentOf);
    const [actual, expected] = [shown, await source.locator("body").evaluate(contentOf)].map((it) =>
      JSON.stringify(it),
    );
    if (actual !== expected) failures.push([html, markdown, actual, expected].join("\n"));
  }
  assert.ok(failures.length === 0, failures.join("\n\n"));

  const blocks = [
    ["<ul><li>a<li>b</ul>", "- a\n- b", "\n\n"],
    ["<table><tr><td>a<td>b<tr><td>c<td>d</table>", "| a | b |\n| --- | --- |\n| c | d |", "\n\n"],
    ["<b>a</b> b", "**a** b", ""],
  ];
  for (const [html, markdown, gap] of blocks) {
    assert.equal(await paste(html, "Typed: ", " more"), `Typed: ${gap}${markdown}${gap} more`);
    if (gap) assert.equal(await paste(html, "Typed:\n", "\n\nmore"), `Typed:${gap}${markdown}${gap}more`);
  }
  assert.equal(await paste("<b>10<sup>6</sup></b>"), "**10⁶**");
  assert.equal(await paste("H<sub>2</sub>O, 2<sup>n+1</sup>, 1<sup>st</sup>"), "H₂O, 2^(n+1), 1st");

  const rows = ["if a:", "    b()"].map((line, index) => `<tr><td>${index}<td style="white-space: pre">${line}`);
  assert.match(await paste(`<table>${rows.join("")}</table>`), /^0\tif a:\n1\t {4}b\(\)/);
}

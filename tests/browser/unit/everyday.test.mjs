// Passwords, sizes, titles, notices and previews.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { ambiguousTitles } from "../../../bin/node/assets/channels/channel_names.js";
import { CACHED_CHANNELS_MAX, ChannelNotices } from "../../../bin/node/assets/channels/channel_notices.js";
import { checkNewPassword } from "../../../bin/node/assets/sign_in/common_passwords.js";
import {
  MessagePreviews,
  PREVIEWS_MAX,
  PREVIEWS_PER_MESSAGE_MAX,
} from "../../../bin/node/assets/messages/message_links.js";
import { Nodes } from "../../../bin/node/assets/nodes.js";
import { size } from "../../../bin/node/assets/text.js";
import { noticeText } from "../../../bin/node/assets/channels/notice_line.js";
import { CATALOGS } from "../stage/catalogs.mjs";

test("the most common passwords are refused", () => {
  for (const password of [
    "password",
    "P@ssw0rd!",
    "12345678",
    "87654321",
    "qwerty123",
    "1q2w3e4r",
    "11111111",
    "abcd1234",
    "Summer2026!",
    "123123123",
    "annabel1",
  ]) {
    assert.throws(() => checkNewPassword(password, "annabel"), { code: "password_common" }, password);
  }
  for (const password of ["correct horse battery", "my password is long", "пароль для чата", "8305719264", "k9$Tw2vQ"])
    checkNewPassword(password);
});

test("sizes have the figures of the nodes and chatctl", () => {
  assert.deepEqual([25 << 20, 3_200_000, 1_536].map(size), ["25 MB", "3 MB", "1.5 kB"]);
});

test("every rejection of the fold is translated", () => {
  const source = readFileSync(new URL("../../../chat/src/rejection/table.rs", import.meta.url), "utf8");
  const codes = [...source.matchAll(/^ {4}\w+: [A-Z]\w+, "([a-z_]+)"/gm)].map(([, code]) => code);
  assert.ok(codes.length > 100);
  assert.deepEqual(
    codes.filter((code) =>
      Object.entries(CATALOGS).some(
        ([language, texts]) => language !== "en" && (texts[`error.${code}`] ?? "{said}") === "{said}",
      ),
    ),
    [],
  );
});

test("a title that could be taken for another channel's needs its name", () => {
  const channels = [
    ["#general", "general"],
    ["#a", "General"],
    ["#b", "g\u0435neral"],
    ["#c", "продажи"],
  ];
  assert.deepEqual([...ambiguousTitles(channels)], ["#a", "#b"]);
});

test("joining and leaving repeatedly takes one short line", () => {
  const notices = Array.from({ length: 99 }, (_, at) => ({ by: "ann", change: at % 2 ? "left" : "joined" }));
  assert.equal(noticeText(notices, String), "ann left. ann joined.");
});

test("the notices of a limited number of channels are cached", async () => {
  const notices = new ChannelNotices({ api: { get: async () => ({ items: [{}] }) }, tell() {} });
  for (let at = 0; at <= CACHED_CHANNELS_MAX; at += 1) await notices.open(`#${at}`);
  assert.deepEqual([notices.of("#0").length, notices.of("#1").length], [0, 1]);
});

test("previews are limited, and only for this cluster's links", () => {
  let requests = 0;
  const previews = new MessagePreviews({
    nodes: new Nodes("https://chat.example", []),
    get: async () => (requests += 1),
    tell() {},
  });
  const show = (host, ids) =>
    previews.of({ text: "#/m/", rich: ids.map((id) => ({ type: "link", value: `https://${host}/#/m/${id}` })) });
  show("other.example", [9]);
  show("chat.example", [1, 2, 3, 4]);
  assert.equal(requests, PREVIEWS_PER_MESSAGE_MAX);
  for (let id = 1; id <= 2 * PREVIEWS_MAX; id += 1) show("chat.example", [id]);
  assert.equal(requests, PREVIEWS_MAX);
});

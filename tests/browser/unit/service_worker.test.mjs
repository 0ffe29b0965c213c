// The service worker's decisions, with the browser replaced. The push and offline scenarios run it in real ones.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import { CATALOGS } from "../stage/catalogs.mjs";

const SOURCE = readFileSync(new URL("../../../bin/node/assets/service-worker.js", import.meta.url), "utf8");
const TEXTS = Object.fromEntries(["en", "de"].map((code) => [code, CATALOGS[code]["notification.resubscribe"]]));
const ORIGIN = "https://chat.test";

function startWorker(windows = [], globals = {}) {
  const [listeners, shown, opened] = [{}, [], []];
  const self = {
    location: new URL(ORIGIN),
    texts: TEXTS,
    navigator: { language: "en-US" },
    addEventListener: (type, listener) => (listeners[type] = listener),
    registration: {
      getNotifications: async ({ tag }) => shown.filter((one) => one.tag === tag).slice(-1),
      showNotification: async (title, options) => shown.push({ title, ...options, close() {} }),
    },
    clients: { matchAll: async () => windows, openWindow: async (url) => opened.push(url) },
  };
  runInNewContext(SOURCE, { self, URL, ...globals });
  const dispatch = (type, event) => new Promise((waitUntil) => listeners[type]({ ...event, waitUntil }));
  const push = (text) => dispatch("push", { data: text && { json: () => JSON.parse(text) } });
  return {
    self,
    listeners,
    dispatch,
    shown,
    opened,
    push,
    click: () => dispatch("notificationclick", { notification: shown.at(-1) }),
  };
}

function payload(message, origin = ORIGIN) {
  const notification = {
    title: "ben",
    body: "hello",
    tag: "@ben",
    navigate: `${origin}/#/m/${message}`,
    data: { message },
  };
  return JSON.stringify({ web_push: 8030, notification });
}

test("a push that cannot be read still shows a notification", async () => {
  const { push, shown } = startWorker();
  const unreadable = [null, "not JSON", "null", "{}", '{"notification": {"navigate": "https://"}}'];
  for (const text of unreadable) await push(text);
  assert.deepEqual(
    shown.map(({ title, renotify }) => [title, renotify]),
    unreadable.map(() => ["Holdfast", false]),
  );
});

test("a duplicate is shown without alerting again", async () => {
  const { push, shown } = startWorker();
  for (const message of ["7", "7", "8"]) await push(payload(message));
  assert.deepEqual(
    shown.map(({ renotify }) => renotify),
    [true, false, true],
  );
});

test("a duplicate keeps the title and body that are shown", async () => {
  const { push, shown } = startWorker();
  shown.push({ title: "Ben Okafor", body: "the full text", tag: "@ben", data: { message: "7" } });
  for (const message of ["7", "8"]) await push(payload(message));
  assert.deepEqual(
    shown.slice(1).map(({ title, body }) => [title, body]),
    [
      ["Ben Okafor", "the full text"],
      ["ben", "hello"],
    ],
  );
});

test("the ordinary push replaces an incoming call without alerting again, and never the reverse", async () => {
  const { push, shown } = startWorker();
  const call = JSON.stringify({
    notification: { title: "ben", body: "Incoming call", tag: "@ben", data: { message: "7", call: true } },
  });
  for (const text of [call, payload("7"), call]) await push(text);
  assert.deepEqual(
    shown.map(({ body, renotify }) => [body, renotify]),
    [
      ["Incoming call", true],
      ["hello", false],
      ["hello", false],
    ],
  );
});

test("a replaced subscription shows one notification that opens the app", async () => {
  const { self, dispatch, click, shown, opened } = startWorker();
  await dispatch("pushsubscriptionchange");
  assert.equal(shown.length, 1);
  assert.match(shown[0].body, /^Open Holdfast/);
  await click();
  assert.deepEqual(opened, ["/"]);

  self.navigator.language = "de-AT";
  await dispatch("pushsubscriptionchange");
  assert.match(shown[1].body, /^Öffne Holdfast/);
  assert.ok(shown[0].tag && shown[1].tag === shown[0].tag, "the second replaces the first");

  self.registration.showNotification = () => Promise.reject(new TypeError("no permission"));
  await dispatch("pushsubscriptionchange");
});

test("a click stays on the worker's origin, and skips windows that show a file", async () => {
  const { push, click, opened } = startWorker([{ url: `blob:${ORIGIN}/1` }, { url: `${ORIGIN}/v1/files/1` }]);
  await push(payload("7", "https://other.test"));
  await click();
  assert.deepEqual(opened, ["/#/m/7"]);
});

test("only the app shell is intercepted", () => {
  const { listeners } = startWorker();
  const paths = [
    "/v1/me",
    "/v1/files/1",
    "/sso/callback?code=1",
    "/?code=1",
    "/assets/icon.svg?code=1",
    "/assets/data/emoji.json",
  ];
  const requests = [
    ...paths.map((path) => ({ url: ORIGIN + path })),
    { url: "https://other.test/" },
    { url: `${ORIGIN}/`, method: "POST" },
  ];
  for (const request of requests) {
    listeners.fetch({
      request: { method: "GET", mode: "navigate", ...request },
      respondWith: () => assert.fail(request.url),
    });
  }
});

test("only a device with a snapshot opens the cached page without waiting, and never on a reload", async () => {
  const network = { status: 200, clone: () => ({ headers: new Headers() }) };
  for (const [names, cache, expected] of [
    [["holdfast-snapshot"], "default", "cached"],
    [["holdfast-snapshot"], "no-cache", network],
    [["holdfast"], "default", network],
  ]) {
    const globals = {
      setTimeout() {},
      fetch: async () => network,
      caches: { match: async () => "cached" },
      indexedDB: { databases: async () => names.map((name) => ({ name })) },
    };
    const request = { method: "GET", mode: "navigate", url: `${ORIGIN}/`, cache };
    assert.equal(
      await new Promise((respondWith) =>
        startWorker([], globals).listeners.fetch({ request, respondWith, waitUntil() {} }),
      ),
      expected,
    );
  }
});

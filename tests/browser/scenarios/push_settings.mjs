// The push notification settings, and the life of a subscription. Headless Chromium has no push service and denies
// notifications, so both are replaced in the page. `push_firefox.mjs` uses the real ones.

import assert from "node:assert/strict";

import { Person } from "../stage/person.mjs";
import { PushService } from "../stage/push_service.mjs";
import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";

const IPHONE =
  "Mozilla/5.0 (iPhone; CPU iPhone OS 18_4 like Mac OS X) AppleWebKit/605.1.15 Version/18.4 Mobile/15E148 Safari/604.1";
const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true };

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  const service = await PushService.start();
  const owner = await stage.account("olga").register(ownerToken);
  const account = await stage.account("ann").register();
  const ann = await openSettings(stage, service, {});
  await ann.signIn("ann", password);
  await shows(ann, "disabled");
  await ann.at("push").getByText("Ask an owner").waitFor();
  await owner.must("PATCH", "/v1/admin/settings", { push: true });

  await turnOnAndTest(stage, ann, service);
  await followsBrowser(ann, account);
  await followsSessions(ann, account, password);
  await staysRemoved(ann, account);
  await onIphone(stage, service, password);
}

/** Runs in the page. The subscription is kept in `localStorage`, where the scenario reads and changes it. */
function replacePushApi(serviceUrl) {
  const base64 = (bytes) => new Uint8Array(bytes).toBase64({ alphabet: "base64url", omitPadding: true });
  Object.defineProperty(Notification, "permission", { get: () => localStorage.permission ?? "default" });
  Notification.requestPermission = async () =>
    (localStorage.permission ??= navigator.userActivation.isActive ? "granted" : "denied");
  PushManager.prototype.getSubscription = async () => {
    if (!localStorage.subscription) return null;
    const { key, ...json } = JSON.parse(localStorage.subscription);
    const options = { applicationServerKey: new Uint8Array(key).buffer };
    return {
      endpoint: json.endpoint,
      options,
      toJSON: () => json,
      unsubscribe: async () => delete localStorage.subscription,
    };
  };
  PushManager.prototype.subscribe = async function ({ applicationServerKey }) {
    if (localStorage.isUnreachable) throw new DOMException("push service error", "AbortError");
    const { publicKey } = await crypto.subtle.generateKey({ name: "ECDH", namedCurve: "P-256" }, true, ["deriveBits"]);
    const keys = {
      p256dh: base64(await crypto.subtle.exportKey("raw", publicKey)),
      auth: base64(crypto.getRandomValues(new Uint8Array(16))),
    };
    const endpoint = `${serviceUrl}/${crypto.randomUUID()}`;
    localStorage.subscription = JSON.stringify({
      endpoint,
      expirationTime: null,
      keys,
      key: [...applicationServerKey],
    });
    return this.getSubscription();
  };
}

async function openSettings(stage, service, look) {
  const page = await stage.page(look);
  await page.addInitScript(replacePushApi, service.url);
  const person = new Person(page, stage.director.url(1));
  stage.people.push(person);
  await person.visit("#/account/notifications");
  return person;
}

const shows = (person, state) => person.page.locator(`[data-testid="push"][data-state="${state}"]`).waitFor();
const endpoint = (person) => person.page.evaluate(() => JSON.parse(localStorage.subscription ?? "{}").endpoint);
const deviceIds = async (account) => (await account.must("GET", "/v1/me/push")).items.map(({ id }) => id);

/** Returns the subscription that the page posts because of `action`. */
async function posted(person, action) {
  const isPost = (response) => response.url().endsWith("/v1/me/push") && response.request().method() === "POST";
  const [response] = await Promise.all([person.page.waitForResponse(isPost), action()]);
  assert.ok(response.ok(), await response.text());
  // The page holds this lock until it has stored the result.
  await person.page.evaluate(() => navigator.locks.request("holdfast-push", () => {}));
  return response.request().postDataJSON();
}

async function turnOnAndTest(stage, ann, service) {
  await ann.page.evaluate(() => (localStorage.permission = "denied"));
  await ann.page.reload();
  await shows(ann, "blocked");
  await ann.page.evaluate(() => delete localStorage.permission && (localStorage.isUnreachable = true));
  await ann.page.reload();
  await shows(ann, "off");
  await ann.at("push-toggle").click();
  await ann.at("push-error").getByText("could not subscribe").waitFor();
  await ann.page.evaluate(() => delete localStorage.isUnreachable);

  const { utc_offset, language } = await posted(ann, () => ann.at("push-toggle").click());
  assert.deepEqual({ utc_offset, language }, { utc_offset: 0, language: "en" });
  await shows(ann, "on");
  await ann.at("push-device").getByText("This device").waitFor();
  await ann.at("push-test").click();
  await ann.at("push-done").getByText("Test notification sent").waitFor();
  assert.deepEqual(await violations(ann, "push settings"), []);

  stage.mayBeRefused(502);
  service.status = 500;
  await ann.at("push-test").click();
  await ann.page.locator('[data-testid="push-error"][data-code="push_failed"]').waitFor();
  assert.equal(service.pushes.length, 2, "a failed test is not retried");
}

/** The nodes learn of a new language or time zone, and of a subscription that had to be replaced. */
async function followsBrowser(ann, account) {
  const [id] = await deviceIds(account);
  await ann.at("tab-profile").click();
  assert.equal((await posted(ann, () => ann.at("language").selectOption("de"))).language, "de");
  await posted(ann, () => ann.at("language").selectOption("en"));
  await ann.at("tab-notifications").click();
  await ann.page.addInitScript(() => (Date.prototype.getTimezoneOffset = () => -330));
  assert.equal((await posted(ann, () => ann.page.reload())).utc_offset, 330);
  assert.deepEqual(await deviceIds(account), [id]);

  const before = await endpoint(ann);
  await ann.page.evaluate(
    () => (localStorage.subscription = JSON.stringify({ ...JSON.parse(localStorage.subscription), key: [4] })),
  );
  assert.notEqual((await posted(ann, () => ann.page.reload())).endpoint, before, "it was bound to another key");
  const ids = await deviceIds(account);
  assert.ok(ids.length === 1 && ids[0] !== id, `the old device is replaced: ${ids}`);
}

/** Signing out unsubscribes. Only the account that turned push on is subscribed again. */
async function followsSessions(ann, account, password) {
  await shows(ann, "on");
  await ann.signOut();
  await eventually("the browser is unsubscribed", async () => (await endpoint(ann)) === undefined);
  assert.deepEqual(await deviceIds(account), []);

  await ann.signIn("olga", password);
  await ann.openSettings("notifications");
  await shows(ann, "off");
  await ann.page.evaluate(() => navigator.locks.request("holdfast-push", () => {}));
  assert.equal(await endpoint(ann), undefined);
  await ann.signOut();

  await posted(ann, () => ann.signIn("ann", password));
  await ann.openSettings("notifications");
  await shows(ann, "on");
}

/** A device that was removed elsewhere does not add itself again, after a reload or when its settings are opened. */
async function staysRemoved(ann, account) {
  for (const notice of [() => ann.page.reload(), () => ann.openSettings("notifications")]) {
    await ann.page.goto(`${ann.url}/#/`);
    await ann.at("account-view").waitFor({ state: "hidden" });
    await account.must("DELETE", `/v1/me/push/${(await deviceIds(account))[0]}`);
    await notice();
    await eventually("the browser is unsubscribed", async () => (await endpoint(ann)) === undefined);
    assert.deepEqual(await deviceIds(account), []);
    await ann.openSettings("notifications");
    await shows(ann, "off");
    await ann.at("push-toggle").click();
    await shows(ann, "on");
  }
}

async function onIphone(stage, service, password) {
  const phone = await openSettings(stage, service, { ...PHONE, userAgent: IPHONE, colorScheme: "dark" });
  await phone.signIn("ann", password);
  await shows(phone, "install");
  await phone.at("push-steps").getByText("Add to Home Screen").waitFor();
  assert.equal(await phone.at("push-toggle").isVisible(), false);
  assert.deepEqual(await violations(phone, "the home screen steps"), []);

  await phone.page.addInitScript(() => (navigator.standalone = true));
  await phone.page.reload();
  await shows(phone, "off");
  // The general button turns push on too.
  await phone.at("calling-on").tap();
  await shows(phone, "on");
  await phone.at("push-toggle").tap();
  await shows(phone, "off");
  assert.equal(await endpoint(phone), undefined);

  await phone.page.addInitScript(
    () => (navigator.serviceWorker.register = () => Promise.reject(new DOMException("untrusted", "SecurityError"))),
  );
  await phone.page.reload();
  await shows(phone, "unsupported");
}

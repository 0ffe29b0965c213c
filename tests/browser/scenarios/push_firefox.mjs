// Web Push end to end: Firefox subscribes at a stand-in push service, decrypts what a node sends, and shows it.
// Notifications are read and clicked in Firefox's own alert windows.

import assert from "node:assert/strict";

import { openStage as openFirefox, testId } from "../stage/firefox.mjs";
import { PushService } from "../stage/push_service.mjs";
import { eventually } from "../stage/wait.mjs";

export async function openStage(director) {
  const service = await PushService.start();
  const preferences = {
    "dom.push.serverURL": service.socketUrl,
    "dom.push.connection.enabled": true,
    "dom.push.testing.allowInsecureServerURL": true,
    // Firefox does not connect to its push service if the machine has no network besides loopback.
    "network.manage-offline-status": false,
    "alerts.useSystemBackend": false,
    // Sites may notify without a prompt.
    "permissions.default.desktop-notification": 1,
  };
  // The flag lets scripts run in Firefox's own windows.
  return Object.assign(await openFirefox(director, { preferences, args: ["--remote-allow-system-access"] }), {
    service,
  });
}

export async function play(stage) {
  const { director, browser, service } = stage;
  const ben = await stage.account("ben").register(director.ownerToken);
  await ben.must("PATCH", "/v1/admin/settings", { push: true, push_text: true });
  await ben.must("POST", "/v1/channels", { name: "ops" });
  const account = await stage.account("ann").register();
  await account.must("POST", "/v1/channels/ops/join");
  const alerts = await Alerts.of(browser);

  const first = await stage.person(1);
  await first.type(testId("sign-name"), "ann");
  await first.type(testId("sign-password"), director.password);
  await first.click(testId("sign-in"));
  await first.click(testId("me"));
  await first.click(testId("tab-notifications"));
  await first.sees(testId("push", { state: "off" }));
  await first.click(testId("push-toggle"));
  await first.sees(testId("push", { state: "on" }));
  await first.click(testId("push-test"));
  await first.sees(testId("push-done"), "Test notification sent");
  await alerts.close(await eventually("the test notification is shown", async () => (await alerts.shown())[0]));
  await first.page.close();

  // With no page open, a click opens a new one.
  const mention = await ben.send("#ops", "@ann the disk is full");
  await alerts.click({ title: "ben in #ops", body: "@ann the disk is full" });
  const page = await eventually("a page opens at the message", async () => {
    return (await browser.pages()).find((one) => one.url() === `${director.url(1)}/#/c/ops/${mention.seq}`);
  });
  const ann = stage.adopt(page);
  await ann.sees(testId("message", { id: mention.id }), "the disk is full");

  // The page notifies from the background too. Its notification and the push collapse, and a click reuses the page.
  await (await browser.newPage()).bringToFront();
  const pageCount = (await browser.pages()).length;
  const pushCount = service.pushes.length;
  const direct = await ben.send("@ann", "are you there?");
  await eventually("the message is pushed", () => service.pushes.length > pushCount);
  await eventually("the page has notified", () => page.evaluate(isNotifiedByPage, direct.id));
  const expected = { title: "ben", body: "are you there?" };
  await eventually(
    "there is one notification",
    async () => JSON.stringify(await alerts.shown()) === JSON.stringify([expected]),
  );
  assert.deepEqual(await page.evaluate(notificationTags), ["@ben"]);
  await alerts.useRealFocus();
  await alerts.click(expected);
  await ann.sees(testId("message", { id: direct.id }), "are you there?");
  await eventually("the page is in front", () => page.evaluate(() => !document.hidden));
  assert.equal((await browser.pages()).length, pageCount);

  await ann.click(testId("me"));
  await ann.click(testId("tab-notifications"));
  await ann.click(testId("push-remove"));
  await ann.sees(testId("push", { state: "off" }));
  await eventually("Firefox has unsubscribed", () => service.channels.size === 0);
  assert.deepEqual((await account.must("GET", "/v1/me/push")).items, []);
}

/** Runs in the page, which holds this lock for a while after it has notified. */
async function isNotifiedByPage(id) {
  return (await navigator.locks.query()).held.some(({ name }) => name === `holdfast-notice-${id}`);
}

/** Runs in the page. */
async function notificationTags() {
  const registration = await navigator.serviceWorker.ready;
  return (await registration.getNotifications()).map(({ tag }) => tag);
}

/** The windows in which Firefox shows notifications. */
class Alerts {
  static async of({ connection }) {
    const { result } = await connection.send("browsingContext.getTree", { "moz:scope": "chrome" });
    return Object.assign(new Alerts(), { connection, context: result.contexts[0].context });
  }

  /**
   * Evaluates `code` in Firefox's main window, with `alerts` as an array of `{window, title, body}`. A window has its
   * text before it has loaded, but ignores clicks until it sets `gIsActive`.
   */
  async #evaluate(code) {
    const expression = `{
      const alerts = [...Services.wm.getEnumerator("alert:alert")].filter((window) => !window.closed && window.gIsActive).map((window) => ({
        window,
        title: window.document.getElementById("alertTitleLabel")?.getAttribute("value"),
        body: window.document.getElementById("alertTextLabel")?.textContent,
      }));
      JSON.stringify(${code} ?? null);
    }`;
    const { result } = await this.connection.send("script.evaluate", {
      expression,
      target: { context: this.context },
      awaitPromise: false,
    });
    assert.equal(result.type, "success", result.exceptionDetails?.text);
    return JSON.parse(result.result.value);
  }

  /** Under automation, Firefox only simulates focus, so that focusing a page does not select its tab. */
  useRealFocus() {
    return this.#evaluate('Services.prefs.setBoolPref("focusmanager.testmode", false)');
  }

  shown() {
    return this.#evaluate("alerts.map(({ title, body }) => ({ title, body }))");
  }

  /** Waits for a notification, and calls `method` of its window. */
  #use({ title, body }, method) {
    const alert = `alerts.find(({ title, body }) => title === ${JSON.stringify(title)} && body === ${JSON.stringify(body)})`;
    return eventually(`"${title}: ${body}" is shown`, () =>
      this.#evaluate(`[${alert}].some((alert) => alert && (alert.window.${method}, true))`),
    );
  }

  click(notification) {
    return this.#use(notification, "document.documentElement.click()");
  }

  close(notification) {
    return this.#use(notification, "close()");
  }
}

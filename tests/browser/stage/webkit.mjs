// A stage that drives the installed WebKitGTK over WebDriver, on a virtual display. Playwright would need its own patched
// build. The browser's storage is ephemeral, as in private browsing.
//
// Invariant: the driver and the display end with this script, and the browser ends with its display.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";

import { Stage } from "./stage.mjs";
import { eventually, PATIENCE_MS } from "./wait.mjs";

const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 390, height: 740 };
/** WebDriver's names for keys, and for a reference to an element. */
export const KEYS = { enter: "\ue007", shift: "\ue008", escape: "\ue00c" };
const ELEMENT = "element-6066-11e4-a52e-4f735466cecf";

/** The page may replace or cover an element between two commands, or before the driver has returned it. */
const retry = (error) => (/stale|intercepted|interactable/.test(error.code) ? false : Promise.reject(error));

export async function openStage(director) {
  const stage = new WebKitStage();
  stage.director = director;
  await stage.launch();
  return stage;
}

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

class WebKitStage extends Stage {
  #children = [];

  #start(command, options) {
    const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command], options);
    this.#children.push(child);
    return child;
  }

  async launch() {
    const display = this.#start(["Xvfb", "-displayfd", "1", "-screen", "0", "1400x1000x24", "-nolisten", "tcp"], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    const [number] = await once(display.stdout, "data", { signal: AbortSignal.timeout(PATIENCE_MS) });
    const port = await freePort();
    const env = {
      ...process.env,
      DISPLAY: `:${String(number).trim()}`,
      TZ: "UTC",
      NO_AT_BRIDGE: "1",
      WEBKIT_DISABLE_COMPOSITING_MODE: "1",
      no_proxy: "*",
    };
    this.#start(["WebKitWebDriver", `--port=${port}`, "--host=127.0.0.1"], { env, stdio: "ignore" });
    this.url = `http://127.0.0.1:${port}`;
    await eventually("the driver listens", () => this.command("GET", "/status").catch(() => null));
    const { sessionId } = await this.command("POST", "/session", {
      capabilities: { alwaysMatch: { acceptInsecureCerts: true } },
    });
    this.url += `/session/${sessionId}`;
  }

  async command(method, path, body) {
    const response = await fetch(this.url + path, {
      method,
      body: body && JSON.stringify(body),
      signal: AbortSignal.timeout(2 * PATIENCE_MS),
    });
    const { value } = await response.json();
    if (!response.ok)
      throw Object.assign(new Error(`${path}: ${value.error}: ${value.message}`), { code: value.error });
    return value;
  }

  /** Opens the web client of `node` in the browser's one window. */
  async person(node) {
    this.user = new WebKitUser(this);
    await this.command("POST", "/window/rect", WIDE);
    await this.command("POST", "/url", { url: this.director.url(node) });
    await this.user.watch();
    return this.user;
  }

  async report(scenario, error) {
    console.error(error.stack ?? error, ...this.problems);
    await this.user?.screenshot(`/tmp/holdfast-${scenario}-${process.pid}.png`).catch(() => {});
  }

  async close() {
    await this.command("DELETE", "").catch(() => {});
    for (const child of this.#children) child.kill();
  }
}

/** The counterpart of `Person` for WebDriver. Its methods take CSS selectors. */
class WebKitUser {
  constructor(stage) {
    this.stage = stage;
  }

  evaluate(script, ...args) {
    return this.stage.command("POST", "/execute/sync", { script: `return (${script})(...arguments)`, args });
  }

  /** Collects the page's errors from now on, and passes those so far to the stage. */
  async watch() {
    this.stage.problems.push(
      ...(await this.evaluate(() => {
        const report = (event) =>
          globalThis.problems.push(`${event.type}: ${event.message ?? event.reason ?? event.violatedDirective}`);
        if (!globalThis.problems)
          for (const type of ["error", "unhandledrejection", "securitypolicyviolation"]) addEventListener(type, report);
        return (globalThis.problems ??= []).splice(0);
      })),
    );
  }

  async reload() {
    await this.watch();
    await this.stage.command("POST", "/refresh", {});
    await this.watch();
  }

  /** Waits for a visible element that contains `text`, and returns the last one. */
  sees(selector, text = "") {
    const find = (selector, text) =>
      [...document.querySelectorAll(selector)].findLast(
        (one) => one.checkVisibility() && one.textContent.includes(text),
      );
    return eventually(`${selector} shows "${text}"`, () => this.evaluate(find, selector, text).catch(retry));
  }

  click(selector, text) {
    return eventually(`${selector} is clicked`, async () =>
      this.stage
        .command("POST", `/element/${(await this.sees(selector, text))[ELEMENT]}/click`, {})
        .then(() => true, retry),
    );
  }

  /** Presses real keys. A `\n` is Shift+Enter. */
  async press(text) {
    const key = (value) => [
      { type: "keyDown", value },
      { type: "keyUp", value },
    ];
    const actions = [...text].flatMap((char) =>
      char === "\n" ? [key(KEYS.shift)[0], ...key(KEYS.enter), key(KEYS.shift)[1]] : key(char),
    );
    await this.stage.command("POST", "/actions", { actions: [{ type: "key", id: "keyboard", actions }] });
  }

  async type(selector, text) {
    await this.click(selector);
    await this.press(text);
  }

  async hover(selector) {
    await eventually(`${selector} is under the pointer`, async () => {
      const actions = [{ type: "pointerMove", origin: await this.sees(selector), x: 0, y: 0 }];
      const pointer = { type: "pointer", id: "mouse", actions };
      return this.stage.command("POST", "/actions", { actions: [pointer] }).then(() => true, retry);
    });
  }

  async upload(selector, path) {
    const input = await this.evaluate((selector) => document.querySelector(selector), selector);
    await this.stage.command("POST", `/element/${input[ELEMENT]}/value`, { text: path });
  }

  async screenshot(path) {
    // The driver waits for the next paint, which never comes on a still page.
    await this.evaluate(() => void document.body.animate({ opacity: [1, 0.99] }, 2_000));
    writeFileSync(path, Buffer.from(await this.stage.command("GET", "/screenshot"), "base64"));
  }

  /** Runs `steps` in a window as narrow as a phone's. */
  async narrow(steps) {
    await this.stage.command("POST", "/window/rect", NARROW);
    await eventually("the window is narrow", () => this.evaluate(() => innerWidth < 760));
    await steps();
    await this.stage.command("POST", "/window/rect", WIDE);
    await eventually("the window is wide", () => this.evaluate(() => innerWidth > 1100));
  }

  /** Runs axe. With `HOLDFAST_SCREENSHOTS=DIR`, it also saves a picture, which `GTK_THEME=Adwaita:dark` makes dark. */
  async inspect(name) {
    if (await this.evaluate(() => !globalThis.axe))
      await this.stage.command("POST", "/execute/sync", { script: AXE, args: [] });
    const run = () =>
      globalThis.axe
        .run({ runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "best-practice"] })
        .then(({ violations }) => violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`));
    assert.deepEqual(await this.evaluate(run), [], name);
    const directory = process.env.HOLDFAST_SCREENSHOTS;
    if (directory) await this.screenshot(`${directory}/webkit-${name}-${process.env.GTK_THEME ? "dark" : "light"}.png`);
  }
}

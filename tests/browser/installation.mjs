// The browser's part of packaging/try-hosts: opens the owner link, sets up the team, and chats through the loss of a
// host. Unlike the other browser tests, it makes no exception for any certificate.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chromium } from "playwright-core";

import { Person } from "./stage/person.mjs";
import { FLAGS } from "./stage/stage.mjs";

const [ownerLink, screenshot, ...hostPids] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: execFileSync("sh", ["-c", "command -v chromium-headless-shell"], { encoding: "utf8" }).trim(),
  // Chromium's own resolver takes only one address of a name from /etc/hosts.
  args: [...FLAGS, "--disable-features=AsyncDns"],
  chromiumSandbox: false,
});
const page = await browser.newPage({ locale: "en-GB" });
const response = await page.goto(ownerLink);
assert.match((await response.securityDetails()).issuer, /^Pebble/);

const alice = new Person(page, new URL(ownerLink).origin);
await alice.at("sign-name").fill("alice");
await alice.at("sign-password").fill(process.env.HOLDFAST_PASSWORD);
await alice.at("sign-up").click();
await alice.isIn("alice");
await alice.at("setup-name").fill("Acme");
await alice.at("setup-finish").click();
await alice.at("next-steps-done").click();
await alice.isAt("#general");
await alice.say("hello over HTTPS");
await alice.seesSent("hello over HTTPS");

// Host n has the address 10.77.0.n.
const host = Number((await response.serverAddr()).ipAddress.split(".").at(-1));
process.kill(Number(hostPids[host - 1]), "SIGKILL");
await alice.say("after the failure");
await alice.seesSent("after the failure");
await alice.isConnected();
await page.screenshot({ path: screenshot });
await browser.close();

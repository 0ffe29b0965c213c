// An authenticator app made of outside programs: `zbarimg` reads the QR code from the screen, and `oathtool` computes
// the codes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

const STEP_S = 30;

export class Authenticator {
  #lastStep = 0;

  /** Scans the QR code in the setup dialog. */
  static async scan(person) {
    await person.at("totp-qr").waitFor();
    const input = await person.page.screenshot();
    const uri = execFileSync("zbarimg", ["--quiet", "--raw", "--nodbus", "-Sdisable", "-Sqrcode.enable", "png:-"], {
      input,
      encoding: "utf8",
    });
    assert.match(uri, /^otpauth:\/\/totp\//);
    const secret = new URL(uri.trim()).searchParams.get("secret");
    assert.equal(await person.at("totp-secret").textContent(), secret, "the key for manual entry");
    return Object.assign(new Authenticator(), { secret });
  }

  /** Returns an unused code. Nodes accept the next time step too, so two codes are available without waiting. */
  nextCode() {
    this.#lastStep = Math.max(this.#lastStep + 1, Math.floor(Date.now() / 1000 / STEP_S));
    return execFileSync("oathtool", ["--totp", "--base32", `--now=@${this.#lastStep * STEP_S}`, this.secret], {
      encoding: "utf8",
    }).trim();
  }

  /** Completes the setup dialog, and returns the recovery codes, whose dialog stays open. */
  async turnOn(person) {
    await person.at("totp-scan-dialog").getByTestId("code").fill(this.nextCode());
    await person.at("totp-scan-submit").click();
    return recoveryCodes(person);
  }
}

export async function recoveryCodes(person) {
  await person.at("recovery-codes").waitFor();
  // They are shown once, so Esc must not close them. Browsers treat a second Esc differently.
  for (const key of ["Escape", "Escape"]) await person.page.keyboard.press(key);
  const codes = await person.at("recovery-codes").getByRole("listitem").allTextContents();
  assert.equal(new Set(codes).size, 10);
  return codes;
}

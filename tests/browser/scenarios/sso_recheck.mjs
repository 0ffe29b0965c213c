// `sso.recheck` against `oidc-provider`, which rotates refresh tokens and revokes the grant of one that is used twice.

import assert from "node:assert/strict";

import { Provider, signInAtProvider } from "../stage/provider.mjs";
import { goTo } from "../stage/sign_in.mjs";
import { eventually } from "../stage/wait.mjs";

const staff = (name) => ({ preferred_username: name, groups: ["staff"] });

export async function play(stage) {
  const { director } = stage;
  const owner = await stage.account("ann").register(director.ownerToken);
  await owner.must("PATCH", "/v1/admin/settings", { sso_signup: true });
  const provider = await Provider.start(director, director.url(1), { ben: staff("ben") });
  stage.mayBeRefused(401, 403);
  try {
    const ben = await stage.person(1);
    await ben.at("sign-sso").click();
    await signInAtProvider(ben, "ben");
    await ben.isIn("ben");
    const script = stage.account("ben");
    script.token = await createApiToken(ben);
    await rotates(provider, owner);
    await outage(provider, owner, ben);

    for (const claims of [undefined, { ...staff("ben"), groups: ["alumni"] }]) {
      provider.people.ben = claims;
      await ben.at("sign-notice").getByText("Your session has ended.").waitFor();
      assert.equal((await owner.must("GET", "/v1/admin/sso")).refused, 1);
      assert.ok([401, 403].includes((await script.call("GET", "/v1/me")).status));

      provider.people.ben = staff("ben");
      await ben.at("sign-sso").click();
      await signInAtProvider(ben, "ben");
      await ben.isIn("ben");
      await script.must("GET", "/v1/me");
      await rotates(provider, owner);
    }
  } finally {
    provider.stop();
  }
}

async function createApiToken(person) {
  await goTo(person, "#/account/advanced");
  await person.at("token-create").click();
  await person.at("form-dialog").locator('[name="label"]').fill("Script");
  await person.at("form-submit").click();
  const token = await person.at("secret").first().inputValue();
  await person.at("secret-done").click();
  return token;
}

/** Waits until a token's successor has been redeemed. */
async function rotates(provider, owner) {
  const { exchanges } = provider;
  await eventually("three rechecks begin", () => provider.exchanges >= exchanges + 3);
  assert.deepEqual(await owner.must("GET", "/v1/admin/sso"), { recheck: 1, checked: 1, unchecked: 0, refused: 0 });
}

/** Neither an outage nor a wrong client secret signs anybody out. */
async function outage(provider, owner, ben) {
  for (const [fault, error] of [
    ["outage", "503"],
    ["secret", "invalid_client"],
  ]) {
    provider.fault = fault;
    await eventually(`${error} is reported`, async () =>
      (await owner.must("GET", "/v1/admin/sso")).error?.includes(error),
    );
  }
  provider.fault = null;
  await rotates(provider, owner);
  await ben.isConnected();
}

// Single sign-on with all nodes behind one address. The leader starts a sign-in and dies before the callback. The new
// user then confirms at the provider, and deletes her account.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";

import { Provider, signInAtProvider } from "../stage/provider.mjs";
import { checkScreen, goTo, seesError } from "../stage/sign_in.mjs";

export async function play(stage) {
  const { director } = stage;
  const admin = await stage.account("ann").register(director.ownerToken);
  await admin.must("POST", "/v1/channels", { name: "general" });
  const balancer = await Balancer.start(director.nodes);
  director.nodes.push({ id: "balancer", url: balancer.url });
  const provider = await Provider.start(director, balancer.url, { "id-cleo": { preferred_username: "cleo" } });
  stage.mayBeRefused(401, 403);
  try {
    await confirmAndDelete(await joinWhileLeaderDies(stage, admin, provider, balancer));
  } finally {
    provider.stop();
    balancer.close();
  }
}

/** Sign-up is off, but Cleo has an invite. */
async function joinWhileLeaderDies(stage, admin, provider, balancer) {
  const invite = await admin.must("POST", "/v1/admin/invites", { uses: 1, channels: ["#general"] });
  const leader = await admin.leader();
  balancer.prefer(leader);
  const cleo = await stage.person("balancer", { hash: `#invite=${invite.token}` });
  await cleo.at("sign-sso").click();
  await cleo.at("provider-login").waitFor();
  stage.nodesMayDie();
  // Open pages also try the nodes' own addresses, which do not know the balancer's.
  stage.mayWrite(/blocked by CORS policy/);
  await stage.director.kill(leader);
  const { exchanges } = provider;
  await signInAtProvider(cleo, "id-cleo");
  await cleo.isIn("cleo");
  await cleo.isAt("#general");
  assert.equal(provider.exchanges, exchanges + 1, "the code is exchanged once");
  return cleo;
}

async function confirmAndDelete(cleo) {
  const dialog = cleo.at("delete-account-dialog");
  await goTo(cleo, "#/account/advanced");
  await cleo.at("account-delete").click();
  await cleo.at("delete-erase").check();
  await cleo.at("delete-submit").click();
  await seesError(cleo, "delete-error", "confirmation_required");
  await dialog.getByTestId("sso-confirm").click();
  await cleo.at("provider-cancel").click();
  await dialog.locator('[data-code="sso_denied"]').waitFor();
  await checkScreen(cleo, "confirmation");
  await dialog.getByTestId("sso-confirm").click();
  await signInAtProvider(cleo, "id-cleo");
  await dialog.getByTestId("confirmed").waitFor();
  assert.ok(await cleo.at("delete-erase").isChecked(), "the choice survives the round trip");
  await checkScreen(cleo, "confirmed");
  await cleo.at("delete-submit").click();
  await cleo.at("sign-notice").getByText("Your account has been deleted.").waitFor();
}

/** A TCP load balancer that connects to the first node that is up. */
class Balancer {
  #sockets = new Set();
  #server = createServer((client) => this.#forward(this.#track(client)));

  static async start(nodes) {
    const balancer = Object.assign(new Balancer(), { nodes: [...nodes] });
    await once(balancer.#server.listen(0, "127.0.0.1"), "listening");
    balancer.url = `https://127.0.0.1:${balancer.#server.address().port}`;
    return balancer;
  }

  prefer(id) {
    this.nodes = [...this.nodes.filter((node) => node.id === id), ...this.nodes.filter((node) => node.id !== id)];
  }

  #track(socket) {
    this.#sockets.add(socket);
    // An error also closes the socket.
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }

  async #forward(client) {
    for (const { url } of this.nodes) {
      const { hostname, port } = new URL(url);
      const node = this.#track(connect(port, hostname));
      if (!(await once(node, "connect").catch(() => null))) continue;
      node.on("close", () => client.end());
      client.on("close", () => node.destroy());
      client.pipe(node).pipe(client);
      return;
    }
    client.destroy();
  }

  close() {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}

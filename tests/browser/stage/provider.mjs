// An OpenID Connect provider on loopback: npm's `oidc-provider`, with a sign-in page that asks only for a name.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

// The library logs notices to stdout, which belongs to the director.
console.info = console.error;
const { default: OidcProvider } = await import("oidc-provider");

const LIFETIME_S = 600;
// The library's own page loads a font from the internet.
const SIGN_IN_PAGE = `<!doctype html><title>Provider</title><link rel="icon" href="data:,">
  <form method="post"><input name="login" data-testid="provider-login"><button data-testid="provider-submit">Sign in</button>
  <button name="cancel" data-testid="provider-cancel">Cancel</button></form>`;

export class Provider {
  /** The number of requests to the token endpoint. */
  exchanges = 0;
  /** Whether the provider goes down at the next request to the token endpoint. */
  stopAtExchange = false;
  /** `"outage"` responds with status 503, and `"secret"` makes the client's secret a wrong one. */
  fault = null;
  #oidc;
  #callback;
  #server = createServer((request, response) => this.#handle(request, response));

  /** Starts the provider that the nodes are configured for. `people` has each subject's claims. */
  static async start(director, clientOrigin, people) {
    const { issuer, clientId, clientSecret } = director.settings;
    const client = {
      client_id: clientId,
      client_secret: clientSecret,
      redirect_uris: [`${clientOrigin}/sso/callback`],
    };
    client.grant_types = ["authorization_code", "refresh_token"];
    const provider = Object.assign(new Provider(), { issuer, client, people });
    provider.rotateKey();
    const { hostname, port } = new URL(issuer);
    await once(provider.#server.listen(port, hostname), "listening");
    // Pages may send requests only to listed origins.
    director.nodes.push({ id: "provider", url: issuer });
    return provider;
  }

  stop() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** Signs with a new key, and no longer publishes the old one. */
  rotateKey() {
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const lifetimes = ["AccessToken", "Grant", "IdToken", "Interaction", "RefreshToken", "Session"].map((kind) => [
      kind,
      LIFETIME_S,
    ]);
    this.#oidc = new OidcProvider(this.issuer, {
      clients: [this.client],
      jwks: { keys: [{ ...privateKey.export({ format: "jwk" }), kid: randomUUID() }] },
      cookies: { keys: ["only for tests"] },
      claims: { openid: ["sub"], email: ["email"], profile: ["name", "preferred_username", "groups"] },
      features: { devInteractions: { enabled: false } },
      pkce: { required: () => true },
      ttl: Object.fromEntries(lifetimes),
      rotateRefreshToken: true,
      findAccount: (_context, sub) =>
        this.people[sub] && { accountId: sub, claims: () => ({ sub, ...this.people[sub] }) },
      loadExistingGrant: grantEverything,
    });
    this.#callback = this.#oidc.callback();
  }

  async #handle(request, response) {
    if (this.fault === "outage") return response.writeHead(503).end();
    if (this.fault === "secret") request.headers.authorization = `Basic ${btoa(`${this.client.client_id}:wrong`)}`;
    if (request.url === "/token") this.exchanges += 1;
    if (request.url === "/token" && this.stopAtExchange) return this.stop();
    if (!request.url.startsWith("/interaction/")) return this.#callback(request, response);
    if (request.method === "GET") return response.setHeader("content-type", "text/html").end(SIGN_IN_PAGE);
    const form = new URLSearchParams(await text(request));
    const result = form.has("cancel")
      ? { error: "access_denied" }
      : { login: { accountId: form.get("login") }, consent: {} };
    return this.#oidc.interactionFinished(request, response, result);
  }
}

export async function signInAtProvider(person, subject) {
  await person.at("provider-login").fill(subject);
  await person.at("provider-submit").click();
}

/** Skips the consent page, as providers do for a company's own applications. */
async function grantEverything({ oidc }) {
  const grant = new oidc.provider.Grant({ clientId: oidc.client.clientId, accountId: oidc.session.accountId });
  grant.addOIDCScope(oidc.params.scope);
  await grant.save();
  return grant;
}

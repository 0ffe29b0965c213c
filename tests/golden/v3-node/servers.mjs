// The outside servers for `make`: an OpenID Connect provider, and a receiver that accepts every webhook and push.
//
// The provider has no sign-in page. An authorization code is the ID token's own claims, as JSON in base64.

import { generateKeyPairSync, sign } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const issuer = new URL(process.argv[2]);
const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

function idToken(code) {
  const now = Math.floor(Date.now() / 1000);
  const claims = { iss: issuer.origin, aud: "holdfast", iat: now, auth_time: now, exp: now + 300 };
  const signed = `${encode({ alg: "RS256" })}.${encode({ ...claims, ...JSON.parse(atob(code)) })}`;
  return `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
}

const routes = {
  "/.well-known/openid-configuration": () => ({
    issuer: issuer.origin,
    authorization_endpoint: `${issuer.origin}/authorize`,
    token_endpoint: `${issuer.origin}/token`,
    jwks_uri: `${issuer.origin}/keys`,
    response_types_supported: ["code"],
    subject_types_supported: ["public"],
    id_token_signing_alg_values_supported: ["RS256"],
  }),
  "/keys": () => ({ keys: [publicKey.export({ format: "jwk" })] }),
  "/token": (form) => ({ access_token: "unused", token_type: "Bearer", id_token: idToken(form.get("code")) }),
};

createServer(async (request, response) => {
  const form = new URLSearchParams(await text(request));
  console.log(request.url);
  response.setHeader("Content-Type", "application/json");
  response.end(JSON.stringify(routes[request.url]?.(form) ?? {}));
}).listen(Number(issuer.port), issuer.hostname);

// The outside servers for `make`: an OpenID Connect provider with refresh tokens, and an SMTP relay on the next port.
//
// An authorization code is the ID token's own claims, as JSON in base64. The relay writes each recipient's newest mail
// to a file that is named after the address.

import { generateKeyPairSync, sign } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { createServer as createTlsServer } from "node:tls";

const issuer = new URL(process.argv[2]);
const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
const bearer = { access_token: "unused", token_type: "Bearer" };

function redeemCode(code) {
  const now = Math.floor(Date.now() / 1000);
  const claims = { iss: issuer.origin, aud: "holdfast", iat: now, auth_time: now, exp: now + 300, ...code };
  const signed = `${encode({ alg: "RS256" })}.${encode({ ...claims, groups: ["staff"] })}`;
  const signature = sign("sha256", Buffer.from(signed), privateKey).toString("base64url");
  return { ...bearer, id_token: `${signed}.${signature}`, refresh_token: claims.sub };
}

// Each token is rotated only once, so that the log becomes idle.
function refresh(token) {
  console.log(token);
  if (token.startsWith("refused")) return { error: "invalid_grant" };
  return token.endsWith("-rotated") ? bearer : { ...bearer, refresh_token: `${token}-rotated` };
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
  "/token": (form) =>
    form.has("code") ? redeemCode(JSON.parse(atob(form.get("code")))) : refresh(form.get("refresh_token")),
};

createServer(async (request, response) => {
  const body = routes[request.url](new URLSearchParams(await text(request)));
  response.writeHead(body.error ? 400 : 200, { "Content-Type": "application/json" });
  response.end(JSON.stringify(body));
}).listen(Number(issuer.port), issuer.hostname);

function receiveMail(socket) {
  const reply = (code) => socket.write(`${code} relay\r\n`);
  const lines = createInterface({ input: socket, crlfDelay: Infinity });
  let recipient, mail;
  lines.on("error", () => socket.destroy());
  lines.on("line", (line) => {
    if (mail && line === ".") {
      // The links need only this much of quoted-printable.
      writeFileSync(recipient, mail.join("\n").replaceAll("=\n", "").replaceAll("=3D", "="));
      mail = undefined;
      reply(250);
    } else if (mail) {
      mail.push(line);
    } else if (line === "DATA") {
      mail = [];
      reply(354);
    } else if (line.startsWith("RCPT")) {
      recipient = line.match(/<(.*)>/)[1];
      reply(recipient.startsWith("refused") ? "550 5.1.1" : 250);
    } else {
      reply(line === "QUIT" ? 221 : 250);
    }
  });
  reply(220);
}

const identity = { key: readFileSync("relay.key"), cert: readFileSync("relay.pem") };
createTlsServer(identity, receiveMail).listen(Number(issuer.port) + 1, issuer.hostname);

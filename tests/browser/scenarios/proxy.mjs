// A proxy stands in front of a node and is not set up well: the page says what is wrong with it, and
// goes on by itself when it is mended.

import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";

export async function play(stage) {
  const { director } = stage;
  const proxy = await Proxy.before(director.nodes[0]);
  director.nodes.push(proxy.node);
  // Other nodes do not know the proxy, and refuse its page.
  stage.nodesMayDie();
  stage.mayBeRefused(400, 403);
  stage.mayWrite(/blocked by CORS policy/);
  try {
    const ann = await stage.person(proxy.node.id);
    proxy.passes_upgrade = false;
    await ann.at("sign-tab-up").click();
    await ann.at("sign-name").fill("ann");
    await ann.at("sign-password").fill(director.password);
    await ann.at("sign-invite").fill(director.ownerToken);
    await ann.at("sign-up").click();
    await ann.at("banner").getByText("The reverse proxy in front of this node drops “Upgrade”").waitFor();
    proxy.passes_upgrade = true;
    await ann.isConnected();

    proxy.passes_port = false;
    await ann.page.reload();
    await ann.page.getByText("configure it to pass “Host” unchanged, including the port").waitFor();
    proxy.passes_port = true;
    await ann.isIn("ann");
  } finally {
    proxy.close();
  }
}

/** Speaks TLS with the node's own certificate, and with the node as the node is served. */
export class Proxy {
  passes_upgrade = true;
  passes_port = true;

  static async before({ url, certificate }) {
    const proxy = new Proxy();
    proxy.target = new URL(url);
    const tls = { cert: readFileSync(certificate), key: readFileSync(certificate.replace(/pem$/, "key")) };
    proxy.server = https.createServer(tls, (request, response) => proxy.pass(request, response));
    proxy.server.on("upgrade", (request, socket) => proxy.upgrade(request, socket));
    await new Promise((done) => proxy.server.listen(0, "127.0.0.1", done));
    const { port } = proxy.server.address();
    proxy.node = { id: 100, url: `https://127.0.0.1:${port}`, certificate };
    return proxy;
  }

  ask({ method, url, headers }) {
    const { protocol, hostname, port } = this.target;
    const passed = { ...headers };
    if (!this.passes_port) passed.host = headers.host.split(":")[0];
    if (!headers.upgrade || !this.passes_upgrade) {
      passed.connection = "close";
      delete passed.upgrade;
    }
    const { request } = protocol === "https:" ? https : http;
    return request({ hostname, port, method, path: url, headers: passed });
  }

  pass(request, response) {
    const asked = this.ask(request);
    asked.on("response", (answer) => {
      response.writeHead(answer.statusCode, answer.headers);
      answer.pipe(response);
    });
    asked.on("error", () => response.destroy());
    request.pipe(asked);
  }

  upgrade(request, socket) {
    const asked = this.ask(request);
    const write = (answer) => {
      const lines = [`HTTP/1.1 ${answer.statusCode} ${answer.statusMessage}`];
      for (const [name, value] of Object.entries(answer.headers)) lines.push(`${name}: ${value}`);
      socket.write(`${lines.join("\r\n")}\r\n\r\n`);
    };
    asked.on("response", (answer) => {
      write(answer);
      answer.pipe(socket);
    });
    asked.on("upgrade", (answer, node, first) => {
      write(answer);
      socket.write(first);
      node.pipe(socket).pipe(node);
      for (const end of [node, socket]) end.on("error", () => [node, socket].forEach((one) => one.destroy()));
    });
    for (const end of [asked, socket]) end.on("error", () => socket.destroy());
    asked.end();
  }

  close() {
    this.server.close();
    this.server.closeAllConnections();
  }
}

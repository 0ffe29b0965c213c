// The service worker opens the app without its node, follows upgrades, and caches nothing but the app shell.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";
import { violations } from "./access.mjs";
import { Proxy } from "./proxy.mjs";

const SECRET = "the launch is on Friday";
const NEXT_BUILD = "next-build";

export async function play(stage) {
  const { director } = stage;
  const ben = await stage.account("ben").register(director.ownerToken);
  await ben.must("POST", "/v1/channels", { name: "plans" });
  await ben.send("#plans", SECRET);
  stage.nodesMayDie();
  await behindProxy(stage);
  await withoutNode(stage);
}

/** Returns the build id of the page that is loaded. */
const loadedBuild = (person) => person.page.locator('meta[name="holdfast-page"]').getAttribute("content");

/** Returns the paths in each of the origin's caches. Only `current` is opened, because that would recreate a deleted one. */
function cachedPaths(person, current) {
  return person.page.evaluate(async (opened) => {
    const paths = {};
    for (const cacheName of await caches.keys()) {
      const requests = cacheName === opened ? await (await caches.open(cacheName)).keys() : [];
      paths[cacheName] = requests.map(({ url }) => url.replace(location.origin, "")).sort();
    }
    return paths;
  }, current);
}

async function cachesOnlyShell(person, build) {
  const current = `holdfast-shell-${build}`;
  const expected = JSON.stringify({ [current]: ["/", "/assets/icon.svg"] });
  await person.page.evaluate(() => navigator.serviceWorker.ready);
  const found = async () => JSON.stringify(await cachedPaths(person, current));
  await eventually("the caches are as expected", async () => (await found()) === expected).catch(async (error) => {
    assert.equal(await found(), expected);
    throw error;
  });
}

async function withoutNode(stage) {
  const { director } = stage;
  const ann = await stage.person(1, { phone: true });
  await ann.signUp("ann", director.password);
  await ann.joinChannel("plans");
  const build = await loadedBuild(ann);
  await cachesOnlyShell(ann, build);
  // From this load on, the worker controls the page.
  await ann.page.reload();
  await ann.sees(SECRET);
  const withCode = await ann.page.goto(`${ann.url}/?code=secret`);
  assert.equal(withCode.fromServiceWorker(), false);
  await ann.isIn("ann");
  await cachesOnlyShell(ann, build);
  const shell = await ann.page.evaluate(async () => (await caches.match("/", { ignoreVary: true })).text());
  assert.ok(!shell.includes(SECRET));

  for (const node of [1, 2, 3]) await director.kill(node);
  const response = await ann.page.goto(`${ann.url}/#/c/plans`);
  assert.match(response.headers()["content-security-policy"], /trusted-types service-worker/);
  await ann.page.getByText("Cannot reach the server").waitFor();
  await eventually("the icon is shown", () =>
    ann.page.locator(".sign-card img").evaluate((image) => image.naturalWidth > 0),
  );
  await ann.at("other-nodes").getByText("appear when the connection is back").waitFor();
  assert.deepEqual(await violations(ann, "offline"), []);

  // The page starts by itself when other nodes are back.
  await director.spawn(2);
  await director.spawn(3);
  await ann.sees(SECRET);
  assert.equal(await ann.at("other-nodes").count(), 0);
}

async function behindProxy(stage) {
  const { director } = stage;
  const proxy = await Proxy.before(director.nodes[0]);
  const pass = proxy.pass.bind(proxy);
  director.nodes.push(proxy.node);
  stage.mayBeRefused(502);
  // The other nodes do not know the proxy's origin.
  stage.mayWrite(/blocked by CORS policy/);
  try {
    const cleo = await stage.person(proxy.node.id);
    const build = await loadedBuild(cleo);
    await cachesOnlyShell(cleo, build);
    const reload = async () => {
      await cleo.page.reload();
      return loadedBuild(cleo);
    };
    const badGateway = (_request, response) => response.writeHead(502).end("Bad Gateway");

    proxy.pass = badGateway;
    assert.equal(await reload(), build);
    await cleo.page.getByText("status 502").waitFor();

    // An upgrade is used at once, and replaces the cache.
    proxy.pass = (request, response) => passUpgraded(proxy, request, response, build);
    assert.equal(await reload(), NEXT_BUILD);
    await cachesOnlyShell(cleo, NEXT_BUILD);
    proxy.pass = badGateway;
    assert.equal(await reload(), NEXT_BUILD);

    // The cache does not wait for a proxy that hangs, and the late response replaces it.
    const { promise: isReleased, resolve: release } = deferred();
    proxy.pass = (request, response) =>
      request.url === "/" ? isReleased.then(() => pass(request, response)) : pass(request, response);
    assert.equal(await reload(), NEXT_BUILD);
    release();
    await cachesOnlyShell(cleo, build);
    await cleo.page.context().close();
  } finally {
    director.nodes.pop();
    proxy.close();
  }
}

function deferred() {
  let resolve;
  const promise = new Promise((done) => (resolve = done));
  return { promise, resolve };
}

/** Passes a request on, and makes the response look like that of another build. */
function passUpgraded(proxy, request, response, build) {
  for (const name of ["accept-encoding", "if-none-match"]) delete request.headers[name];
  const forwarded = proxy.ask(request);
  forwarded.on("error", () => response.destroy());
  forwarded.on("response", async (original) => {
    const body = Buffer.concat(await original.toArray())
      .toString()
      .replaceAll(build, NEXT_BUILD);
    const changed = { "holdfast-page": NEXT_BUILD, etag: `"${NEXT_BUILD}"`, "content-length": Buffer.byteLength(body) };
    response.writeHead(original.statusCode, { ...original.headers, ...changed }).end(body);
  });
  request.pipe(forwarded);
}

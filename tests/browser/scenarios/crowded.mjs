// A page on a crowded node sends its frequent requests over the WebSocket, and repeats them elsewhere if the node dies.

import assert from "node:assert/strict";

import { eventually } from "../stage/wait.mjs";

export async function play(stage) {
  const { password, ownerToken } = stage.director;
  // Ann is no owner, because an owner's page also loads the timeline after a failure.
  const ben = await stage.account("ben").register(ownerToken);
  const api = await stage.account("ann").register();
  await api.must("POST", "/v1/channels", { name: "talk" });
  await ben.must("POST", "/v1/channels/talk/join");
  await ben.send("@ann", "good morning");
  const ann = await stage.person(1);
  const socket = await pretendCrowded(ann);
  await ann.signIn("ann", password);
  await ann.open("#talk");
  await eventually("the page learns that the node is crowded", () => socket.is_crowded);

  const over_http = [];
  ann.page.on("request", (request) => over_http.push(new URL(request.url()).pathname));
  await ann.open("@ben");
  await ann.sees("good morning");
  const isRead = async () => (await api.must("GET", "/v1/me")).unread === 0;
  await eventually("the read marker is stored", isRead);
  assert.ok(socket.requests.includes("/v1/direct/ben/read"), socket.requests.join(" "));
  assert.ok(!over_http.includes("/v1/direct/ben/read"));

  socket.drops_requests = true;
  socket.requests.length = 0;
  await ben.send("@ann", "good night");
  await eventually("a read marker is in flight", () => socket.requests.includes("/v1/direct/ben/read"));
  socket.drops_requests = false;
  [over_http.length, socket.requests.length] = [0, 0];
  stage.nodesMayDie();
  await stage.director.kill(1);
  await ann.isServedByAnother(1);
  await eventually("another node stores the read marker", isRead);

  // The `company` benchmark simulates this: a page that resumes reloads nothing.
  assert.deepEqual(
    new Set([...over_http, ...socket.requests].filter((path) => path.startsWith("/v1/") && path !== "/v1/cluster")),
    new Set(["/v1/direct/ben/read"]),
  );
  assert.ok(socket.sent.some((frame) => frame.type === "quiet"));
  assert.ok(socket.sent.some((frame) => frame.body?.as_of));

  // The node refers this route to HTTP. It comes last, because the page reloads its list up to 500 ms later.
  await ann.createChannel("plans");
  assert.ok(socket.requests.includes("/v1/channels") && over_http.includes("/v1/channels"));
}

/** Marks every heartbeat as coming from a crowded node, and records the paths of the page's `request` frames. */
async function pretendCrowded({ page }) {
  const state = { is_crowded: false, drops_requests: false, requests: [], sent: [] };
  await page.routeWebSocket(/\/v1\/events(\?|$)/, (socket) => {
    const server = socket.connectToServer();
    socket.onMessage((data) => {
      const { type, path } = JSON.parse(data);
      state.sent.push(JSON.parse(data));
      if (type === "request") state.requests.push(path);
      if (type !== "request" || !state.drops_requests) server.send(data);
    });
    server.onMessage((data) => {
      const frame = JSON.parse(data);
      socket.send(frame.type === "alive" ? JSON.stringify({ ...frame, crowded: true }) : data);
      state.is_crowded ||= frame.type === "alive";
    });
  });
  await page.reload();
  return state;
}

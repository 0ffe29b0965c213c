// For the `browser` benchmark: the page in a team of 1,000 people, with 300 channels and one of 50,000 messages.

import { scrollOn, times } from "../stage/crowd.mjs";
import { importTeam } from "../stage/imported_team.mjs";
import { storedText } from "../stage/storage.mjs";
import { eventually, pause } from "../stage/wait.mjs";

/** The time in which a page finishes what a message has caused, such as its read marker. */
const SETTLE_MS = 600;
const SLOW_LINK = { offline: false, latency: 150, downloadThroughput: 200_000, uploadThroughput: 200_000 };

export async function play(stage) {
  const { password, ownerToken, settings } = stage.director;
  const sized = (count) => Math.ceil(count / settings.divisor);
  const writer = await stage.account("writer").register(ownerToken);
  for (const name of ["many", "few"]) await stage.account(name).register();
  const channels = Array.from({ length: sized(300) }, (_, number) => [
    "writer",
    "many",
    ...(number < sized(10) ? ["few"] : []),
  ]);
  await importTeam(writer, { people: sized(1_000), channels, messages: sized(50_000) });
  const open = async (name) => {
    const person = await stage.person(1, { hash: "#/c/room-0" });
    await person.signIn(name, password);
    person.session = await person.page.context().newCDPSession(person.page);
    await person.session.send("Performance.enable", { timeDomain: "threadTicks" });
    return person;
  };
  const medianOf = async (measure) => {
    const values = [];
    for (let round = 0; round < sized(5); round += 1) values.push(await measure(round));
    return values.sort((one, other) => one - other)[values.length >> 1];
  };
  /** Both pages get the same messages, so they are measured under the same load. */
  const costRatio = (one, other) =>
    medianOf(async () => {
      const [first, second] = await cpuTimes([one, other], async () => {
        for (let number = 0; number < sized(10); number += 1)
          await Promise.all([writer.send("#room-0", "one more"), pause(250)]);
      });
      return first / second;
    });

  const [page, small] = [await open("many"), await open("few")];
  const found = { channels: await costRatio(page, small) };
  await small.page.context().close();

  await times(sized(1_500), (number) => writer.send("#room-0", `live ${number}`));
  await page.sees((await writer.send("#room-0", "the last live one")).text);
  found.liveRows = await page.at("message").count();
  // The page has not shown every message of the burst. The new one would open at the first of those, and not follow the end.
  await page.page.keyboard.press("Escape");
  await page.unread("#room-0", 0);
  await pause(SETTLE_MS);
  const fresh = await open("many");
  found.aged = await costRatio(page, fresh);
  await fresh.page.context().close();

  found.scrolledRows = 0;
  for (let pages = 0; pages < sized(100); pages += 1) {
    await scrollOn(page, "first");
    found.scrolledRows = Math.max(found.scrolledRows, await page.at("message").count());
  }

  stage.nodesMayDie();
  found.catchUp = await medianOf(async (round) => {
    await page.page.reload();
    await page.isConnected();
    const [reload] = await threadTimes([page]);
    await page.page.context().setOffline(true);
    const [catchUp] = await cpuTimes([page], async () => {
      await times(sized(600), (number) => writer.send("#room-1", `missed ${number}`));
      await page.page.context().setOffline(false);
      await page.page.locator(`[data-conversation="#room-1"][data-unread="${sized(600) * (round + 1)}"]`).waitFor();
    });
    return catchUp / reload;
  });
  await page.page.context().close();

  // The lists are as long as in use only if every channel has a last message.
  await times(sized(300), (number) =>
    writer.send(`#room-${number}`, `the latest message in room ${number}, of a usual length`),
  );
  await writer.send("#room-0", "the very latest one");
  const [plain, keeping] = [await open("many"), await open("many")];
  await keeping.page.evaluate(() => (location.hash = "#/account/profile"));
  await keeping.at("keep-messages").check();
  await eventually("the snapshot is written", async () =>
    (await keeping.page.evaluate(storedText)).includes("the very latest one"),
  );
  found.snapshot = await medianOf(async () => {
    const [without, withOne] = [await slowStart(plain, true), await slowStart(keeping, false)];
    found.startKb = without.bytes / 1_000;
    return withOne.ms / without.ms;
  });
  return found;
}

/** Loads the page over a slow link. Returns the time to its first message, and the bytes of all API responses of the start. */
async function slowStart(person, waitsForPage) {
  const { page, session, url } = person;
  await page.goto("about:blank");
  await session.send("Network.enable");
  // Without a snapshot, the service worker waits for the node, but its own requests would not be slowed down.
  await session.send("Network.setBypassServiceWorker", { bypass: waitsForPage });
  await session.send("Network.emulateNetworkConditions", SLOW_LINK);
  await page.addInitScript(() =>
    new MutationObserver(
      () => document.querySelector(".message") && (globalThis.firstMs ??= performance.now()),
    ).observe(document, { childList: true, subtree: true }),
  );
  await page.goto(`${url}/#/c/room-0`);
  await person.isConnected();
  // The list of people is the last to arrive.
  await pause(5 * SETTLE_MS);
  return page.evaluate(() => {
    const responses = performance.getEntriesByType("resource").filter(({ name }) => name.includes("/v1/"));
    return { ms: globalThis.firstMs, bytes: responses.reduce((sum, { transferSize }) => sum + transferSize, 0) };
  });
}

/** The CPU time of each page's main thread since the page was loaded. */
async function threadTimes(people) {
  await pause(SETTLE_MS);
  return Promise.all(
    people.map(
      async ({ session }) =>
        (await session.send("Performance.getMetrics")).metrics.find(({ name }) => name === "ThreadTime").value,
    ),
  );
}

/** The part of it that the work causes. */
async function cpuTimes(people, work) {
  const before = await threadTimes(people);
  await work();
  return (await threadTimes(people)).map((time, index) => time - before[index]);
}

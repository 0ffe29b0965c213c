// After the first message, the round trip to every node takes 1.5 s.

export async function play(stage) {
  stage.nodesMayDie();
  const owner = await stage.person(1);
  await owner.signIn("owner", stage.director.password);
  await owner.open("#general");
  // A page that the service worker delivers cannot tell the round trip from its own loading time.
  await owner.page.evaluate(() => navigator.serviceWorker.ready);
  await owner.say("before");
  await owner.seesSent("before");

  owner.page.setDefaultTimeout(60_000);
  await owner.page.reload();
  await owner.isConnected();
  await owner.say("from afar");
  await owner.seesSent("from afar");
}

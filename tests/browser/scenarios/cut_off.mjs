// After the first message, UDP is blocked at node 1, which is the first address of the public name.

export async function play(stage) {
  stage.nodesMayDie();
  const owner = await stage.person("team");
  await owner.signIn("owner", stage.director.password);
  await owner.open("#general");
  await owner.say("before");
  await owner.seesSent("before");

  await owner.say("through a tunnel");
  await owner.seesSent("through a tunnel");
  await owner.page.reload();
  await owner.sees("through a tunnel");
  await owner.isConnected();

  await owner.page.goto(`${owner.url}/#/cluster`);
  await owner
    .at("remarks")
    .getByText(/Node 1 is running, but node \d cannot reach it over UDP/)
    .waitFor();
  await owner.at("cluster-links").getByText("UDP blocked").first().waitFor();
  await owner
    .at("cluster-links")
    .getByText(/^\d+ ms, 0% loss$/)
    .first()
    .waitFor();
}

// Plays one scenario: `node run.mjs NAME`, started by the browser tests, which speak to it in lines
// of JSON (see tests/harness/src/browser.rs). Everything it has to say to a person goes to stderr.

import { Director } from "./stage/director.mjs";
import { Stage } from "./stage/stage.mjs";

const name = process.argv[2];
// A scenario runs in Chromium unless it exports its own `openStage`.
const { play, openStage = Stage.open } = await import(`./scenarios/${name}.mjs`);
const director = await Director.take();
// The test is gone, and the browser goes with this process. After `leave` nobody listens any more.
process.stdin.once("end", () => process.exit(1));
const stage = await openStage(director);
let found = null;
try {
  found = (await play(stage)) ?? null;
  stage.check();
} catch (error) {
  process.exitCode = 1;
  await stage.report(name, error);
} finally {
  await stage.close();
}
if (process.exitCode !== 1) await director.ask({ do: "done", value: found });
director.leave();

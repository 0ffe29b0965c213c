//! A browser in front of a cluster: headless Chromium, led by a script of `tests/browser`.
//!
//! The script knows the page and the people in front of it; the nodes belong to the test. The two
//! talk in lines of JSON over the script's stdin and stdout: the script asks (`{"do":"kill","node":1}`),
//! one thing at a time, and each ask is answered (`{"ok":true}`) once it is done.
//!
//! What always holds:
//! - a script has passed when it has said `done` and then ended well, and in no other way;
//! - script and browser end with the test: the script is killed or ends with its stdin, and Chromium
//!   ends with its pipe;
//! - the packages of `tests/browser/package-lock.json` are there before a script starts: `npm ci` brings
//!   them when that file has changed.

use std::{
    fs::{self, File},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{Child, ChildStdin, ChildStdout, Command},
    task::spawn_blocking,
    time::timeout,
};

use crate::{
    cluster::{Cluster, PASSWORD, TEAM},
    needs::{Missing, leave_out, program},
};

/// A script that has not ended after this time fails the test.
const SCRIPT_TIME_MAX: Duration = Duration::from_secs(150);
/// `npm ci` that is not done after this time has no registry to ask.
const PACKAGES_TIME_MAX: Duration = Duration::from_secs(300);
/// The scripts, and the modules they need.
const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/browser");

/// What a script may ask for.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
enum Ask {
    /// kill -9.
    Kill { node: u64 },
    /// Start a killed node again.
    Spawn { node: u64 },
    /// Start a killed node again, and wait until it is ready.
    Start { node: u64 },
    /// It is over, and this came of it.
    Done { value: Value },
}

/// Can scenarios be played here? If not, it is said. Brings the packages that they need.
///
/// # Panics
/// When they cannot and nothing may be left out.
pub async fn can_play() -> bool {
    let stage = tools().await;
    stage.map_err(|missing| leave_out("the page in a browser", &missing)).is_ok()
}

/// Play `scenario` in front of a running cluster, and hand back what it found out.
///
/// # Panics
/// When the script fails, with what it said, and when [`can_play`] would be false.
pub async fn play(cluster: &mut Cluster, scenario: &str, settings: Value) -> Value {
    let tools = tools().await.unwrap_or_else(|Missing { why, mend }| panic!("{why}: {mend}"));
    let log = cluster.dir().join(format!("{scenario}.log"));
    let tools = match cluster.public() {
        Some(_) => Tools { chromium: knowing_the_team(&tools.chromium, &cluster.dir()), ..tools },
        None => tools,
    };
    let mut script = Script::start(&tools, cluster, scenario, &log);
    let stage = stage(&tools, cluster, settings);
    let outcome = timeout(SCRIPT_TIME_MAX, script.run(cluster, &stage)).await;
    let problem = match outcome {
        Ok(Ok(value)) => return value,
        Ok(Err(problem)) => problem,
        Err(_) => format!("not over after {SCRIPT_TIME_MAX:?}"),
    };
    let said = fs::read_to_string(&log).unwrap_or_default();
    panic!("{scenario}: {problem}\n{said}");
}

/// Run the unit tests of the page's modules, those in `tests/browser/unit`.
///
/// # Panics
/// When one fails, with what was said, and without Node when nothing may be left out.
pub async fn unit_tests() {
    let node = match program("node", "nodejs") {
        Ok(node) => node,
        Err(missing) => return leave_out("the tests of the page's modules", &missing),
    };
    let mut tests: Vec<PathBuf> = fs::read_dir(Path::new(FOLDER).join("unit"))
        .expect("the unit tests can be listed")
        .map(|entry| entry.expect("a readable folder").path())
        .filter(|path| path.to_string_lossy().ends_with(".test.mjs"))
        .collect();
    tests.sort();
    assert!(!tests.is_empty(), "there are unit tests");
    let output = script(&node).arg("--test").args(tests).output().await.expect("node runs");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}{}", String::from_utf8_lossy(&output.stderr));
}

/// Can a browser here be told where a name leads? If not, it is said.
pub async fn can_name() -> bool {
    let output = Command::new("unshare").args(["--mount", "true"]).output().await;
    let can = output.is_ok_and(|output| output.status.success());
    if !can {
        let missing = Missing::right("nothing may be mounted here");
        leave_out("one name for several nodes", &missing);
    }
    can
}

/// The browser with a file of hosts of its own, in which the team's name leads to three addresses.
fn knowing_the_team(chromium: &Path, dir: &Path) -> PathBuf {
    let (hosts, program) = (dir.join("hosts"), dir.join("chromium"));
    let lines = [1, 2, 3].map(|host| format!("127.0.0.{host} {TEAM}\n")).concat();
    fs::write(&hosts, format!("127.0.0.1 localhost\n{lines}")).expect("a file of hosts");
    let text = format!(
        "#!/bin/sh\nexec unshare --mount sh -c 'mount --bind {} /etc/hosts && exec {} \"$@\"' sh \"$@\"\n",
        hosts.display(),
        chromium.display()
    );
    fs::write(&program, text).expect("a program can be written");
    let mode = fs::Permissions::from_mode(0o755);
    fs::set_permissions(&program, mode).expect("it can be made one");
    program
}

/// What plays a scenario.
struct Tools {
    node: PathBuf,
    /// Debian's build; Playwright's own downloads are not used.
    chromium: PathBuf,
}

async fn tools() -> Result<Tools, Missing> {
    // Without windows it needs half the time of the whole browser, which serves as well.
    let shell = program("chromium-headless-shell", "chromium-headless-shell");
    let chromium = shell.or_else(|missing| program("chromium", "").or(Err(missing)))?;
    let node = program("node", "nodejs")?;
    packages().await?;
    Ok(Tools { node, chromium })
}

/// Returns a command that runs a script of `tests/browser` with Node, after installing the npm packages.
///
/// # Errors
/// Node or npm is missing, or the packages cannot be installed.
pub async fn node_script(path: &str) -> Result<Command, Missing> {
    let mut command = script(&program("node", "nodejs")?);
    packages().await?;
    command.arg(path);
    Ok(command)
}

/// Have the packages that the lock file names, and no others.
async fn packages() -> Result<(), Missing> {
    let wanted = Path::new(FOLDER).join("package-lock.json");
    let there = Path::new(FOLDER).join("node_modules/.locked");
    // One at a time, other test programs included: it ends when the file is closed.
    let lock = File::open(&wanted).expect("the lock file is part of the sources");
    let lock = spawn_blocking(move || lock.lock().map(|()| lock)).await.expect("no panic");
    let _lock = lock.expect("a file can be locked");
    let read = |path: &Path| fs::read(path).ok();
    if read(&there) == read(&wanted) {
        return Ok(());
    }
    let npm = program("npm", "npm")?;
    let command = "npm ci --prefix tests/browser";
    let failed =
        |why: &str| Missing { why: format!("`{command}` {why}"), mend: command.to_owned() };
    let mut install = script(&npm);
    let install = install.args(["ci", "--no-audit", "--no-fund", "--silent"]).output();
    let output = timeout(PACKAGES_TIME_MAX, install).await;
    let output = output.map_err(|_late| failed("takes too long"))?.expect("npm runs");
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(failed(&format!("fails ({})", said.lines().next().unwrap_or("in silence"))));
    }
    fs::copy(&wanted, &there).expect("a note beside the packages");
    Ok(())
}

fn script(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(FOLDER).stdin(Stdio::null()).kill_on_drop(true);
    command
}

struct Script {
    child: Child,
    stdin: ChildStdin,
    stdout: Lines<BufReader<ChildStdout>>,
}

impl Script {
    fn start(tools: &Tools, cluster: &Cluster, scenario: &str, log: &Path) -> Self {
        let log = File::create(log).expect("a log for the script");
        let mut child = script(&tools.node)
            .args(["run.mjs", scenario])
            // Node's own requests trust this cluster and nothing else of loopback.
            .env("NODE_EXTRA_CA_CERTS", cluster.ca())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .expect("node runs");
        let stdin = child.stdin.take().expect("a pipe to the script");
        let stdout = child.stdout.take().expect("a pipe from the script");
        Self { child, stdin, stdout: BufReader::new(stdout).lines() }
    }

    async fn run(&mut self, cluster: &mut Cluster, stage: &Value) -> Result<Value, String> {
        self.tell(stage).await?;
        let mut found = None;
        while let Some(line) = self.stdout.next_line().await.map_err(|error| error.to_string())? {
            let ask = serde_json::from_str(&line).map_err(|error| format!("{error}: {line}"))?;
            match ask {
                Ask::Kill { node } => cluster.kill(node),
                Ask::Spawn { node } => cluster.spawn(node),
                Ask::Start { node } => {
                    cluster.spawn(node);
                    cluster.ready(node).await;
                }
                Ask::Done { value } => found = Some(value),
            }
            self.tell(&json!({"ok": true})).await?;
        }
        let status = self.child.wait().await.map_err(|error| error.to_string())?;
        match found {
            Some(value) if status.success() => Ok(value),
            Some(_) | None => Err(format!("the script ended with {status}")),
        }
    }

    async fn tell(&mut self, line: &Value) -> Result<(), String> {
        let told = self.stdin.write_all(format!("{line}\n").as_bytes()).await;
        told.map_err(|error| format!("the script has ended: {error}"))
    }
}

/// What a script is told first: where everything is.
fn stage(tools: &Tools, cluster: &Cluster, settings: Value) -> Value {
    let nodes: Vec<Value> = cluster
        .ids()
        .into_iter()
        .map(|id| {
            let name = if cluster.public().is_some() { "public.pem" } else { "node.pem" };
            let certificate: PathBuf = cluster.node_dir(id).join(name);
            json!({"id": id, "url": cluster.url(id), "certificate": certificate})
        })
        .collect();
    json!({
        "nodes": nodes,
        "public": cluster.public(),
        "ownerToken": cluster.owner_token(),
        "password": PASSWORD,
        "chromium": tools.chromium,
        "settings": settings,
    })
}

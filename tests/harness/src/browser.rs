//! Drives headless Chromium against a cluster, using a script from `tests/browser`.
//!
//! The script controls the web client; the test controls the nodes. They exchange JSON lines over the script's
//! stdin and stdout: the script sends one request at a time (`{"do":"kill","node":1}`) and gets `{"ok":true}` when
//! it is done.
//!
//! Invariants:
//! - a script passes only if it sends `done` and then exits successfully;
//! - script and browser end with the test: the script is killed or exits on EOF, Chromium exits when its pipe
//!   closes, and Firefox gets the parent-death signal;
//! - the packages in `tests/browser/package-lock.json` are installed before a script starts. `npm ci` runs whenever
//!   that file changes.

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
    cluster::{Cluster, PASSWORD, SHARED_HOST_NAME},
    prerequisites::{Missing, program, require},
};

/// Node settings that admit the scenarios' push service on loopback, and push without the usual delay.
pub const PUSH_CONFIG: &str =
    "[outbound]\nallow = [\"127.0.0.1\"]\n[push]\nhosts = [\"127.0.0.1\"]\ndelay = \"100ms\"\n";
/// A script that has not ended after this time fails the test.
const SCRIPT_TIME_MAX: Duration = Duration::from_secs(150);
/// Timeout for `npm ci`, after which the registry is considered unreachable.
const PACKAGES_TIME_MAX: Duration = Duration::from_secs(300);
/// The directory with the scripts and their npm packages.
const DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../browser");

/// A request from the script.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
enum ScriptRequest {
    /// Kills a node with SIGKILL.
    Kill { node: u64 },
    /// Restarts a killed node without waiting for it.
    Spawn { node: u64 },
    /// Restarts a killed node and waits until it is ready.
    Start { node: u64 },
    /// The script has finished with this result.
    Done { value: Value },
}

/// Runs `scenario` against a running cluster and returns its result.
///
/// # Panics
/// When the script fails, or a prerequisite is missing.
pub async fn run_scenario(cluster: &mut Cluster, scenario: &str, settings: Value) -> Value {
    let tools = require(tools().await);
    let log = cluster.dir().join(format!("{scenario}.log"));
    let tools = match cluster.public() {
        Some(_) => {
            Tools { chromium: chromium_with_hosts_file(&tools.chromium, &cluster.dir()), ..tools }
        }
        None => tools,
    };
    let mut script = Script::start(&tools, cluster, scenario, &log);
    // A benchmark may ask for more time.
    let time_max = settings["secondsMax"].as_u64().map_or(SCRIPT_TIME_MAX, Duration::from_secs);
    let script_input = script_input(&tools, cluster, settings);
    let outcome = timeout(time_max, script.run(cluster, &script_input)).await;
    let problem = match outcome {
        Ok(Ok(value)) => return value,
        Ok(Err(problem)) => problem,
        Err(_) => format!("timed out after {time_max:?}"),
    };
    let stderr = fs::read_to_string(&log).unwrap_or_default();
    panic!("{scenario}: {problem}\n{stderr}");
}

/// Runs the web client's unit tests in `tests/browser/unit`.
///
/// # Panics
/// When a test fails, or Node is missing.
pub async fn unit_tests() {
    let node = require(program("node", "nodejs"));
    let mut tests: Vec<PathBuf> = fs::read_dir(Path::new(DIR).join("unit"))
        .expect("the unit tests can be listed")
        .map(|entry| entry.expect("a readable directory").path())
        .filter(|path| path.to_string_lossy().ends_with(".test.mjs"))
        .collect();
    tests.sort();
    assert!(!tests.is_empty(), "there are unit tests");
    let output = script(&node).arg("--test").args(tests).output().await.expect("node runs");
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
}

/// Returns a Chromium wrapper whose `/etc/hosts` resolves the team's host name to three addresses.
fn chromium_with_hosts_file(chromium: &Path, dir: &Path) -> PathBuf {
    let unshare = std::process::Command::new("unshare").args(["--mount", "true"]).output();
    let is_permitted = unshare.is_ok_and(|output| output.status.success());
    assert!(is_permitted, "{}", Missing::privilege("mounting is not permitted"));
    let (hosts, program) = (dir.join("hosts"), dir.join("chromium"));
    let lines = [1, 2, 3].map(|host| format!("127.0.0.{host} {SHARED_HOST_NAME}\n")).concat();
    fs::write(&hosts, format!("127.0.0.1 localhost\n{lines}"))
        .expect("the hosts file can be written");
    let text = format!(
        "#!/bin/sh\nexec unshare --mount sh -c 'mount --bind {} /etc/hosts && exec {} \"$@\"' sh \"$@\"\n",
        hosts.display(),
        chromium.display()
    );
    fs::write(&program, text).expect("a program can be written");
    let mode = fs::Permissions::from_mode(0o755);
    fs::set_permissions(&program, mode).expect("the wrapper can be made executable");
    program
}

/// The programs that run a scenario.
struct Tools {
    node: PathBuf,
    /// Debian's build; Playwright's own downloads are not used.
    chromium: PathBuf,
}

async fn tools() -> Result<Tools, Missing> {
    // The headless shell takes half the time of the full browser, which also works.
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

/// Installs exactly the packages in the lock file.
async fn packages() -> Result<(), Missing> {
    let lock_file = Path::new(DIR).join("package-lock.json");
    let installed = Path::new(DIR).join("node_modules/.locked");
    // Serializes installs across test binaries. The lock is released when the file is closed.
    let lock = File::open(&lock_file).expect("the lock file is part of the sources");
    let lock = spawn_blocking(move || lock.lock().map(|()| lock)).await.expect("no panic");
    let _lock = lock.expect("a file can be locked");
    let read = |path: &Path| fs::read(path).ok();
    if read(&installed) == read(&lock_file) {
        return Ok(());
    }
    let npm = program("npm", "npm")?;
    let command = "npm ci --prefix tests/browser";
    let failed = |why: &str| Missing { why: format!("`{command}` {why}"), fix: command.to_owned() };
    let mut install = script(&npm);
    let install = install.args(["ci", "--no-audit", "--no-fund", "--silent"]).output();
    let output = timeout(PACKAGES_TIME_MAX, install).await;
    let output = output.map_err(|_late| failed("takes too long"))?.expect("npm runs");
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(failed(&format!("fails ({})", stderr.lines().next().unwrap_or("no output"))));
    }
    fs::copy(&lock_file, &installed).expect("the install marker can be written");
    Ok(())
}

fn script(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(DIR).stdin(Stdio::null()).kill_on_drop(true);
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
            // Requests that Node.js itself makes must trust the cluster's CA.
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

    async fn run(&mut self, cluster: &mut Cluster, script_input: &Value) -> Result<Value, String> {
        self.write_line(script_input).await?;
        let mut found = None;
        while let Some(line) = self.stdout.next_line().await.map_err(|error| error.to_string())? {
            let request =
                serde_json::from_str(&line).map_err(|error| format!("{error}: {line}"))?;
            match request {
                ScriptRequest::Kill { node } => cluster.kill(node),
                ScriptRequest::Spawn { node } => cluster.spawn(node),
                ScriptRequest::Start { node } => {
                    cluster.spawn(node);
                    cluster.ready(node).await;
                }
                ScriptRequest::Done { value } => found = Some(value),
            }
            self.write_line(&json!({"ok": true})).await?;
        }
        let status = self.child.wait().await.map_err(|error| error.to_string())?;
        match found {
            Some(value) if status.success() => Ok(value),
            Some(_) | None => Err(format!("the script ended with {status}")),
        }
    }

    async fn write_line(&mut self, line: &Value) -> Result<(), String> {
        let written = self.stdin.write_all(format!("{line}\n").as_bytes()).await;
        written.map_err(|error| format!("the script has ended: {error}"))
    }
}

/// Returns the script's first input: addresses, credentials and settings.
fn script_input(tools: &Tools, cluster: &Cluster, settings: Value) -> Value {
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

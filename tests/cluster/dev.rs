//! `node dev`: the commands of its banner and of the README, its keys, and its piped commands.

use std::{
    fs::File,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, UdpSocket},
    os::fd::AsFd as _,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::{
        atomic::{AtomicU16, Ordering},
        mpsc::{Receiver, sync_channel},
    },
    thread,
};

use holdfast_client::{Client, Options};
use rustix::{
    process::{Pid, Signal, kill_process},
    termios::tcgetattr,
};
use serde_json::{Value, json};
use tests::cluster::{PASSWORD, WAIT_TIMEOUT, eventually};

use crate::PROGRAMS;

const README: &str = include_str!("../../README.md");

#[tokio::test(flavor = "multi_thread")]
async fn the_quick_start_works_in_a_terminal_through_the_loss_of_two_nodes() {
    let home = tempfile::tempdir().unwrap();
    let base = free_base_port();
    let (mut dev, terminal) = Dev::in_terminal(&["--base-port", &base.to_string()], home.path());
    let banner = dev.read_until("#setup=");
    let rows: usize = banner.iter().map(|line| line.len().div_ceil(80).max(1)).sum();
    assert!(rows < 24, "the banner and the cursor fit 80 by 24: {banner:#?}");
    set_up_as_the_browser_does(banner.last().unwrap()).await;
    let scripts = [banner_script(&banner), readme_script()];
    for script in &scripts {
        dev.press("k");
        dev.read_until("was killed by signal 9; press ");
        dev.read_until(" took over as leader in ");
        succeeds(&mut shell(script, home.path()));
    }
    dev.press("r");
    let environment = scripts[0].split("chatctl login").next().unwrap();
    let chatctl =
        |words| succeeds(&mut shell(&format!("{environment}chatctl {words}"), home.path())).stdout;
    eventually("all have caught up", async || caught_up(&chatctl("cluster status -o json"))).await;
    let notes = String::from_utf8(chatctl("read @alice")).unwrap();
    assert_eq!(notes.matches("a note to myself").count(), 2, "{notes}");
    dev.press("5");
    dev.read_until("node 5 was killed by signal 9; press 5 to start it again");
    dev.press("5");
    dev.read_until("node 5 is ready");
    dev.press("q");
    assert_eq!(dev.wait_for_exit(), Some(0));
    assert!(terminal.is_restored());
    assert!(
        (1..=5).all(|node| !home.path().join(format!("holdfast-dev/node-{node}/pid")).exists())
    );
    assert!(is_free(base, 5), "no child is left");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_readme_works_without_a_browser_and_signals_restore_the_terminal() {
    let home = tempfile::tempdir().unwrap();
    let arguments = ["--nodes", "1", "--base-port", &free_base_port().to_string()];
    let (mut dev, terminal) = Dev::in_terminal(&arguments, home.path());
    dev.read_until("#setup=");
    succeeds(&mut shell(&readme_script(), home.path()));
    assert!(!terminal.is_restored());
    dev.press("\x1a");
    eventually("Ctrl-Z restores the terminal", async || terminal.is_restored()).await;
    eventually("the keys work again", async || {
        kill_process(dev.pid(), Signal::CONT).unwrap();
        !terminal.is_restored()
    })
    .await;
    dev.press("\x03");
    assert_eq!(dev.wait_for_exit(), Some(0));
    assert!(terminal.is_restored());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_keys_work_whenever_the_job_comes_to_the_foreground() {
    let home = tempfile::tempdir().unwrap();
    let script = r#"set -m; "$0" dev --nodes 1 --base-port "$1" & read; fg; bg; echo waiting; read; jobs; fg"#;
    let arguments = ["-c", script, PROGRAMS.node, &free_base_port().to_string()];
    let (mut dev, terminal) = Dev::program_in_terminal("/bin/bash", &arguments, home.path());
    dev.read_until("#setup=");
    assert!(terminal.is_restored());
    dev.type_line("");
    eventually("the keys are read", async || !terminal.is_restored()).await;
    dev.press("1");
    dev.read_until("press 1 to start it again");
    dev.press("\x1a");
    dev.read_until("waiting");
    dev.type_line("");
    dev.read_until("Running");
    eventually("the keys are read again", async || !terminal.is_restored()).await;
    dev.press("1");
    dev.read_until("node 1 is ready");
    dev.press("q");
    assert_eq!(dev.wait_for_exit(), Some(0));
    assert!(terminal.is_restored());
}

#[tokio::test(flavor = "multi_thread")]
async fn node_dev_resumes_restarts_nodes_and_leaves_no_child_behind() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("dev");
    let base = free_base_port();
    let mut dev = Dev::start(&["--nodes", "1", "--base-port", &base.to_string()], &dir);
    let alice = banner_script(&dev.read_until("#setup="));
    succeeds(&mut shell(&alice, home.path()));
    dev.type_line("k 1");
    dev.read_until("node 1 was killed by signal 9; `r 1` starts it again");
    dev.type_line("r 1");
    dev.read_until("node 1 is ready");
    dev.type_line("r 1");
    dev.read_until("started again, pid ");
    dev.read_until("node 1 is ready");
    for wrong in ["r 2", "k one", "nonsense"] {
        dev.type_line(wrong);
    }
    dev.read_until("there is no node 2");
    dev.read_until("q quits");
    let second = Command::new(PROGRAMS.node).args(["dev", "--dir"]).arg(&dir).output().unwrap();
    assert_eq!(second.status.code(), Some(2));
    let message = String::from_utf8(second.stderr).unwrap();
    assert!(message.contains("cannot listen for peers on 127.0.0.1:"), "{message}");
    // Ctrl-C.
    kill_process(dev.pid(), Signal::INT).unwrap();
    assert_eq!(dev.wait_for_exit(), Some(0));

    let mut dev = Dev::start(&[], &dir);
    let banner = dev.read_until("Open the web client:");
    assert!(!dev.read_until("http://")[0].contains("#setup"), "the owner link is used up");
    let environment = alice.split("chatctl login").next().unwrap();
    let who = succeeds(&mut shell(&format!("{environment}\nchatctl whoami"), home.path()));
    assert!(String::from_utf8_lossy(&who.stdout).contains("alice"), "still logged in");
    succeeds(&mut shell(&banner_script(&banner), home.path()));
    dev.child.0.kill().unwrap();
    dev.child.0.wait().unwrap();
    eventually("the child exits with its parent", async || is_free(base, 1)).await;
}

/// Creates the owner with the link, and chooses the default of the web client's set-up.
async fn set_up_as_the_browser_does(link: &str) {
    let (url, token) = link.split_once("/#setup=").unwrap();
    let client = Client::new(Options::new(vec![url.parse().unwrap()])).unwrap();
    client.register("alice", PASSWORD, Some(token)).await.unwrap();
    client.change_team_settings(json!({"registration": "invite"})).await.unwrap();
}

/// A pseudo-terminal, and its settings before `node dev` started.
struct Terminal(File, String);

impl Terminal {
    fn is_restored(&self) -> bool {
        format!("{:?}", tcgetattr(&self.0).unwrap()) == self.1
    }
}

/// A running `node dev` or `node demo`. It is killed on drop, and its nodes then exit on their own.
pub(crate) struct Dev {
    pub(crate) child: KillOnDrop,
    stdin: Box<dyn Write>,
    lines: Receiver<String>,
}

impl Dev {
    fn start(arguments: &[&str], dir: &Path) -> Self {
        Self::piped(Command::new(PROGRAMS.node).arg("dev").args(arguments).arg("--dir").arg(dir))
    }

    pub(crate) fn piped(command: &mut Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Self::new(Box::new(child.stdin.take().unwrap()), child.stdout.take().unwrap(), child)
    }

    fn in_terminal(arguments: &[&str], home: &Path) -> (Self, Terminal) {
        Self::program_in_terminal(PROGRAMS.node, &[&["dev"], arguments].concat(), home)
    }

    fn program_in_terminal(program: &str, arguments: &[&str], home: &Path) -> (Self, Terminal) {
        let (pty, device) = pty_process::blocking::open().unwrap();
        let file = || File::from(pty.as_fd().try_clone_to_owned().unwrap());
        let terminal = Terminal(file(), format!("{:?}", tcgetattr(&pty).unwrap()));
        let command = pty_process::blocking::Command::new(program);
        let child = command.args(arguments).current_dir(home).spawn(device).unwrap();
        (Self::new(Box::new(file()), file(), child), terminal)
    }

    fn new(stdin: Box<dyn Write>, stdout: impl Read + Send + 'static, child: Child) -> Self {
        let stdout = BufReader::new(stdout);
        let (sender, lines) = sync_channel(1_000);
        thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Self { child: KillOnDrop(child), stdin, lines }
    }

    /// Reads output lines up to and including the first that contains `text`.
    #[track_caller]
    pub(crate) fn read_until(&self, text: &str) -> Vec<String> {
        let mut printed = Vec::new();
        loop {
            match self.lines.recv_timeout(WAIT_TIMEOUT) {
                Ok(line) => printed.push(line),
                Err(error) => panic!("{error} waiting for {text:?} after {printed:#?}"),
            }
            if printed.last().unwrap().contains(text) {
                return printed;
            }
        }
    }

    fn type_line(&mut self, line: &str) {
        writeln!(self.stdin, "{line}").unwrap();
    }

    fn press(&mut self, key: &str) {
        self.stdin.write_all(key.as_bytes()).unwrap();
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::from_child(&self.child.0)
    }

    fn wait_for_exit(&mut self) -> Option<i32> {
        self.read_until("All nodes have stopped.");
        self.child.0.wait().unwrap().code()
    }
}

/// A process that also ends when its test fails.
pub(crate) struct KillOnDrop(pub(crate) Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may already have exited.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Extracts the commands after the definition of `chatctl`, which is replaced by one for the test binary.
fn script<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    let commands = lines.map(str::trim).skip_while(|line| !line.starts_with("chatctl() {")).skip(1);
    let commands: Vec<_> = commands.take_while(|line| !["", "```"].contains(line)).collect();
    assert_eq!(commands.last(), Some(&"chatctl cluster status"));
    format!("chatctl() {{ '{}' \"$@\"; }}\n{}", PROGRAMS.chatctl(), commands.join("\n"))
}

fn banner_script(banner: &[String]) -> String {
    script(banner.iter().map(String::as_str))
}

fn readme_script() -> String {
    script(README.lines())
}

fn shell(script: &str, home: &Path) -> Command {
    let state: PathBuf = home.join("state");
    let mut command = Command::new("sh");
    command
        .args(["-e", "-c", script])
        .current_dir(home)
        .env("XDG_STATE_HOME", &state)
        .env("XDG_CONFIG_HOME", &state)
        .env("HOLDFAST_PASSWORD", PASSWORD)
        .stdin(Stdio::null());
    command
}

#[track_caller]
fn succeeds(command: &mut Command) -> Output {
    let output = command.output().unwrap();
    let printed = [&output.stdout[..], &output.stderr[..]].concat();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&printed));
    output
}

/// Whether `cluster status` shows five nodes with the same applied index.
fn caught_up(status: &[u8]) -> bool {
    let status: Value = serde_json::from_slice(status).unwrap();
    let nodes = status["nodes"].as_array().unwrap();
    nodes.len() == 5
        && nodes.iter().all(|node| node["reachable"] == true)
        && nodes.iter().all(|node| node["applied"] == nodes[0]["applied"])
}

/// Returns a base port for up to seven nodes, below the range that other tests use.
pub(crate) fn free_base_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let spread = u16::try_from(std::process::id() % 38).unwrap();
    let mut steps = (0..38).map(|_| NEXT.fetch_add(1, Ordering::Relaxed));
    let bases = steps.by_ref().map(|step| 8_000 + (spread + step) % 38 * 100);
    bases.into_iter().find(|base| is_free(*base, 7)).unwrap()
}

pub(crate) fn is_free(base: u16, nodes: u16) -> bool {
    (1..=nodes).map(|node| base + 10 * node).all(|port| {
        UdpSocket::bind(("127.0.0.1", port)).is_ok()
            && TcpListener::bind(("127.0.0.1", port + 1)).is_ok()
    })
}

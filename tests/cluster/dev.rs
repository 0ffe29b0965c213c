//! `node dev`: the commands in its banner keep a chat going through the loss of two nodes.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    net::{TcpListener, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, Command, Output, Stdio},
    sync::{
        atomic::{AtomicU16, Ordering},
        mpsc::{Receiver, sync_channel},
    },
    thread,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tests::cluster::{PASSWORD, WAIT_TIMEOUT, eventually};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn the_banner_commands_survive_the_loss_of_two_nodes() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("dev");
    let base = free_base_port();
    let mut dev = Dev::start(&["--base-port", &base.to_string()], &dir);
    let (alice, bob) = scripts(&dev.read_until("Here: r N"));
    let (chat, status_command) = bob.rsplit_once("chatctl cluster status").unwrap();
    assert_eq!(status_command.trim(), "", "the last command shows the cluster");

    let received = home.path().join("heard");
    let follow = KillOnDrop(
        shell(&alice, home.path())
            .stdout(File::create(&received).unwrap())
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    eventually("alice is registered", async || {
        fs::read_to_string(&received).unwrap().contains("registered as alice (owner)")
    })
    .await;
    succeeds(&mut shell(chat, home.path()));

    let mut dead = Vec::new();
    for _ in 0..2 {
        let printed = dev.read_until("was killed by signal 9; `r ");
        dead.push(printed.last().unwrap().split(' ').nth(1).unwrap().to_owned());
    }
    for node in &dead {
        assert!(!dir.join(format!("node-{node}/pid")).exists());
        dev.type_line(&format!("r {node}"));
        dev.read_until(&format!("node {node} is started, pid "));
    }
    let environment = chat.split("chatctl register").next().unwrap();
    let status_command = format!("{environment}\nchatctl cluster status -o json");
    eventually("all have caught up", async || {
        caught_up(&succeeds(&mut shell(&status_command, home.path())).stdout)
    })
    .await;
    let expected = ["hello from bob", "the leader is dead", "and one more"];
    eventually("alice has received all messages", async || {
        fs::read_to_string(&received).unwrap().contains(expected[2])
    })
    .await;
    let received = fs::read_to_string(&received).unwrap();
    let offsets: Vec<_> = expected.iter().map(|text| received.find(text).unwrap()).collect();
    assert!(offsets.is_sorted(), "{received}");
    assert!(expected.iter().all(|text| received.matches(text).count() == 1), "{received}");
    drop(follow);
    dev.type_line("q");
    assert_eq!(dev.wait_for_exit(), Some(0));
    assert!((1..=5).all(|node| !dir.join(format!("node-{node}/pid")).exists()));
    assert!(is_free(base, 5), "no child is left");
}

#[tokio::test(flavor = "multi_thread")]
async fn node_dev_resumes_restarts_nodes_and_leaves_no_child_behind() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("dev");
    let base = free_base_port();
    let mut dev = Dev::start(&["--nodes", "1", "--base-port", &base.to_string()], &dir);
    let (alice, _) = scripts(&dev.read_until("Here: r N"));
    let alice = alice.replace("chatctl follow", "chatctl whoami");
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
    dev.read_until("Here: r N");
    let environment = alice.split("chatctl register").next().unwrap();
    let who = succeeds(&mut shell(&format!("{environment}\nchatctl whoami"), home.path()));
    assert!(String::from_utf8_lossy(&who.stdout).contains("alice"), "still logged in");
    dev.child.0.kill().unwrap();
    dev.child.0.wait().unwrap();
    eventually("the child exits with its parent", async || is_free(base, 1)).await;
}

/// A running `node dev`. It is killed on drop, and its nodes then exit on their own.
struct Dev {
    child: KillOnDrop,
    stdin: ChildStdin,
    lines: Receiver<String>,
}

impl Dev {
    fn start(arguments: &[&str], dir: &Path) -> Self {
        let mut child = Command::new(PROGRAMS.node)
            .arg("dev")
            .args(arguments)
            .arg("--dir")
            .arg(dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let stdin = child.stdin.take().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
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
    fn read_until(&self, text: &str) -> Vec<String> {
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

    fn pid(&self) -> Pid {
        Pid::from_child(&self.child.0)
    }

    fn wait_for_exit(&mut self) -> Option<i32> {
        self.read_until("All nodes have stopped.");
        self.child.0.wait().unwrap().code()
    }
}

/// A process that also ends when its test fails.
struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        // It may already have exited.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Extracts each terminal's commands from the banner: the indented lines, with `chatctl` redefined as the test
/// binary.
fn scripts(printed: &[String]) -> (String, String) {
    let commands: Vec<&str> = printed.iter().filter_map(|line| line.strip_prefix("  ")).collect();
    let starts: Vec<usize> =
        (0..commands.len()).filter(|at| commands[*at].starts_with("chatctl() {")).collect();
    let [alice, bob] = starts[..] else { panic!("two terminals in {printed:#?}") };
    let script = |commands: &[&str]| {
        let definition = format!("chatctl() {{ '{}' \"$@\"; }}", PROGRAMS.chatctl());
        let rest = commands.iter().skip(1).copied();
        let lines: Vec<&str> = std::iter::once(&*definition).chain(rest).collect();
        lines.join("\n")
    };
    (script(&commands[alice..bob]), script(&commands[bob..]))
}

fn shell(script: &str, home: &Path) -> Command {
    let state: PathBuf = home.join("state");
    let mut command = Command::new("sh");
    command
        .args(["-e", "-c", script])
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
fn free_base_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let spread = u16::try_from(std::process::id() % 38).unwrap();
    let mut steps = (0..38).map(|_| NEXT.fetch_add(1, Ordering::Relaxed));
    let bases = steps.by_ref().map(|step| 8_000 + (spread + step) % 38 * 100);
    bases.into_iter().find(|base| is_free(*base, 7)).unwrap()
}

fn is_free(base: u16, nodes: u16) -> bool {
    (1..=nodes).map(|node| base + 10 * node).all(|port| {
        UdpSocket::bind(("127.0.0.1", port)).is_ok()
            && TcpListener::bind(("127.0.0.1", port + 1)).is_ok()
    })
}

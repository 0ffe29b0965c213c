//! Long pipes of messages: with a killed leader, a slow reader, and interruptions.

use std::{
    io::Write as _,
    process::{Child, Command, Output, Stdio},
    time::Duration,
};

use holdfast_client::Client;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, WAIT_TIMEOUT, eventually},
    operator_cli::{chatctl_of, status_where, stdout_of},
    workload::{cluster_with_channel, texts},
};

use crate::PROGRAMS;

const LINES: usize = 10_000;

/// `chatctl`, logged in as the owner.
struct Sender<'a> {
    cluster: &'a Cluster,
    home: TempDir,
}

impl<'a> Sender<'a> {
    fn log_in(cluster: &'a Cluster) -> Self {
        let sender = Self { cluster, home: tempfile::tempdir().unwrap() };
        stdout_of(&mut sender.command(&["login", "owner"]));
        sender
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = chatctl_of(self.home.path(), self.cluster, &self.cluster.ids());
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Spawns `send --lines` with extra arguments, and feeds it the lines from a thread.
    fn send(&self, to: &str, more: &[&str], lines: &[String]) -> Child {
        let arguments = ["-o", "json", "send", to, "--lines"];
        let mut child = self.command(&[&arguments[..], more].concat()).spawn().unwrap();
        let (mut input, text) = (child.stdin.take().unwrap(), lines.join("\n"));
        // Write errors are ignored, because some tests kill the child before it has read everything.
        std::thread::spawn(move || drop(input.write_all(text.as_bytes())));
        child
    }
}

fn numbered(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("line {number}")).collect()
}

/// The printed message bodies, and the error if there was one.
fn parse_output(output: &Output) -> (Vec<String>, Value) {
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    let messages = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let texts = messages.map(|message| message["text"].as_str().unwrap().to_owned()).collect();
    let stderr = String::from_utf8(output.stderr.clone()).unwrap();
    let error = stderr.lines().last().and_then(|line| serde_json::from_str::<Value>(line).ok());
    (texts, error.unwrap_or_default()["error"].take())
}

async fn wait_for_output(child: Child) -> Output {
    tokio::task::spawn_blocking(move || child.wait_with_output().unwrap()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_stream_resumes_with_its_request_id() {
    let cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.owner().await;
    for name in ["slow", "still", "killed", "left", "late"] {
        owner.create_channel(name, false, None).await.unwrap();
    }
    let sender = Sender::log_in(&cluster);
    let lines = numbered(3_000);

    // The reader of the output stalls for longer than the timeout.
    let slow = sender.send("#slow", &["--timeout", "3s"], &lines);
    tokio::time::sleep(Duration::from_secs(8)).await;
    let slow = wait_for_output(slow).await;
    assert_eq!(slow.status.code(), Some(0), "{}", String::from_utf8_lossy(&slow.stderr));
    assert!(parse_output(&slow).0 == lines && texts(&owner, "#slow").await == lines);

    // The quorum is paused for longer than the timeout.
    let leader = cluster.leader(&owner).await;
    let signal = |signal| {
        for id in cluster.ids().into_iter().filter(|id| *id != leader) {
            let pid = Pid::from_raw(i32::try_from(cluster.pid(id)).unwrap()).unwrap();
            kill_process(pid, signal).unwrap();
        }
    };
    let mut still = sender.command(&["-o", "json", "--timeout", "2s", "send", "#still", "--lines"]);
    let mut still = still.spawn().unwrap();
    let mut input = still.stdin.take().unwrap();
    input.write_all((lines[..500].join("\n") + "\n").as_bytes()).unwrap();
    eventually("the first lines have arrived", async || texts(&owner, "#still").await.len() == 500)
        .await;
    signal(Signal::STOP);
    drop(input.write_all(lines[500..].join("\n").as_bytes()));
    drop(input);
    let still = wait_for_output(still).await;
    signal(Signal::CONT);
    // The command failed while the quorum was paused. Its error must include a hint on how to resume.
    cluster.converged(&owner).await;
    // A node refuses sends for as long as its own view says that chat is down.
    for id in cluster.ids() {
        let client = cluster.client_with(&[id], owner.token());
        let is_whole = |status: &holdfast_client::ClusterStatus| status.survives.len() == 3;
        status_where(&client, "the node sees its peers", is_whole).await;
    }
    let (before, error) = parse_output(&still);
    assert!(matches!(still.status.code(), Some(3 | 5)) && before == lines[..before.len()]);
    let id = error["request_id"].as_str().unwrap();
    assert!(error["hint"].as_str().unwrap().contains(&format!("--lines --request-id {id}")));
    let rest = wait_for_output(sender.send("#still", &["--request-id", id], &lines)).await;
    assert_eq!(rest.status.code(), Some(0), "{}", String::from_utf8_lossy(&rest.stderr));
    assert!(parse_output(&rest).0 == lines, "every line is reported with its first outcome");
    assert!(texts(&owner, "#still").await == lines);

    resumes_after_a_kill(&sender, &owner, &lines).await;
    resumes_after_a_rejection(&sender, &owner, &lines).await;
    commands_with_nothing_to_wait_for_exit(&sender, &owner).await;
}

/// The sender leaves the channel midway, rejoins, and resumes after the last line that arrived.
async fn resumes_after_a_rejection(sender: &Sender<'_>, owner: &Client, lines: &[String]) {
    let mut first = sender.command(&["-o", "json", "send", "#left", "--lines"]).spawn().unwrap();
    let mut input = first.stdin.take().unwrap();
    input.write_all((lines[..500].join("\n") + "\n").as_bytes()).unwrap();
    eventually("the first lines have arrived", async || texts(owner, "#left").await.len() == 500)
        .await;
    owner.leave("left").await.unwrap();
    drop(input.write_all(lines[500..].join("\n").as_bytes()));
    drop(input);
    let first = wait_for_output(first).await;
    let (before, error) = parse_output(&first);
    assert_eq!((first.status.code(), error["code"].as_str()), (Some(1), Some("not_a_member")));
    owner.join("left").await.unwrap();
    let id = error["request_id"].as_str().unwrap();
    let rest = wait_for_output(sender.send("#left", &["--request-id", id], lines)).await;
    assert_eq!(rest.status.code(), Some(0), "{}", String::from_utf8_lossy(&rest.stderr));
    assert!(
        [before, parse_output(&rest).0].concat() == lines && texts(owner, "#left").await == lines
    );
}

async fn commands_with_nothing_to_wait_for_exit(sender: &Sender<'_>, owner: &Client) {
    let run = |arguments: &[&str], input: &str| {
        let mut child = sender.command(&[arguments, &["-o", "json"]].concat()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child
    };
    for (arguments, input, code) in [
        (&["send", "#late", "--lines"][..], "", 0),
        (&["send", "#late", "--lines"], "\u{7}\n", 2),
        (&["follow", "#nowhere"], "", 1),
        (&["follow", "#late", "@nobody"], "", 1),
    ] {
        assert_eq!(
            wait_with_timeout(run(arguments, input)).await.status.code(),
            Some(code),
            "{arguments:?}"
        );
    }
    let following = run(&["follow", "#late"], "");
    owner.leave("late").await.unwrap();
    let output = wait_with_timeout(following).await;
    assert_eq!(
        (output.status.code(), parse_output(&output).1["code"].as_str()),
        (Some(1), Some("not_a_member"))
    );
}

/// Returns the output of a process that must exit soon.
async fn wait_with_timeout(mut child: Child) -> Output {
    let started = std::time::Instant::now();
    while child.try_wait().unwrap().is_none() {
        if started.elapsed() > WAIT_TIMEOUT {
            child.kill().unwrap();
            panic!("the process did not exit: {:?}", child.wait_with_output());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    wait_for_output(child).await
}

/// The client is killed midway and resumes with a user-supplied request id.
async fn resumes_after_a_kill(sender: &Sender<'_>, owner: &Client, lines: &[String]) {
    let id = owner.request_id().to_string();
    let same_id = ["--request-id", id.as_str()];
    let mut first = sender.send("#killed", &same_id, lines);
    eventually("a part has arrived", async || texts(owner, "#killed").await.len() > 300).await;
    first.kill().unwrap();
    first.wait().unwrap();
    let arrived = texts(owner, "#killed").await.len();
    assert!(arrived < lines.len(), "the client was killed before it finished");

    // Different input sends nothing, and the error names the line that differs.
    let mut other = lines.to_vec();
    other.insert(200, "something else".to_owned());
    let refused = wait_for_output(sender.send("#killed", &same_id, &other)).await;
    let (_, error) = parse_output(&refused);
    assert_eq!(
        (refused.status.code(), error["code"].as_str()),
        (Some(1), Some("request_id_conflict"))
    );
    assert!(error["message"].as_str().unwrap().starts_with("line 201 of stdin"), "{error}");
    // The killed client's in-flight lines may have arrived since, but none of the other input.
    let since = texts(owner, "#killed").await;
    assert!(since.len() >= arrived && since == lines[..since.len()]);

    let rest = wait_for_output(sender.send("#killed", &same_id, lines)).await;
    assert_eq!(rest.status.code(), Some(0), "{}", String::from_utf8_lossy(&rest.stderr));
    assert!(parse_output(&rest).0 == lines && texts(owner, "#killed").await == lines);
    let whole = wait_for_output(sender.send("#killed", &same_id, lines)).await;
    assert!(whole.status.success() && texts(owner, "#killed").await == lines);
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_lines_through_a_kill_arrive_exactly_once_in_order() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let leader = cluster.leader(&owner).await;
    let sender = Sender::log_in(&cluster);
    let lines = numbered(LINES);
    let sending = sender.send("#general", &["--timeout", "60s"], &lines);
    let general = "#general".parse().unwrap();
    eventually("a part of the lines has arrived", async || {
        let page = owner.history(&general, holdfast_client::HistoryQuery::default()).await.unwrap();
        page.last.is_some_and(|seq| seq > LINES as u64 / 20)
    })
    .await;
    cluster.kill(leader);
    let output = wait_for_output(sending).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (printed, arrived) = (parse_output(&output).0, texts(&owner, "#general").await);
    assert!(printed == lines && arrived == lines, "{} of {LINES} lines, in order", arrived.len());
}

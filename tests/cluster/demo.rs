//! `node demo` passes on a sound cluster, fails on a wrong history, and leaves nothing behind.

use std::{fs, process::Command};

use holdfast_client::{Client, HistoryQuery, Options};
use rustix::process::{Signal, kill_process};
use tempfile::TempDir;
use tests::{cluster::WAIT_TIMEOUT, workload::outgoing};

use crate::{
    PROGRAMS,
    dev::{Dev, free_base_port, is_free},
};

fn start(arguments: &[&str]) -> (Dev, TempDir) {
    let temp = tempfile::tempdir().unwrap();
    let mut command = Command::new(PROGRAMS.node);
    (Dev::piped(command.arg("demo").args(arguments).env("TMPDIR", temp.path())), temp)
}

/// Returns the exit code, and checks that no file is left.
fn finish(mut demo: Dev, temp: &TempDir) -> Option<i32> {
    let code = demo.child.0.wait().unwrap().code();
    assert_eq!(fs::read_dir(temp).unwrap().count(), 0);
    code
}

#[test]
fn the_demonstration_passes_and_prints_the_readmes_transcript() {
    let (demo, temp) = start(&[]);
    let printed = demo.read_until("Every step held.").join("\n");
    assert_eq!(finish(demo, &temp), Some(0));
    assert_eq!(printed.matches(": 0 lost, 0 duplicated, 0 reordered").count(), 3, "{printed}");
    let words = |text: &str| text.replace(char::is_numeric, "");
    assert!(words(include_str!("../../README.md")).contains(&words(&printed)), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_and_a_doubled_message_fail_the_demonstration_of_five_nodes() {
    let base = free_base_port();
    let (demo, temp) = start(&["--nodes", "5", "--base-port", &base.to_string()]);
    demo.read_until("still there");
    // The nodes keep running while the demonstration is paused.
    kill_process(demo.pid(), Signal::STOP).unwrap();
    let dir = fs::read_dir(&temp).unwrap().next().unwrap().unwrap().path();
    let password = fs::read_to_string(dir.join("owner-token")).unwrap();
    let url = |node: u16| format!("http://127.0.0.1:{}", base + 10 * node + 1).parse().unwrap();
    let options = Options { timeout: WAIT_TIMEOUT, ..Options::new((1..=5).map(url).collect()) };
    let alice = Client::new(options).unwrap();
    alice.login("alice", password.trim()).await.unwrap();
    let to = "#demo".parse().unwrap();
    let query = HistoryQuery { after: Some(0), ..HistoryQuery::default() };
    let history = alice.history(&to, query).await.unwrap().items;
    alice.delete(history.iter().find(|it| it.author == "alice").unwrap().id).await.unwrap();
    alice.send(&outgoing(to, "alice 2")).await.unwrap();
    kill_process(demo.pid(), Signal::CONT).unwrap();

    assert!(demo.read_until("Killed node ").last().unwrap().contains(" and node "));
    let printed = demo.read_until("Node 5 has").join("\n");
    assert_eq!(printed.matches(": 1 lost, 1 duplicated, 0 reordered").count(), 5, "{printed}");
    assert_eq!(finish(demo, &temp), Some(1));
    assert!(is_free(base, 5), "no child is left");
}

#[test]
fn an_interrupted_demonstration_leaves_nothing_behind() {
    for line in ["1. Start", "2. Kill"] {
        let base = free_base_port();
        let (demo, temp) = start(&["--base-port", &base.to_string()]);
        demo.read_until(line);
        kill_process(demo.pid(), Signal::INT).unwrap();
        assert_eq!(finish(demo, &temp), Some(1));
        assert!(is_free(base, 3), "no child is left");
    }
}

//! `cargo test-redb`: runs the example through kills, a deleted database, a state transfer and a restore.
#![cfg(feature = "redb")]
#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

mod process;
mod store;

use std::{
    collections::BTreeMap,
    fs,
    process::Command,
    thread::park_timeout,
    time::{Duration, Instant},
};

use benches::replicated::free_addresses;
use replicated_log::testing;

use crate::{process::Process, store::Store};

const PROGRAM: &str = env!("CARGO_BIN_EXE_redb-example");

/// Repeats a request until it succeeds, and returns its value.
fn insist(node: &mut Process, line: &str) -> String {
    let started = Instant::now();
    loop {
        let response = node.request(line).unwrap();
        if let Some(value) = response.strip_prefix("ok") {
            return value.trim().to_owned();
        }
        assert!(started.elapsed() < Duration::from_mins(1), "{line}: {response}");
        park_timeout(Duration::from_millis(20));
    }
}

#[test]
fn each_write_counts_once_through_kills_transfers_and_a_restore() {
    let root = tempfile::tempdir().unwrap();
    let addresses = Vec::from_iter(free_addresses().unwrap().iter().map(ToString::to_string));
    let run = |words: &[&str]| {
        let status = Command::new(PROGRAM).current_dir(&root).args(words).args(&addresses).status();
        assert!(status.unwrap().success());
    };
    let path = |cluster, id: u64| root.path().join(format!("{cluster}/node-{id}"));
    let start = |cluster, id| (id, Process::serve(PROGRAM, &path(cluster, id)).unwrap());
    run(&["create", "old"]);
    let mut nodes = BTreeMap::from([1, 2, 3].map(|id| start("old", id)));
    let session = insist(nodes.get_mut(&1).unwrap(), "session");
    let (add, filler) = (|number| format!("once {session} {number} add sum 1"), "x".repeat(4_000));
    for round in 1..=6 {
        let (victim, other) = (round % 3 + 1, (round + 1) % 3 + 1);
        nodes.get_mut(&victim).unwrap().send(&add(round)).unwrap();
        nodes.remove(&victim);
        let other = nodes.get_mut(&other).unwrap();
        assert_eq!(insist(other, &add(round)), round.to_string());
        if round == 2 {
            fs::remove_dir_all(path("old", victim).join("state")).unwrap();
        }
        // In every other round, the peers purge the entries that the victim needs.
        for key in 0..round % 2 * 100 {
            insist(other, &format!("put {} {filler}", key % 5));
        }
        nodes.extend([start("old", victim)]);
        assert_eq!(insist(nodes.get_mut(&victim).unwrap(), &add(round)), round.to_string());
    }
    insist(nodes.get_mut(&1).unwrap(), &format!("backup {}/backup", root.path().display()));
    nodes.clear();
    run(&["restore", "backup", "new"]);
    for (_, node) in &mut [1, 2, 3].map(|id| start("new", id)) {
        let values = [&add(6), "get sum", "get 4"].map(|line| insist(node, line));
        assert_eq!(values, ["6", "6", &filler]);
    }
}

#[test]
fn a_restart_after_a_kill_does_not_read_the_whole_database() {
    let root = tempfile::tempdir().unwrap();
    let address = free_addresses().unwrap()[0].to_string();
    let created =
        Command::new(PROGRAM).current_dir(&root).args(["create", "one", &address]).status();
    assert!(created.unwrap().success());
    let mut node = Process::serve(PROGRAM, &root.path().join("one/node-1")).unwrap();
    for key in 0..50 {
        insist(&mut node, &format!("put {key} {}", "x".repeat(4_000)));
    }
    drop(node);

    let mut databases = 0;
    for directory in fs::read_dir(root.path().join("one/node-1/state")).unwrap() {
        // redb calls this only for a repair that reads every page.
        let mut builder = redb::Database::builder();
        builder.set_repair_callback(redb::RepairSession::abort);
        databases += usize::from(builder.open(directory.unwrap().path().join("redb")).is_ok());
    }
    assert!(databases > 0, "every database needs a full repair");
}

#[test]
fn the_state_machine_passes_the_test_kit() {
    let once = format!("once {} 1 add sum 2", testing::time_us(0));
    let commands = ["session", &once, &once, "put  ", "put key a b", "add key 1", "nonsense"];
    let sharing = testing::check_at_level(Store::new(), store::options("").level, commands);
    for store in [testing::check(Store::new(), commands).unwrap(), sharing.unwrap()] {
        assert_eq!([b"sum", b"key"].map(|key| store.get(key).unwrap()), ["2", "a b"]);
    }
}

#[test]
fn the_example_has_at_most_300_lines() {
    assert!(concat!(include_str!("main.rs"), include_str!("store.rs")).lines().count() <= 300);
}

//! Checks that each of the 24 disk rules has a test.
//!
//! A test names its rules in its doc comment: `/// F7: ...`.
//! `cargo test -p crash-recovery every_rule -- --nocapture` prints the list.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

/// A summary of each rule.
const RULES: [&str; 24] = [
    "a failed write or sync is never retried",
    "after a failed sync the cache is unreliable, even for the next process: sync, drop, then read",
    "a killed process's writes are synced before anything relies on them",
    "files are written only with pwrite, and mapped only for reading once they are sealed",
    "a mapped file is never truncated, written or reused",
    "recovery, scrub and repair use pread, so a bad sector is an error and not a signal",
    "the directory is synced after a file is created, before anything refers to the file",
    "nothing durable refers to an unsynced file length",
    "a crash can leave a tail of zeros",
    "segments are filled with real zeros or allocated, never sparse, and synced before use",
    "fdatasync on the hot path, never fsync",
    "only single-sector writes are atomic",
    "a durable batch shares no sector with a new one",
    "every checksum covers its segment and offset",
    "crashes and corruption are distinguished",
    "only provably unacknowledged data is truncated",
    "term and vote are stored in two files, and are never invented",
    "a snapshot is checksummed, and a corrupt one is not treated as empty",
    "every read is checked",
    "recovery is idempotent, survives a crash, needs no space, and destroys no evidence",
    "a full disk is detected in time, and the log recovers from it",
    "a data directory is used by one process at a time, and only by the node that owns it",
    "a lost file is never mistaken for the end of the log",
    "a disk whose syncs are implausibly fast is reported",
];

/// The directories searched for tests.
const DIRS: [&str; 4] = ["wal", "tests", "replication/runtime", "bin/node"];

#[test]
fn every_rule_has_a_test_that_names_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap();
    let mut tests: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for dir in DIRS {
        for path in sources(&root.join(dir)) {
            let text = fs::read_to_string(&path).unwrap();
            let file = path.strip_prefix(root).unwrap().display().to_string();
            for (rule, test) in rules_named_in(&text) {
                tests.entry(rule).or_default().push(format!("{file}: {test}"));
            }
        }
    }
    let mut list = String::new();
    let mut missing = Vec::new();
    for (rule, what) in (1..).zip(RULES) {
        writeln!(list, "F{rule}: {what}").unwrap();
        match tests.remove(&rule) {
            Some(found) => found.iter().for_each(|test| writeln!(list, "    {test}").unwrap()),
            None => missing.push(rule),
        }
    }
    println!("{list}");
    assert!(missing.is_empty(), "no test names {missing:?}\n{list}");
    assert!(tests.is_empty(), "rules that do not exist are named: {tests:?}");
}

fn sources(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Returns a (rule number, test name) pair for each rule that a test's doc comment mentions.
fn rules_named_in(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    let (mut rules, mut is_test) = (Vec::new(), false);
    for line in text.lines().map(str::trim) {
        if let Some(comment) = line.strip_prefix("///") {
            rules.extend(comment.split(|c: char| !c.is_alphanumeric()).filter_map(rule));
        } else if line.starts_with("#[") {
            is_test |= line.starts_with("#[test]") || line.starts_with("#[tokio::test");
        } else {
            let name = line.trim_start_matches("async ").strip_prefix("fn ");
            if let Some(name) = name.filter(|_| is_test) {
                let name = name.split('(').next().unwrap_or_default();
                found.extend(rules.iter().map(|&rule| (rule, name.to_owned())));
            }
            (rules, is_test) = (Vec::new(), false);
        }
    }
    found
}

/// Parses a rule name such as `F7`.
fn rule(word: &str) -> Option<usize> {
    let digits = word.strip_prefix('F')?;
    (!digits.starts_with('0')).then(|| digits.parse().ok())?
}

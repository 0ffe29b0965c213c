//! A few seeds, in two processes. `cargo test-long` runs a thousand, and `cargo sim --seeds N` any number.

use std::{env, process::Command};

use simulator::sim::{Batch, Options};

/// Set for the second process, to the hash of the first one's traces.
const EXPECTED_HASH: &str = "HOLDFAST_TRACE_HASH";

#[test]
fn seeds_pass_and_have_the_same_trace_in_two_processes() {
    let expected = env::var(EXPECTED_HASH).ok();
    // The first seed runs every scenario. Seeds that share a process must not affect each other either.
    let mut batch = Batch::new(super::REPEATED_SEEDS, Options::default());
    batch.jobs = if expected.is_some() { 1 } else { 2 };
    let totals = batch.run();
    let reports: Vec<String> = totals.violations.iter().map(ToString::to_string).collect();
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
    let hash = totals.hash.to_string();
    if let Some(expected) = expected {
        assert_eq!(hash, expected);
        return;
    }
    let mut second = Command::new(env::current_exe().unwrap());
    let output =
        second.arg("the_same_trace_in_two_processes").env(EXPECTED_HASH, hash).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}

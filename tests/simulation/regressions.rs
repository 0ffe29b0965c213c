//! Replays the seeds that once found a bug.

use tests::sim::{Batch, Options};

#[test]
fn regression_seeds_violate_no_invariant() {
    let kept = include_str!("../scenarios/seeds.txt");
    let numbers = kept.lines().filter(|line| !line.starts_with('#'));
    let seeds: Vec<u64> = numbers
        .filter_map(|line| line.split_whitespace().next())
        .map(|word| word.parse().unwrap())
        .collect();
    let totals = Batch::new(seeds, Options::default()).run();
    let reports: Vec<String> = totals.violations.iter().map(ToString::to_string).collect();
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
}

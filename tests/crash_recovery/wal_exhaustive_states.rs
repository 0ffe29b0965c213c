//! A small run of `cargo crash-states`.

use simulator::crash::{Allocations, Batch, Path, Totals};

/// Number of states to check here. `cargo crash-states` checks millions.
const STATES: u64 = 40_000;

/// F8, F12, F15, F16, F20: the power fails at every I/O call, including those of recovery, and leaves every
/// combination of old and new sectors, lengths and names. Some histories also get garbage or corruption.
#[test]
fn every_crash_state_is_recovered_or_reported() {
    // These few histories include several bursts.
    let batch = Batch { first_seed: 40, states: STATES, jobs: 2 };
    let Totals { states, verdicts, violations, .. } = batch.run(&|_| {});
    let violations: Vec<_> = violations.iter().map(ToString::to_string).collect();
    assert!(violations.is_empty(), "{}", violations.join("\n\n"));
    assert!(states >= STATES, "{states}");
    for verdict in [
        "clean end",
        "refused: damaged",
        "clean shutdown",
        "torn tail truncated",
        "... with a purged prefix",
        "... with an allocated segment",
    ] {
        assert!(verdicts.get(verdict).is_some_and(|&count| count > 20), "{verdict}: {verdicts:?}");
    }
}

/// Checks the allocation tracking that the test above relies on.
#[test]
fn the_largest_allocation_is_tracked() {
    let (_, bytes) = Allocations::largest(|| (vec![1_u8; 10], vec![0_u8; 5000], vec![2_u8; 300]));
    assert_eq!(bytes, 5000);
    let grow = || (0..1000_u64).collect::<Vec<_>>().into_iter().rev().fold(Vec::new(), pushed);
    assert!(Allocations::largest(grow).1 >= 8000);
}

fn pushed(mut all: Vec<u64>, one: u64) -> Vec<u64> {
    all.push(one);
    all
}

/// A state can be replayed from its printed form.
#[test]
fn crash_state_can_be_replayed() {
    let path: Path = "0:".parse().unwrap();
    let description = simulator::crash::replay(&simulator::crash::History::new(2), &path).unwrap();
    assert!(description.contains("clean end"), "{description}");
}

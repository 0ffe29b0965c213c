//! Kills an appending process with `kill -9` at random moments. This runs 200 rounds; `cargo kill9` runs any
//! number.

use tests::kill9::Campaign;

use crate::PROGRAMS;

/// F3, F15, F16, F20: recovery finds all acknowledged entries, intact and in order, then a prefix of the other
/// submitted ones. It reports no damage and is idempotent.
#[test]
fn a_kill_at_any_moment_loses_nothing_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let campaign = Campaign {
        program: PROGRAMS.node.into(),
        dir: dir.path().to_owned(),
        seeds: 0..8,
        rounds: 25,
        may_be_full: false,
        jobs: 4,
    };
    let totals = campaign.run(|_| {});
    assert!(totals.violations.is_empty(), "{:#?}", totals.violations);
    assert_eq!(totals.rounds, 200);
    assert!(totals.acknowledged > 1_000, "{totals:#?}");
    for phase in ["Opening", "Appending"] {
        assert!(totals.counters.contains_key(&format!("killed while {phase}")), "{totals:#?}");
    }
}

//! The difference between an account's own failure and an outage.

use super::*;

/// Runs one check per second, and returns for each whether its verdict counts.
fn certainties(checks: &[(u64, Verdict)]) -> Vec<bool> {
    let mut duty = Recheck::new(Duration::from_mins(15));
    let at = Duration::from_secs;
    (0..)
        .zip(checks)
        .map(|(second, (id, verdict))| {
            duty.compare_with_others(AccountId(*id), verdict, at(second), at(second + 1))
        })
        .collect()
}

#[test]
fn a_missing_claim_counts_only_if_another_account_passes_in_between() {
    use Verdict::{Accepted, Failed, NoGroups};
    assert_eq!(certainties(&[(1, NoGroups), (2, Accepted), (1, NoGroups)]), [false, true, true]);
    for outage in [
        &[(2, Accepted), (1, NoGroups), (2, NoGroups), (1, NoGroups)][..],
        &[(1, NoGroups), (2, Accepted), (1, Accepted), (1, NoGroups)],
        &[(1, Failed(String::new())), (2, Accepted), (1, NoGroups)],
    ] {
        assert_eq!(certainties(outage).last(), Some(&false), "{outage:?}");
    }
}

#[test]
fn a_check_that_overlaps_the_failure_proves_nothing() {
    let (mut duty, at) = (Recheck::new(Duration::from_mins(15)), Duration::from_secs);
    duty.compare_with_others(AccountId(1), &Verdict::NoGroups, at(1), at(2));
    duty.compare_with_others(AccountId(2), &Verdict::Accepted, at(0), at(3));
    assert!(!duty.compare_with_others(AccountId(1), &Verdict::NoGroups, at(4), at(6)));
    duty.compare_with_others(AccountId(2), &Verdict::Accepted, at(7), at(9));
    assert!(!duty.compare_with_others(AccountId(1), &Verdict::NoGroups, at(8), at(10)));
}

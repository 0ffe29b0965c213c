//! The difference between an account's own failure and an outage, and the limits on lost tokens.

use std::iter;

use chat::{AccountAction, Action};

use super::*;
use crate::duties::test_team::Team;

const PERIOD: Duration = Duration::from_mins(15);
const TIMEOUT: Duration = Duration::from_secs(10);

/// The state of a team with 20 linked accounts.
fn linked_team() -> State {
    let mut team = Team::new();
    for number in 0..20 {
        let person = team.add_member(&format!("person{number}"));
        let link = AccountAction::LinkRecheckedIdentity {
            password_generation: 0,
            identity: [number; 32],
            refresh_token: Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() },
        };
        team.act(person, Action::Account(link));
    }
    team.state
}

/// Runs the duty for an hour, and returns the start and the account of each request. `is_lost` gets the number of
/// earlier requests, and the account.
fn requests(state: &State, is_lost: impl Fn(usize, AccountId) -> bool) -> Vec<(u64, AccountId)> {
    let (mut duty, mut now, mut started) = (Recheck::new(PERIOD), Duration::ZERO, Vec::new());
    while now < Duration::from_hours(1) {
        duty.find_due(state, true, now);
        while let Some(request) = duty.start(state, now) {
            let is_lost = is_lost(started.len(), request.0);
            started.push((now.as_secs(), request.0));
            now += if is_lost { TIMEOUT } else { Duration::ZERO };
            let verdict = if is_lost { Verdict::Lost(String::new()) } else { Verdict::Accepted };
            duty.on_response(state, (now, 0), request, (verdict, None));
        }
        now += duty.poll_interval();
    }
    started
}

#[test]
fn a_failover_can_lose_one_token_per_thousand_accounts() {
    let state = linked_team();
    for (is_repeatable, expected) in [(false, 1), (true, IN_FLIGHT_MAX)] {
        let mut duty = Recheck::new(PERIOD).repeatable(is_repeatable);
        for _poll in 0..2 {
            duty.find_due(&state, true, Duration::ZERO);
        }
        assert_eq!(iter::from_fn(|| duty.start(&state, Duration::ZERO)).count(), expected);
    }
    assert_eq!([0, 1_000, 1_001, 100_000].map(token_slots), [1, 1, 2, IN_FLIGHT_MAX]);
}

#[test]
fn lost_responses_double_the_pause_up_to_the_period_and_a_response_resets_it() {
    let started = requests(&linked_team(), |number, _| number < 6 || number == 7);
    let pauses: Vec<_> = (started.windows(2).take(9))
        .map(|pair| (pair[1].0 - pair[0].0).saturating_sub(TIMEOUT.as_secs()))
        .collect();
    assert_eq!(pauses, [60, 120, 240, 480, 900, 900, 0, 60, 0]);
}

#[test]
fn an_account_that_always_times_out_does_not_stop_the_rechecks_of_others() {
    let state = linked_team();
    let accounts: Vec<_> = state.rechecked_accounts().collect();
    let started = requests(&state, |_, account| account == accounts[0]);
    for account in accounts {
        let times = started.iter().filter(|it| it.1 == account).map(|it| it.0);
        let times: Vec<_> = iter::once(0).chain(times).chain([3_600]).collect();
        assert!(times.windows(2).all(|it| it[1] < it[0] + PERIOD.as_secs()), "{times:?}");
    }
}

#[test]
fn a_token_of_another_provider_is_tried_once_and_records_nothing() {
    let (state, mut duty, mut tried) = (linked_team(), Recheck::new(PERIOD), 0);
    for now in (0..4).map(|periods| PERIOD * periods) {
        duty.find_due(&state, true, now);
        while let Some(request) = duty.start(&state, now) {
            let response = (Verdict::OtherIssuer, None);
            assert!(duty.on_response(&state, (now, u64::MAX), request, response).is_empty());
            tried += 1;
        }
    }
    assert_eq!((tried, duty.error()), (20, None));
}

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

//! Model checking of consensus: no violation with all rules in force, and a violation if any one rule is dropped.
//!
//! `cargo model` searches further.

use tests::model::{Bounds, ModelSpec, Naive, Report, sole_voter};

/// The state limit, which no search in this file should reach.
const STATES_MAX: usize = 3_000_000;

fn assert_no_violation(
    bounds: impl std::fmt::Display,
    report: &Report,
    states_min: usize,
    histories_min: usize,
) {
    if let Some(trace) = &report.violation {
        panic!("{bounds}:\n{trace}");
    }
    assert!(!report.unfinished, "{bounds}: more than {STATES_MAX} states");
    assert!(report.states >= states_min, "{bounds}: only {} states", report.states);
    assert!(report.histories >= histories_min, "{bounds}: only {}", report.histories);
}

fn assert_safe(bounds: Bounds, states_min: usize, histories_min: usize) {
    assert_no_violation(
        bounds,
        &ModelSpec::Members(bounds, None).explore(STATES_MAX),
        states_min,
        histories_min,
    );
}

#[test]
fn three_nodes_are_safe_with_one_corrupted_entry() {
    assert_safe(Bounds { faults: 1, ..Bounds::of(3, 3, 2) }, 300_000, 1);
}

#[test]
fn three_nodes_are_safe_while_shrinking_to_one() {
    assert_safe(Bounds { changes: 2, armed: true, ..Bounds::of(3, 2, 3) }, 10_000, 5);
}

#[test]
fn three_voters_and_a_learner_are_safe_with_one_change() {
    assert_safe(Bounds { voters: 3, changes: 1, ..Bounds::of(4, 2, 2) }, 70_000, 5);
}

#[test]
fn four_nodes_are_safe_with_one_change_and_one_corrupted_entry() {
    assert_safe(Bounds { changes: 1, faults: 1, ..Bounds::of(4, 2, 2) }, 100_000, 5);
}

#[test]
fn five_nodes_are_safe() {
    assert_safe(Bounds::of(5, 2, 1), 10_000, 1);
}

/// Random walks, because this state space is too large to search exhaustively.
#[test]
fn random_walks_of_five_nodes_with_membership_changes() {
    let bounds = Bounds { voters: 4, changes: 4, faults: 2, ..Bounds::of(5, 6, 6) };
    assert_no_violation(bounds, &ModelSpec::Members(bounds, None).walk(200_000), 200_000, 20);
}

/// Traps 1, 5, 13, 18, 19, 20, 21, 22, 25, 31, 33 and 36: each of these rules is needed.
#[test]
fn every_naive_variant_is_refuted() {
    for naive in Naive::ALL {
        let report = ModelSpec::Members(naive.bounds(), Some(naive)).explore(STATES_MAX);
        let trace = report.violation.unwrap_or_else(|| panic!("{naive:?} violates no invariant"));
        assert!(trace.len() > 2, "{naive:?}:\n{trace}");
    }
}

/// Shrinks from three voters to one and grows back, in every order within the limits.
#[test]
fn three_voters_safely_shrink_to_one_and_grow_back() {
    for (bounds, states_min, histories_min) in [
        (
            sole_voter::Bounds { atomic_elections: true, ..sole_voter::Bounds::of(3, 2, 5) },
            50_000,
            200,
        ),
        (sole_voter::Bounds::of(3, 2, 4), 25_000, 50),
        (
            sole_voter::Bounds {
                atomic_elections: true,
                extra_steps: true,
                ..sole_voter::Bounds::of(3, 2, 4)
            },
            50_000,
            50,
        ),
    ] {
        let report = ModelSpec::SoleVoter(bounds, None).explore(STATES_MAX);
        assert_no_violation(bounds, &report, states_min, histories_min);
    }
}

#[test]
fn random_walks_of_five_voters_that_shrink_to_one_and_grow_back() {
    let bounds = sole_voter::Bounds { extra_steps: true, ..sole_voter::Bounds::of(5, 12, 12) };
    let report = ModelSpec::SoleVoter(bounds, None).walk(200_000);
    assert_no_violation(bounds, &report, 200_000, 500);
    assert!(report.configs >= 8, "{bounds}: at most {} configurations", report.configs);
}

/// Each naive variant skips a step, or accepts something invalid as consent or as proof of fencing.
#[test]
fn every_naive_degraded_mode_variant_is_refuted() {
    for naive in sole_voter::Naive::ALL {
        let report = ModelSpec::SoleVoter(naive.bounds(), Some(naive)).explore(STATES_MAX);
        let trace = report.violation.unwrap_or_else(|| panic!("{naive:?} violates no invariant"));
        assert!(trace.len() > 2, "{naive:?}:\n{trace}");
    }
}

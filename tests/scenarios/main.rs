//! Short runs of the simulator's scenarios. As unit tests, they would make the compiler optimize the simulator twice.

mod determinism;

use simulator::sim::{Options, longest_commit_wait, run_import_without_pins, run_seed};

const REPEATED_SEEDS: std::ops::Range<u64> = 900_000..900_003;

#[test]
fn every_duty_does_its_work_through_faults() {
    let options =
        Options { nodes: Some(3), storm_ms: Some(12_000), only_duties: true, ..Options::default() };
    let reports = [0, 1].map(|seed| run_seed(seed, &options));
    reports.iter().for_each(|report| assert!(report.violation.is_none(), "{report}"));
    for counter in [
        "a push arrived",
        "a scheduled message was posted",
        "a message expired",
        "a mail arrived",
        "a webhook arrived",
        "a recheck rotated a token",
    ] {
        assert!(reports.iter().any(|it| it.counters.contains_key(counter)), "never: {counter}");
    }
}

#[test]
fn periods_count_the_uptime_in_clusters_of_one_to_five() {
    let options = |nodes| Options {
        nodes: Some(nodes),
        storm_ms: Some(15_000),
        only_clocks: true,
        ..Options::default()
    };
    let reports = [1, 2, 3, 4, 5].map(|nodes| run_seed(nodes, &options(nodes)));
    reports.iter().for_each(|report| assert!(report.violation.is_none(), "{report}"));
    for counter in ["every clock was set wrong", "the uptime ended something under wrong clocks"] {
        assert!(reports.iter().any(|it| it.counters.contains_key(counter)), "never: {counter}");
    }
}

#[test]
fn the_checker_catches_a_history_that_differs_from_the_plan() {
    let options = Options { nodes: Some(3), storm_ms: Some(4_000), ..Options::default() };
    let violation = run_import_without_pins(&options).violation.unwrap();
    assert!(violation.contains("differs from the plan"), "{violation}");
}

#[test]
fn on_an_idle_cpu_a_commit_waits_for_one_round_trip() {
    // The longer link has hundreds of appends in flight.
    for rtt_us in [8_000, 30_000] {
        let percent = longest_commit_wait(rtt_us, true).unwrap();
        assert!((90..140).contains(&percent), "{percent} % of {rtt_us} us");
    }
}

#[test]
fn on_a_busy_cpu_a_proposal_also_waits_for_the_previous_round() {
    let percent = longest_commit_wait(8_000, false).unwrap();
    assert!((180..280).contains(&percent), "{percent} %");
}

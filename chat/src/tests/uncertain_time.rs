//! Expiry of what was stamped while the time was uncertain.

use crate::{
    Action, Body, Setting, SystemAction, TeamAction,
    limits::{DAY_US, LEVEL_16},
    tests::{
        access_kit::{assert_round_trip, delete_channel, must, new_team, raise},
        files::upload_file,
        kit::{World, create},
    },
    uncertain_time::{Confirmation, PERIODS_MAX, UncertainTime},
};

pub(super) const fn samples() -> [(&'static str, Body); 2] {
    let end = Confirmation { at_us: 900, lag_us: 500 };
    [("uncertain_time", period(300, None)), ("confirmed_time", period(300, Some(end)))]
}

const fn period(since_us: u64, end: Option<Confirmation>) -> Body {
    Body::System(SystemAction::UncertainTime(UncertainTime { since_us, end }))
}

fn record(world: &mut World, since_us: u64, end: Option<(u64, u64)>) {
    let end =
        end.map(|(at, lag)| Confirmation { at_us: since_us + at * DAY_US, lag_us: lag * DAY_US });
    let request = world.request();
    world.apply(request, period(since_us, end)).outcome.unwrap();
    assert_round_trip(&world.state);
}

/// Returns a team with an open period and its beginning. An upload of that period lasts a day, a deleted channel 7
/// days, and a message 30.
fn uncertain() -> (World, u64) {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_16);
    for setting in
        [Setting::KeepFor { within_us: 30 * DAY_US }, Setting::UndoWithin { within_us: 7 * DAY_US }]
    {
        must(&mut world, "olga", Action::Team(TeamAction::Set(setting)));
    }
    let since_us = world.state.time_us();
    world.clock_us = since_us + 1_000;
    world.send("olga", "@max", "meanwhile").unwrap();
    record(&mut world, since_us, None);
    upload_file(&mut world, "olga", 1);
    must(&mut world, "olga", create("old"));
    must(&mut world, "olga", delete_channel("old"));
    (world, since_us)
}

/// The days on which the upload, the channel and the message are due.
fn days_due(World { state, .. }: &World, since_us: u64) -> [Option<u64>; 3] {
    let first =
        |is_due: &dyn Fn(u64) -> bool| (0..999).find(|day| is_due(since_us + (day + 1) * DAY_US));
    [
        first(&|now_us| state.files_due(now_us).is_some()),
        first(&|now_us| state.undo_due(now_us).is_some()),
        first(&|now_us| state.due(Default::default(), usize::MAX, now_us).0.is_some()),
    ]
}

#[test]
fn expiry_waits_for_the_confirmation_and_is_postponed_once_by_the_error() {
    for lag in [0, 3] {
        let (mut world, since_us) = uncertain();
        assert_eq!(days_due(&world, since_us), [None; 3]);
        for _retry in 0..2 {
            record(&mut world, since_us, Some((5, lag)));
            assert_eq!(days_due(&world, since_us), [1, 7, 30].map(|days| Some(days + lag)));
        }
        for other_us in [since_us - 1, since_us + 5 * DAY_US] {
            assert_eq!(world.state.uncertain_times.aged_upto_us(9, other_us + 9), Some(other_us));
        }
    }
}

#[test]
fn the_whole_period_counts_if_another_run_has_opened_it() {
    let (mut world, since_us) = uncertain();
    record(&mut world, since_us + DAY_US + 1, Some((4, 0)));
    assert_eq!(days_due(&world, since_us), [6, 12, 35].map(Some));
}

#[test]
fn periods_beyond_the_limit_are_merged_and_still_postpone() {
    let (mut world, since_us) = uncertain();
    record(&mut world, since_us, Some((5, 3)));
    for number in 1..=PERIODS_MAX as u64 + 1 {
        record(&mut world, since_us + 10 * number * DAY_US, Some((1, 1)));
    }
    assert_eq!(
        (days_due(&world, since_us)[2], world.state.policy_violations().len()),
        (Some(33), 0)
    );
}

#[test]
fn a_period_from_now_covers_messages_whose_log_time_is_frozen_by_a_slow_clock() {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_16);
    let keep = Setting::KeepFor { within_us: 30 * DAY_US };
    must(&mut world, "olga", Action::Team(TeamAction::Set(keep)));
    let frozen_us = world.state.time_us();
    world.clock_us = frozen_us - 60_000_000;
    record(&mut world, UncertainTime::FROM_NOW.since_us, None);
    world.send("olga", "@max", "meanwhile").unwrap();
    // Each command still advances log time by a microsecond.
    assert_eq!((world.state.time_us(), days_due(&world, frozen_us)[2]), (frozen_us + 2, None));
    record(&mut world, frozen_us, Some((5, 999)));
    // The message may have been sent at the end of the period, and is due 35 whole days after its log time.
    assert_eq!(days_due(&world, frozen_us)[2], Some(34));
}

#[test]
fn several_reports_of_one_error_give_no_more_than_a_whole_undo_period() {
    let (mut world, since_us) = uncertain();
    for node in 0..5 {
        record(&mut world, since_us + node, Some((3, 3)));
    }
    assert_eq!(days_due(&world, since_us)[1], Some(10));
}

#[test]
fn an_undo_period_is_whole_if_the_clock_was_behind_log_time() {
    let slow_us = 3 * DAY_US;
    for (is_open, lag_us) in [(true, u64::MAX), (false, DAY_US + slow_us)] {
        let mut world = new_team();
        raise(&mut world.state, LEVEL_16);
        let setting = Setting::UndoWithin { within_us: 7 * DAY_US };
        must(&mut world, "olga", Action::Team(TeamAction::Set(setting)));
        world.clock_us += 2 * slow_us;
        must(&mut world, "olga", create("old"));
        let since_us = world.state.time_us();
        world.clock_us = since_us - slow_us;
        if is_open {
            record(&mut world, since_us, None);
        }
        must(&mut world, "olga", delete_channel("old"));
        let (request, end) = (world.request(), Confirmation { at_us: since_us + DAY_US, lag_us });
        world.apply(request, period(since_us, Some(end))).outcome.unwrap();
        assert_eq!(world.state.undo_due(end.at_us + 7 * DAY_US - 1), None);
        assert!(world.state.undo_due(end.at_us + 7 * DAY_US).is_some());
    }
}

//! Expiry by the cluster's uptime, whatever the clocks show.

use crate::{
    Action, AffectedAccounts, Body, ConversationId, Rejection, Setting, SystemAction, TeamAction,
    limits::{DAY_US, LEVEL_16, LEVEL_17, RETENTION_US_MAX},
    retention::Tick,
    tests::{
        access_kit::{assert_round_trip, delete_channel, must, new_team, raise},
        files::upload_file,
        kit::{World, create},
    },
    uncertain_time::UncertainTime,
    uptime::{ExpiryTime, Uptime},
};

pub(super) const fn samples() -> [(&'static str, Body); 1] {
    let uptime = Uptime { after: 300, elapsed_us: 500, confirms: Some(900) };
    [("uptime", Body::System(SystemAction::Uptime(uptime)))]
}

fn system(world: &mut World, action: SystemAction) -> Result<(), Rejection> {
    let request = world.request();
    world.apply(request, Body::System(action)).outcome.map(drop)
}

pub(super) fn log(world: &mut World, days: u64, confirms: Option<u64>) {
    let uptime = Uptime { after: world.state.uptime.index(), elapsed_us: days * DAY_US, confirms };
    system(world, SystemAction::Uptime(uptime)).unwrap();
    assert_round_trip(&world.state);
}

/// A team with an upload that lasts a day, a deleted channel that lasts 7 days, and a message that lasts 30.
fn team(level: u16) -> World {
    let mut world = new_team();
    raise(&mut world.state, level);
    for setting in
        [Setting::KeepFor { within_us: 30 * DAY_US }, Setting::UndoWithin { within_us: 7 * DAY_US }]
    {
        must(&mut world, "olga", Action::Team(TeamAction::Set(setting)));
    }
    world.send("olga", "@max", "hello").unwrap();
    upload_file(&mut world, "olga", 1);
    must(&mut world, "olga", create("old"));
    must(&mut world, "olga", delete_channel("old"));
    world
}

/// Whether the upload, the channel and the message are due.
fn due(World { state, .. }: &World, time: ExpiryTime) -> [bool; 3] {
    let tick = state.due(ConversationId(0), usize::MAX, time).0;
    [state.files_due(time).is_some(), state.undo_due(time).is_some(), tick.is_some()]
}

/// The further days of uptime after which each of those is due.
fn days_left(world: &World) -> [u64; 3] {
    let after = |days| ExpiryTime { unlogged_us: days * DAY_US, ..world.clock_us.into() };
    [0, 1, 2].map(|item| (0..99).find(|days| due(world, after(*days))[item]).unwrap())
}

#[test]
fn no_clock_shortens_or_prolongs_a_period() {
    for is_fast in [true, false] {
        let mut world = team(LEVEL_17);
        let (pending, error_us) = (world.state.applied(), 300 * DAY_US);
        world.clock_us =
            if is_fast { world.clock_us + error_us } else { world.clock_us - error_us };
        // This interval began before the items.
        log(&mut world, 90, None);
        assert_eq!(days_left(&world), [1, 7, 30]);
        let conversation = world.state.bodies(0, u64::MAX).next().unwrap().conversation;
        for (days, ended, texts) in [(6, Err(Rejection::TimeInvalid), 1), (24, Ok(()), 0)] {
            log(&mut world, days, None);
            let request = world.request();
            world.apply(request, Body::Tick(Tick { conversation, upto: u64::MAX }));
            assert_eq!(system(&mut world, SystemAction::EndUndoPeriod(pending)), ended);
            assert_eq!(world.state.texts().count(), texts);
        }
    }
}

#[test]
fn an_interval_counts_once_and_only_from_level_17() {
    let uptime = SystemAction::Uptime(Uptime { after: 0, elapsed_us: u64::MAX, confirms: None });
    let mut world = team(LEVEL_16);
    assert_eq!(system(&mut world, uptime.clone()), Err(Rejection::TimeInvalid));
    raise(&mut world.state, LEVEL_17);
    assert_eq!(system(&mut world, uptime.clone()), Ok(()));
    assert_eq!(system(&mut world, uptime), Err(Rejection::TimeInvalid));
}

#[test]
fn the_earlier_of_date_and_stamp_is_confirmed_and_ends_no_undo_period() {
    for (stamp, date) in [(20, 300), (300, 20)] {
        let mut world = team(LEVEL_17);
        let since_us = world.state.time_us();
        world.clock_us = since_us + stamp * DAY_US;
        log(&mut world, 0, Some(since_us + date * DAY_US));
        assert_eq!(days_left(&world), [0, 7, 10]);
    }
}

#[test]
fn an_upgrade_begins_every_period_again_and_shows_the_delay() {
    let mut world = team(LEVEL_16);
    world.clock_us += 40 * DAY_US;
    raise(&mut world.state, LEVEL_17);
    log(&mut world, 0, None);
    assert_eq!(days_left(&world), [1, 7, 30]);
    let pending = world.state.pending_actions(world.id("olga"), 0, 9).unwrap();
    assert_eq!(pending[0].due_us, world.state.time_us() + 7 * DAY_US);
    assert!(world.state.awaits_confirmation());
    assert_eq!(world.state.retention_overdue_us(world.clock_us + 1_000) / DAY_US, 10);
    assert_eq!(world.state.expired_at(world.clock_us), (1, 0));
    log(&mut world, 0, Some(u64::MAX));
    assert_eq!(days_left(&world), [0, 7, 0]);
    assert!(!world.state.awaits_confirmation());
    // This period begins before 1970.
    world.state.settings.retention_us = Some(RETENTION_US_MAX);
    assert!(!world.state.awaits_confirmation());
}

#[test]
fn an_uncertain_period_of_level_16_limits_a_confirmation_but_not_the_uptime() {
    let mut world = team(LEVEL_16);
    let since_us = world.clock_us - DAY_US;
    system(&mut world, SystemAction::UncertainTime(UncertainTime { since_us, end: None })).unwrap();
    raise(&mut world.state, LEVEL_17);
    world.clock_us += 40 * DAY_US;
    for confirms in [None, Some(u64::MAX), Some(u64::MAX)] {
        log(&mut world, 0, confirms);
        assert_eq!(days_left(&world), [1, 7, 30]);
    }
}

#[test]
fn a_restore_resumes_the_uptime_and_restarts_undo_periods() {
    let mut world = team(LEVEL_17);
    log(&mut world, 0, None);
    log(&mut world, 6, None);
    world.state = world.state.clone().without_sessions().at_level(LEVEL_16);
    world.clock_us += 300 * DAY_US;
    system(&mut world, SystemAction::RestartUndoPeriods).unwrap();
    assert_eq!(due(&world, world.clock_us.into()), [true, false, false]);
    raise(&mut world.state, LEVEL_17);
    log(&mut world, 0, None);
    assert_eq!(days_left(&world), [0, 7, 24]);
}

#[test]
fn access_that_is_dated_ahead_ends_after_its_lifetime() {
    let mut world = team(LEVEL_17);
    world.clock_us += 20 * DAY_US;
    let (invite, reset) = ([0xe1; 32], [0xe2; 32]);
    for action in [
        TeamAction::MakeInvite {
            token_hash: invite,
            uses: 1,
            lifetime_us: 3 * DAY_US,
            channels: [].into(),
        },
        TeamAction::OpenReset { user: "max".into(), token_hash: reset },
    ] {
        must(&mut world, "olga", Action::Team(action));
    }
    world.clock_us -= 20 * DAY_US;
    for day in 0..=30 {
        log(&mut world, day.min(1), None);
        let (state, now_us) = (&world.state, world.clock_us);
        assert_eq!(state.reset_link(&reset, now_us).is_some(), day < 1);
        assert_eq!(state.inviter(&invite, now_us).is_some(), day < 3);
        assert_eq!(state.sessions(world.id("olga"), now_us).is_empty(), day == 30);
    }
    let woken = world.state.affected_by(world.log.last().unwrap(), None);
    assert_eq!(woken, AffectedAccounts::Everyone, "the connections of the ended sessions close");
}

//! Message retention.

use crate::{
    Action, Body, ConversationId, Rejection, RetentionPolicy, SetChannel, Setting, TeamAction,
    Tick, Window,
    limits::{DAY_US, TICK_MESSAGES_MAX},
    tests::{
        access_kit::{message_id, must},
        checkpoint::{read, written},
        kit::{World, target},
        team::{change, channel},
    },
};

fn keep(keep: RetentionPolicy) -> Action {
    change("ops", SetChannel { keep: Some(keep), ..SetChannel::default() })
}

/// Applies ticks as the leader would, until nothing is due.
pub(super) fn tick_all(world: &mut World) -> usize {
    let mut ticks = 0;
    while let (Some(tick), _) = world.state.due(ConversationId(0), usize::MAX, world.clock_us) {
        let request = world.request();
        world.apply(request, Body::Tick(tick)).outcome.unwrap();
        ticks += 1;
        assert!(ticks < 100, "ticks terminate");
    }
    ticks
}

/// Counts the recent messages that mia can read.
fn texts(world: &World, to: &str) -> usize {
    let page = world.state.history_with(world.id("mia"), &target(to), Window::Newest, 200).unwrap();
    page.items.iter().filter(|post| post.body.is_some()).count()
}

#[test]
fn channel_retention_deletes_expired_messages() {
    let (mut world, _) = channel(false);
    for _ in 0..TICK_MESSAGES_MAX + 10 {
        world.send("max", "#ops", "old").unwrap();
    }
    world.send("mia", "@max", "elsewhere").unwrap();
    world.act("anna", Action::Mark { to: target("#ops"), upto: 5 }).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 0, "the default is forever");
    world.act("mia", keep(RetentionPolicy::For { within_us: DAY_US })).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 0, "not yet");
    // An early tick deletes nothing, because the fold checks log time.
    let ops = world.state.channel(world.id("mia"), "ops").unwrap().id;
    let request = world.request();
    let early = world.apply(request, Body::Tick(Tick { conversation: ops, upto: u64::MAX }));
    assert_eq!(early.event, None);

    world.clock_us += DAY_US + 1_000_000;
    world.send("anna", "#ops", "new").unwrap();
    assert_eq!(tick_all(&mut world), 2, "one batch per tick");
    assert_eq!((texts(&world, "#ops"), texts(&world, "@max")), (1, 1));
    assert_eq!(world.state.unread(world.id("max")), 2, "counts stay right");
    assert_eq!(read(&written(&world.state), 999).as_ref(), Ok(&world.state));
}

#[test]
fn team_retention_applies_unless_a_channel_overrides_it() {
    let (mut world, _) = channel(false);
    world.send("mia", "@max", "hello").unwrap();
    let for_all = Action::Team(TeamAction::Set(Setting::KeepFor { within_us: DAY_US }));
    world.act("olga", for_all).outcome.unwrap();
    world.act("mia", keep(RetentionPolicy::Forever)).outcome.unwrap();
    world.clock_us += 2 * DAY_US;
    world.send("anna", "@max", "now").unwrap();
    assert_eq!(tick_all(&mut world), 1);
    assert_eq!((texts(&world, "#ops"), texts(&world, "@max")), (1, 0));
    world.act("mia", keep(RetentionPolicy::TeamDefault)).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 1);
    assert_eq!(texts(&world, "#ops"), 0);
    assert_eq!(read(&written(&world.state), 999).as_ref(), Ok(&world.state));
    let short = RetentionPolicy::For { within_us: 1 };
    assert_eq!(world.act("mia", keep(short)).outcome, Err(Rejection::RetentionInvalid));
}

#[test]
fn retention_gets_past_whole_batches_of_deleted_messages() {
    let (mut world, _) = channel(false);
    for _ in 0..2 * TICK_MESSAGES_MAX {
        let message = message_id(world.send("max", "#ops", "deleted"));
        must(&mut world, "max", Action::Delete { message });
    }
    world.send("max", "#ops", "behind them").unwrap();
    must(&mut world, "mia", keep(RetentionPolicy::For { within_us: DAY_US }));
    assert_eq!(world.state.retention_overdue_us(world.clock_us), 0);
    world.clock_us = world.state.time_us() + 3 * DAY_US;
    assert_eq!(world.state.retention_overdue_us(world.clock_us) / DAY_US, 2);
    tick_all(&mut world);
    assert_eq!((texts(&world, "#ops"), world.state.retention_overdue_us(world.clock_us)), (0, 0));
}

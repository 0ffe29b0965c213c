//! Messages are kept for as long as was said, and no longer.

use crate::{
    Action, Body, ConversationId, Keep, Rejection, SetChannel, Setting, TeamAct, Tick, Window,
    limits::{DAY_US, TICK_MESSAGES_MAX},
    tests::{
        checkpoint::{read, written},
        kit::{World, target},
        team::{change, channel},
    },
};

fn keep(keep: Keep) -> Action {
    change("ops", SetChannel { keep: Some(keep), ..SetChannel::default() })
}

/// What the leader's node does until nothing is due.
pub(super) fn tick_all(world: &mut World) -> usize {
    let mut ticks = 0;
    while let (Some(tick), _) = world.state.due(ConversationId(0), usize::MAX, world.clock_us) {
        let request = world.request();
        world.apply(request, Body::Tick(tick)).outcome.unwrap();
        ticks += 1;
        assert!(ticks < 100, "it comes to an end");
    }
    ticks
}

/// How many of the newest messages mia can read.
fn texts(world: &World, to: &str) -> usize {
    let page = world.state.history_with(world.id("mia"), &target(to), Window::Newest, 200).unwrap();
    page.items.iter().filter(|post| post.body.is_some()).count()
}

#[test]
fn a_channel_forgets_after_its_time() {
    let (mut world, _) = channel(false);
    for _ in 0..TICK_MESSAGES_MAX + 10 {
        world.send("max", "#ops", "old").unwrap();
    }
    world.send("mia", "@max", "elsewhere").unwrap();
    world.act("anna", Action::Mark { to: target("#ops"), upto: 5 }).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 0, "for ever, when nothing is said");
    world.act("mia", keep(Keep::For { within_us: DAY_US })).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 0, "not yet");
    // No clock but the log's deletes anything.
    let ops = world.state.channel(world.id("mia"), "ops").unwrap().id;
    let request = world.request();
    let early = world.apply(request, Body::Tick(Tick { conversation: ops, upto: u64::MAX }));
    assert_eq!(early.event, None);

    world.clock_us += DAY_US + 1_000_000;
    world.send("anna", "#ops", "new").unwrap();
    assert_eq!(tick_all(&mut world), 2, "a part at a time");
    assert_eq!((texts(&world, "#ops"), texts(&world, "@max")), (1, 1));
    assert_eq!(world.state.unread(world.id("max")), 2, "counts stay right");
    assert_eq!(read(&written(&world.state), 999).as_ref(), Ok(&world.state));
}

#[test]
fn what_holds_for_all_holds_where_nothing_else_is_said() {
    let (mut world, _) = channel(false);
    world.send("mia", "@max", "hello").unwrap();
    let for_all = Action::Team(TeamAct::Set(Setting::KeepFor { within_us: DAY_US }));
    world.act("olga", for_all).outcome.unwrap();
    world.act("mia", keep(Keep::Forever)).outcome.unwrap();
    world.clock_us += 2 * DAY_US;
    world.send("anna", "@max", "now").unwrap();
    assert_eq!(tick_all(&mut world), 1);
    assert_eq!((texts(&world, "#ops"), texts(&world, "@max")), (1, 0));
    world.act("mia", keep(Keep::AsAll)).outcome.unwrap();
    assert_eq!(tick_all(&mut world), 1);
    assert_eq!(texts(&world, "#ops"), 0);
    assert_eq!(read(&written(&world.state), 999).as_ref(), Ok(&world.state));
    let short = Keep::For { within_us: 1 };
    assert_eq!(world.act("mia", keep(short)).outcome, Err(Rejection::RetentionInvalid));
}

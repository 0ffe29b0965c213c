//! Bots' sockets, and the layouts of their messages.

use std::{boxed::Box, format, vec, vec::Vec};

use crate::{
    AccountId, Action, Body, Command, MessageAction, Posting, Rejection, Role, State, SystemAction,
    bots::{
        cards::{CARD_FIELDS_MAX, CARDS_MAX, Card, CardField, Span},
        layout::{BUTTONS_MAX, Button, Layout},
        sockets::{
            METHOD_BYTES_MAX, Position, Progress, REPLAY_AGE_US_MAX, SocketId, SocketStep,
            UNACKNOWLEDGED_MAX, UNKNOWN_METHODS_MAX,
        },
    },
    limits::{DISPLAY_NAME_BYTES_MAX, LEVEL_15, MENTIONS_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX},
    tests::{
        access_kit::{assert_round_trip, must, raise},
        bots::with_bot,
        kit::{World, send, target},
        team::set_role,
    },
};

fn team() -> World {
    let (mut world, ..) = with_bot(false);
    raise(&mut world.state, LEVEL_15);
    world
}

fn bot(world: &World) -> AccountId {
    world.state.account_named("deploy").unwrap().id
}

/// Applies a step, and returns the active socket with its progress.
fn step(world: &mut World, step: SocketStep) -> (u64, Progress) {
    let (request, bot) = (world.request(), bot(world));
    world.apply(request, Body::System(SystemAction::Socket(bot, step))).outcome.unwrap();
    world.state.bot_socket(bot).map(|(socket, progress)| (socket.0, progress.clone())).unwrap()
}

fn say(world: &mut World) -> Position {
    must(world, "mia", send("#ops", "hi"));
    Position { index: world.state.applied(), is_second: false }
}

#[test]
fn only_the_active_socket_moves_the_progress_and_only_forward() {
    let (mut world, [one, two, three]) = (team(), [1, 2, 3].map(SocketId));
    let (_, start) = step(&mut world, SocketStep::Open(one));
    let (first, second) = (say(&mut world), say(&mut world));
    let progress = Progress { upto: second, unacknowledged: vec![first] };
    assert_eq!(step(&mut world, SocketStep::Acknowledge(two, progress.clone())).1, start);
    assert_eq!(step(&mut world, SocketStep::Acknowledge(one, progress.clone())).1, progress);
    assert_eq!(step(&mut world, SocketStep::Acknowledge(one, start)).1, progress);
    assert_eq!(
        step(&mut world, SocketStep::TakeOver { ended: one, by: two }),
        (2, progress.clone())
    );
    assert_eq!(step(&mut world, SocketStep::TakeOver { ended: one, by: three }), (2, progress));
    assert_round_trip(&world.state);
    assert_eq!(
        world.state.clone().without_sessions().bot_socket(bot(&world)),
        None,
        "a restore starts at the present"
    );
    must(&mut world, "olga", set_role("adam", Role::Member));
    assert_eq!(
        world.state.bot_socket(bot(&world)),
        None,
        "the next manager does not get these events"
    );
}

#[test]
fn the_gaps_are_limited_and_old_events_are_skipped() {
    let (mut world, socket) = (team(), SocketId(1));
    step(&mut world, SocketStep::Open(socket));
    let events: Vec<_> = (0..UNACKNOWLEDGED_MAX + 2).map(|_| say(&mut world)).collect();
    let (&upto, older) = events.split_last().unwrap();
    for gaps in [older, &older[1..]] {
        let progress = Progress { upto, unacknowledged: gaps.to_vec() };
        let stored = step(&mut world, SocketStep::Acknowledge(socket, progress.clone())).1;
        assert_eq!(stored == progress, gaps.len() == UNACKNOWLEDGED_MAX);
    }
    let old = say(&mut world);
    world.clock_us += REPLAY_AGE_US_MAX + 1_000_000;
    let recent = say(&mut world);
    let (_, progress) = step(&mut world, SocketStep::Open(SocketId(2)));
    assert_eq!([older[1], old, recent].map(|event| progress.lacks(event)), [false, false, true]);
}

#[test]
fn the_largest_layout_fits_a_command_and_only_a_bot_has_one() {
    let mut world = team();
    let span = Span { start: 16_000, end: 16_001 };
    let fields =
        vec![CardField { title: span, value: span, short: true }; CARD_FIELDS_MAX / CARDS_MAX];
    let card = Card {
        pretext: span,
        title: span,
        link: span,
        text: span,
        fields,
        footer: span,
        color: Some([1; 3]),
    };
    let layout = Layout {
        cards: vec![card; CARDS_MAX],
        buttons: vec![Button { label: "a".into(), ..Button::default() }; BUTTONS_MAX],
        sender: "a".repeat(DISPLAY_NAME_BYTES_MAX),
    };
    let text = (1..=TEXT_BYTES_MAX)
        .rev()
        .map(|bytes| "a".repeat(bytes))
        .find(|it| layout.check(it).is_ok())
        .unwrap();
    let to = target(&["#", &"a".repeat(NAME_BYTES_MAX)].concat());
    let mentions = vec![AccountId(u64::MAX); MENTIONS_MAX + 1];
    let posting =
        Posting { to, text, reply_to: None, after_request: None, mentions, everyone: true };
    let action = Action::Message(MessageAction::PostWithLayout {
        posting,
        thread_only: false,
        layout: Box::new(layout),
    });
    let body = Body::Act {
        account: AccountId(u64::MAX),
        session: crate::SessionId(u64::MAX),
        action: action.clone(),
    };
    Command::decode(&Command::new(world.request(), body).encode()).unwrap();
    assert_eq!(world.act("mia", action).outcome, Err(Rejection::NotAllowed));
}

#[test]
fn a_full_client_loads_at_any_index() {
    for index in [1 << 27, 1 << 29, 1 << 61] {
        let mut world = team();
        world.state.position = State::resumed(index, world.state.time_us(), 0).position;
        let (_, Progress { upto, .. }) = step(&mut world, SocketStep::Open(SocketId(1)));
        let events = (index - 2_000..).map(|index| Position { index, is_second: false });
        let unacknowledged = events.take(UNACKNOWLEDGED_MAX).collect();
        step(&mut world, SocketStep::Acknowledge(SocketId(1), Progress { upto, unacknowledged }));
        for number in 0..UNKNOWN_METHODS_MAX {
            step(&mut world, SocketStep::UnknownMethod(format!("{number:0METHOD_BYTES_MAX$}")));
        }
        assert_round_trip(&world.state);
    }
}

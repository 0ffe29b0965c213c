//! Messages that repeat.

use std::{boxed::Box, vec::Vec};

use super::{
    access_kit::{leave, must, raise},
    api_tokens::{create_token, issue, with_token},
    kit::{World, target},
    safe_defaults::assert_sound,
    team::suspend,
    undo::{rejection, request},
    user_groups::ops,
};
use crate::{
    Action, Body, BotAction, Rejection, TeamAction,
    limits::{DAY_US, LEVEL_19},
    scheduled::{Due, Ending, Every, Repeat, ScheduleAction},
};

fn daily(world: &World) -> Action {
    Action::Schedule(ScheduleAction::CreateRepeatingMessage {
        to: target("#ops"),
        message: None,
        thread_only: false,
        text: "stand-up".into(),
        due_us: world.clock_us + DAY_US,
        repeat: Repeat { every: Every::Day, zone: "UTC".into() },
    })
}

/// Mia moderates `#ops`, and Max is a member.
fn team() -> World {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_19);
    world
}

/// Lets a day pass, and proposes what is due twice, as two leaders would. Returns the number of all messages.
fn next_day(world: &mut World) -> usize {
    world.clock_us += DAY_US;
    for due in world.state.due_scheduled(world.clock_us) {
        let body = Body::RepeatedDue(
            Box::new(Due { text: "stand-up".into(), ..due }),
            world.clock_us + DAY_US,
        );
        for is_first in [true, false] {
            let id = world.request();
            assert_eq!(world.apply(id, body.clone()).outcome.is_ok(), is_first);
        }
    }
    assert_sound(world);
    world.state.texts().count()
}

#[test]
fn each_occurrence_is_posted_once_until_it_is_refused() {
    let mut world = team();
    let action = daily(&world);
    must(&mut world, "max", action);
    assert_eq!([(); 2].map(|()| next_day(&mut world)), [1, 2]);
    must(&mut world, "max", leave("ops"));
    assert_eq!([(); 2].map(|()| next_day(&mut world)), [2, 2]);
    assert_eq!(world.endings(), [Some(Ending::Failed(Rejection::NotAMember))]);
}

#[test]
fn a_moderator_lists_and_stops_it_once_it_has_posted() {
    let mut world = team();
    let action = daily(&world);
    let id = request(&mut world, "max", action);
    let stop = || Action::Team(TeamAction::StopRepeating { channel: "ops".into(), id });
    let listed = |world: &World, by| {
        let items = world.state.repeating_in(world.id(by), "ops", 0, 9);
        items.map(|items| Vec::from_iter(items.iter().map(|it| it.id)))
    };
    assert_eq!(listed(&world, "mia"), Ok(Vec::new()));
    assert_eq!(rejection(&mut world, "mia", stop()), Rejection::NoSuchScheduled);
    next_day(&mut world);
    assert_eq!(
        (listed(&world, "mia"), listed(&world, "max")),
        (Ok([id].into()), Err(Rejection::NotModerator))
    );
    assert_eq!(rejection(&mut world, "max", stop()), Rejection::NotModerator);
    must(&mut world, "mia", stop());
    assert_eq!((next_day(&mut world), listed(&world, "mia")), (1, Ok(Vec::new())));
    assert_eq!(world.endings(), [Some(Ending::Failed(Rejection::ScheduledStopped))]);
}

#[test]
fn a_revocation_holds_it_until_its_author_resumes_it() {
    let mut world = team();
    let action = daily(&world);
    let id = request(&mut world, "max", action);
    for suspended in [true, false] {
        must(&mut world, "olga", suspend("max", suspended));
    }
    assert_eq!((next_day(&mut world), world.endings()), (0, [Some(Ending::Held)].into()));
    world.login("max");
    must(&mut world, "max", Action::Schedule(ScheduleAction::SendNow(id)));
    assert_eq!([(); 2].map(|()| next_day(&mut world)), [1, 2]);
}

#[test]
fn it_ends_with_its_token() {
    let mut world = team();
    let token = issue(&mut world, "max", |hash| create_token(None, true, None, hash));
    let action = daily(&world);
    with_token(&mut world, token, action).unwrap();
    assert_eq!(next_day(&mut world), 1);
    must(&mut world, "max", Action::Bot(BotAction::RevokeToken { token: token.1 }));
    assert_eq!(next_day(&mut world), 1);
    assert_eq!(world.endings(), [Some(Ending::Failed(Rejection::ScheduledRevoked))]);
}

//! Read markers that carry a log index in place of a remembered request id.

use super::{
    access_kit::{assert_round_trip, must, raise},
    kit::{World, create, join, target},
};
use crate::{Action, CommandResponse, MessageAction, MessageId, Rejection, limits::LEVEL_14};

/// Returns a channel in which Bob has one unread message, and that message's index.
fn channel() -> (World, u64) {
    let mut world = World::with(&["ann", "bob"]);
    raise(&mut world.state, LEVEL_14);
    must(&mut world, "ann", create("ops"));
    must(&mut world, "bob", join("ops"));
    world.send("ann", "#ops", "one").unwrap();
    let index = world.state.applied();
    (world, index)
}

/// Marks everything as read for Bob, and returns his marker.
fn mark(world: &mut World, as_of: u64) -> Result<u64, Rejection> {
    let action = MessageAction::MarkAsOf { to: target("#ops"), upto: 9, as_of };
    let response = world.act("bob", Action::Message(action)).outcome?.response;
    let CommandResponse::Marked { upto, .. } = response else { panic!("{response:?}") };
    Ok(upto)
}

#[test]
fn markers_are_not_remembered() {
    let (mut world, sent) = channel();
    let remembered = |world: &World| world.state.account_known(world.id("bob")).requests.len();
    let before = remembered(&world);
    assert_eq!(mark(&mut world, sent), Ok(1));
    assert_eq!(remembered(&world), before);
}

#[test]
fn a_late_retry_does_not_undo_marking_as_unread() {
    let (mut world, sent) = channel();
    assert_eq!(mark(&mut world, sent), Ok(1));
    must(&mut world, "bob", Action::Message(MessageAction::Unread { message: MessageId(sent) }));
    let marked_unread = world.state.applied();
    assert_round_trip(&world.state);
    assert_eq!(mark(&mut world, marked_unread - 1), Ok(0));
    assert_eq!(mark(&mut world, marked_unread), Ok(1));
}

#[test]
fn a_marker_ends_with_its_membership_and_its_session() {
    let (mut world, sent) = channel();
    must(&mut world, "bob", Action::Leave { channel: "ops".into() });
    assert_eq!(mark(&mut world, sent), Err(Rejection::NotAMember));
    must(&mut world, "bob", join("ops"));
    world.send("ann", "#ops", "two").unwrap();
    assert_eq!(mark(&mut world, sent), Ok(1));
    let (_, session) = world.people["bob"];
    must(&mut world, "bob", Action::Logout { session });
    assert_eq!(mark(&mut world, u64::MAX), Err(Rejection::SessionEnded));
}

//! Helpers for tests of feature level 7.

use crate::{
    Action, CommandResponse, MessageId, Outcome, State, TeamAction,
    limits::{LEVEL_6, LEVEL_7},
    tests::{
        checkpoint::{read, written},
        kit::World,
        team::team,
    },
};

/// Two members, two admins and two owners at the last level without the new rules.
pub(super) fn old_team() -> World {
    let mut world = team();
    raise(&mut world.state, LEVEL_6);
    world
}

/// [`old_team`] after the upgrade to [`LEVEL_7`].
pub(super) fn new_team() -> World {
    let mut world = old_team();
    raise(&mut world.state, LEVEL_7);
    world
}

pub(super) fn raise(state: &mut State, level: u16) {
    state.pass_level(state.applied() + 1, level);
}

/// Checks that the state survives a checkpoint unchanged.
pub(super) fn assert_round_trip(state: &State) {
    let again = read(&written(state), 9_999).unwrap().at_level(state.level);
    assert!(again == *state, "the checkpoint changed the state");
}

/// Restores a backup of the world: the new cluster starts without a level or sessions, and passes the levels again.
pub(super) fn restore(world: &mut World) {
    world.state = read(&written(&world.state.clone().without_sessions()), 9_999).unwrap();
    raise(&mut world.state, 1);
    raise(&mut world.state, LEVEL_7);
    for name in world.people.clone().keys() {
        world.login(name);
    }
}

/// Applies an action that must succeed.
#[track_caller]
pub(super) fn must(world: &mut World, actor: &str, action: Action) -> CommandResponse {
    world.act(actor, action).outcome.unwrap().response
}

pub(super) fn message_id(outcome: Outcome) -> MessageId {
    let CommandResponse::Sent { id, .. } = outcome.unwrap().response else { panic!("{outcome:?}") };
    id
}

pub(super) fn add_member(channel: &str, user: &str) -> Action {
    Action::Invite { channel: channel.into(), user: user.into() }
}

pub(super) fn leave(channel: &str) -> Action {
    Action::Leave { channel: channel.into() }
}

pub(super) fn delete_channel(channel: &str) -> Action {
    Action::Team(TeamAction::DeleteChannel { channel: channel.into() })
}

pub(super) fn open_group(users: [&str; 2]) -> Action {
    Action::Team(TeamAction::OpenGroup { users: users.map(Into::into).into() })
}

pub(super) const fn delete_account() -> Action {
    Action::DeleteAccount { password_generation: 0, erase_messages: true }
}

//! The team's name, the devices of sessions, and invites for existing accounts.

use std::format;

use crate::{
    Action, Body, CommandResponse, DeviceSignIn, Login, Outcome, Rejection, RequestId, Role,
    SignIn, TeamAction, TokenHash,
    limits::{AUDIT_MAX, DAY_US, DEVICE_BYTES_MAX, LEVEL_9, LEVEL_19, TEAM_NAME_CHARS_MAX},
    tests::{
        access_kit::{add_member, assert_round_trip, leave, must, raise},
        kit::{OWNER_TOKEN, World, create, join},
        team::{create_private, invite, set_role},
        threads::ops,
    },
};

pub(super) fn rename(name: &str) -> Action {
    Action::Team(TeamAction::SetTeamName { name: name.into() })
}

const fn accept(token_hash: TokenHash) -> Action {
    Action::Team(TeamAction::AcceptInvite { token_hash })
}

/// Logs Mia in on a device.
pub(super) fn login_on(world: &mut World, request: RequestId, device: &str) -> Outcome {
    let login =
        Login { account: world.id("mia"), password_generation: 0, token_hash: world.token() };
    let sign_in = DeviceSignIn { sign_in: SignIn::Login(login), device: device.into() };
    world.apply(request, Body::DeviceSignIn(sign_in)).outcome
}

#[test]
fn the_team_name_is_one_short_line() {
    let (mut world, longest) = (ops(), "x".repeat(TEAM_NAME_CHARS_MAX));
    must(&mut world, "adam", rename(&longest));
    for invalid in [&*format!("{longest}x"), "a\nb", " a"] {
        assert_eq!(world.act("adam", rename(invalid)).outcome, Err(Rejection::TeamNameInvalid));
    }
    assert_eq!(world.state.team_name(), Some(&*longest));
    assert_eq!(world.act("adam", rename(&longest)).event, None);
}

#[test]
fn the_team_name_counts_characters_from_level_19() {
    let (mut world, longest) = (ops(), "株".repeat(TEAM_NAME_CHARS_MAX));
    assert_eq!(world.act("adam", rename(&longest)).outcome, Err(Rejection::TeamNameInvalid));
    raise(&mut world.state, LEVEL_19);
    must(&mut world, "adam", rename(&longest));
    assert_eq!(
        world.act("adam", rename(&format!("{longest}x"))).outcome,
        Err(Rejection::TeamNameInvalid)
    );
    assert_round_trip(&world.state);
}

#[test]
fn former_team_names_leave_with_their_audit_entries() {
    let mut world = ops();
    for number in 0..=AUDIT_MAX {
        must(&mut world, "adam", rename(&format!("{number}")));
    }
    assert_eq!(world.state.team_names.audited.len(), AUDIT_MAX);
    let newest = world.state.audit_log(world.id("adam"), None, 1).unwrap().remove(0);
    assert_eq!(newest.team_name, Some(format!("{AUDIT_MAX}")));
}

#[test]
fn a_device_is_a_short_line_that_ends_with_its_session() {
    let (mut world, longest) = (ops(), "x".repeat(DEVICE_BYTES_MAX));
    let request = world.request();
    assert_eq!(login_on(&mut world, request, &format!("{longest}x")), Err(Rejection::Malformed));
    let response = login_on(&mut world, request, &longest).unwrap().response;
    let CommandResponse::LoggedIn { account, session, .. } = response else {
        panic!("{response:?}")
    };
    assert_eq!(world.state.session_device(account, session), Some(&*longest));
    assert_round_trip(&world.state);
    assert_eq!(world.state.clone().without_sessions().session_device(account, session), None);
    must(&mut world, "mia", Action::Logout { session });
    assert_eq!(world.state.session_device(account, session), None);
}

#[test]
fn the_retry_of_a_login_may_add_a_device() {
    let mut world = ops();
    let (request, token) = (world.request(), world.token());
    let first = world.login_as(request, "mia", token).outcome.unwrap();
    let retry = login_on(&mut world, request, "chatctl").unwrap();
    assert_eq!((retry.response, retry.repeated), (first.response, true));
}

#[test]
fn the_owner_token_promotes_one_existing_account() {
    let mut world = World::with(&["ann", "bob"]);
    raise(&mut world.state, LEVEL_9);
    assert!(!world.state.has_owner());
    must(&mut world, "ann", accept(OWNER_TOKEN));
    assert_eq!(world.state.account_named("ann").unwrap().role, Role::Owner);
    assert!(world.state.has_owner());
    assert_eq!(world.act("bob", accept(OWNER_TOKEN)).outcome, Err(Rejection::InviteUnknown));
    assert_round_trip(&world.state);
}

#[test]
fn an_invite_admits_existing_accounts_only_while_it_is_valid() {
    let mut world = ops();
    must(&mut world, "adam", create_private("plans"));
    must(&mut world, "adam", create("news"));
    must(&mut world, "anna", join("news"));
    for (token, channel) in [(1, "plans"), (2, "news"), (3, "news")] {
        must(&mut world, "adam", invite(token, 1, &[channel, channel]));
    }
    must(&mut world, "anna", accept([2; 32]));
    must(&mut world, "mia", accept([2; 32]));
    let joined =
        |world: &World, token| world.state.joined_invite_channels(world.id("mia"), &[token; 32]);
    assert_eq!(joined(&world, 2), ["#news"], "a member of the channel did not use the invite up");
    assert_eq!(world.act("max", accept([2; 32])).outcome, Err(Rejection::InviteUnknown));

    must(&mut world, "adam", add_member("plans", "max"));
    must(&mut world, "adam", leave("plans"));
    must(&mut world, "mia", accept([1; 32]));
    assert!(joined(&world, 1).is_empty(), "the inviter can no longer see the channel");

    let mut later = world.clone();
    later.clock_us += 2 * DAY_US;
    must(&mut world, "olga", set_role("adam", Role::Member));
    for world in [&mut world, &mut later] {
        assert_eq!(world.act("max", accept([3; 32])).outcome, Err(Rejection::InviteUnknown));
    }
}

//! Guests: their invites, their end, and the side doors to becoming a member. `tests/fold` and the HTTP tests check
//! what they see.

use std::{string::String, vec, vec::Vec};

use crate::{
    AccountAction, Action, Body, Event, Registration, Rejection, Role, SystemAction, TeamAction,
    guests::GuestTerms,
    limits::{DAY_US, NEWEST_LEVEL},
    permissions::{self, Scope},
    sso::{SsoLogin, SsoSignup},
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_account, delete_channel, leave, must, open_group,
            raise,
        },
        api_tokens::{create_token, issue, works},
        kit::{OWNER_TOKEN, World, create, join},
        sso::{person, sso},
        team::{
            change_moderator, invite, is_default, open_reset, register_by, set_role, suspend, team,
        },
    },
};

const fn registration(registration: Registration) -> Action {
    Action::SetRegistration { registration }
}

fn guest_invite(token: u8, channels: &[&str], until_us: Option<u64>) -> Action {
    let channels = channels.iter().map(|it| String::from(*it)).collect();
    let terms = GuestTerms { until_us };
    Action::Team(TeamAction::MakeGuestInvite {
        token_hash: [token; 32],
        uses: 9,
        lifetime_us: 7 * DAY_US,
        channels,
        terms,
    })
}

fn accept(token_hash: [u8; 32]) -> Action {
    Action::Team(TeamAction::AcceptInvite { token_hash })
}

/// The team of [`team`] with invites required, a default channel, and `#project`.
pub(super) fn closed_team() -> World {
    let mut world = team();
    raise(&mut world.state, NEWEST_LEVEL);
    for action in [
        registration(Registration::Invite),
        create("general"),
        is_default("general"),
        create("project"),
    ] {
        must(&mut world, "adam", action);
    }
    world
}

/// Gus joins `#project` by invite 1, for a day.
fn with_guest() -> World {
    let mut world = closed_team();
    let until_us = world.clock_us + DAY_US;
    must(&mut world, "adam", guest_invite(1, &["project"], Some(until_us)));
    register_by(&mut world, "gus", 1).unwrap();
    world
}

fn channels(world: &World, name: &str) -> Vec<String> {
    world
        .state
        .channels(world.id(name), "*", None, 9)
        .unwrap()
        .items
        .into_iter()
        .map(|it| it.name)
        .collect()
}

#[test]
fn an_invite_gives_the_role_the_channels_and_the_end_by_password_or_single_sign_on() {
    let mut world = with_guest();
    let name = sso(&mut world, SsoLogin { link: Some([1; 32]), ..person(1, "gia") }).unwrap();
    for name in ["gus", &name] {
        let guest = world.state.account_named(name).unwrap();
        assert_eq!(
            (guest.role, guest.guest_until_us),
            (Role::Guest, Some(world.clock_us + DAY_US))
        );
    }
    assert_eq!(channels(&world, "gus"), ["project"]);
    assert_eq!(
        world.act("adam", guest_invite(2, &[], None)).outcome,
        Err(Rejection::GuestInviteInvalid)
    );
    assert_eq!(
        world.act("adam", guest_invite(2, &["project"], Some(1))).outcome,
        Err(Rejection::TimeInvalid)
    );
    assert_round_trip(&world.state);
}

#[test]
fn a_guest_creates_joins_and_adds_nothing_and_admins_manage_guests_as_members() {
    let mut world = with_guest();
    for action in [
        create("new"),
        create("general"),
        join("general"),
        add_member("project", "mia"),
        open_group(["adam", "mia"]),
    ] {
        assert_eq!(world.act("gus", action).outcome, Err(Rejection::NotForGuests));
    }
    assert!(
        permissions::TEAM
            .iter()
            .all(|(it, _)| permissions::scope(Role::Guest, *it) == Scope::Nobody)
    );
    assert_eq!(world.send("gus", "@mia", "hi"), Err(Rejection::NoSuchUser));
    world.send("mia", "@gus", "hi").unwrap();
    world.send("gus", "@mia", "hi").unwrap();
    must(&mut world, "olga", open_reset("gus", [2; 32]));
    must(&mut world, "adam", Action::Team(TeamAction::RevokeReset { user: "gus".into() }));
    must(&mut world, "adam", suspend("gus", true));
}

#[test]
fn a_guest_cannot_become_a_member_by_themselves() {
    let mut world = with_guest();
    let signup = |rule| Action::Account(AccountAction::SetSsoSignup(rule));
    must(&mut world, "adam", invite(2, 1, &["general"]));
    assert_eq!(world.act("gus", accept([2; 32])).outcome, Err(Rejection::InviteForMembers));
    must(&mut world, "mia", accept([1; 32]));
    assert!(!world.state.is_guest(world.id("mia")), "an invite never changes a role");
    must(&mut world, "olga", signup(SsoSignup::Group("staff".into())));

    // First the guest keeps the doors shut, then the invite alone.
    for step in [
        suspend("gus", true),
        Action::Team(TeamAction::RevokeInvite { invite: world.state.open_invites(None, 0)[1].id }),
    ] {
        assert_eq!(
            world.act("adam", registration(Registration::Open)).outcome,
            Err(Rejection::RegistrationOpen)
        );
        assert_eq!(
            world.act("olga", signup(SsoSignup::Everyone)).outcome,
            Err(Rejection::SsoSignupOpen)
        );
        must(&mut world, "adam", step);
    }
    for (open, close, rejection) in [
        (
            registration(Registration::Open),
            registration(Registration::Closed),
            Rejection::RegistrationOpen,
        ),
        (signup(SsoSignup::Everyone), signup(SsoSignup::Off), Rejection::SsoSignupOpen),
    ] {
        must(&mut world, "olga", open);
        for action in [
            suspend("gus", false),
            set_role("mia", Role::Guest),
            guest_invite(3, &["project"], None),
        ] {
            assert_eq!(world.act("olga", action).outcome, Err(rejection));
        }
        must(&mut world, "olga", close);
    }
    world.state.owner_token = Some(OWNER_TOKEN);
    must(&mut world, "olga", set_role("mia", Role::Guest));
    assert_eq!(world.act("mia", accept(OWNER_TOKEN)).outcome, Err(Rejection::InviteForMembers));
}

#[test]
fn demotion_ends_tokens_and_moderation_and_promotion_removes_the_end() {
    let mut world = with_guest();
    must(&mut world, "mia", create("own"));
    must(&mut world, "mia", add_member("own", "gus"));
    must(&mut world, "mia", add_member("own", "adam"));
    assert_eq!(
        world.act("mia", change_moderator("own", "gus", true)).outcome,
        Err(Rejection::GuestAccount)
    );
    must(&mut world, "mia", change_moderator("own", "adam", true));
    let token = issue(&mut world, "mia", |hash| create_token(None, true, None, hash));
    must(&mut world, "olga", set_role("mia", Role::Guest));
    assert!(!works(&world, token));
    must(&mut world, "adam", leave("own"));
    let members = world.state.members(world.id("olga"), "own", None, 9).unwrap().items;
    assert!(
        members.iter().all(|(_, is_moderator)| !is_moderator),
        "seniority makes no guest a moderator"
    );
    must(&mut world, "olga", set_role("gus", Role::Member));
    assert_eq!(world.state.guest_until_us(world.id("gus")), None);
    assert_eq!(channels(&world, "gus"), ["general", "own", "project"]);
    assert_round_trip(&world.state);
}

#[test]
fn access_ends_at_the_end_even_before_the_leader_suspends_the_account() {
    let mut world = with_guest();
    let (gus, session) = world.people["gus"];
    let end = |world: &mut World| {
        let request = world.request();
        world.apply(request, Body::System(SystemAction::EndGuest(gus))).outcome
    };
    assert!(end(&mut world).is_err() && world.state.guest_due(world.clock_us).is_none());
    world.clock_us += DAY_US;
    assert!(!world.state.is_session(gus, session, world.clock_us));
    assert_eq!(world.send("gus", "#project", "late"), Err(Rejection::SessionEnded));
    assert_eq!(world.login("gus").outcome, Err(Rejection::AccountSuspended));
    assert_eq!(register_by(&mut world, "gia", 1), Err(Rejection::InviteUnknown));
    end(&mut world).unwrap();
    assert!(
        world.state.account(gus).unwrap().suspended && world.state.guest_due(u64::MAX).is_none()
    );
    assert_eq!(world.act("adam", suspend("gus", false)).outcome, Err(Rejection::GuestEnded));
    assert_round_trip(&world.state);
}

#[test]
fn a_guest_learns_only_of_the_deletions_that_concern_them() {
    let mut world = with_guest();
    must(&mut world, "anna", join("project"));
    world.send("anna", "#project", "bye").unwrap();
    must(&mut world, "anna", leave("project"));
    let steps = vec![
        ("mia", delete_account(), false),
        ("anna", delete_account(), true),
        ("olga", delete_channel("general"), false),
        ("olga", delete_channel("project"), true),
    ];
    for (actor, action, is_seen) in steps {
        let event: Event = world.act(actor, action).event.unwrap();
        assert_eq!(world.state.sees(world.id("gus"), &event), is_seen, "{event:?}");
    }
    assert_round_trip(&world.state);
}

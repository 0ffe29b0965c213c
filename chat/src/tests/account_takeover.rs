//! The ways in which an admin could become a member, and the notices of resets by other people.

use std::vec::Vec;

use crate::{
    AccountId, Action, AuditAction, Body, Rejection, Role, SessionId, Setting, SystemAction,
    TeamAction,
    email::{EmailAction, MailStep, Purpose},
    limits::{LEVEL_18, LEVEL_19},
    reset_notices::{RESET_NOTICES_MAX, ResetKind},
    tests::{
        access_kit::{assert_round_trip, delete_account, must, raise, restore},
        email::{confirm, invite, send, set, step, with_address, works},
        guests::closed_team,
        kit::World,
        second_factor::{enroll, remove, sealed},
        team::{self, open_reset, register_by, set_role, suspend, team},
    },
};

pub(super) fn samples() -> [(&'static str, Body); 2] {
    let (account, session) = (AccountId(5), SessionId(200));
    [
        ("mail_reset", Body::Act { account, session, action: mail_reset("bob") }),
        ("bind_old_tokens", bind(1)),
    ]
}

fn mail_reset(user: &str) -> Action {
    Action::Email(EmailAction::Reset { user: user.into() })
}

const fn bind(issuer: u8) -> Body {
    Body::System(SystemAction::BindOldTokens([issuer; 32]))
}

fn link_identity() -> Action {
    Action::Account(crate::AccountAction::LinkRecheckedIdentity {
        password_generation: 0,
        identity: [1; 32],
        refresh_token: sealed(1),
    })
}

fn use_link(world: &mut World, user: &str, link: u8) {
    let (request, body) = (world.request(), team::reset(world.id(user), link, 200));
    world.apply(request, body).outcome.unwrap();
}

#[track_caller]
fn assert_notices(world: &World, user: &str, expected: &[(ResetKind, &str)]) {
    let notices = world.state.reset_notices(world.id(user));
    assert_eq!(Vec::from_iter(notices.iter().map(|it| (it.kind, it.by.as_str()))), expected);
}

#[test]
fn the_rise_revokes_the_links_of_admins_who_then_get_no_new_ones() {
    let mut world = team();
    raise(&mut world.state, LEVEL_18);
    let request = world.request();
    world.act_as(request, "adam", open_reset("mia", [1; 32])).outcome.unwrap();
    must(&mut world, "olga", open_reset("max", [2; 32]));
    raise(&mut world.state, LEVEL_19);
    assert_eq!((works(&world, 1), works(&world, 2)), (false, true));

    // A retry gives a link a new token, but there is none left.
    world.act_as(request, "adam", open_reset("mia", [3; 32])).outcome.unwrap();
    assert!(!works(&world, 3));
    assert_eq!(world.act("adam", open_reset("mia", [4; 32])).outcome, Err(Rejection::NotAllowed));
    must(&mut world, "otto", set_role("olga", Role::Admin));
    assert!(!works(&world, 2));

    // A restored cluster passes the lower levels again.
    restore(&mut world);
    assert_eq!(world.act("adam", open_reset("mia", [5; 32])).outcome, Err(Rejection::NotAllowed));
}

#[test]
fn an_admin_has_a_link_mailed_only_to_a_members_confirmed_address() {
    let (mut world, mia) = with_address();
    must(&mut world, "max", set(20));
    for (by, user, rejection) in [
        ("max", "mia", Rejection::NotAllowed),
        ("adam", "anna", Rejection::NotAllowed),
        ("adam", "max", Rejection::ResetNotMailable),
    ] {
        assert_eq!(world.act(by, mail_reset(user)).outcome, Err(rejection), "{by} {user}");
    }
    must(&mut world, "adam", mail_reset("mia"));
    let (_, mail) = world.state.waiting_mails(0).last().unwrap();
    assert_eq!(mail.to.as_ref().unwrap().hash, [10; 32]);
    let audited = world.state.audit_log(world.id("olga"), None, 1).unwrap();
    assert_eq!(audited[0].action, AuditAction::ResetMailed { account: mia });
    send(&mut world, 101);

    let mut suspended = world.clone();
    must(&mut suspended, "olga", suspend("adam", true));
    assert!(!works(&suspended, 101));
    let mut linked = world.clone();
    must(&mut linked, "mia", link_identity());
    assert_eq!(linked.act("adam", mail_reset("mia")).outcome, Err(Rejection::ResetNotMailable));

    use_link(&mut world, "mia", 101);
    assert_notices(&world, "mia", &[(ResetKind::Password, "adam")]);
    assert!(world.state.contact(mia).is_some());
}

#[test]
fn an_invite_that_was_passed_on_gives_its_recipient_no_access() {
    let mut world = closed_team();
    must(&mut world, "adam", invite(10));
    send(&mut world, 100);
    register_by(&mut world, "new", 100).unwrap();
    let new = world.id("new");
    assert!(world.state.has_invited_address(new));
    assert_eq!(world.state.notification_contact(new), None);
    assert_eq!(step(&mut world, MailStep::RequestReset([10; 32])), Err(Rejection::NoEmail));
    assert_eq!(world.act("adam", mail_reset("new")).outcome, Err(Rejection::ResetNotMailable));
    assert_eq!(world.act("new", confirm(100)).outcome, Err(Rejection::EmailLinkUnknown));
    assert_round_trip(&world.state);

    // The person who was really invited needs no second mail. Anybody else does, and can then take the address.
    let mut invited = world.clone();
    must(&mut invited, "new", set(10));
    assert_eq!(invited.state.account_by_address(&[10; 32]), Some(new));
    assert_eq!(invited.state.waiting_mails(0).count(), 0);
    must(&mut world, "adam", set(10));
    assert_eq!(world.state.account_by_address(&[10; 32]), None);
    send(&mut world, 101);
    must(&mut world, "adam", confirm(101));
    assert!(!world.state.has_invited_address(new) && !invited.state.has_invited_address(new));
}

#[test]
fn a_reset_names_its_author_to_the_account_its_address_and_its_ended_sessions() {
    let (mut world, mia) = with_address();
    enroll(&mut world, "mia");
    let token = world.state.account_known(mia).sessions.values().next().unwrap().tokens[0];
    must(&mut world, "adam", remove("mia"));
    assert_eq!(world.state.reset_that_ended(&token), None);
    must(&mut world, "olga", open_reset("mia", [1; 32]));
    use_link(&mut world, "mia", 1);

    let both = [(ResetKind::Password, "olga"), (ResetKind::SecondFactor, "adam")];
    assert_notices(&world, "mia", &both);
    assert_eq!(world.state.reset_that_ended(&token).unwrap().by, "olga");
    let (_, mail) = world.state.waiting_mails(0).last().unwrap();
    assert_eq!((mail.purpose, mail.by), (Purpose::Removed(mia), world.id("olga")));
    assert_round_trip(&world.state);
    restore(&mut world);
    assert_notices(&world, "mia", &both);
}

#[test]
fn a_removed_factor_explains_the_sessions_that_it_ends() {
    let mut world = closed_team();
    for user in ["olga", "adam", "mia"] {
        enroll(&mut world, user);
    }
    must(&mut world, "olga", Action::Team(TeamAction::Set(Setting::RequireSecondFactor(true))));
    let mia = world.id("mia");
    let token = world.state.account_known(mia).sessions.values().next().unwrap().tokens[0];
    must(&mut world, "adam", remove("mia"));
    assert_eq!(world.state.reset_that_ended(&token).unwrap().kind, ResetKind::SecondFactor);
}

#[test]
fn notices_are_limited_end_with_the_account_and_need_another_person() {
    let (mut world, _) = with_address();
    step(&mut world, MailStep::RequestReset([10; 32])).unwrap();
    send(&mut world, 101);
    use_link(&mut world, "mia", 101);
    assert_notices(&world, "mia", &[]);

    for _ in 0..=RESET_NOTICES_MAX {
        enroll(&mut world, "max");
        must(&mut world, "adam", remove("max"));
    }
    assert_notices(&world, "max", &[(ResetKind::SecondFactor, "adam"); RESET_NOTICES_MAX]);
    must(&mut world, "max", delete_account());
    assert_notices(&world, "max", &[]);
}

#[test]
fn a_held_cluster_records_no_notice() {
    let mut world = team();
    raise(&mut world.state, LEVEL_18);
    must(&mut world, "adam", open_reset("mia", [1; 32]));
    use_link(&mut world, "mia", 1);
    assert_notices(&world, "mia", &[]);
}

#[test]
fn old_refresh_tokens_are_bound_to_one_issuer_for_ever() {
    let mut world = closed_team();
    must(&mut world, "mia", link_identity());
    for issuer in [1, 2] {
        let request = world.request();
        assert_eq!(world.apply(request, bind(issuer)).outcome.is_ok(), issuer == 1);
    }
    assert_eq!(world.state.recheck_counts_with(|_| false).unchecked, 1);
    assert_round_trip(&world.state);
    restore(&mut world);
    assert_eq!(world.state.old_tokens_issuer(), Some([1; 32]));
}

//! Where mail, guests, bots and single sign-on meet.

use super::*;
use crate::{
    Registration, Role,
    email::MailKey,
    guests::GuestTerms,
    limits::{LEVEL_15, NEWEST_LEVEL, REASON_BYTES_MAX},
    tests::{
        access_kit::{add_member, leave, raise},
        api_tokens::{self, create_token, issue},
        bots::create_bot,
    },
};

fn invite_to_project(world: &mut World, token: u8, is_guest: bool) {
    let (channels, guest) = (["project".into()].into(), is_guest.then(GuestTerms::default));
    must(
        world,
        "adam",
        Action::Email(EmailAction::Invite {
            to: address(10),
            lifetime_us: 7 * DAY_US,
            channels,
            guest,
        }),
    );
    send(world, token);
}

fn accept(token: u8) -> Action {
    Action::Team(TeamAction::AcceptInvite { token_hash: [token; 32] })
}

fn link(world: &mut World, name: &str) {
    let link = AccountAction::LinkRecheckedIdentity {
        password_generation: 0,
        identity: [1; 32],
        refresh_token: sealed(1),
    };
    must(world, name, Action::Account(link));
}

fn without_passwords() -> World {
    let mut world = closed_team();
    must(&mut world, "olga", Action::Team(TeamAction::Set(Setting::SsoOnly(true))));
    invite_to_project(&mut world, 1, true);
    world
}

#[test]
fn an_unlinked_guest_joins_signs_in_and_resets_with_a_password_until_promoted() {
    let mut world = without_passwords();
    register_by(&mut world, "gus", 1).unwrap();
    let gus = world.id("gus");
    world.login("gus").outcome.unwrap();
    must(&mut world, "gus", set(10));
    request_reset(&mut world, 2).unwrap();
    apply(&mut world, reset(gus, 2, 3)).unwrap();
    assert!(world.state.may_be_mailed(gus, world.clock_us + 40 * DAY_US));
    assert_eq!(world.state.sign_in_problem(gus), None);

    must(&mut world, "olga", set_role("gus", Role::Member));
    assert_eq!(world.state.check_password_login(gus), Err(Rejection::PasswordLoginDisabled));
    assert_eq!(world.state.sign_in_problem(gus).unwrap().code, "not_linked");
    request_reset(&mut world, 4).unwrap_err();
}

#[test]
fn a_linked_guest_has_no_password_and_cannot_evade_rechecks() {
    let mut world = without_passwords();
    register_by(&mut world, "gus", 1).unwrap();
    link(&mut world, "gus");
    assert_eq!(world.state.recheck_counts().checked, 1);
    let unlink = Action::Account(AccountAction::UnlinkIdentity { password_generation: 0 });
    assert_eq!(world.act("gus", unlink).outcome, Err(Rejection::PasswordLoginDisabled));
    assert_eq!(world.login("gus").outcome, Err(Rejection::PasswordLoginDisabled));
}

#[test]
fn an_invite_that_cannot_work_says_why() {
    let mut world = without_passwords();
    let problem = |world: &World| world.state.open_invites(None, 0)[0].problem.map(|it| it.code);
    world.state.level = LEVEL_15;
    assert_eq!(register_by(&mut world, "gus", 1), Err(Rejection::PasswordLoginDisabled));
    assert_eq!(problem(&world), Some("guest_needs_upgrade"));
    raise(&mut world.state, NEWEST_LEVEL);
    assert_eq!(problem(&world), None);
    must(&mut world, "olga", crate::tests::access_kit::delete_channel("project"));
    assert_eq!(problem(&world), Some("no_channels"));
    must(&mut world, "adam", Action::SetRegistration { registration: Registration::Closed });
    assert_eq!(problem(&world), Some("registration_closed"));
}

#[test]
fn a_spare_invite_ends_however_its_address_gets_in() {
    let ways: [fn(&mut World); 3] = [
        |world| {
            register_by(world, "dan", 2).unwrap();
            must(world, "dan", delete_account());
        },
        |world| {
            must(world, "mia", accept(2));
        },
        |world| {
            must(world, "mia", set(10));
            send(world, 3);
            must(world, "mia", confirm(3));
        },
    ];
    for way in ways {
        let mut world = closed_team();
        invite_to_project(&mut world, 1, false);
        invite_to_project(&mut world, 2, false);
        assert_eq!(world.state.open_invites(None, 0).len(), 2, "either may arrive first");
        way(&mut world);
        assert_eq!(register_by(&mut world, "dan2", 1), Err(Rejection::InviteUnknown));
        assert_eq!(world.act("olga", accept(1)).outcome, Err(Rejection::InviteUnknown));
    }
}

#[test]
fn an_invite_with_another_role_revokes_the_earlier_one() {
    let mut world = closed_team();
    invite_to_project(&mut world, 1, false);
    invite_to_project(&mut world, 2, true);
    assert_eq!(register_by(&mut world, "dan", 1), Err(Rejection::InviteUnknown));
    register_by(&mut world, "dan", 2).unwrap();
}

#[test]
fn a_spare_invite_of_level_15_is_refused_by_the_node_and_revoked_by_the_upgrade() {
    let mut world = closed_team();
    world.state.level = LEVEL_15;
    invite_to_project(&mut world, 1, false);
    invite_to_project(&mut world, 2, true);
    register_by(&mut world, "dan", 2).unwrap();
    let request = world.request();
    assert_eq!(world.state.open_invites(None, 0).len(), 1);
    assert_eq!(
        world.state.may_register(request, "dan2", Some([1; 32])),
        Err(Rejection::InviteUnknown)
    );
    raise(&mut world.state, NEWEST_LEVEL);
    assert_eq!(world.state.open_invites(None, 0), []);
}

#[test]
fn rechecks_keep_a_bot_running_with_one_entry_a_day_and_a_failing_one_does_not() {
    let mut world = closed_team();
    link(&mut world, "adam");
    must(&mut world, "adam", create_bot("robot"));
    let token = issue(&mut world, "adam", |hash| create_token(Some("robot"), true, None, hash));
    let (adam, before) = (world.id("adam"), world.state.applied());
    let check_hourly = |world: &mut World, days, failure: Option<&str>| {
        for _ in 0..24 * days {
            world.clock_us += DAY_US / 24 + 1_000;
            if world.state.is_check_worth_recording(adam, failure.is_some(), world.clock_us) {
                apply(world, Body::System(SystemAction::LastCheck(adam, failure.map(Into::into))))
                    .unwrap();
            }
        }
        assert_round_trip(&world.state);
        let problem = world.state.bot_problem(token.0, world.clock_us).map(|it| it.code);
        assert_eq!(api_tokens::works(world, token), problem.is_none());
        (
            world.state.applied() - before,
            problem,
            world.state.sign_in_problem(adam).map(|it| it.code),
        )
    };
    assert_eq!(check_hourly(&mut world, 14, None), (14, None, None));
    assert_eq!(
        check_hourly(&mut world, 8, Some("500")),
        (15, Some("manager_expired"), Some("recheck_failing"))
    );
    assert_eq!(check_hourly(&mut world, 1, None), (16, None, None));
}

#[test]
fn a_relays_reason_is_limited_and_ends_with_its_mail_or_address() {
    let (mut world, mia) = with_address();
    must(&mut world, "adam", invite(20));
    for key in [MailKey::Queued(MailId(world.state.applied())), MailKey::Notification(mia)] {
        let mut record = |bytes| {
            apply(&mut world, Body::System(SystemAction::MailFailure(key, Some("x".repeat(bytes)))))
        };
        assert!(record(REASON_BYTES_MAX).is_ok() && record(REASON_BYTES_MAX + 1).is_err());
    }
    assert_round_trip(&world.state);
    assert_eq!(world.state.mail_failures(world.clock_us).count(), 2);
    assert_eq!(world.state.clone().without_sessions().mail_failures(0).count(), 0);
    send(&mut world, 1);
    must(&mut world, "mia", delete_account());
    assert_eq!(world.state.mail_failures(world.clock_us).count(), 0);
}

#[test]
fn a_guest_is_removed_from_hidden_channels_but_none_is_deleted() {
    let mut world = closed_team();
    for (name, other) in [("hidden", "adam"), ("seen", "olga"), ("alone", "adam")] {
        must(
            &mut world,
            "mia",
            Action::CreateChannel { name: name.into(), private: true, topic: "".into() },
        );
        must(&mut world, "mia", add_member(name, other));
    }
    must(&mut world, "adam", leave("alone"));
    let remove = || Action::Team(TeamAction::RemoveFromHiddenChannel { user: "mia".into() });
    assert_eq!(world.act("olga", remove()).outcome, Err(Rejection::NotAGuest));
    must(&mut world, "olga", set_role("mia", Role::Guest));
    assert_eq!(world.state.hidden_channels(world.id("olga"), world.id("mia")).count(), 1);
    assert_eq!(world.act("mia", remove()).outcome, Err(Rejection::NotForGuests));
    assert_eq!([0, 1].map(|_| world.act("olga", remove()).event.is_some()), [true, false]);
    assert_eq!(
        ["hidden", "seen", "alone"].map(|it| world.state.channel(world.id("mia"), it).is_ok()),
        [false, true, true]
    );
}

//! E-mail: mailed links, their revocation, the limits against flooding, and refusals by the single sign-on provider.

mod combinations;

use std::{format, vec::Vec};

use crate::{
    AccountAction, AccountId, Action, Body, Outcome, Rejection, Setting, SystemAction, TeamAction,
    email::{
        Address, Delivery, EmailAction, MAILS_MAX, MAILS_PER_DAY_MAX, MailId, MailStep, Purpose,
        TOKENS_PER_MAIL_MAX,
    },
    import::{ImportAction, ImportId, ImportStep, NewAccount, Step},
    limits::DAY_US,
    sso::Rechecked,
    tests::{
        access_kit::{assert_round_trip, delete_account, must},
        guests::closed_team,
        kit::World,
        second_factor::{enroll, sealed},
        team::{open_reset, register_by, reset, set_role, suspend},
    },
};

/// Two neighboring numbers are variants of one mailbox.
pub(super) fn address(number: u8) -> Address {
    Address { sealed: sealed(number), hash: [number; 32], mailbox: [number / 2; 8] }
}

fn apply(world: &mut World, body: Body) -> Outcome {
    let request = world.request();
    world.apply(request, body).outcome
}

pub(super) fn step(world: &mut World, step: MailStep) -> Outcome {
    apply(world, Body::System(SystemAction::Mail(step)))
}

/// Sends the newest waiting mail with this token.
pub(super) fn send(world: &mut World, token: u8) {
    let (id, _) = world.state.waiting_mails(world.clock_us).last().unwrap();
    step(world, MailStep::AddToken(id, [token; 32])).unwrap();
    step(world, MailStep::Finish(id, Delivery::Sent)).unwrap();
}

pub(super) fn invite(to: u8) -> Action {
    Action::Email(EmailAction::Invite {
        to: address(to),
        lifetime_us: 7 * DAY_US,
        channels: Vec::new(),
        guest: None,
    })
}

pub(super) fn set(to: u8) -> Action {
    Action::Email(EmailAction::Set { to: address(to), password_generation: 0 })
}

pub(super) const fn confirm(token: u8) -> Action {
    Action::Email(EmailAction::Confirm { token_hash: [token; 32] })
}

fn request_reset(world: &mut World, token: u8) -> Outcome {
    step(world, MailStep::RequestReset([10; 32])).inspect(|_| send(world, token))
}

/// Mia has the address 10.
pub(super) fn with_address() -> (World, AccountId) {
    let mut world = closed_team();
    must(&mut world, "mia", set(10));
    send(&mut world, 100);
    must(&mut world, "mia", confirm(100));
    let mia = world.id("mia");
    (world, mia)
}

pub(super) fn works(world: &World, token: u8) -> bool {
    world.state.unused_reset_link(&[token; 32], world.clock_us).is_some()
}

#[test]
fn the_links_of_successive_leaders_all_work_until_one_is_used() {
    let mut world = closed_team();
    must(&mut world, "adam", invite(10));
    let id = MailId(world.state.applied());
    for token in (100..).take(TOKENS_PER_MAIL_MAX + 1) {
        step(&mut world, MailStep::AddToken(id, [token; 32])).unwrap();
    }
    assert_round_trip(&world.state);
    assert_eq!(register_by(&mut world, "old", 100), Err(Rejection::InviteUnknown));
    register_by(&mut world, "new", 101).unwrap();
    assert_eq!(register_by(&mut world, "again", 102), Err(Rejection::InviteUnknown));
    assert_eq!(world.act("adam", invite(10)).outcome, Err(Rejection::EmailTaken));
    must(&mut world, "new", set(10));
    assert_eq!(world.state.account_by_address(&[10; 32]), Some(world.id("new")));
}

#[test]
fn a_waiting_invite_is_not_sent_once_its_inviter_may_no_longer_invite() {
    let mut world = closed_team();
    must(&mut world, "adam", invite(10));
    must(&mut world, "olga", set_role("adam", crate::Role::Member));
    assert_eq!(world.state.waiting_mails(0).count(), 0);
}

#[test]
fn a_mailed_claim_link_confirms_its_address_and_ends_with_one_to_another() {
    let mut world = closed_team();
    must(&mut world, "olga", Action::Import(ImportAction::Begin { digest: [0; 32] }));
    let ((account, session), import) = (world.people["olga"], ImportId(world.state.applied()));
    let step = Step::Account(NewAccount { name: "old".into(), ..NewAccount::default() });
    apply(
        &mut world,
        Body::Import(ImportStep { account, session, import, number: 0, step }.into()),
    )
    .unwrap();
    let old = AccountId(world.state.applied());
    let claim =
        |user: &str, to| Action::Email(EmailAction::Claim { to: address(to), user: user.into() });
    assert_eq!(world.act("olga", claim("mia", 10)).outcome, Err(Rejection::NotClaimable));
    assert_eq!(world.act("adam", claim("old", 10)).outcome, Err(Rejection::NotAllowed));
    for (to, token) in [(10, 100), (20, 101), (20, 102)] {
        must(&mut world, "olga", claim("old", to));
        send(&mut world, token);
    }
    assert_eq!([100, 101, 102].map(|it| works(&world, it)), [false, true, true]);
    apply(&mut world, reset(old, 101, 200)).unwrap();
    assert!(!works(&world, 101) && !works(&world, 102));
    assert_eq!(world.state.account_by_address(&[20; 32]), Some(old));
    assert_round_trip(&world.state);
}

#[test]
fn a_mailed_reset_keeps_the_second_factor_and_an_owners_link() {
    let (mut world, mia) = with_address();
    must(&mut world, "olga", open_reset("mia", [50; 32]));
    request_reset(&mut world, 101).unwrap();
    request_reset(&mut world, 102).unwrap();
    let mut protected = world.clone();
    enroll(&mut protected, "mia");
    assert_eq!(apply(&mut protected, reset(mia, 101, 200)), Err(Rejection::SecondFactorRequired));
    apply(&mut world, reset(mia, 101, 200)).unwrap();
    assert_eq!([101, 102, 50].map(|it| works(&world, it)), [false, false, true]);
    assert!(world.state.contact(mia).is_some());

    // The address may be a thief's.
    apply(&mut world, reset(mia, 50, 201)).unwrap();
    assert_eq!(request_reset(&mut world, 103), Err(Rejection::NoEmail));
    assert_eq!(
        world.state.waiting_mails(0).map(|(_, it)| it.purpose).collect::<Vec<_>>(),
        [Purpose::Removed(mia)]
    );
}

#[test]
fn a_mailed_reset_ends_with_whatever_it_rests_on() {
    let link =
        Action::Account(AccountAction::LinkIdentity { password_generation: 0, identity: [1; 32] });
    for (actor, action, may_ask_again) in [
        ("mia", link, false),
        ("mia", Action::Email(EmailAction::Remove { password_generation: 0 }), false),
        ("mia", delete_account(), false),
        ("adam", suspend("mia", true), false),
        ("olga", Action::Team(TeamAction::Set(Setting::SsoOnly(true))), false),
        ("olga", Action::Team(TeamAction::DropSecrets { keep: [9; 8] }), false),
        ("mia", Action::SetPassword { password_generation: 0, password_hash: "$new".into() }, true),
        ("adam", Action::Team(TeamAction::RevokeReset { user: "mia".into() }), true),
    ] {
        let (mut world, _) = with_address();
        request_reset(&mut world, 101).unwrap();
        let what = format!("{action:?}");
        must(&mut world, actor, action);
        assert!(!works(&world, 101), "{what}");
        assert_eq!(request_reset(&mut world, 102).is_ok(), may_ask_again, "{what}");
        assert_round_trip(&world.state);
    }
}

#[test]
fn nobody_floods_a_mailbox_and_one_account_floods_nobody() {
    let (mut world, _) = with_address();
    for count in 0..=u8::try_from(MAILS_PER_DAY_MAX).unwrap() {
        let expected = if usize::from(count) < MAILS_PER_DAY_MAX {
            Ok(())
        } else {
            Err(Rejection::TooManyMails)
        };
        assert_eq!(request_reset(&mut world, 101 + count).map(drop), expected);
        let actor = ["adam", "anna"][usize::from(count % 2)];
        assert_eq!(world.act(actor, invite(20 + count % 2)).outcome.map(drop), expected);
        assert_eq!(world.act(actor, set(30 + count % 2)).outcome.map(drop), expected);
        assert_eq!(world.act("otto", set(40 + 2 * count)).outcome.map(drop), expected);
    }
    assert!(works(&world, 101), "somebody whose limit a stranger has used up still has a link");
    world.clock_us += DAY_US + 1_000;
    request_reset(&mut world, 120).unwrap();
    world.clock_us += 7 * DAY_US;
    step(&mut world, MailStep::Sweep).unwrap();
    assert_eq!(world.state.email.sealed_values().count(), 1, "only Mia's address is left");
}

#[test]
fn an_address_has_one_account_and_is_erased_with_it() {
    let (mut world, _) = with_address();
    must(&mut world, "anna", set(10));
    send(&mut world, 101);
    assert_eq!(world.act("anna", confirm(101)).outcome, Err(Rejection::EmailTaken));
    must(&mut world, "mia", set(20));
    must(&mut world, "mia", delete_account());
    assert_eq!(world.state.email.sealed_values().count(), 1, "only Anna's request is left");
    must(&mut world, "anna", confirm(101));
}

#[test]
fn a_backup_has_no_mailed_link_and_is_paused() {
    let (mut world, mia) = with_address();
    request_reset(&mut world, 101).unwrap();
    must(&mut world, "adam", invite(20));
    world.state = world.state.clone().without_sessions();
    assert!(
        world.state.settings().email_paused
            && world.state.contact(mia).is_some()
            && !works(&world, 101)
    );
    assert!(world.state.open_invites(None, 0).is_empty());
    assert_round_trip(&world.state);
}

#[test]
fn a_refusal_by_the_provider_ends_access_and_mail_except_for_an_owner() {
    for (name, keeps_access) in [("mia", false), ("olga", true)] {
        let (mut world, _) = with_address();
        let (account, session) = world.people[name];
        let link = AccountAction::LinkRecheckedIdentity {
            password_generation: 0,
            identity: [1; 32],
            refresh_token: sealed(1),
        };
        must(&mut world, name, Action::Account(link));
        assert_eq!(world.state.clone().without_sessions().recheck_counts().unchecked, 1);
        let mut recheck = |redeemed, successor| {
            apply(
                &mut world,
                Body::System(SystemAction::Rechecked(Rechecked {
                    account,
                    redeemed: sealed(redeemed).nonce,
                    successor,
                })),
            )
        };
        recheck(1, Some(sealed(2))).unwrap();
        assert!(recheck(1, None).is_err(), "the refusal of a replaced token counts for nothing");
        recheck(2, None).unwrap();
        assert_eq!(world.state.is_session(account, session, 0), keeps_access);
        assert_eq!(world.state.may_be_mailed(world.id("mia"), 0), keeps_access);
        assert_eq!(
            world.login(name).outcome.err(),
            (!keeps_access).then_some(Rejection::SsoRefused)
        );
        assert_round_trip(&world.state);
        assert_eq!(
            crate::tests::sso::sso(&mut world, crate::tests::sso::person(1, name)).as_deref(),
            Ok(name)
        );
        world.login(name).outcome.unwrap();
    }
}

#[test]
fn the_mails_with_links_are_limited() {
    let (mut world, _) = with_address();
    world.state.fill_mails(MAILS_MAX - 1);
    must(&mut world, "adam", invite(20));
    assert_eq!(world.act("adam", invite(30)).outcome, Err(Rejection::MailQueueFull));
}

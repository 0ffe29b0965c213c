//! An admin's link moves an identity from a second account, and no other link does.

use std::format;

use crate::{
    AccountId, Action, AuditAction, Event, FirstFactor, Rejection, Role, SystemAction,
    email::{EmailAction, MailStep},
    import::{ImportAction, Step},
    limits::{LEVEL_17, LEVEL_18},
    second_factor::Code,
    sso::{Rechecked, SsoLogin},
    tests::{
        access_kit::{assert_round_trip, leave, must, raise},
        email,
        imports::{importing, new_account},
        kit::{World, create},
        second_factor::{FIRST_STEP, enroll, sealed, sign_in},
        sso::{link, person, sso, sso_with},
        system,
        team::{open_reset, set_role, suspend},
    },
};

const TOKEN: u8 = 100;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Link {
    Reset,
    Claim,
    MailedClaim,
    Forgotten,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Suspended {
    Never,
    BeforeTheLink,
    AfterTheLink,
}

/// Zoe is imported. Max has the identity 1 and no password, as if a sign-in had created his account.
fn team(level: u16) -> (World, AccountId) {
    let mut world = importing();
    let (zoe, _) = world.import_account(new_account("zoe"));
    world.step(Step::Finish).unwrap();
    raise(&mut world.state, level);
    must(&mut world, "max", link(1));
    let max = world.id("max");
    world.state.account_known_mut(max).password_hash =
        crate::accounts::passwords::NO_PASSWORD.into();
    (world, zoe)
}

/// Issues a link, and returns the name of its account.
fn issue(world: &mut World, zoe: AccountId, kind: Link) -> &'static str {
    match kind {
        Link::Reset => _ = must(world, "olga", open_reset("mia", [TOKEN; 32])),
        Link::Claim => {
            let links = [(zoe, [TOKEN; 32])].into();
            must(world, "olga", Action::Import(ImportAction::IssueClaimLinks { links }));
        }
        Link::MailedClaim => {
            let claim = EmailAction::Claim { to: email::address(20), user: "zoe".into() };
            must(world, "olga", Action::Email(claim));
            email::send(world, TOKEN);
        }
        Link::Forgotten => {
            must(world, "mia", email::set(10));
            email::send(world, 99);
            must(world, "mia", email::confirm(99));
            email::step(world, MailStep::RequestReset([10; 32])).unwrap();
            email::send(world, TOKEN);
        }
    }
    if matches!(kind, Link::Reset | Link::Forgotten) { "mia" } else { "zoe" }
}

fn through_link() -> SsoLogin {
    SsoLogin { link: Some([TOKEN; 32]), ..person(1, "someone") }
}

fn check(kind: Link, role: Role, suspended: Suspended, has_factor: bool, has_written: bool) {
    let case = format!("{kind:?} {role:?} {suspended:?} factor {has_factor} message {has_written}");
    let (mut world, zoe) = team(LEVEL_18);
    let max = world.id("max");
    if has_factor {
        enroll(&mut world, "max");
    }
    if has_written {
        world.send("max", "@mia", "hello").unwrap();
    }
    must(&mut world, "olga", Action::SetRegistration { registration: crate::Registration::Invite });
    if role == Role::Owner {
        let hash = world.state.account_known(world.id("olga")).password_hash.clone();
        world.state.account_known_mut(max).password_hash = hash;
    }
    must(&mut world, "olga", set_role("max", role));
    must(&mut world, "olga", suspend("max", suspended == Suspended::BeforeTheLink));
    let name = issue(&mut world, zoe, kind);
    must(&mut world, "olga", suspend("max", suspended != Suspended::Never));
    assert_round_trip(&world.state);

    let is_unused = suspended == Suspended::Never && !has_factor && !has_written;
    let moves = kind != Link::Forgotten
        && role <= Role::Member
        && (is_unused || suspended == Suspended::BeforeTheLink);
    let expected = if moves { Ok(name.into()) } else { Err(Rejection::IdentityTaken) };
    assert_eq!(sso(&mut world, through_link()), expected, "{case}");
    assert_eq!(world.state.has_identity(max), !moves, "{case}");
    assert_eq!(world.state.is_active(max), !moves && suspended == Suspended::Never, "{case}");
    assert_round_trip(&world.state);
}

#[test]
fn only_an_admins_link_moves_an_identity_and_only_from_an_unused_or_suspended_member() {
    for kind in [Link::Reset, Link::Claim, Link::MailedClaim, Link::Forgotten] {
        for role in [Role::Guest, Role::Member, Role::Admin, Role::Owner] {
            for suspended in [Suspended::Never, Suspended::BeforeTheLink, Suspended::AfterTheLink] {
                for used in 0..4 {
                    check(kind, role, suspended, used & 1 > 0, used & 2 > 0);
                }
            }
        }
    }
}

#[test]
fn somebody_elses_link_takes_nothing_from_a_claimed_account_or_one_with_a_password() {
    let (mut world, zoe) = team(LEVEL_18);
    must(&mut world, "adam", link(2));
    issue(&mut world, zoe, Link::Claim);
    let as_adam = SsoLogin { link: Some([TOKEN; 32]), ..person(2, "someone") };
    assert_eq!(sso(&mut world, as_adam), Err(Rejection::IdentityTaken));
    assert_eq!(sso(&mut world, through_link()).as_deref(), Ok("zoe"));

    must(&mut world, "olga", open_reset("mia", [TOKEN + 1; 32]));
    let as_zoe = SsoLogin { link: Some([TOKEN + 1; 32]), ..through_link() };
    assert_eq!(sso(&mut world, as_zoe), Err(Rejection::IdentityTaken));
}

#[test]
fn a_message_in_a_channel_that_the_holder_has_left_counts() {
    let (mut world, zoe) = team(LEVEL_18);
    must(&mut world, "max", create("ops"));
    must(&mut world, "mia", crate::tests::kit::join("ops"));
    world.send("max", "#ops", "hello").unwrap();
    must(&mut world, "max", leave("ops"));
    issue(&mut world, zoe, Link::Claim);
    assert_eq!(sso(&mut world, through_link()), Err(Rejection::IdentityTaken));
}

#[test]
fn a_suspension_before_the_upgrade_needs_a_link_from_after_it() {
    let (mut world, zoe) = team(LEVEL_17);
    issue(&mut world, zoe, Link::Claim);
    assert_eq!(sso(&mut world, through_link()), Err(Rejection::IdentityTaken));
    must(&mut world, "olga", suspend("max", true));
    raise(&mut world.state, LEVEL_18);
    assert_eq!(sso(&mut world, through_link()), Err(Rejection::IdentityTaken));
    issue(&mut world, zoe, Link::Reset);
    assert_eq!(sso(&mut world, through_link()).as_deref(), Ok("mia"));
}

#[test]
fn nothing_moves_before_the_second_factor_and_a_retry_or_a_late_recheck_changes_nothing() {
    let (mut world, zoe) = team(LEVEL_18);
    let (max, mia) = (world.id("max"), world.id("mia"));
    let (request, token_hash) = (world.request(), world.token());
    let first = FirstFactor::RecheckedSso(SsoLogin { token_hash, ..person(1, "max") }, sealed(5));
    sign_in(&mut world, request, first, None).unwrap();
    enroll(&mut world, "mia");
    issue(&mut world, zoe, Link::Reset);
    assert_eq!(sso(&mut world, through_link()), Err(Rejection::SecondFactorRequired));
    let wrong = sso_with(&mut world, through_link(), Some(Code::Wrong));
    assert_eq!(wrong, Err(Rejection::SecondFactorInvalid));
    assert!(world.state.has_identity(max) && world.state.is_active(max));

    let request = world.request();
    for repeated in [false, true] {
        let first = FirstFactor::Sso(SsoLogin { token_hash: world.token(), ..through_link() });
        let outcome = sign_in(&mut world, request, first, Some(Code::Totp(FIRST_STEP + 1)));
        assert_eq!(outcome.unwrap().repeated, repeated);
    }
    assert!(world.state.sessions(max, 0).is_empty());
    let newest = world.state.audit_log(world.id("olga"), None, 1).unwrap();
    assert_eq!(newest[0].action, AuditAction::IdentityMoved { from: max, to: mia });
    let late =
        SystemAction::Rechecked(Rechecked { account: max, redeemed: [5; 12], successor: None });
    assert_eq!(system::apply(&mut world, late), Err(Rejection::NoSuchIdentity));
    assert_eq!(world.state.sso_account(&[1; 32], None, 0), Some(mia));
}

#[test]
fn the_holders_connections_are_woken() {
    let (mut world, zoe) = team(LEVEL_18);
    issue(&mut world, zoe, Link::Claim);
    let (request, token_hash) = (world.request(), world.token());
    let first = FirstFactor::Sso(SsoLogin { token_hash, ..through_link() });
    let body = crate::VerifiedSignIn { first, second: None, device: None };
    let event = world.apply(request, crate::Body::VerifiedSignIn(body.into())).event;
    let (index, account) = (world.state.applied(), world.id("max"));
    assert_eq!(event, Some(Event::AccountChanged { index, account }));
}

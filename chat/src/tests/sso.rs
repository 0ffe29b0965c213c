//! Single sign-on: who gets an account, linking, and how long a sign-in at the provider is trusted.

use std::string::String;

use crate::{
    AccountAction, Action, AffectedAccounts, FirstFactor, Outcome, Rejection, Role, Setting,
    TeamAction, TokenHash,
    limits::{DAY_US, NAME_BYTES_MAX, SECOND_US},
    second_factor::Code,
    sessions::{Approval, CONFIRMATION_LIFETIME_US},
    sso::{GROUP_BYTES_MAX, SSO_LIFETIME_US, SsoLogin, SsoSignup},
    tests::{
        access_kit::{assert_round_trip, delete_account, must},
        api_tokens::{create_token, issue, works},
        bots::create_bot,
        kit::{OWNER_TOKEN, PHC, World},
        second_factor::{FIRST_STEP, enroll, set, sign_in, sign_in_team},
        team::{invite, open_reset, register_by, set_role, suspend},
    },
};

const KEEP_SESSION: Action = Action::Team(TeamAction::KeepSession);

pub(super) fn person(identity: u8, name: &str) -> SsoLogin {
    let (name, display_name) = (name.into(), "A Person".into());
    SsoLogin {
        identity: [identity; 32],
        name,
        display_name,
        group: None,
        link: None,
        token_hash: [0; 32],
    }
}

pub(super) fn sso_with(world: &mut World, login: SsoLogin, code: Option<Code>) -> Outcome {
    let (request, token_hash) = (world.request(), world.token());
    sign_in(world, request, FirstFactor::Sso(SsoLogin { token_hash, ..login }), code)
}

/// Returns the name of the account that was signed in to.
pub(super) fn sso(world: &mut World, login: SsoLogin) -> Result<String, Rejection> {
    let identity = login.identity;
    sso_with(world, login, None)?;
    Ok(world.state.name(world.state.sso_account(&identity, None, 0).unwrap()).unwrap())
}

const fn signup(rule: SsoSignup) -> Action {
    Action::Account(AccountAction::SetSsoSignup(rule))
}

pub(super) const fn link(identity: u8) -> Action {
    Action::Account(AccountAction::LinkIdentity {
        password_generation: 0,
        identity: [identity; 32],
    })
}

fn approve(token_hash: TokenHash) -> Action {
    Action::Account(AccountAction::ApproveSession(Approval {
        password_generation: 0,
        token_hash,
        device: "chatctl".into(),
        check: None,
        share_confirmation: true,
    }))
}

fn open_team() -> World {
    let mut world = sign_in_team();
    must(&mut world, "olga", signup(SsoSignup::Everyone));
    world
}

#[test]
fn unknown_people_get_an_account_only_by_the_rule_or_an_invite() {
    let mut world = sign_in_team();
    assert_eq!(sso(&mut world, person(1, "zoe")), Err(Rejection::SsoAccountUnknown));
    let group = |bytes| signup(SsoSignup::Group("g".repeat(bytes)));
    assert_eq!(
        world.act("olga", group(GROUP_BYTES_MAX + 1)).outcome,
        Err(Rejection::SsoGroupInvalid)
    );
    must(&mut world, "olga", group(GROUP_BYTES_MAX));
    must(&mut world, "olga", group(1));
    let in_group = |group: &str| SsoLogin { group: Some(group.into()), ..person(1, "zoe") };
    assert_eq!(sso(&mut world, in_group("h")), Err(Rejection::SsoAccountUnknown));
    assert_eq!(sso(&mut world, in_group("g")).unwrap(), "zoe");
    assert_round_trip(&world.state);

    must(&mut world, "olga", invite(7, 1, &[]));
    let invited = |identity| SsoLogin { link: Some([7; 32]), ..person(identity, "yan") };
    assert_eq!(sso(&mut world, invited(2)).unwrap(), "yan");
    assert_eq!(sso(&mut world, invited(3)), Err(Rejection::InviteUnknown));
}

#[test]
fn the_owner_token_needs_a_password() {
    let login = SsoLogin { link: Some(OWNER_TOKEN), ..person(1, "zoe") };
    assert_eq!(sso(&mut World::new(), login), Err(Rejection::PasswordRequired));
}

#[test]
fn a_taken_name_never_signs_in_to_that_account() {
    let mut world = open_team();
    assert_eq!(sso(&mut world, person(1, "olga")).unwrap(), "olga-2");
    assert_eq!(sso(&mut world, person(1, "renamed")).unwrap(), "olga-2");
    assert_eq!(sso(&mut world, person(2, "all")).unwrap(), "all-2");
    let long = "a".repeat(NAME_BYTES_MAX);
    for identity in 3..110 {
        assert_eq!(sso(&mut world, person(identity, &long)).unwrap().len(), NAME_BYTES_MAX);
    }
    assert_round_trip(&world.state);
}

#[test]
fn a_retry_creates_one_account_and_one_session() {
    let mut world = open_team();
    let request = world.request();
    let [first, again] = [1, 2].map(|token| {
        let login = SsoLogin { token_hash: [token; 32], ..person(1, "zoe") };
        sign_in(&mut world, request, FirstFactor::Sso(login), None).unwrap()
    });
    assert_eq!((again.response, again.repeated), (first.response, true));
    assert_eq!(world.state.session(&[1; 32], 0), world.state.session(&[2; 32], 0));
}

#[test]
fn a_linked_identity_honors_suspension_the_second_factor_and_deletion() {
    let mut world = sign_in_team();
    must(&mut world, "mia", link(1));
    assert_eq!(world.act("max", link(1)).outcome, Err(Rejection::IdentityTaken));
    assert_eq!(sso(&mut world, person(1, "zoe")).unwrap(), "mia");
    enroll(&mut world, "mia");
    assert_eq!(sso(&mut world, person(1, "zoe")), Err(Rejection::SecondFactorRequired));
    must(&mut world, "olga", suspend("mia", true));
    assert_eq!(sso(&mut world, person(1, "zoe")), Err(Rejection::AccountSuspended));
    must(&mut world, "olga", suspend("mia", false));
    sso_with(&mut world, person(1, "zoe"), Some(Code::Totp(FIRST_STEP + 1))).unwrap();
    must(&mut world, "mia", delete_account());
    assert_eq!(sso(&mut world, person(1, "zoe")), Err(Rejection::SsoAccountUnknown));
    assert_round_trip(&world.state);
}

#[test]
fn a_reset_link_replaces_the_identity_and_works_once() {
    let mut world = open_team();
    must(&mut world, "mia", link(1));
    must(&mut world, "max", link(4));
    must(&mut world, "olga", open_reset("mia", [9; 32]));
    let by_link = |identity| SsoLogin { link: Some([9; 32]), ..person(identity, "zoe") };
    assert_eq!(sso(&mut world, by_link(4)), Err(Rejection::IdentityTaken));
    assert_eq!(sso(&mut world, by_link(2)).unwrap(), "mia");
    assert_eq!(sso(&mut world, by_link(3)), Err(Rejection::InviteUnknown));
    assert_eq!(world.state.sso_account(&[1; 32], None, 0), None);
    assert_eq!(world.state.sessions(world.id("mia"), 0).len(), 1);
    assert!(!world.state.has_password(world.id("mia")));
}

#[test]
fn sessions_and_api_tokens_end_seven_days_after_the_sign_in() {
    let mut world = open_team();
    sso(&mut world, person(1, "zoe")).unwrap();
    let token = issue(&mut world, "zoe", |hash| create_token(None, true, None, hash));
    world.clock_us += SSO_LIFETIME_US - SECOND_US;
    must(&mut world, "zoe", KEEP_SESSION);
    must(&mut world, "zoe", approve([8; 32]));
    assert!(works(&world, token) && world.state.session(&[8; 32], world.clock_us).is_some());
    assert_round_trip(&world.state);
    world.clock_us += 2 * SECOND_US;
    assert_eq!(world.act("zoe", KEEP_SESSION).outcome, Err(Rejection::SessionEnded));
    assert!(!works(&world, token) && world.state.session(&[8; 32], world.clock_us).is_none());
    sso(&mut world, person(1, "zoe")).unwrap();
    assert!(works(&world, token));
}

#[test]
fn only_the_own_identity_confirms_a_session_and_for_five_minutes() {
    let mut world = open_team();
    sso(&mut world, person(1, "zoe")).unwrap();
    let confirm = Action::Account(AccountAction::ConfirmIdentity { identity: [1; 32] });
    let (account, session) = world.people["zoe"];
    assert!(!world.state.is_confirmed(account, session, world.clock_us));
    assert_eq!(world.act("mia", confirm.clone()).outcome, Err(Rejection::IdentityMismatch));
    must(&mut world, "zoe", confirm);
    // A chain of approvals does not extend it.
    world.clock_us += SECOND_US;
    must(&mut world, "zoe", approve([8; 32]));
    let session = world.state.session(&[8; 32], 0).unwrap().1;
    let until_us = world.clock_us - SECOND_US + CONFIRMATION_LIFETIME_US;
    assert!(world.state.is_confirmed(account, session, until_us - 1));
    assert!(!world.state.is_confirmed(account, session, until_us));
}

#[test]
fn with_passwords_off_only_owners_use_them() {
    let mut world = open_team();
    must(&mut world, "mia", link(1));
    must(&mut world, "olga", invite(7, 1, &[]));
    must(&mut world, "olga", set(Setting::SsoOnly(true)));
    let refused = Err(Rejection::PasswordLoginDisabled);
    assert_eq!(world.login("mia").outcome, refused);
    assert_eq!(register_by(&mut world, "zoe", 7), refused);
    let unlink = Action::Account(AccountAction::UnlinkIdentity { password_generation: 0 });
    assert_eq!(world.act("mia", unlink).outcome, refused);
    world.login("olga").outcome.unwrap();
    // A session from before the change is no longer renewed.
    world.clock_us += 20 * DAY_US;
    must(&mut world, "olga", KEEP_SESSION);
    must(&mut world, "mia", KEEP_SESSION);
    world.clock_us += 20 * DAY_US;
    must(&mut world, "olga", KEEP_SESSION);
    assert_eq!(world.act("mia", KEEP_SESSION).outcome, Err(Rejection::SessionEnded));
}

#[test]
fn an_owner_always_has_a_password() {
    let mut world = open_team();
    sso(&mut world, person(1, "zoe")).unwrap();
    let unlink = Action::Account(AccountAction::UnlinkIdentity { password_generation: 0 });
    assert_eq!(world.act("zoe", unlink).outcome, Err(Rejection::PasswordRequired));
    assert_eq!(
        world.act("olga", set_role("zoe", Role::Owner)).outcome,
        Err(Rejection::PasswordRequired)
    );
    must(
        &mut world,
        "zoe",
        Action::SetPassword { password_generation: 0, password_hash: PHC.into() },
    );
    must(&mut world, "olga", set_role("zoe", Role::Owner));
}

#[test]
fn an_approval_needs_the_second_factor() {
    let mut world = sign_in_team();
    enroll(&mut world, "mia");
    assert_eq!(world.act("mia", approve([8; 32])).outcome, Err(Rejection::SecondFactorRequired));
}

#[test]
fn an_unlinked_identity_cannot_sign_up_again_but_can_be_linked() {
    let mut world = open_team();
    must(&mut world, "mia", link(1));
    must(
        &mut world,
        "mia",
        Action::Account(AccountAction::UnlinkIdentity { password_generation: 0 }),
    );
    assert_eq!(sso(&mut world, person(1, "mia")), Err(Rejection::SsoAccountUnknown));
    assert_round_trip(&world.state);
    must(&mut world, "max", link(1));
    assert_eq!(sso(&mut world, person(1, "mia")).unwrap(), "max");
    assert_round_trip(&world.state);
}

#[test]
fn with_passwords_off_access_depends_on_the_first_identity() {
    let mut world = sign_in_team();
    let token = issue(&mut world, "mia", |hash| create_token(None, true, None, hash));
    must(&mut world, "olga", set(Setting::SsoOnly(true)));
    assert!(!works(&world, token));
    let woken = world.state.affected_by(world.log.last().unwrap(), None);
    assert_eq!(woken, AffectedAccounts::Everyone, "the token's connections close");
    must(&mut world, "mia", link(1));
    assert!(works(&world, token));
    assert_eq!(world.act("mia", link(2)).outcome, Err(Rejection::PasswordLoginDisabled));
}

#[test]
fn a_bots_tokens_lapse_with_the_sign_in_of_its_manager() {
    let mut world = sign_in_team();
    must(&mut world, "olga", set_role("mia", Role::Admin));
    must(&mut world, "mia", link(1));
    must(&mut world, "mia", create_bot("deploy"));
    let token = issue(&mut world, "mia", |hash| create_token(Some("deploy"), true, None, hash));
    assert!(works(&world, token));
    world.clock_us += SSO_LIFETIME_US + SECOND_US;
    assert!(!works(&world, token));
}

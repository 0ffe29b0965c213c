//! Claim links: using them, and every way in which they become void.

use std::{format, vec, vec::Vec};

use super::{assert_round_trips, importing, new_account};
use crate::{
    AccountAction, AccountId, Action, AuditAction, CommandResponse, FirstFactor, Outcome,
    Rejection, RequestId, Reset, Role, SetChannel, Setting, TeamAction, TokenHash,
    import::{CLAIM_LIFETIME_US, CLAIM_LINKS_PER_COMMAND_MAX, ImportAction, NewAccount, Step},
    limits::{DAY_US, LEVEL_14, RESETS_MAX},
    second_factor::Code,
    sso::SsoLogin,
    tests::{
        access_kit::{delete_account, leave, must, raise, restore},
        kit::{PHC, World, create},
        second_factor::{FIRST_STEP, checked, enroll, sealed, set, sign_in},
        sso::{person, sso},
        team::{open_reset, set_role, suspend},
    },
};

const LINK: TokenHash = [0xc1; 32];
const OTHER_LINK: TokenHash = [0xc2; 32];

fn issue(links: &[(AccountId, TokenHash)]) -> Action {
    Action::Import(ImportAction::IssueClaimLinks { links: links.into() })
}

/// A finished import of zoe, for whom olga has issued [`LINK`].
fn issued() -> (World, AccountId) {
    let mut world = importing();
    let (zoe, _) = world.import_account(new_account("zoe"));
    world.step(Step::Finish).unwrap();
    must(&mut world, "olga", issue(&[(zoe, LINK)]));
    assert_round_trips(&world.state);
    (world, zoe)
}

fn claim_as(world: &mut World, request: RequestId, account: AccountId, link: TokenHash) -> Outcome {
    let reset = Reset { account, link, password_hash: PHC.into(), token_hash: world.token() };
    sign_in(world, request, FirstFactor::Reset(reset), None)
}

fn claim(world: &mut World, account: AccountId, link: TokenHash) -> Result<(), Rejection> {
    let request = world.request();
    claim_as(world, request, account, link).map(drop)
}

fn through_link(identity: u8) -> SsoLogin {
    SsoLogin { link: Some(LINK), ..person(identity, "someone") }
}

#[test]
fn a_link_works_once_and_answers_a_retry() {
    let (mut world, zoe) = issued();
    let mia = world.id("mia");
    assert_eq!(claim(&mut world, mia, LINK), Err(Rejection::ResetUnknown));
    let request = world.request();
    for repeated in [false, true] {
        assert_eq!(claim_as(&mut world, request, zoe, LINK).unwrap().repeated, repeated);
        assert_round_trips(&world.state);
    }
    assert_eq!(claim(&mut world, zoe, LINK), Err(Rejection::ResetUnknown));
    assert!(!world.state.is_unclaimed(zoe));
    world.login("zoe").outcome.unwrap();
    must(&mut world, "zoe", create("ops"));
    must(&mut world, "olga", issue(&[(zoe, OTHER_LINK)]));
    assert_eq!(claim(&mut world, zoe, OTHER_LINK), Err(Rejection::ResetUnknown));
}

#[test]
fn a_link_expires_after_its_lifetime() {
    for (early_us, expected) in [(1, Ok(())), (0, Err(Rejection::ResetUnknown))] {
        let (mut world, zoe) = issued();
        world.clock_us = world.state.time_us() + CLAIM_LIFETIME_US - early_us;
        assert_eq!(world.state.reset_link(&LINK, world.clock_us).is_some(), expected.is_ok());
        assert_eq!(claim(&mut world, zoe, LINK), expected);
        assert_round_trips(&world.state);
    }
}

#[test]
fn a_revoked_link_stays_void() {
    let (world, zoe) = issued();
    let revoke = Action::Team(TeamAction::RevokeReset { user: "zoe".into() });
    for actions in [
        vec![("adam", revoke)],
        vec![("otto", issue(&[(zoe, OTHER_LINK)]))],
        vec![("otto", suspend("zoe", true)), ("otto", suspend("zoe", false))],
        vec![("otto", set_role("zoe", Role::Admin))],
        vec![("otto", set_role("olga", Role::Admin)), ("otto", set_role("olga", Role::Owner))],
        vec![("otto", suspend("olga", true)), ("otto", suspend("olga", false))],
        vec![("olga", delete_account())],
    ] {
        let mut world = world.clone();
        for (actor, action) in &actions {
            must(&mut world, actor, action.clone());
            assert_round_trips(&world.state);
        }
        assert_eq!(claim(&mut world, zoe, LINK), Err(Rejection::ResetUnknown), "{actions:?}");
        sso(&mut world, through_link(1)).unwrap_err();
        must(&mut world, "otto", issue(&[(zoe, [3; 32])]));
        claim(&mut world, zoe, [3; 32]).unwrap();
    }
}

#[test]
fn a_restore_or_another_sign_in_voids_the_link() {
    let (mut world, zoe) = issued();
    restore(&mut world);
    assert_eq!(claim(&mut world, zoe, LINK), Err(Rejection::ResetUnknown));
    assert!(world.state.is_unclaimed(zoe));

    for (used, void) in [(LINK, OTHER_LINK), (OTHER_LINK, LINK)] {
        let (mut world, zoe) = issued();
        must(&mut world, "adam", open_reset("zoe", OTHER_LINK));
        claim(&mut world, zoe, used).unwrap();
        assert_eq!(claim(&mut world, zoe, void), Err(Rejection::ResetUnknown));
        assert_round_trips(&world.state);
    }
}

#[test]
fn a_reset_link_with_the_same_token_leaves_a_valid_state() {
    let (mut world, zoe) = issued();
    must(&mut world, "adam", open_reset("mia", LINK));
    assert_round_trips(&world.state);
    let mia = world.id("mia");
    claim(&mut world, mia, LINK).unwrap();
    assert!(world.state.is_unclaimed(zoe));
    assert_round_trips(&world.state);
}

#[test]
fn single_sign_on_through_the_link_claims_the_account() {
    let (mut world, zoe) = issued();
    must(&mut world, "olga", set(Setting::SsoOnly(true)));
    claim(&mut world, zoe, LINK).unwrap_err();
    assert_eq!(sso(&mut world, person(1, "zoe")), Err(Rejection::SsoAccountUnknown));
    assert_eq!(sso(&mut world, through_link(1)).as_deref(), Ok("zoe"));
    assert!(!world.state.is_unclaimed(zoe));
    assert_round_trips(&world.state);
    // The used link gives nobody else this account, or a new one.
    sso(&mut world, through_link(2)).unwrap_err();
    assert_eq!(sso(&mut world, person(1, "other")).as_deref(), Ok("zoe"));
}

#[test]
fn an_identity_that_has_an_account_does_not_use_up_the_link() {
    let (mut world, zoe) = issued();
    must(&mut world, "olga", open_reset("mia", OTHER_LINK));
    sso(&mut world, SsoLogin { link: Some(OTHER_LINK), ..person(1, "mia") }).unwrap();
    assert_eq!(sso(&mut world, through_link(1)), Err(Rejection::IdentityTaken));
    claim(&mut world, zoe, LINK).unwrap();
}

#[test]
fn a_claimed_account_must_enroll_if_a_second_factor_is_required() {
    let (mut world, zoe) = issued();
    enroll(&mut world, "otto");
    must(&mut world, "otto", set(Setting::RequireSecondFactor(true)));
    claim(&mut world, zoe, LINK).unwrap();
    assert_eq!(world.act("zoe", create("ops")).outcome, Err(Rejection::EnrollmentRequired));
    let password_generation = world.state.password_hash("zoe").unwrap().generation;
    let (seed, check) = (sealed(1), checked(&world, Code::Totp(FIRST_STEP)));
    for action in [
        AccountAction::BeginEnrollment { password_generation, check: None, seed },
        AccountAction::ConfirmEnrollment {
            check,
            recovery_codes: (0..10).map(|it| [it; 32]).collect(),
        },
    ] {
        must(&mut world, "zoe", Action::Account(action));
    }
    must(&mut world, "zoe", create("ops"));
}

#[test]
fn only_unclaimed_active_people_get_a_link() {
    let mut world = importing();
    let [zoe, yan, guest, bot] = [
        new_account("zoe"),
        new_account("yan"),
        NewAccount { suspended: true, ..new_account("guest") },
        NewAccount { is_bot: true, ..new_account("bot") },
    ]
    .map(|new| world.import_account(new).0);
    let listed = |reader, after, limit| {
        let page = world.state.claimable_accounts(world.id(reader), after, limit)?;
        Ok(page.into_iter().map(|account| account.id).collect::<Vec<_>>())
    };
    assert_eq!(listed("olga", AccountId(0), 1), Ok(vec![zoe]));
    assert_eq!(listed("olga", zoe, 9), Ok(vec![yan]));
    assert_eq!(listed("adam", zoe, 9), Err(Rejection::NotAllowed));

    let ignored = [guest, bot, world.id("otto"), AccountId(999)].map(|id| (id, OTHER_LINK));
    let links: Vec<_> = ignored.into_iter().chain([(zoe, LINK), (yan, LINK)]).collect();
    let response = must(&mut world, "olga", issue(&links));
    let expires_us = world.state.time_us() + 30 * DAY_US;
    assert_eq!(response, CommandResponse::ClaimLinksIssued { expires_us });
    assert_eq!([LINK, OTHER_LINK].map(|link| world.state.reset_link(&link, 0)), [Some(zoe), None]);
    let newest = world.state.audit.values().next_back().unwrap();
    assert_eq!(newest.action, AuditAction::ClaimLinksIssued { count: 1 });
}

#[test]
fn a_team_has_more_claim_links_than_reset_links_and_using_them_displaces_none() {
    let mut world = importing();
    must(&mut world, "olga", open_reset("mia", OTHER_LINK));
    let link = |number| {
        let index = world.bulk_step(Step::Account(new_account(&format!("user{number}"))));
        (AccountId(index), world.token())
    };
    let links: Vec<_> = (0..=RESETS_MAX).map(link).collect();
    let too_many = issue(&links[..=CLAIM_LINKS_PER_COMMAND_MAX]);
    assert_eq!(world.act("olga", too_many).outcome, Err(Rejection::Malformed));
    for page in links.chunks(CLAIM_LINKS_PER_COMMAND_MAX) {
        must(&mut world, "olga", issue(page));
    }
    for (account, link) in links {
        claim(&mut world, account, link).unwrap();
    }
    assert_eq!(world.state.reset_link(&OTHER_LINK, 0), Some(world.id("mia")));
    assert_round_trips(&world.state);
}

#[test]
fn claiming_joins_the_default_channels_once() {
    let (mut world, zoe) = issued();
    raise(&mut world.state, LEVEL_14);
    must(&mut world, "olga", create("welcome"));
    let change =
        SetChannel { channel: "welcome".into(), is_default: Some(true), ..SetChannel::default() };
    must(&mut world, "olga", Action::Team(TeamAction::SetChannel(change)));
    claim(&mut world, zoe, LINK).unwrap();
    assert!(world.state.channel(zoe, "welcome").unwrap().joined);
    world.login("zoe").outcome.unwrap();
    must(&mut world, "zoe", leave("welcome"));
    world.login("zoe").outcome.unwrap();
    assert!(!world.state.channel(zoe, "welcome").unwrap().joined);
}

//! Second factors: single use of codes, the lockout, and every way of opening a session.

use std::{vec, vec::Vec};

use crate::{
    AccountAction, Action, AffectedAccounts, AuditAction, Body, CommandResponse, FirstFactor,
    Login, Outcome, Rejection, RequestId, Reset, Setting, TeamAction, VerifiedSignIn,
    limits::{LEVEL_12, SECOND_US},
    sealed::Sealed,
    second_factor::{
        Code, CodeCheck, FAILURES_BEFORE_LOCKOUT, LOCKOUT_US_MAX, LOCKOUT_US_MIN, SEED_BYTES_MAX,
        SIGN_IN_RETRY_US,
    },
    tests::{
        access_kit::{assert_round_trip, delete_account, must, raise},
        api_tokens::{create_token, issue, with_token},
        kit::{PHC, World, send},
        team::{open_reset, team},
    },
};

/// The time step of the code that completes an enrollment.
pub(super) const FIRST_STEP: u64 = 100;

pub(super) fn sign_in_team() -> World {
    let mut world = team();
    raise(&mut world.state, LEVEL_12);
    world
}

pub(super) fn sealed(nonce: u8) -> Sealed {
    Sealed { key: [1; 8], nonce: [nonce; 12], ciphertext: vec![2, 3] }
}

pub(super) const fn set(setting: Setting) -> Action {
    Action::Team(TeamAction::Set(setting))
}

pub(super) fn remove(user: &str) -> Action {
    Action::Account(AccountAction::RemoveSecondFactor { user: user.into() })
}

pub(super) const fn checked(world: &World, code: Code) -> CodeCheck {
    CodeCheck { seed: [1; 12], now_us: world.clock_us, code }
}

fn begin(seed: Sealed, check: Option<CodeCheck>) -> Action {
    Action::Account(AccountAction::BeginEnrollment { password_generation: 0, check, seed })
}

fn confirm(check: CodeCheck) -> Action {
    let recovery_codes = (0..10).map(|number| [number; 32]).collect();
    Action::Account(AccountAction::ConfirmEnrollment { check, recovery_codes })
}

pub(super) fn enroll(world: &mut World, name: &str) {
    must(world, name, begin(sealed(1), None));
    must(world, name, confirm(checked(world, Code::Totp(FIRST_STEP))));
}

/// Signs in, and makes the new session the one that `name` acts in.
pub(super) fn sign_in(
    world: &mut World,
    request: RequestId,
    first: FirstFactor,
    code: Option<Code>,
) -> Outcome {
    let second = code.map(|code| checked(world, code));
    let body = Body::VerifiedSignIn(VerifiedSignIn { first, second, device: None }.into());
    let outcome = world.apply(request, body).outcome;
    if let Ok(CommandResponse::LoggedIn { account, session, .. }) = outcome.map(|it| it.response) {
        world.people.insert(world.state.name(account).unwrap(), (account, session));
    }
    outcome
}

fn login_as(world: &mut World, request: RequestId, name: &str, code: Code) -> Outcome {
    let login =
        Login { account: world.id(name), password_generation: 0, token_hash: world.token() };
    sign_in(world, request, FirstFactor::Login(login), Some(code))
}

fn login(world: &mut World, name: &str, code: Code) -> Result<(), Rejection> {
    let request = world.request();
    login_as(world, request, name, code).map(drop)
}

fn enrolled() -> World {
    let mut world = sign_in_team();
    enroll(&mut world, "mia");
    world
}

#[test]
fn a_login_needs_a_code_and_each_code_works_once() {
    let mut world = enrolled();
    assert_eq!(world.login("mia").outcome, Err(Rejection::SecondFactorRequired));
    assert_eq!(
        login(&mut world, "mia", Code::Totp(FIRST_STEP)),
        Err(Rejection::SecondFactorInvalid)
    );
    for code in [Code::Totp(FIRST_STEP + 1), Code::Recovery([3; 32])] {
        assert_eq!(login(&mut world, "mia", code), Ok(()));
        assert_eq!(login(&mut world, "mia", code), Err(Rejection::SecondFactorInvalid));
    }
    assert_eq!(world.state.second_factor(world.id("mia")).unwrap().recovery_codes.len(), 9);
    assert_round_trip(&world.state);
}

#[test]
fn wrong_codes_cause_a_lockout_that_doubles_up_to_an_hour() {
    let mut world = enrolled();
    for _ in 1..FAILURES_BEFORE_LOCKOUT {
        assert_eq!(login(&mut world, "mia", Code::Wrong), Err(Rejection::SecondFactorInvalid));
    }
    let right = Code::Totp(FIRST_STEP + 1);
    for lockout_us in (0..9).map(|doublings| LOCKOUT_US_MAX.min(LOCKOUT_US_MIN << doublings)) {
        assert_eq!(login(&mut world, "mia", Code::Wrong), Err(Rejection::SecondFactorInvalid));
        world.clock_us += lockout_us - 1;
        // The answer is the same for a right and a wrong guess.
        for code in [Code::Wrong, right] {
            assert_eq!(login(&mut world, "mia", code), Err(Rejection::SecondFactorLocked));
        }
        world.clock_us += 1;
    }
    assert_round_trip(&world.state);
    assert_eq!(login(&mut world, "mia", right), Ok(()));
}

#[test]
fn a_recovery_code_ends_a_lockout() {
    let mut world = enrolled();
    for _ in 0..FAILURES_BEFORE_LOCKOUT {
        login(&mut world, "mia", Code::Wrong).unwrap_err();
    }
    assert_eq!(
        login(&mut world, "mia", Code::Recovery([77; 32])),
        Err(Rejection::SecondFactorLocked)
    );
    assert_eq!(login(&mut world, "mia", Code::Recovery([0; 32])), Ok(()));
    assert_eq!(login(&mut world, "mia", Code::Totp(FIRST_STEP + 1)), Ok(()));
}

#[test]
fn a_retry_needs_no_new_code_but_only_for_ten_minutes() {
    let mut world = enrolled();
    let (request, code) = (world.request(), Code::Totp(FIRST_STEP + 1));
    let first = login_as(&mut world, request, "mia", code).unwrap();
    let again = login_as(&mut world, request, "mia", Code::Wrong).unwrap();
    assert_eq!((again.response, again.repeated), (first.response, true));
    world.clock_us += SIGN_IN_RETRY_US + SECOND_US;
    assert_eq!(login_as(&mut world, request, "mia", code), Err(Rejection::SecondFactorRequired));
}

#[test]
fn a_login_from_before_the_enrollment_cannot_be_retried_after_it() {
    let mut world = sign_in_team();
    let (other, request, token) = (world.people["mia"], world.request(), world.token());
    world.login_as(request, "mia", token).outcome.unwrap();
    enroll(&mut world, "mia");
    assert!(!world.state.is_session(other.0, other.1, 0));
    let token = world.token();
    assert_eq!(world.login_as(request, "mia", token).outcome, Err(Rejection::SecondFactorRequired));
}

#[test]
fn a_reset_link_needs_a_code_and_survives_a_wrong_one() {
    let mut world = enrolled();
    must(&mut world, "olga", open_reset("mia", [9; 32]));
    let reset = Reset {
        account: world.id("mia"),
        link: [9; 32],
        password_hash: PHC.into(),
        token_hash: world.token(),
    };
    let request = world.request();
    assert_eq!(
        world.apply(request, Body::Reset(reset.clone())).outcome,
        Err(Rejection::SecondFactorRequired)
    );
    let mut with =
        |code| sign_in(&mut world, request, FirstFactor::Reset(reset.clone()), Some(code));
    assert_eq!(with(Code::Wrong), Err(Rejection::SecondFactorInvalid));
    with(Code::Totp(FIRST_STEP + 1)).unwrap();
    assert!(world.state.second_factor(world.id("mia")).is_some());
}

#[test]
fn replacing_or_disabling_a_factor_needs_its_code() {
    let mut world = enrolled();
    let disable = |check| {
        Action::Account(AccountAction::DisableSecondFactor { password_generation: 0, check })
    };
    let replace = |check| {
        let recovery_codes = (20..30).map(|number| [number; 32]).collect();
        Action::Account(AccountAction::ReplaceRecoveryCodes {
            password_generation: 0,
            check,
            recovery_codes,
        })
    };
    let rescue = Some(checked(&world, Code::Rescue { issued_us: u64::MAX }));
    for check in [None, rescue] {
        for action in [begin(sealed(2), check), replace(check), disable(check)] {
            assert_eq!(world.act("mia", action).outcome, Err(Rejection::SecondFactorRequired));
        }
    }
    let step = |number| Some(checked(&world, Code::Totp(FIRST_STEP + number)));
    let (one, two) = (step(1), step(2));
    must(&mut world, "mia", replace(one));
    assert_eq!(
        login(&mut world, "mia", Code::Recovery([0; 32])),
        Err(Rejection::SecondFactorInvalid)
    );
    assert_eq!(login(&mut world, "mia", Code::Recovery([20; 32])), Ok(()));
    must(&mut world, "mia", disable(two));
    world.login("mia").outcome.unwrap();
}

#[test]
fn only_the_session_that_began_an_enrollment_completes_it() {
    let mut world = sign_in_team();
    let long = |bytes| Sealed { ciphertext: vec![0; bytes], ..sealed(1) };
    assert_eq!(
        world.act("mia", begin(long(SEED_BYTES_MAX + 1), None)).outcome,
        Err(Rejection::Malformed)
    );
    must(&mut world, "mia", begin(long(SEED_BYTES_MAX), None));
    assert_round_trip(&world.state);
    let wrong = confirm(checked(&world, Code::Wrong));
    assert_eq!(world.act("mia", wrong).outcome, Err(Rejection::SecondFactorInvalid));
    world.login("mia").outcome.unwrap();
    let right = confirm(checked(&world, Code::Totp(FIRST_STEP)));
    assert_eq!(world.act("mia", right).outcome, Err(Rejection::NoEnrollment));
}

#[test]
fn the_requirement_signs_out_everyone_without_a_factor_until_they_enroll() {
    let mut world = enrolled();
    let token = issue(&mut world, "max", |hash| create_token(None, true, None, hash));
    let require = set(Setting::RequireSecondFactor(true));
    assert_eq!(world.act("olga", require.clone()).outcome, Err(Rejection::EnrollmentRequired));
    enroll(&mut world, "olga");
    must(&mut world, "olga", require);
    assert_eq!(
        world.state.affected_by(world.log.last().unwrap(), None),
        AffectedAccounts::Everyone
    );
    world.send("mia", "@max", "hi").unwrap();
    assert_eq!(world.send("max", "@mia", "hi"), Err(Rejection::SessionEnded));
    with_token(&mut world, token, send("@mia", "hi")).unwrap();

    world.login("max").outcome.unwrap();
    assert_eq!(world.send("max", "@mia", "hi"), Err(Rejection::EnrollmentRequired));
    enroll(&mut world, "max");
    world.send("max", "@mia", "hi").unwrap();
    let check = Some(checked(&world, Code::Totp(FIRST_STEP + 1)));
    let disable = AccountAction::DisableSecondFactor { password_generation: 0, check };
    assert_eq!(
        world.act("max", Action::Account(disable)).outcome,
        Err(Rejection::SecondFactorMandatory)
    );

    must(&mut world, "olga", remove("max"));
    assert_eq!(world.send("max", "@mia", "hi"), Err(Rejection::SessionEnded));
    assert_round_trip(&world.state);
}

#[test]
fn removal_by_an_admin_or_a_rescue_code_is_audited() {
    let mut world = enrolled();
    enroll(&mut world, "olga");
    assert_eq!(world.act("olga", remove("olga")).outcome, Err(Rejection::OwnAccount));
    must(&mut world, "olga", remove("mia"));
    assert_eq!(world.act("olga", remove("mia")).outcome, Err(Rejection::NoSecondFactor));
    world.clock_us += SECOND_US;
    let rescue = Code::Rescue { issued_us: world.clock_us };
    assert_eq!(login(&mut world, "olga", rescue), Ok(()));
    let log = world.state.audit_log(world.id("olga"), None, 2).unwrap();
    let removed = |name| AuditAction::SecondFactorRemoved { account: world.id(name) };
    assert_eq!(
        log.iter().map(|it| (&*it.by, it.action)).collect::<Vec<_>>(),
        [("", removed("olga")), ("olga", removed("mia"))]
    );
    enroll(&mut world, "olga");
    assert_eq!(login(&mut world, "olga", rescue), Err(Rejection::SecondFactorInvalid));
}

#[test]
fn a_backup_keeps_a_factor_and_deleting_the_account_removes_it() {
    let mut world = enrolled();
    let (mia, backup) = (world.id("mia"), world.state.clone().without_sessions());
    assert!(backup.second_factor(mia).is_some());
    assert_eq!(backup.seal_keys().pop(), Some(sealed(1).key));
    assert_eq!(backup.without_sealed().seal_keys().pop(), None);
    must(&mut world, "mia", delete_account());
    assert_eq!(world.state.seal_keys().pop(), None);
    assert_round_trip(&world.state);
}

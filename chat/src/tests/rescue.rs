//! Rescue links, which somebody on a node's host creates.

use std::vec::Vec;

use crate::{
    AccountId, Action, AuditAction, Body, FirstFactor, Rejection, Setting, SystemAction,
    TeamAction,
    email::Purpose,
    limits::LEVEL_19,
    password_resets::RESCUE_LIFETIME_US,
    reset_notices::ResetKind,
    second_factor::{Code, FAILURES_BEFORE_LOCKOUT},
    sso::SsoLogin,
    tests::{
        access_kit::{assert_round_trip, delete_account, must, raise, restore},
        bots::create_bot,
        email::with_address,
        kit::World,
        second_factor::{enroll, set, sign_in},
        sso::person,
        team::{self, open_reset, suspend, team},
    },
};

pub(super) const fn samples() -> [(&'static str, Body); 1] {
    [("rescue", Body::System(SystemAction::Rescue(AccountId(5), [1; 32])))]
}

/// A team whose only owner, Olga, has a second factor.
fn enrolled() -> (World, AccountId) {
    let mut world = team();
    raise(&mut world.state, LEVEL_19);
    enroll(&mut world, "olga");
    let olga = world.id("olga");
    (world, olga)
}

fn apply(world: &mut World, body: Body) -> Result<(), Rejection> {
    let request = world.request();
    let result = world.apply(request, body).outcome.map(drop);
    assert_round_trip(&world.state);
    result
}

fn rescue(world: &mut World, account: AccountId, link: u8) -> Result<(), Rejection> {
    apply(world, Body::System(SystemAction::Rescue(account, [link; 32])))
}

fn use_link(world: &mut World, account: AccountId, link: u8) -> Result<(), Rejection> {
    apply(world, team::reset(account, link, 200 + link))
}

#[test]
fn a_link_works_once_during_a_lockout_and_removes_the_second_factor() {
    let (mut world, olga) = enrolled();
    must(&mut world, "olga", set(Setting::RequireSecondFactor(true)));
    let token = world.state.account_known(olga).sessions.values().next().unwrap().tokens[0];
    for _ in 0..FAILURES_BEFORE_LOCKOUT {
        let login =
            crate::Login { account: olga, password_generation: 0, token_hash: world.token() };
        let request = world.request();
        sign_in(&mut world, request, FirstFactor::Login(login), Some(Code::Wrong)).unwrap_err();
    }
    rescue(&mut world, olga, 1).unwrap();
    assert!(world.state.second_factor(olga).unwrap().locked_until_us > world.clock_us);

    use_link(&mut world, olga, 1).unwrap();
    assert!(world.state.second_factor(olga).is_none() && world.state.must_enroll(olga));
    let notice = world.state.reset_that_ended(&token).unwrap();
    assert_eq!((notice.kind, notice.by.as_str()), (ResetKind::Rescue, ""));
    assert_eq!(world.state.reset_notices(olga), [notice]);

    assert_eq!(rescue(&mut world, olga, 1), Ok(()), "a late retry");
    assert_eq!(use_link(&mut world, olga, 1), Err(Rejection::ResetUnknown));
    let opened = AuditAction::RescueOpened { account: olga };
    assert_eq!(world.state.audit.values().filter(|it| it.action == opened).count(), 1);
}

#[test]
fn a_link_also_signs_in_at_the_provider_without_a_code() {
    let (mut world, olga) = enrolled();
    rescue(&mut world, olga, 1).unwrap();
    let login = SsoLogin { link: Some([1; 32]), token_hash: world.token(), ..person(1, "zoe") };
    let request = world.request();
    sign_in(&mut world, request, FirstFactor::Sso(login), None).unwrap();
    assert!(world.state.has_identity(olga) && world.state.second_factor(olga).is_none());

    enroll(&mut world, "olga");
    let login = SsoLogin { link: Some([1; 32]), token_hash: world.token(), ..person(1, "zoe") };
    let request = world.request();
    let again = sign_in(&mut world, request, FirstFactor::Sso(login), None);
    assert_eq!(again, Err(Rejection::SecondFactorRequired));
}

#[test]
fn only_an_active_person_is_rescued_and_only_with_a_new_token() {
    let (mut world, olga) = enrolled();
    let [mia, max, adam] = ["mia", "max", "adam"].map(|name| world.id(name));
    must(&mut world, "olga", suspend("mia", true));
    must(&mut world, "max", delete_account());
    must(&mut world, "olga", create_bot("robot"));
    let bot = world.state.undeleted_account("robot").unwrap();
    assert_eq!(rescue(&mut world, mia, 1), Err(Rejection::AccountSuspended));
    for account in [max, AccountId(0), AccountId(u64::MAX)] {
        assert_eq!(rescue(&mut world, account, 1), Err(Rejection::NoSuchUser));
    }
    assert_eq!(rescue(&mut world, bot, 1), world.state.check_not_bot(bot));
    assert_eq!(world.state.reset_link(&[1; 32], 0), None);

    must(&mut world, "olga", open_reset("adam", [2; 32]));
    rescue(&mut world, olga, 3).unwrap();
    for link in [2, 3] {
        assert_eq!(rescue(&mut world, adam, link), Err(Rejection::Malformed));
    }
    assert!(!world.state.is_rescue_link(&[2; 32], 0));
}

#[test]
fn a_link_ends_like_a_reset_link_but_after_an_hour() {
    let endings: [fn(&mut World); 5] = [
        |world| world.clock_us += RESCUE_LIFETIME_US + 1_000,
        |world| rescue(world, world.id("mia"), 2).unwrap(),
        |world| {
            must(world, "olga", Action::Team(TeamAction::RevokeReset { user: "mia".into() }));
        },
        |world| {
            for suspended in [true, false] {
                must(world, "olga", suspend("mia", suspended));
            }
        },
        restore,
    ];
    for end in endings {
        let (mut world, _) = enrolled();
        let mia = world.id("mia");
        rescue(&mut world, mia, 1).unwrap();
        end(&mut world);
        assert_eq!(use_link(&mut world, mia, 1), Err(Rejection::ResetUnknown));
    }
}

#[test]
fn the_accounts_address_is_removed_and_told() {
    let (mut world, mia) = with_address();
    raise(&mut world.state, LEVEL_19);
    rescue(&mut world, mia, 1).unwrap();
    use_link(&mut world, mia, 1).unwrap();
    let mails = Vec::from_iter(world.state.waiting_mails(0).map(|(_, it)| (it.purpose, it.by)));
    assert_eq!((world.state.contact(mia), mails), (None, [(Purpose::Removed(mia), mia)].into()));
}

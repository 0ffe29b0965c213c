//! Imported job titles and time zones.

use std::{vec, vec::Vec};

use super::{ABANDON, assert_round_trips, importing, new_account};
use crate::{
    AccountId, Action, Body, Rejection, SessionId,
    import::{IMPORTED_PROFILES_MAX, ImportAction},
    limits::{LEVEL_17, TEXT_BYTES_MAX},
    profiles::about::{About, SetAbout},
    tests::access_kit::{must, raise},
};

fn titled(account: AccountId, title: &str) -> (AccountId, SetAbout) {
    (account, SetAbout { job_title: Some(title.into()), time_zone: Some("Europe/Oslo".into()) })
}

const fn set(profiles: Vec<(AccountId, SetAbout)>) -> Action {
    Action::Import(ImportAction::SetProfiles { profiles })
}

pub(in crate::tests) fn sample() -> (&'static str, Body) {
    let action = set(vec![titled(AccountId(300), "Designer")]);
    ("import_profiles", Body::Act { account: AccountId(5), session: SessionId(200), action })
}

#[test]
fn only_an_unclaimed_account_gets_an_imported_profile() {
    let mut world = importing();
    raise(&mut world.state, LEVEL_17);
    let (zoe, mia) = (world.import_account(new_account("zoe")).0, world.id("mia"));
    let profiles = [zoe, mia, AccountId(u64::MAX)].map(|id| titled(id, "Designer"));
    must(&mut world, "olga", set(profiles.into()));
    let expected = About { job_title: "Designer".into(), time_zone: "Europe/Oslo".into() };
    assert_eq!([zoe, mia].map(|id| world.state.about(id)), [expected, About::default()]);
    assert_round_trips(&world.state);
}

#[test]
fn profiles_need_an_importing_owner_and_are_set_all_or_not_at_all() {
    let mut world = importing();
    raise(&mut world.state, LEVEL_17);
    let zoe = world.import_account(new_account("zoe")).0;
    let valid = |count| vec![titled(zoe, "Designer"); count];
    let after_valid = |title| [valid(1), vec![titled(zoe, title)]].concat();
    let long = "x".repeat(TEXT_BYTES_MAX);
    for (by, profiles, rejection) in [
        ("mia", valid(1), Rejection::NotAllowed),
        ("olga", valid(IMPORTED_PROFILES_MAX + 1), Rejection::Malformed),
        ("olga", after_valid("a\nb"), Rejection::ProfileInvalid),
        ("olga", after_valid(&long), Rejection::ProfileInvalid),
    ] {
        assert_eq!(world.act(by, set(profiles)).outcome, Err(rejection));
        assert_eq!(world.state.about(zoe), About::default());
    }
    must(&mut world, "olga", set(valid(IMPORTED_PROFILES_MAX)));
    must(&mut world, "olga", ABANDON);
    assert_eq!(world.act("olga", set(valid(1))).outcome, Err(Rejection::NoSuchImport));
}

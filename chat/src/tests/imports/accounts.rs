//! Imported accounts: their names, merging, and bots.

use std::{format, vec};

use super::{assert_round_trips, importing, new_account};
use crate::{
    Rejection, Role,
    import::{IMPORTED_BOTS_MAX, NAME_SUFFIX_MAX, NewAccount, Step, checkpoint, free_name},
    limits::{ACCOUNTS_MAX, NAME_BYTES_MAX},
    tests::{
        access_kit::{delete_account, must},
        bots::create_bot,
        kit::create,
        team::is_default,
    },
};

#[test]
fn an_imported_account_is_a_member_without_a_password_or_channels() {
    let mut world = importing();
    must(&mut world, "olga", create("general"));
    must(&mut world, "olga", is_default("general"));
    let new = NewAccount { display_name: "Zo\u{eb}".into(), ..new_account("zoe") };
    let (zoe, _) = world.import_account(new);
    let view = world.state.account(zoe).unwrap();
    assert_eq!((view.role, view.display_name.as_deref()), (Role::Member, Some("Zo\u{eb}")));
    assert!(world.state.is_unclaimed(zoe) && !view.suspended);
    assert_eq!(world.state.check_has_password(zoe), Err(Rejection::PasswordRequired));
    assert_eq!(world.state.inbox(zoe, None, 9).unwrap().items, []);
    assert_eq!(world.register("zoe").outcome, Err(Rejection::NameTaken));

    let (yan, _) = world.import_account(NewAccount { suspended: true, ..new_account("yan") });
    assert!(world.state.account(yan).unwrap().suspended);
    let olga = world.id("olga");
    assert_eq!(world.state.imported_accounts(olga, 0, 1), Ok(vec![(zoe, "zoe".into())]));
    assert_eq!(world.state.imported_accounts(olga, 1, 9), Ok(vec![(yan, "yan".into())]));
    assert_eq!(world.state.imported_accounts(olga, 0, 0), Err(Rejection::LimitInvalid));
}

#[test]
fn a_taken_or_reserved_name_gets_a_suffix() {
    let mut world = importing();
    let longest = "x".repeat(NAME_BYTES_MAX);
    let shortened = format!("{}-2", "x".repeat(NAME_BYTES_MAX - 2));
    for (name, expected) in [
        ("mia", "mia-2"),
        ("mia", "mia-3"),
        ("all", "all-2"),
        (&longest, &longest),
        (&longest, &shortened),
    ] {
        assert_eq!(world.import_account(new_account(name)).1, expected);
    }
    let last = format!("a-{NAME_SUFFIX_MAX}");
    assert_eq!(free_name("a", |name| name == last), Some(last.clone()));
    assert_eq!(free_name("a", |name| name.len() > last.len()), None);
}

#[test]
fn invalid_accounts_are_rejected() {
    let mut world = importing();
    for (new, rejection) in [
        (new_account("Zoe"), Rejection::NameInvalid),
        (new_account(""), Rejection::NameInvalid),
        (NewAccount { merge: true, ..new_account("zoe") }, Rejection::NoSuchUser),
    ] {
        assert_eq!(world.step(Step::Account(new)), Err(rejection));
    }
    let two_lines = NewAccount { display_name: "a\nb".into(), ..new_account("zoe") };
    world.step(Step::Account(two_lines)).unwrap_err();
}

#[test]
fn merging_leaves_the_account_unchanged_even_if_it_is_deleted() {
    let mut world = importing();
    must(&mut world, "max", delete_account());
    for name in ["olga", "max"] {
        let (id, display_name) = (world.id(name), "Other".into());
        let before = world.state.account(id);
        let new = NewAccount {
            name: name.into(),
            display_name,
            merge: true,
            suspended: true,
            is_bot: true,
        };
        assert_eq!(world.import_account(new), (id, name.into()));
        assert_eq!(world.state.account(id), before);
        assert!(!world.state.is_unclaimed(id));
    }
}

#[test]
fn bots_beyond_the_limit_become_suspended_accounts_that_nobody_can_claim() {
    let mut world = importing();
    let bot = |number| NewAccount { is_bot: true, ..new_account(&format!("bot{number}")) };
    for number in 0..=IMPORTED_BOTS_MAX {
        world.bulk_step(Step::Account(bot(number)));
    }
    let view = |number| world.state.account_named(&bot(number).name).unwrap();
    let (last, beyond) = (view(IMPORTED_BOTS_MAX - 1), view(IMPORTED_BOTS_MAX));
    assert!(last.is_bot && !last.suspended && last.manager.as_deref() == Some("olga"));
    assert!(!beyond.is_bot && beyond.suspended);
    assert!(!world.state.is_unclaimed(last.id) && !world.state.is_unclaimed(beyond.id));
    must(&mut world, "adam", create_bot("deploy"));
    assert_round_trips(&world.state);
}

#[test]
fn account_steps_are_limited() {
    let mut world = importing();
    let merged = postcard::to_vec(&vec![world.id("mia"); ACCOUNTS_MAX - 1]).unwrap();
    (checkpoint::ACCOUNTS.load)(&mut world.state, &merged).unwrap();
    let step = Step::Account(NewAccount { merge: true, ..new_account("mia") });
    world.bulk_step(step.clone());
    assert_eq!(world.unchecked_step(step), Err(Rejection::TooManyAccounts));
}

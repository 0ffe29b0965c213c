//! The display name and the address from a directory entry.

use std::{string::String, vec::Vec};

use crate::{
    AccountAction, Action, Body, Rejection, SetProfile, SystemAction, TeamAction,
    email::{Address, EmailAction, MailStep},
    limits::{DISPLAY_NAME_CHARS_MAX, LEVEL_17},
    sso::DirectoryEntry,
    tests::{
        access_kit::{assert_round_trip, delete_account, must, raise},
        email::{self, address},
        guests::closed_team,
        kit::World,
        second_factor::sealed,
        sso::link,
        team::{open_reset, reset, team},
    },
};

/// Mia has the identity 1, and max has 2.
fn linked() -> World {
    let mut world = closed_team();
    must(&mut world, "mia", link(1));
    must(&mut world, "max", link(2));
    world
}

fn entry(world: &World, user: &str, name: Option<&str>, to: Option<u8>) -> DirectoryEntry {
    DirectoryEntry {
        account: world.id(user),
        identity: [1 + u8::from(user == "max"); 32],
        display_name: name.map(String::from),
        address: to.map(address),
    }
}

fn record(
    world: &mut World,
    user: &str,
    name: Option<&str>,
    to: Option<u8>,
) -> Result<(), Rejection> {
    let (request, entry) = (world.request(), entry(world, user, name, to));
    let outcome =
        world.apply(request, Body::System(SystemAction::DirectoryEntry(entry.into()))).outcome;
    assert_round_trip(&world.state);
    outcome.map(drop)
}

fn set_name(name: &str) -> Action {
    Action::Team(TeamAction::SetProfile(SetProfile {
        display_name: Some(name.into()),
        status: None,
    }))
}

fn recipient(world: &World, user: &str) -> Option<(u8, bool)> {
    let contact = world.state.notification_contact(world.id(user))?;
    Some((contact.address.hash[0], contact.wants_notifications))
}

#[test]
fn the_display_name_follows_until_the_person_chooses_one() {
    let mut world = linked();
    let shown = |world: &mut World, name| {
        record(world, "mia", name, None).unwrap();
        world.state.display_name(world.id("mia")).unwrap()
    };
    assert_eq!(shown(&mut world, Some("Mia Berg")), "Mia Berg");
    assert_eq!(shown(&mut world, Some("Mia Lund")), "Mia Lund");
    assert_eq!(shown(&mut world, None), "Mia Lund");
    must(&mut world, "mia", set_name("Mimi"));
    assert_eq!(shown(&mut world, Some("Mia Holm")), "Mimi");
    must(&mut world, "mia", set_name(""));
    assert!(world.state.is_entry_worth_recording(&entry(&world, "mia", Some("Mia Holm"), None)));
    assert_eq!(shown(&mut world, Some("Mia Holm")), "Mia Holm");
}

#[test]
fn a_long_name_replaces_its_shortened_form() {
    let (mut world, name) = (linked(), "я".repeat(DISPLAY_NAME_CHARS_MAX));
    must(&mut world, "mia", set_name(&"я".repeat(32)));
    record(&mut world, "mia", Some(&name), None).unwrap();
    assert_eq!(world.state.display_name(world.id("mia")).as_ref(), Some(&name));
    must(&mut world, "max", set_name(&name));
    let too_long = name.clone() + "я";
    assert_eq!(world.act("max", set_name(&too_long)).outcome, Err(Rejection::ProfileInvalid));
    assert_eq!(record(&mut world, "mia", Some(&too_long), None), Err(Rejection::Malformed));

    let mut old = team();
    raise(&mut old.state, LEVEL_17);
    assert_eq!(old.act("mia", set_name(&name)).outcome, Err(Rejection::ProfileInvalid));
}

#[test]
fn unchanged_values_need_no_entry() {
    let mut world = linked();
    record(&mut world, "mia", Some("Mia"), Some(10)).unwrap();
    for nonce in 0..100 {
        let address = Some(Address { sealed: sealed(nonce), ..address(10) });
        let again = DirectoryEntry { address, ..entry(&world, "mia", Some("Mia"), None) };
        assert!(!world.state.is_entry_worth_recording(&again));
    }
    assert!(!world.state.is_entry_worth_recording(&entry(&world, "mia", None, None)));
    assert!(world.state.is_entry_worth_recording(&entry(&world, "mia", None, Some(12))));
}

#[test]
fn the_address_gets_only_notifications_and_blocks_nobody() {
    let mut world = linked();
    for user in ["mia", "max"] {
        record(&mut world, user, None, Some(10)).unwrap();
        assert_eq!(recipient(&world, user), Some((10, true)));
        assert!(world.state.may_be_mailed(world.id(user), world.clock_us));
        let upto = world.state.directory_contact(world.id(user)).unwrap().notified_upto;
        assert_eq!(upto, world.state.applied());
    }
    let unlink = Action::Account(AccountAction::UnlinkIdentity { password_generation: 0 });
    must(&mut world, "mia", unlink);
    assert_eq!(recipient(&world, "mia"), None);
    assert_eq!(record(&mut world, "mia", None, Some(10)), Err(Rejection::NoSuchIdentity));
    assert_eq!(email::step(&mut world, MailStep::RequestReset([10; 32])), Err(Rejection::NoEmail));
    must(&mut world, "adam", email::set(10));
    email::send(&mut world, 100);
    must(&mut world, "adam", email::confirm(100));
    assert_eq!(world.state.account_by_address(&[10; 32]), Some(world.id("adam")));
}

#[test]
fn a_confirmed_address_takes_precedence_and_an_unsubscription_survives() {
    let mut world = linked();
    let mia = world.id("mia");
    record(&mut world, "mia", None, Some(10)).unwrap();
    email::step(&mut world, MailStep::Unsubscribe(mia)).unwrap();
    record(&mut world, "mia", None, Some(12)).unwrap();
    assert_eq!(recipient(&world, "mia"), Some((12, false)));
    must(&mut world, "mia", email::set(14));
    email::send(&mut world, 100);
    must(&mut world, "mia", email::confirm(100));
    assert_eq!(recipient(&world, "mia"), Some((14, false)));
    assert_eq!(world.state.notified_accounts().collect::<Vec<_>>(), [mia]);
    must(&mut world, "mia", Action::Email(EmailAction::SetNotifications(true)));
    must(&mut world, "mia", Action::Email(EmailAction::Remove { password_generation: 0 }));
    assert_eq!(recipient(&world, "mia"), Some((12, true)));
}

#[test]
fn the_values_end_with_the_identity_the_account_or_the_key() {
    let ends: [fn(&mut World); 4] = [
        |world| _ = must(world, "mia", link(3)),
        |world| _ = must(world, "mia", delete_account()),
        |world| {
            must(world, "olga", open_reset("mia", [9; 32]));
            let (request, body) = (world.request(), reset(world.id("mia"), 9, 8));
            world.apply(request, body).outcome.unwrap();
        },
        |world| _ = must(world, "olga", Action::Team(TeamAction::DropSecrets { keep: [9; 8] })),
    ];
    for end in ends {
        let mut world = linked();
        record(&mut world, "mia", Some("Mia"), Some(10)).unwrap();
        assert_eq!(world.state.seal_keys(), [[1; 8]]);
        assert!(world.state.clone().without_sessions().settings().email_paused);
        assert!(world.state.clone().without_sealed().seal_keys().is_empty());
        end(&mut world);
        assert_eq!((recipient(&world, "mia"), world.state.seal_keys()), (None, Vec::new()));
        assert_round_trip(&world.state);
    }
}

//! Profiles, preferences, session renewal, group DMs and messages to oneself.

use std::{format, string::String, vec::Vec};

use crate::{
    Action, CommandResponse, Rejection, SetProfile, Status, TeamAction,
    limits::{
        DAY_US, DISPLAY_NAME_BYTES_MAX, LEVEL_4, LEVEL_16, LEVEL_17, PREFERENCES_MAX,
        SESSION_LIFETIME_US,
    },
    profiles::about::{ABOUT_BYTES_MAX, JOB_TITLE_CHARS_MAX, SetAbout},
    tests::{
        access_kit::{assert_round_trip, raise},
        checkpoint::{read, written},
        kit::World,
        team::team,
    },
};

pub(super) fn keep(key: &str, value: &str) -> Action {
    Action::Team(TeamAction::SetPreference { key: key.into(), value: value.into() })
}

#[test]
fn display_names_and_statuses_can_be_set() {
    let mut world = team();
    let profile = |name: &str, text: &str, until_us| {
        let status = Some(Status { text: text.into(), until_us });
        Action::Team(TeamAction::SetProfile(SetProfile { display_name: Some(name.into()), status }))
    };
    let until_us = world.clock_us + DAY_US;
    world.act("mia", profile("Mia Gr\u{fc}n", "back on Monday", Some(until_us))).outcome.unwrap();
    let mia = world.id("mia");
    assert_eq!(world.state.display_name(mia).as_deref(), Some("Mia Gr\u{fc}n"));
    assert!(world.state.status(mia, until_us - 1).is_some());
    assert_eq!(world.state.status(mia, until_us), None);
    let long = "x".repeat(DISPLAY_NAME_BYTES_MAX + 1);
    for bad in [" mia", "two\nlines", &long] {
        assert_eq!(
            world.act("mia", profile(bad, "", None)).outcome,
            Err(Rejection::ProfileInvalid)
        );
    }
    world.act("mia", profile("", "", None)).outcome.unwrap();
    assert_eq!(world.state.profiles.len(), 0);
}

#[test]
fn a_session_ends_a_lifetime_after_its_last_use() {
    let mut world = World::with(&["alice"]);
    world.clock_us += SESSION_LIFETIME_US - 1_000;
    let kept = world.act("alice", Action::Team(TeamAction::KeepSession)).outcome.unwrap();
    let CommandResponse::SessionKept { expires_us } = kept.response else { panic!("{kept:?}") };
    assert_eq!(expires_us, world.state.time_us() + SESSION_LIFETIME_US);
    world.clock_us = expires_us - 1;
    world.register("bob").outcome.unwrap();
    world.send("alice", "@bob", "still here").unwrap_err();
    assert_eq!(world.state.sessions(world.id("alice"), 0), []);
}

#[test]
fn preferences_are_private_and_limited() {
    let mut world = team();
    let kept = world.act("mia", keep("notify:7", "mentions"));
    let event = kept.event.unwrap();
    assert!(
        world.state.sees(world.id("mia"), &event) && !world.state.sees(world.id("olga"), &event)
    );
    assert_eq!(world.act("mia", keep("notify:7", "mentions")).event, None);
    world.act("max", keep("dnd", "22:00-07:00")).outcome.unwrap();
    let of = |world: &World, actor| {
        let own = world.state.preferences(world.id(actor));
        own.map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>()
    };
    assert_eq!(of(&world, "mia"), ["notify:7=mentions"]);
    world.act("mia", keep("notify:7", "")).outcome.unwrap();
    assert_eq!(of(&world, "mia"), Vec::<String>::new());
    assert_eq!(world.act("mia", keep("a b", "x")).outcome, Err(Rejection::PreferenceInvalid));
    for at in 0..=PREFERENCES_MAX {
        let outcome = world.act("mia", keep(&format!("k{at}"), "x")).outcome;
        assert_eq!(outcome.is_ok(), at < PREFERENCES_MAX, "{outcome:?}");
    }
    let leave = Action::DeleteAccount { password_generation: 0, erase_messages: false };
    world.act("mia", leave).outcome.unwrap();
    assert_eq!(of(&world, "mia"), Vec::<String>::new());
    assert_eq!(of(&world, "max"), ["dnd=22:00-07:00"]);
}

#[test]
fn a_set_of_people_has_one_group_dm() {
    let mut world = team();
    let group = |users: &[&str]| {
        let users = users.iter().map(|user| String::from(*user)).collect();
        Action::Team(TeamAction::OpenGroup { users })
    };
    let made = world.act("mia", group(&["max", "anna", "max"]));
    assert!(["mia", "max", "anna"].iter().all(|actor| {
        made.event.is_some_and(|event| world.state.sees(world.id(actor), &event))
    }));
    let made = made.outcome.unwrap();
    // Any participant gets the same group DM.
    let again = world.act("anna", group(&["mia", "max"]));
    assert_eq!((again.outcome.unwrap().response, again.event), (made.response, None));
    let inbox = world.state.inbox(world.id("max"), None, 9).unwrap();
    assert_eq!(inbox.items[0].people, ["mia", "anna"]);
    world.send("max", &inbox.items[0].conversation, "hello you two").unwrap();
    assert_eq!(
        world.send("otto", &inbox.items[0].conversation, "x"),
        Err(Rejection::NoSuchChannel)
    );
    for few in [&["max"][..], &["mia", "mia"]] {
        assert_eq!(world.act("mia", group(few)).outcome, Err(Rejection::GroupInvalid));
    }
}

#[test]
fn messages_to_oneself_need_the_team_level() {
    let mut world = team();
    assert_eq!(world.send("mia", "@mia", "note"), Err(Rejection::ToSelf));
    world.state = world.state.at_level(LEVEL_4);
    world.send("mia", "@mia", "note").unwrap();
    world.send("mia", "@mia", "another").unwrap();
    let inbox = world.state.inbox(world.id("mia"), None, 9).unwrap();
    assert_eq!((&*inbox.items[0].conversation, inbox.items[0].unread), ("@mia", 0));
    let again = read(&written(&world.state), 99).unwrap().at_level(LEVEL_4);
    assert_eq!(again, world.state);
    let leave = Action::DeleteAccount { password_generation: 0, erase_messages: true };
    world.act("mia", leave).outcome.unwrap();
    assert_eq!(world.send("max", "@mia", "x"), Err(Rejection::AccountDeleted));
    assert_eq!(read(&written(&world.state), 99).unwrap().at_level(LEVEL_4), world.state);
}

#[test]
fn a_job_title_counts_characters_from_level_17() {
    let about = |title: String| {
        Action::Team(TeamAction::SetAbout(SetAbout { job_title: Some(title), time_zone: None }))
    };
    let mut world = team();
    for (level, longest) in [(LEVEL_16, ABOUT_BYTES_MAX / 4), (LEVEL_17, JOB_TITLE_CHARS_MAX)] {
        raise(&mut world.state, level);
        let too_long = world.act("mia", about("\u{1f680}".repeat(longest + 1)));
        assert_eq!(too_long.outcome, Err(Rejection::ProfileInvalid), "level {level}");
        world.act("mia", about("\u{1f680}".repeat(longest))).outcome.unwrap();
        assert_eq!(world.log.last().unwrap().level(), level);
        assert_round_trip(&world.state);
    }
}

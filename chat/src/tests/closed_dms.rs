//! Closing and reopening direct conversations and group DMs.

use std::string::String;

use super::{
    access_kit::{
        add_member, assert_round_trip, delete_account, leave, message_id, must, new_team,
        open_group, raise, restore,
    },
    kit::{World, create, target},
    team::create_private,
};
use crate::{
    Action, InboxItem, MessageAction, Rejection, closed_dms::CLOSED_DMS, limits::NEWEST_LEVEL,
};

pub(super) fn set_closed(to: &str, closed: bool) -> Action {
    Action::Message(MessageAction::SetClosed { to: target(to), closed })
}

/// Max has written to Mia.
fn team() -> World {
    let mut world = new_team();
    raise(&mut world.state, NEWEST_LEVEL);
    world.send("max", "@mia", "hello").unwrap();
    world
}

/// The user's most recently active conversation.
fn latest(world: &World, user: &str) -> InboxItem {
    world.state.inbox(world.id(user), None, 1).unwrap().items.remove(0)
}

fn group(world: &mut World) -> String {
    must(world, "max", open_group(["mia", "anna"]));
    latest(world, "mia").conversation
}

#[test]
fn closing_changes_only_the_flag_and_only_for_its_account() {
    let mut world = team();
    let open = latest(&world, "mia");
    assert_eq!((open.closed, open.unread), (false, 1));
    for closed in [true, false] {
        let event = world.act("mia", set_closed("@max", closed)).event.unwrap();
        assert_eq!(world.state.only_for(&event), Some([world.id("mia"); 2]));
        assert_eq!(latest(&world, "mia"), InboxItem { closed, ..open.clone() });
        assert!(!latest(&world, "max").closed);
        let again = world.act("mia", set_closed("@max", closed));
        assert_eq!((again.outcome.is_ok(), again.event), (true, None));
        assert_round_trip(&world.state);
    }
}

#[test]
fn a_new_message_reopens_and_a_change_of_an_old_one_does_not() {
    let mut world = team();
    let group = group(&mut world);
    for (of_mia, of_max) in [(&*group, &*group), ("@max", "@mia")] {
        for (author, to) in [("max", of_max), ("mia", of_mia)] {
            must(&mut world, "mia", set_closed(of_mia, true));
            let message = message_id(world.send(author, to, "news"));
            assert!(!latest(&world, "mia").closed, "{author} to {to}");
            must(&mut world, "mia", set_closed(of_mia, true));
            must(&mut world, author, Action::Edit { message, text: "edited".into() });
            must(&mut world, author, Action::Delete { message });
            assert!(latest(&world, "mia").closed, "{author} to {to}");
        }
    }
}

#[test]
fn a_channel_is_refused_and_a_hidden_one_does_not_exist() {
    let mut world = team();
    let group = group(&mut world);
    must(&mut world, "mia", create("ops"));
    must(&mut world, "mia", create_private("board"));
    for (user, to, expected) in [
        ("mia", "#ops", Err(Rejection::NotClosable)),
        ("mia", "#board", Err(Rejection::NotClosable)),
        ("olga", "#board", Err(Rejection::NoSuchChannel)),
        ("olga", &*group, Err(Rejection::NoSuchChannel)),
        ("olga", "@nobody", Err(Rejection::NoSuchUser)),
        ("olga", "@mia", Ok(())),
    ] {
        assert_eq!(world.act(user, set_closed(to, true)).outcome.map(drop), expected, "{to}");
    }
    assert_eq!((CLOSED_DMS.items)(&world.state).count(), 0);
}

#[test]
fn it_survives_a_restore_and_ends_with_the_membership() {
    let mut world = team();
    let group = group(&mut world);
    must(&mut world, "mia", set_closed(&group, true));
    restore(&mut world);
    raise(&mut world.state, NEWEST_LEVEL);
    assert!(latest(&world, "mia").closed, "a group DM without messages can be closed");
    let name = group.trim_start_matches('#');
    must(&mut world, "mia", leave(name));
    must(&mut world, "max", add_member(name, "mia"));
    assert!(!latest(&world, "mia").closed);

    must(&mut world, "max", set_closed("@mia", true));
    must(&mut world, "max", delete_account());
    assert_eq!((CLOSED_DMS.items)(&world.state).count(), 0);
    assert!(world.act("mia", set_closed("@max", true)).event.is_some(), "its account is deleted");
    assert_round_trip(&world.state);
}

//! The reactions in the activity feed.

use std::vec::Vec;

use super::{
    access_kit::{add_member, delete_account, leave, message_id, must, new_team, raise},
    kit::{World, create, join},
    team::create_private,
};
use crate::{Action, MessageAction, MessageId, activity::REACTED_SCAN_MAX, limits::NEWEST_LEVEL};

/// Mia and Max are in `#ops`.
fn team() -> World {
    let mut world = new_team();
    raise(&mut world.state, NEWEST_LEVEL);
    must(&mut world, "mia", create("ops"));
    must(&mut world, "max", join("ops"));
    world
}

fn react(message: MessageId, added: bool) -> Action {
    Action::Message(MessageAction::React { message, emoji: "\u{1f44d}".into(), added })
}

fn post(world: &mut World, author: &str, to: &str, reactors: &[&str]) -> MessageId {
    let message = message_id(world.send(author, to, "hello"));
    for reactor in reactors {
        must(world, reactor, react(message, true));
    }
    message
}

fn listed(world: &World, limit: usize) -> Vec<MessageId> {
    let messages = world.state.reacted_messages(world.id("mia"), limit).unwrap();
    messages.iter().map(|message| message.id).collect()
}

#[test]
fn own_messages_with_reactions_of_others_are_listed_newest_first() {
    let mut world = team();
    let first = post(&mut world, "mia", "#ops", &[]);
    let direct = post(&mut world, "mia", "@anna", &["mia", "anna"]);
    post(&mut world, "mia", "#ops", &[]);
    post(&mut world, "mia", "#ops", &["mia"]);
    post(&mut world, "max", "#ops", &["mia", "max"]);
    let last = post(&mut world, "mia", "#ops", &["max"]);
    must(&mut world, "max", react(first, true));
    assert_eq!(listed(&world, 9), [last, direct, first]);
    assert_eq!(listed(&world, 2), [last, direct]);

    must(&mut world, "max", react(first, false));
    must(&mut world, "mia", Action::Delete { message: last });
    assert_eq!(listed(&world, 9), [direct]);
    must(&mut world, "anna", delete_account());
    assert_eq!(listed(&world, 9), []);
}

#[test]
fn leaving_hides_them_only_in_a_private_channel() {
    let mut world = team();
    must(&mut world, "mia", create_private("board"));
    must(&mut world, "mia", add_member("board", "max"));
    let [public, private] = ["#ops", "#board"].map(|to| post(&mut world, "mia", to, &["max"]));
    assert_eq!(listed(&world, 9), [private, public]);
    for channel in ["ops", "board"] {
        must(&mut world, "mia", leave(channel));
    }
    assert_eq!(listed(&world, 9), [public]);
}

#[test]
fn the_scan_is_limited_and_skips_what_cannot_be_the_readers() {
    let mut world = team();
    let own = post(&mut world, "mia", "@max", &["max"]);
    must(&mut world, "max", create("busy"));
    must(&mut world, "mia", join("busy"));
    // These do not count: Mia has not written there, not written there yet, or nobody has reacted.
    post(&mut world, "max", "#busy", &["max"]);
    post(&mut world, "max", "#ops", &["max"]);
    post(&mut world, "mia", "#ops", &[]);
    for _ in 1..REACTED_SCAN_MAX {
        post(&mut world, "max", "#ops", &["max"]);
    }
    assert_eq!(listed(&world, 9), [own]);
    post(&mut world, "max", "#ops", &["max"]);
    assert_eq!(listed(&world, 9), []);
}

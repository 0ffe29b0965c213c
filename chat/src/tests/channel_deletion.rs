//! Channel deletion and tombstones.

use std::{assert_matches, string::String, vec::Vec};

use crate::{
    AccountId, Action, Event, FileAction, MessageAction, MessageFilter, Posting, Rejection,
    RetentionPolicy, SetChannel,
    channels::deletion::Tombstones,
    limits::{AUDIT_MAX, HIDDEN_MAX, LEVEL_7, TOMBSTONE_MEMBERS_MAX},
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_account, delete_channel, leave, message_id, must,
            new_team, old_team, open_group, raise, restore,
        },
        checkpoint::written,
        files::upload_file,
        kit::{World, check_bytes, create, send, target},
        team::{
            change, create_private, invite, is_default, open_reset, register_by, remove_member,
        },
    },
};

/// Creates `#ops` with everything that can refer to a channel. Mia is its only remaining member.
fn populate(world: &mut World, private: bool) {
    must(world, "mia", if private { create_private("ops") } else { create("ops") });
    for user in ["max", "adam"] {
        must(world, "mia", add_member("ops", user));
    }
    let files = Vec::from([upload_file(world, "max", 9)]);
    let posting = Posting {
        to: target("#ops"),
        text: "plan".into(),
        reply_to: None,
        after_request: None,
        mentions: Vec::from([world.id("mia")]),
        everyone: false,
    };
    let message =
        message_id(world.act("max", Action::File(FileAction::Post { posting, files })).outcome);
    let forever = SetChannel { keep: Some(RetentionPolicy::Forever), ..SetChannel::default() };
    for (actor, action) in [
        ("mia", Action::Message(MessageAction::Pin { message, pinned: true })),
        ("mia", Action::Message(MessageAction::Save { message, saved: true })),
        ("mia", change("ops", forever)),
        ("adam", Action::Delete { message }),
        ("adam", invite(1, 9, &["ops"])),
        ("adam", leave("ops")),
        ("max", leave("ops")),
    ] {
        must(world, actor, action);
    }
    if !private {
        must(world, "adam", is_default("ops"));
    }
}

/// Checks that nothing of `#ops` can be read, and that nothing which referred to it breaks.
fn assert_gone(world: &mut World) {
    let state = &world.state;
    assert_eq!((state.channels.len(), state.conversations.len()), (0, 0));
    assert_eq!((state.live().count(), state.file_usage().bytes), (0, 0));
    assert!(state.checkpoint_due_us().is_some(), "erasure is scheduled");
    assert_eq!(state.saved(world.id("mia"), None, 9).unwrap(), []);
    let mut search = state.scan(world.id("mia"), &MessageFilter::default(), None).unwrap();
    assert_eq!(search.step(u64::MAX, |_| true), None);
    assert_eq!(state.invites(world.id("olga"), 0).unwrap()[0].channels, [""; 0]);
    assert_round_trip(state);
    restore(world);

    must(world, "anna", create("ops"));
    register_by(world, "ned", 1).unwrap();
    assert_eq!(world.state.inbox(world.id("ned"), None, 9).unwrap().items, []);
    for former in ["max", "adam"] {
        must(world, former, delete_account());
    }
    assert_round_trip(&world.state);
}

fn audience(world: &World, event: Option<Event>) -> Vec<&str> {
    assert_matches!(event, Some(Event::ChannelDeleted { .. }));
    let sees = |name: &&str| world.state.sees(world.id(name), &event.unwrap());
    world.people.keys().map(String::as_str).filter(sees).collect()
}

fn audited_channels(world: &World, count: usize) -> Vec<Option<String>> {
    let audit = world.state.audit_log(world.id("adam"), None, count).unwrap();
    audit.into_iter().map(|entry| entry.channel).collect()
}

#[test]
fn an_owner_deletes_a_public_channel() {
    let mut world = new_team();
    populate(&mut world, false);
    for actor in ["mia", "adam"] {
        assert_eq!(world.act(actor, delete_channel("ops")).outcome, Err(Rejection::NotAllowed));
    }
    let event = world.act("olga", delete_channel("ops")).event;
    assert_eq!(audience(&world, event).len(), world.people.len());
    assert_eq!(audited_channels(&world, 2), [Some("ops".into()), Some("ops".into())]);
    assert_gone(&mut world);
}

#[test]
fn an_owner_deletes_a_private_channel_only_as_a_member() {
    let mut world = new_team();
    populate(&mut world, true);
    assert_eq!(world.act("olga", delete_channel("ops")).outcome, Err(Rejection::NoSuchChannel));
    must(&mut world, "mia", add_member("ops", "olga"));
    let event = world.act("olga", delete_channel("ops")).event;
    assert_eq!(audience(&world, event), ["mia", "olga"]);
    assert_eq!(audited_channels(&world, 1), [None]);
    assert!(!written(&world.state).windows(3).any(|bytes| bytes == b"ops"), "the name is erased");
    assert_gone(&mut world);
}

#[test]
fn a_private_channel_is_deleted_with_its_last_member() {
    for action in [leave("ops"), remove_member("ops", "mia"), delete_account()] {
        let mut world = new_team();
        populate(&mut world, true);
        let event = world.act("mia", action.clone()).event;
        if action != delete_account() {
            assert_eq!(audience(&world, event), ["mia"]);
        }
        assert_gone(&mut world);
    }
}

#[test]
fn an_empty_public_channel_stays() {
    let mut world = new_team();
    populate(&mut world, false);
    must(&mut world, "mia", leave("ops"));
    assert_eq!(world.state.texts().count(), 1);
}

#[test]
fn abandoned_private_channels_are_deleted_when_the_level_rises() {
    let mut world = old_team();
    populate(&mut world, true);
    must(&mut world, "mia", leave("ops"));
    assert_eq!(world.act("max", create("ops")).outcome, Err(Rejection::ChannelExists));
    raise(&mut world.state, LEVEL_7);
    assert_gone(&mut world);
}

#[test]
fn retries_do_not_touch_a_new_channel_with_the_same_name() {
    let mut world = new_team();
    must(&mut world, "olga", create("ops"));
    let actions = [send("#ops", "hi"), delete_channel("ops")].map(|it| (world.request(), it));
    for is_retry in [false, true] {
        for (request, action) in actions.clone() {
            assert_eq!(world.act_as(request, "olga", action).outcome.unwrap().repeated, is_retry);
        }
        assert_eq!(world.act("olga", create("ops")).outcome.is_ok(), !is_retry);
    }
    assert_eq!(world.state.channel(world.id("olga"), "ops").unwrap().last_seq, 0);
}

#[test]
fn hidden_messages_of_a_deleted_channel_free_their_slots() {
    let mut world = new_team();
    must(&mut world, "olga", create("ops"));
    must(&mut world, "olga", add_member("ops", "mia"));
    for _ in 0..HIDDEN_MAX {
        let message = message_id(world.send("olga", "#ops", "x"));
        must(&mut world, "mia", Action::Delete { message });
    }
    let hide = Action::Delete { message: message_id(world.send("olga", "@mia", "x")) };
    assert_eq!(world.act("mia", hide.clone()).outcome, Err(Rejection::TooManyHidden));
    must(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "mia", hide);
}

#[test]
fn tombstone_names_are_limited_by_the_audit_log() {
    let mut world = new_team();
    for _ in 0..=AUDIT_MAX {
        must(&mut world, "olga", create("ops"));
        must(&mut world, "olga", delete_channel("ops"));
    }
    assert_eq!(
        (world.state.tombstones.names.len(), world.state.conversations.len()),
        (AUDIT_MAX, 0)
    );
    assert_round_trip(&world.state);
}

#[test]
fn tombstone_members_are_limited() {
    let mut tombstones = Tombstones::default();
    for index in 0..=TOMBSTONE_MEMBERS_MAX as u64 {
        tombstones.add_member(index, AccountId(1));
    }
    assert_eq!(tombstones.members.len(), TOMBSTONE_MEMBERS_MAX);
    assert_eq!([0, 1].map(|index| tombstones.members_at(index).count()), [0, 1]);
}

/// Uses every section of feature level 7.
#[test]
fn the_checkpoint_format_of_level_7_is_frozen() {
    let mut world = new_team();
    populate(&mut world, false);
    let forever = SetChannel { keep: Some(RetentionPolicy::Forever), ..SetChannel::default() };
    for (actor, action) in [
        ("olga", delete_channel("ops")),
        ("adam", open_reset("mia", [2; 32])),
        ("mia", open_group(["max", "anna"])),
        ("mia", create("dev")),
        ("mia", change("dev", forever)),
    ] {
        must(&mut world, actor, action);
    }
    check_bytes("checkpoint_access.txt", &written(&world.state));
    assert_round_trip(&world.state);
}

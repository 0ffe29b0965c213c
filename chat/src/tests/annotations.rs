//! Reactions, mentions, threads, pins, saved messages and marking unread.

use std::{assert_matches, format, string::String, vec, vec::Vec};

use crate::{
    AccountId, Action, CommandResponse, Details, Event, MessageAction, MessageId, Posting,
    Rejection, Window,
    limits::{
        EMOJI_BYTES_MAX, LEVEL_5, LEVEL_8, MENTIONS_MAX, PINS_MAX, REACTION_KINDS_MAX,
        REACTIONS_MAX, SAVED_MAX,
    },
    tests::{
        access_kit::{assert_round_trip, raise},
        checkpoint::{read, written},
        kit::{World, check_bytes, create, join, send, target},
        team::change,
    },
};

const THUMB: &str = "\u{1f44d}";
const HEART: &str = "\u{2764}\u{fe0f}";

/// People in `#ops`, and the first message there, by the first of them.
fn channel_with(people: &[&str]) -> (World, MessageId) {
    let mut world = World::with(people);
    world.act(people[0], create("ops")).outcome.unwrap();
    for actor in &people[1..] {
        world.act(actor, join("ops")).outcome.unwrap();
    }
    let message = send_to_ops(&mut world, people[0], "hello");
    (world, message)
}

fn send_to_ops(world: &mut World, actor: &str, text: &str) -> MessageId {
    let sent = world.send(actor, "#ops", text).unwrap();
    let CommandResponse::Sent { id, .. } = sent.response else { panic!("{sent:?}") };
    id
}

fn react(message: MessageId, emoji: &str, added: bool) -> Action {
    Action::Message(MessageAction::React { message, emoji: emoji.into(), added })
}

fn details(world: &World, actor: &str, message: MessageId) -> Details {
    world.state.details(&world.state.message(world.id(actor), message).unwrap())
}

fn reactions(world: &World, message: MessageId) -> Vec<(String, String)> {
    let all = details(world, "alice", message).reactions.into_iter();
    all.map(|(emoji, names)| (emoji, names.join(" "))).collect()
}

#[test]
fn reactions_can_be_added_and_removed() {
    let (mut world, message) = channel_with(&["alice", "bob", "carol"]);
    for (actor, emoji) in [("bob", THUMB), ("carol", HEART), ("carol", THUMB)] {
        let applied = world.act(actor, react(message, emoji, true));
        assert_matches!(applied.event, Some(Event::Reaction { seq: 1, .. }), "{applied:?}");
    }
    assert_eq!(world.act("bob", react(message, THUMB, true)).event, None, "once each");
    let shown = |emoji: &str, names: &str| (String::from(emoji), String::from(names));
    assert_eq!(reactions(&world, message), [shown(THUMB, "bob carol"), shown(HEART, "carol")]);
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));

    assert!(world.act("bob", react(message, THUMB, false)).event.is_some());
    assert_eq!(world.act("bob", react(message, THUMB, false)).event, None);
    assert_eq!(reactions(&world, message), [shown(THUMB, "carol"), shown(HEART, "carol")]);
    // A deleted account's reactions are hidden, and a deleted message has none.
    let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: false };
    world.act("carol", deletion).outcome.unwrap();
    assert_eq!(reactions(&world, message), []);
    world.act("alice", Action::Delete { message }).outcome.unwrap();
    assert_round_trip(&world.state);
    assert_eq!(
        world.act("bob", react(message, THUMB, true)).outcome,
        Err(Rejection::MessageDeleted)
    );
}

#[test]
fn variation_selectors_are_ignored_from_their_level_on() {
    let (plain, colour) = ("\u{2764}", "\u{2764}\u{fe0f}");
    let (mut world, message) = channel_with(&["alice", "bob", "carol"]);
    raise(&mut world.state, LEVEL_8 - 1);
    for (actor, emoji) in [("alice", colour), ("bob", plain), ("bob", colour)] {
        world.act(actor, react(message, emoji, true)).outcome.unwrap();
    }
    assert_eq!(reactions(&world, message).len(), 2, "old logs replay as before");
    raise(&mut world.state, LEVEL_8);
    assert_eq!(reactions(&world, message), [(plain.into(), "alice bob".into())]);
    assert_round_trip(&world.state);

    assert_eq!(world.act("alice", react(message, colour, true)).event, None);
    world.act("carol", react(message, colour, true)).outcome.unwrap();
    world.act("bob", react(message, colour, false)).outcome.unwrap();
    assert_eq!(reactions(&world, message), [(plain.into(), "alice carol".into())]);
    world.act("bob", react(message, "\u{fe0f}", true)).outcome.unwrap();
    assert_round_trip(&world.state);
}

#[test]
fn reacting_needs_write_access_and_an_emoji() {
    let (mut world, message) = channel_with(&["alice", "bob"]);
    world.register("eve").outcome.unwrap();
    assert_eq!(
        world.act("eve", react(message, THUMB, true)).outcome,
        Err(Rejection::NoSuchMessage)
    );
    let long = "\u{1f44d}".repeat(EMOJI_BYTES_MAX / 4 + 1);
    for wrong in ["", "yes", "\u{1f44d} ", "\n", &long] {
        let refused = world.act("bob", react(message, wrong, true)).outcome;
        assert_eq!(refused, Err(Rejection::EmojiInvalid), "{wrong:?}");
    }
    let archived = crate::SetChannel { archived: Some(true), ..Default::default() };
    world.act("alice", change("ops", archived)).outcome.unwrap();
    assert_eq!(
        world.act("bob", react(message, THUMB, true)).outcome,
        Err(Rejection::ChannelArchived)
    );
}

#[test]
fn reactions_per_message_are_limited() {
    let people: Vec<String> = (0..=REACTIONS_MAX).map(|at| format!("p{at}")).collect();
    let names: Vec<&str> = people.iter().map(String::as_str).collect();
    let (mut world, message) = channel_with(&names);
    let emoji =
        |at: usize| String::from(char::from_u32(0x1f600 + u32::try_from(at).unwrap()).unwrap());
    for at in 0..=REACTION_KINDS_MAX {
        let outcome = world.act("p0", react(message, &emoji(at), true)).outcome;
        assert_eq!(outcome.is_ok(), at < REACTION_KINDS_MAX, "{outcome:?}");
    }
    for (at, actor) in names.iter().enumerate().skip(1) {
        let outcome = world.act(actor, react(message, &emoji(0), true)).outcome;
        assert_eq!(outcome.is_ok(), at + REACTION_KINDS_MAX <= REACTIONS_MAX, "{at}: {outcome:?}");
    }
    assert_eq!(world.act("p1", react(message, &emoji(0), false)).outcome.map(drop), Ok(()));
    world.act(names[REACTIONS_MAX], react(message, &emoji(0), true)).outcome.unwrap();
}

fn post(to: &str, text: &str, reply_to: Option<MessageId>, mentions: &[AccountId]) -> Action {
    // Stands in for the node's mention parser.
    let (to, everyone) = (target(to), text.contains("@all"));
    let (text, mentions, after_request) = (text.into(), mentions.to_vec(), None);
    Action::Message(MessageAction::Post(Posting {
        to,
        text,
        reply_to,
        after_request,
        mentions,
        everyone,
    }))
}

fn posted(world: &mut World, actor: &str, action: Action) -> MessageId {
    let sent = world.act(actor, action).outcome.unwrap();
    let CommandResponse::Sent { id, .. } = sent.response else { panic!("{sent:?}") };
    id
}

/// The unread and mention counts of `actor` in `#ops`.
fn counts(world: &World, actor: &str) -> (u64, u64) {
    let inbox = world.state.inbox(world.id(actor), None, 9).unwrap();
    let ops = inbox.items.into_iter().find(|item| item.conversation == "#ops").unwrap();
    (ops.unread, ops.mentions)
}

#[test]
fn mentions_are_counted_until_read() {
    let (mut world, _) = channel_with(&["alice", "bob", "carol"]);
    let (alice, bob, carol) = (world.id("alice"), world.id("bob"), world.id("carol"));
    let first = posted(&mut world, "alice", post("#ops", "@bob, @alice", None, &[bob, alice]));
    let second = posted(&mut world, "alice", post("#ops", "@all @bob", None, &[bob]));
    world.send("alice", "#ops", "nobody").unwrap();
    assert_eq!(details(&world, "carol", first).mentions, ["bob"], "self-mentions are ignored");
    assert_eq!(details(&world, "carol", second).mentions, ["bob", "all"]);
    assert_eq!((counts(&world, "bob"), counts(&world, "carol")), ((4, 2), (4, 1)));
    assert_eq!(counts(&world, "alice"), (0, 0));
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));

    world.act("bob", Action::Mark { to: target("#ops"), upto: 2 }).outcome.unwrap();
    assert_eq!(counts(&world, "bob"), (2, 1));
    world.act("carol", Action::Delete { message: second }).outcome.unwrap();
    assert_eq!(counts(&world, "carol"), (3, 0), "it is hidden");
    world.act("alice", Action::Delete { message: second }).outcome.unwrap();
    assert_eq!(counts(&world, "bob"), (1, 0));
    // A mention of a non-member is kept, and counts as read when that person joins.
    world.register("dave").outcome.unwrap();
    let dave = world.id("dave");
    let third =
        posted(&mut world, "bob", post("#ops", "@dave", None, &[dave, carol, AccountId(999)]));
    assert_eq!(details(&world, "bob", third).mentions, ["carol", "dave"]);
    world.act("dave", join("ops")).outcome.unwrap();
    assert_eq!(counts(&world, "dave"), (0, 0));
}

#[test]
fn mentions_per_message_are_limited() {
    let people: Vec<String> = (0..=MENTIONS_MAX + 1).map(|at| format!("p{at}")).collect();
    let names: Vec<&str> = people.iter().map(String::as_str).collect();
    let (mut world, _) = channel_with(&names);
    let all: Vec<AccountId> = names[1..].iter().map(|name| world.id(name)).collect();
    let message = posted(&mut world, "p0", post("#ops", "all of you", None, &all));
    assert_eq!(details(&world, "p0", message).mentions.len(), MENTIONS_MAX);
    assert_eq!(counts(&world, names[MENTIONS_MAX]).1, 1);
    assert_eq!(counts(&world, names[MENTIONS_MAX + 1]).1, 0);
}

#[test]
fn a_reply_mentions_all_thread_participants() {
    let (mut world, first) = channel_with(&["alice", "bob", "carol", "dave"]);
    let reply = posted(&mut world, "bob", post("#ops", "one", Some(first), &[]));
    let deeper = posted(&mut world, "carol", post("#ops", "two", Some(reply), &[]));
    assert_eq!(details(&world, "dave", reply).mentions, ["alice"]);
    assert_eq!(details(&world, "dave", deeper).mentions, ["alice", "bob"]);
    // A reply to a deleted reply stays in the thread, also after a checkpoint.
    world.act("bob", Action::Delete { message: reply }).outcome.unwrap();
    world.state = read(&written(&world.state), 99).unwrap();
    let last = posted(&mut world, "dave", post("#ops", "three", Some(reply), &[]));
    assert_eq!(details(&world, "dave", last).mentions, ["alice", "carol"]);
    world.act("carol", Action::Leave { channel: "ops".into() }).outcome.unwrap();
    let last = posted(&mut world, "dave", post("#ops", "four", Some(last), &[]));
    assert_eq!(details(&world, "dave", last).mentions, ["alice"]);
}

/// A retry may cross a level change, and another build may parse different mentions.
#[test]
fn a_retry_may_have_different_mentions() {
    let (mut world, _) = channel_with(&["alice", "bob"]);
    let (request, bob) = (world.request(), world.id("bob"));
    let first = world.act_as(request, "alice", send("#ops", "@bob")).outcome.unwrap();
    let again = world.act_as(request, "alice", post("#ops", "@bob", None, &[bob])).outcome.unwrap();
    assert_eq!((again.response, again.repeated), (first.response, true));
    let other = world.act_as(request, "alice", post("#ops", "@carol", None, &[bob])).outcome;
    assert_eq!(other, Err(Rejection::RequestIdConflict));
}

#[test]
fn names_that_mention_everyone_are_reserved() {
    let mut world = World::new();
    world.register("here").outcome.unwrap();
    let next = world.state.applied() + 1;
    world.state.pass_level(next, LEVEL_5);
    world.clock_us += 1_000_000;
    for name in ["all", "here", "channel", "everyone"] {
        assert_eq!(world.register(name).outcome, Err(Rejection::NameTaken));
    }
    world.login("here").outcome.unwrap();
    world.register("hereby").outcome.unwrap();
}

#[test]
fn old_replies_join_threads_when_the_level_rises() {
    let (mut world, first) = channel_with(&["alice", "bob"]);
    let reply = |world: &mut World, actor: &str, reply_to| {
        let action = Action::Send {
            to: target("#ops"),
            text: "x".into(),
            reply_to: Some(reply_to),
            after_request: None,
        };
        posted(world, actor, action)
    };
    let one = reply(&mut world, "bob", first);
    let two = reply(&mut world, "alice", one);
    assert_eq!(details(&world, "bob", two).mentions, Vec::<String>::new());
    let before = written(&world.state);
    assert_eq!(before[0], 0, "an older build reads it");
    let next = world.state.applied() + 1;
    world.state.pass_level(next, LEVEL_5);
    let three = reply(&mut world, "alice", two);
    assert_eq!(details(&world, "bob", three).mentions, ["bob"]);
    let threads: Vec<_> = world
        .state
        .conversations
        .values()
        .flat_map(|conversation| conversation.annotations.threads.iter())
        .collect();
    assert_eq!(threads, [(2, 1), (3, 1), (4, 1)]);
    let again = read(&written(&world.state), 99).unwrap().at_level(LEVEL_5);
    assert_eq!(again, world.state);
}

#[test]
fn a_thread_includes_nested_replies_and_is_paginated() {
    let (mut world, first) = channel_with(&["alice", "bob"]);
    let mut last = first;
    for _ in 0..6 {
        world.send("alice", "#ops", "beside").unwrap();
        last = posted(&mut world, "bob", post("#ops", "on", Some(last), &[]));
    }
    let alice = world.id("alice");
    let page = |world: &World, seq, window, limit| {
        let page = world
            .state
            .thread(alice, &target("#ops"), seq, crate::ThreadPage { window, limit })
            .unwrap();
        let seqs: Vec<u64> = page.items.iter().map(|item| item.seq).collect();
        assert_eq!((seqs.first(), seqs.last()), (Some(&page.first), Some(&page.last)));
        (seqs, page.more_before, page.more_after)
    };
    assert_eq!(page(&world, 1, Window::Newest, 9), (vec![1, 3, 5, 7, 9, 11, 13], false, false));
    for (seq, window, expected) in [
        (7, Window::Newest, (vec![9, 11, 13], true, false)),
        (1, Window::Before(9), (vec![3, 5, 7], true, true)),
        (13, Window::After(0), (vec![1, 3, 5], false, true)),
        (3, Window::Around(6), (vec![5, 7, 9], true, true)),
        (3, Window::Around(99), (vec![9, 11, 13], true, false)),
    ] {
        assert_eq!(page(&world, seq, window, 3), expected, "{window:?}");
    }
    let (began, reply) = (details(&world, "alice", first), details(&world, "alice", last));
    assert_eq!((began.replies, began.thread), (6, None));
    assert_eq!((reply.replies, reply.thread), (0, Some(1)));
    world.act("bob", Action::Delete { message: last }).outcome.unwrap();
    assert_eq!(details(&world, "alice", first).replies, 5);
    // A message without replies is a thread of one, and a missing message is an error.
    assert_eq!(page(&world, 2, Window::Newest, 9).0, [2]);
    let none = world.state.thread(
        alice,
        &target("#ops"),
        99,
        crate::ThreadPage { window: Window::Newest, limit: 9 },
    );
    assert_eq!(none, Err(Rejection::NoSuchMessage));
}

#[test]
fn marking_unread_restores_the_counts() {
    let (mut world, _) = channel_with(&["alice", "bob"]);
    let bob = world.id("bob");
    let second = posted(&mut world, "alice", post("#ops", "@bob", None, &[bob]));
    world.send("bob", "#ops", "yes?").unwrap();
    let last = posted(&mut world, "alice", post("#ops", "@bob", None, &[bob]));
    assert_eq!(counts(&world, "bob"), (3, 2));
    world.act("bob", Action::Mark { to: target("#ops"), upto: 4 }).outcome.unwrap();
    assert_eq!(counts(&world, "bob"), (0, 0));
    let back = |message| Action::Message(MessageAction::Unread { message });
    let applied = world.act("bob", back(second));
    assert_matches!(applied.event, Some(Event::Read { upto: 1, .. }), "{applied:?}");
    assert_eq!(counts(&world, "bob"), (2, 2), "own ones never count");
    assert_eq!(world.act("bob", back(last)).event, None, "it is unread already");
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
    assert_eq!(world.act("bob", back(MessageId(99))).outcome, Err(Rejection::NoSuchMessage));
    world.act("alice", Action::Delete { message: second }).outcome.unwrap();
    world.act("bob", Action::Mark { to: target("#ops"), upto: 3 }).outcome.unwrap();
    assert_eq!(counts(&world, "bob"), (1, 1));
}

#[test]
fn pins_per_conversation_are_limited() {
    let (mut world, first) = channel_with(&["alice", "bob"]);
    let pin = |message, pinned| Action::Message(MessageAction::Pin { message, pinned });
    let applied = world.act("bob", pin(first, true));
    assert_matches!(applied.event, Some(Event::Pins { .. }), "{applied:?}");
    assert_eq!(world.act("alice", pin(first, true)).event, None, "it is pinned");
    assert!(details(&world, "alice", first).pinned);
    for _ in 1..PINS_MAX {
        let message = send_to_ops(&mut world, "alice", "more");
        world.act("bob", pin(message, true)).outcome.unwrap();
    }
    let last = send_to_ops(&mut world, "alice", "too much");
    assert_eq!(world.act("bob", pin(last, true)).outcome, Err(Rejection::TooManyPins));
    world.act("alice", Action::Delete { message: first }).outcome.unwrap();
    world.act("bob", pin(last, true)).outcome.unwrap();
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
    let pins = world.state.pins(world.id("bob"), &target("#ops")).unwrap();
    assert_eq!((pins.len(), pins.last().unwrap().id), (PINS_MAX, last));
    assert!(world.act("bob", pin(last, false)).event.is_some());
    assert!(!details(&world, "alice", last).pinned);
    world.register("eve").outcome.unwrap();
    assert_eq!(world.act("eve", pin(last, true)).outcome, Err(Rejection::NoSuchMessage));
    assert_eq!(world.state.pins(world.id("eve"), &target("@bob")), Ok(Vec::new()));
}

#[test]
fn saved_messages_are_private_and_limited() {
    let (mut world, first) = channel_with(&["alice", "bob"]);
    let save = |message, saved| Action::Message(MessageAction::Save { message, saved });
    let applied = world.act("bob", save(first, true));
    let (alice, bob) = (world.id("alice"), world.id("bob"));
    let event = applied.event.unwrap();
    assert!(world.state.sees(bob, &event) && !world.state.sees(alice, &event));
    assert_eq!(world.act("bob", save(first, true)).event, None);
    let mut all = vec![first];
    for _ in 1..SAVED_MAX {
        all.push(send_to_ops(&mut world, "alice", "more"));
        world.act("bob", save(all[all.len() - 1], true)).outcome.unwrap();
    }
    let last = send_to_ops(&mut world, "alice", "too much");
    assert_eq!(world.act("bob", save(last, true)).outcome, Err(Rejection::TooManySaved));
    let ids = |world: &World, actor, before, limit| -> Vec<MessageId> {
        world.state.saved(actor, before, limit).unwrap().iter().map(|found| found.id).collect()
    };
    let newest: Vec<_> = all.iter().rev().take(3).copied().collect();
    assert_eq!(ids(&world, bob, None, 3), newest);
    assert_eq!(ids(&world, bob, Some(newest[0]), 2), newest[1..]);
    assert_eq!(ids(&world, alice, None, 3), []);
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
    // Deleting a saved message frees its slot.
    world.act("alice", Action::Delete { message: all[1] }).outcome.unwrap();
    assert_eq!(ids(&world, bob, Some(all[3]), 9), [all[2], first]);
    world.act("bob", save(last, true)).outcome.unwrap();
    world.act("bob", save(last, false)).outcome.unwrap();
    assert_eq!(ids(&world, bob, None, 1), [newest[0]]);
    let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: false };
    world.act("bob", deletion).outcome.unwrap();
    assert_eq!(world.state.saved.len(), 0);
}

/// Uses every section of feature level 5.
#[test]
fn level_5_sections_are_frozen() {
    let (mut world, message) = channel_with(&["alice", "bob"]);
    for (actor, action) in [
        ("alice", react(message, HEART, true)),
        ("bob", react(message, THUMB, true)),
        ("bob", react(message, HEART, true)),
        ("bob", post("#ops", "@alice @all", Some(message), &[AccountId(1)])),
        ("bob", Action::Message(MessageAction::Pin { message, pinned: true })),
        ("bob", Action::Message(MessageAction::Save { message, saved: true })),
    ] {
        world.act(actor, action).outcome.unwrap();
    }
    let bytes = written(&world.state);
    check_bytes("checkpoint_annotations.txt", &bytes);
    assert_eq!(read(&bytes, 1_000), Ok(world.state));
}

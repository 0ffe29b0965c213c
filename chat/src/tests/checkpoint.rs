//! Checkpoints: frozen formats, canonical encoding, and all-or-nothing loading.

use std::{assert_matches, boxed::Box, format, string::String, vec::Vec};

use proptest::prelude::*;

use crate::{
    Action, CheckpointError, MessageId, Outcome, State,
    checkpoint::section::Section,
    conversations::Kind,
    messages::store::CHUNK_MESSAGES,
    tests::kit::{World, check_bytes, create, join, target},
};

pub(super) fn written(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    let wrote = state.write_checkpoint(&mut |chunk: &[u8]| {
        bytes.extend_from_slice(chunk);
        Ok::<_, ()>(())
    });
    assert_eq!(wrote, Ok(()));
    bytes
}

/// Loads a state that commands have built, and which must therefore break no policy rule.
pub(super) fn read(bytes: &[u8], chunk_bytes: usize) -> Result<State, CheckpointError<()>> {
    load(bytes, chunk_bytes).inspect(|state| assert_eq!(state.policy_violations(), []))
}

/// Reads in buffers of this size.
pub(super) fn load(bytes: &[u8], chunk_bytes: usize) -> Result<State, CheckpointError<()>> {
    State::read_checkpoint(bytes.chunks(chunk_bytes).map(Ok))
}

/// A state that uses every V1 feature, with `messages` messages in one channel.
fn populated_world(messages: u64) -> World {
    let mut world = World::with(&["alice", "bob", "carol", "dave", "erin"]);
    world.act("alice", create("ops"));
    world.act("bob", join("ops"));
    world.act("carol", join("ops"));
    world.act("erin", join("ops"));
    let private = Action::CreateChannel { name: "dev".into(), private: true, topic: "x".into() };
    world.act("carol", private);
    let first = world.state.applied() + 1;
    let people = ["alice", "bob", "carol", "erin"].into_iter().cycle();
    for (seq, actor) in (0..messages).zip(people) {
        world.clock_us += 700_000 * (seq % 5);
        let reply_to = (seq % 6 == 5).then(|| MessageId(first + seq / 2));
        let (to, text) = (target("#ops"), String::from("hello"));
        world.act(actor, Action::Send { to, text, reply_to, after_request: None }).outcome.unwrap();
    }
    let last = first + messages - 1;
    for (actor, message) in [("alice", first), ("bob", first), ("carol", last), ("alice", last - 1)]
    {
        let _either: Outcome =
            world.act(actor, Action::Delete { message: MessageId(message) }).outcome;
    }
    let edit = Action::Edit { message: MessageId(first + 1), text: "hallo".into() };
    world.act("bob", edit).outcome.unwrap();
    world.act("bob", Action::Mark { to: target("#ops"), upto: messages / 2 }).outcome.unwrap();
    world.send("alice", "@bob", "psst").unwrap();
    world.send("dave", "@bob", "goodbye").unwrap();
    world.login("carol");
    world.act("carol", Action::OpenToken { token_hash: [7; 32] }).outcome.unwrap();
    for (actor, erase_messages) in [("dave", true), ("erin", false)] {
        let deletion = Action::DeleteAccount { password_generation: 0, erase_messages };
        world.act(actor, deletion).outcome.unwrap();
    }
    world
}

/// The golden file is a released format, and must never change.
#[test]
fn version_1_is_frozen() {
    let state = populated_world(CHUNK_MESSAGES + 2).state;
    let bytes = written(&state);
    check_bytes("checkpoint_v1.txt", &bytes);
    assert_eq!(read(&bytes, 1_000), Ok(state));
}

#[test]
fn chunks_are_read_as_they_were_written() {
    for messages in [CHUNK_MESSAGES - 1, CHUNK_MESSAGES, CHUNK_MESSAGES + 1, 9 * CHUNK_MESSAGES] {
        let mut world = populated_world(messages);
        let bytes = written(&world.state);
        for chunk_bytes in [1, 9_999, usize::MAX] {
            assert_eq!(read(&bytes, chunk_bytes).as_ref(), Ok(&world.state));
        }
        // Both states also evolve identically.
        let mut again = world.clone();
        again.state = read(&bytes, 5).unwrap();
        for world in [&mut world, &mut again] {
            world.send("alice", "#ops", "on").unwrap();
            world.act("bob", Action::Mark { to: target("#ops"), upto: 5 }).outcome.unwrap();
        }
        assert_eq!(written(&again.state), written(&world.state));
        assert_eq!(again.state, world.state);
    }
}

#[test]
fn a_state_without_sessions_keeps_all_else() {
    let mut world = populated_world(12);
    let with = written(&world.state);
    world.state = world.state.clone().without_sessions();
    let without = written(&world.state);
    assert!(without.len() < with.len());
    assert_eq!(read(&without, 1_000), Ok(world.state.clone()));
    assert_eq!(
        world.state.live().collect::<Vec<_>>(),
        read(&with, 9).unwrap().live().collect::<Vec<_>>()
    );
    for name in ["alice", "bob", "carol"] {
        let account = world.state.password_hash(name).unwrap().account;
        assert!(world.state.sessions(account, 0).is_empty());
        world.login(name);
        world.send(name, "#ops", "on").unwrap();
    }
}

#[test]
fn source_and_sink_errors_are_returned() {
    let state = populated_world(12).state;
    let bytes = written(&state);
    assert_eq!(state.write_checkpoint(&mut |_: &[u8]| Err("full")), Err("full"));
    let chunks = [Ok(&bytes[..100]), Err("rot")];
    assert_eq!(State::read_checkpoint(chunks), Err(CheckpointError::Source("rot")));
    let mut newer = bytes;
    newer[0] = 2;
    assert_eq!(read(&newer, 1_000), Err(CheckpointError::UpgradeNeeded));
}

/// Sections of an imaginary later build: the names of private channels, and usernames that contain a 'v'.
const LATER: [Section; 2] = [
    Section {
        tag: 0xf3,
        name: "private_channels",
        check: |_, _| {},
        items: |state| {
            let private = state.conversations.iter().filter_map(|(_, conversation)| {
                match &conversation.kind {
                    Kind::Channel(channel) if channel.private => {
                        Some(channel.name.clone().into_bytes())
                    }
                    Kind::Channel(_) | Kind::Direct(..) => None,
                }
            });
            Box::new(private.collect::<Vec<_>>().into_iter())
        },
        load: |state, name| state.channels.get(name).map(drop),
    },
    Section {
        tag: 0xf7,
        name: "usernames",
        check: |_, _| {},
        items: |state| {
            let names = state.accounts.iter().map(|(_, account)| account.name.clone());
            let named = names.filter(|name| name.contains('v')).map(String::into_bytes);
            Box::new(named.collect::<Vec<_>>().into_iter())
        },
        load: |state, name| state.accounts.id_of(str::from_utf8(name).ok()?).map(drop),
    },
];

fn written_later(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    let wrote = state.write_with(&LATER, &mut |chunk: &[u8]| {
        bytes.extend_from_slice(chunk);
        Ok::<_, ()>(())
    });
    assert_eq!(wrote, Ok(()));
    bytes
}

#[test]
fn new_sections_follow_v1_and_require_an_upgrade() {
    let state = populated_world(12).state;
    let old = written(&state);
    let new = written_later(&state);
    let sections = b"\xf3\x01\x03dev\xf7\x01\x04dave";
    assert_eq!(new, [&[1], &old[1..], sections].concat());
    let read_later = |bytes: &[u8]| State::read_with(&LATER, bytes.chunks(9).map(Ok::<_, ()>));
    assert_eq!(read_later(&new).as_ref(), Ok(&state));
    assert_eq!(read_later(&old).as_ref(), Ok(&state), "a checkpoint from an older build");
    assert_eq!(read(&new, 1_000), Err(CheckpointError::UpgradeNeeded));

    for (sections, what) in [
        (&b""[..], "none: that is version 1"),
        (b"\xf3\0", "an empty one"),
        (b"\xf7\x01\x04dave\xf3\x01\x03dev", "not ascending"),
        (b"\xf3\x01\x03dev\xf3\x01\x03dev", "one twice"),
        (b"\xf3\x01\x03who", "an invalid item"),
        (b"\xf3\x02\x03dev", "a missing item"),
    ] {
        let read = read_later(&[&[1], &old[1..], sections].concat());
        assert_matches!(read, Err(CheckpointError::Malformed { .. }), "{what}: {read:?}");
    }
}

#[test]
fn a_failed_load_names_the_section_and_an_omission_names_the_field() {
    let mut state = populated_world(12).state;
    state.settings.push = true;
    let bytes = written(&state);
    let error = State::read_checkpoint([Ok::<_, &str>(&bytes[..bytes.len() - 1])]).unwrap_err();
    assert!(format!("{error}").ends_with("in `switches`"), "{error}");
    assert_eq!(state.first_difference(&read(&bytes, 99).unwrap()), None);
    let without = State::read_with(&LATER, [Ok::<_, ()>(written_later(&state))]).unwrap();
    assert_eq!(state.first_difference(&without), Some("settings"));
}

/// Two builds write the same bytes until a newer feature is used.
#[test]
fn a_state_without_anything_new_is_written_as_version_1() {
    let state = World::with(&["alice", "bob"]).state;
    assert_eq!(written_later(&state), written(&state));
}

#[test]
fn truncated_and_extended_checkpoints_are_rejected() {
    let bytes = written(&populated_world(12).state);
    for end in 0..bytes.len() {
        let cut = read(&bytes[..end], 700);
        assert_matches!(cut, Err(CheckpointError::Malformed { .. }), "{end}: {cut:?}");
    }
    let longer: Vec<_> = bytes.iter().copied().chain([0]).collect();
    let offset = u64::try_from(bytes.len()).unwrap();
    assert_eq!(read(&longer, 700), Err(CheckpointError::Malformed { offset, section: "end" }));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    /// Any checkpoint that loads is a usable state: it re-encodes to the same bytes, and supports queries and
    /// commands.
    #[test]
    fn corrupt_checkpoints_are_rejected_or_valid(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
    ) {
        let mut bytes = written(&populated_world(12).state);
        for (at, byte) in changes {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if let Ok(state) = load(&bytes, 999) {
            let keeps_policy = state.policy_violations().is_empty();
            prop_assert_eq!(written(&state), bytes);
            let mut world = populated_world(12);
            world.state = state;
            for actor in ["alice", "bob", "carol", "erin"] {
                let inbox = world.state.inbox(world.id(actor), None, 9).unwrap();
                let in_all: u64 = inbox.items.iter().map(|item| item.unread).sum();
                prop_assert!(world.state.unread(world.id(actor)) == in_all || !keeps_policy);
                let _either: Outcome = world.send(actor, "#ops", "x");
                let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: true };
                let _either: Outcome = world.act(actor, deletion).outcome;
            }
        }
    }
}

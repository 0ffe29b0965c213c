//! Avatars and custom emoji: creation from uploads, visibility, replacement and removal.

use std::{assert_matches, format};

use crate::{
    Action, ChunkPosition, Event, FileAction, FileId, ImageAction, ImageFormat, MessageAction,
    MessageId, NewFile, Outcome, Rejection,
    limits::{CHUNK_BYTES_MAX, CUSTOM_EMOJI_MAX, DAY_US, LEVEL_6},
    tests::{
        checkpoint::{read, written},
        files::{add, attach, begin, upload_file},
        kit::{World, check_bytes, create, join},
        team::team,
    },
};

fn set_avatar(file: Option<FileId>) -> Action {
    Action::Image(ImageAction::SetAvatar { file })
}

pub(super) fn set_emoji(name: &str, file: FileId) -> Action {
    Action::Image(ImageAction::SetEmoji { name: name.into(), file })
}

pub(super) fn remove_emoji(name: &str) -> Action {
    Action::Image(ImageAction::RemoveEmoji { name: name.into() })
}

fn avatar_of(world: &World, actor: &str) -> Option<FileId> {
    world.state.account(world.id(actor)).unwrap().avatar
}

fn check_checkpoint(world: &World) {
    let read = read(&written(&world.state), 99).map(|state| state.at_level(world.state.level));
    assert!(read.as_ref() == Ok(&world.state));
}

#[test]
fn an_avatar_is_public_until_it_is_replaced() {
    let mut world = World::with(&["alice", "bob"]);
    let (first, second) =
        (upload_file(&mut world, "alice", 9), upload_file(&mut world, "alice", 9));
    assert_eq!(world.state.file(world.id("bob"), first).unwrap_err(), Rejection::NoSuchFile);
    let set = world.act("alice", set_avatar(Some(first)));
    assert_matches!(set.event, Some(Event::AccountChanged { account, .. }) if account == world.id("alice"));
    assert_eq!(avatar_of(&world, "alice"), Some(first));
    let seen = world.state.file(world.id("bob"), first).unwrap();
    assert_eq!((&*seen.view.name, &*seen.view.kind), ("alice.png", "image/png"));
    assert_eq!((seen.received, seen.chunks.len()), (9, 1));
    assert!(world.state.live().any(|index| Some(index) == seen.chunks.last()));
    check_checkpoint(&world);
    assert_eq!(world.act("alice", set_avatar(Some(first))).event, None, "the avatar is unchanged");
    // An avatar is no longer a file: it cannot be attached, uses no quota, and never expires.
    assert_eq!(
        world.act("alice", attach("@bob", "", &[first])).outcome,
        Err(Rejection::NoSuchFile)
    );
    assert_eq!(world.state.file_usage().files, 1);
    world.clock_us += 2 * DAY_US;
    assert_eq!(world.state.files_due(world.clock_us).map(|tick| tick.upto), Some(second));

    world.act("alice", set_avatar(Some(second))).outcome.unwrap();
    assert_eq!(world.state.file(world.id("bob"), first).unwrap_err(), Rejection::NoSuchFile);
    assert!(
        !world.state.live().any(|index| Some(index) == seen.chunks.last()),
        "the old avatar is dead"
    );
    assert!(world.state.checkpoint_due_us().is_some());
    assert!(world.act("alice", set_avatar(None)).event.is_some());
    assert_eq!((avatar_of(&world, "alice"), world.state.live().count()), (None, 0));
}

#[test]
fn an_image_must_be_small_complete_and_the_callers_own() {
    let mut world = World::with(&["alice", "bob"]);
    let of_bob = upload_file(&mut world, "bob", 1);
    let half = begin(&mut world, "alice", 2);
    let (empty, large) = (
        upload_file(&mut world, "alice", 0),
        upload_file(&mut world, "alice", CHUNK_BYTES_MAX as u64 + 1),
    );
    let text = NewFile { name: "a.svg".into(), kind: "image/svg+xml".into(), bytes: 1, size: None };
    world.act("alice", Action::File(FileAction::Begin(text))).outcome.unwrap();
    let text = FileId(world.state.applied());
    add(&mut world, "alice", text, (ChunkPosition::At(0), 1)).outcome.unwrap();
    let sent = upload_file(&mut world, "alice", 1);
    world.act("alice", attach("@bob", "", &[sent])).outcome.unwrap();
    let shown = upload_file(&mut world, "alice", 1);
    world.act("alice", set_avatar(Some(shown))).outcome.unwrap();
    let before = world.state.clone();
    for (file, rejection) in [
        (of_bob, Rejection::NoSuchFile),
        (FileId(1), Rejection::NoSuchFile),
        (half, Rejection::FileIncomplete),
        (empty, Rejection::ImageInvalid),
        (large, Rejection::ImageInvalid),
        (text, Rejection::ImageInvalid),
        (sent, Rejection::FileSent),
    ] {
        assert_eq!(world.act("alice", set_avatar(Some(file))).outcome, Err(rejection));
        assert_eq!(world.act("alice", set_emoji("ship", file)).outcome, Err(rejection));
    }
    assert_eq!(world.act("alice", set_emoji("ship", shown)).outcome, Err(Rejection::FileSent));
    assert!(world.state.images == before.images && world.state.files == before.files);
}

#[test]
fn custom_emoji_are_shared_and_usable_as_reactions() {
    let mut world = team();
    world.act("mia", create("ops")).outcome.unwrap();
    world.act("max", join("ops")).outcome.unwrap();
    world.send("mia", "#ops", "done").unwrap();
    let message = MessageId(world.state.applied());
    let react = |world: &mut World, emoji: &str| -> Outcome {
        let react = MessageAction::React { message, emoji: emoji.into(), added: true };
        world.act("max", Action::Message(react)).outcome
    };
    assert_eq!(react(&mut world, ":ship:"), Err(Rejection::EmojiInvalid), "before");
    world.state.level = LEVEL_6;
    assert_eq!(react(&mut world, ":ship:"), Err(Rejection::NoSuchEmoji));

    let (file, other) = (upload_file(&mut world, "mia", 9), upload_file(&mut world, "max", 9));
    assert_eq!(world.act("mia", set_emoji("Ship", file)).outcome, Err(Rejection::NameInvalid));
    let added = world.act("mia", set_emoji("ship", file)).event.unwrap();
    assert!(world.state.sees(world.id("otto"), &added));
    assert_eq!(world.act("max", set_emoji("ship", other)).outcome, Err(Rejection::EmojiExists));
    let all = world.state.emoji(crate::AccountId(1));
    assert_eq!((all.len(), &*all[0].name, &*all[0].by, all[0].file), (1, "ship", "mia", file));
    assert!(world.state.file(world.id("otto"), file).unwrap().view.name == "ship.png");
    react(&mut world, ":ship:").unwrap();
    check_checkpoint(&world);

    // The emoji outlives its creator's account, and an admin can remove it.
    let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: true };
    world.act("mia", deletion).outcome.unwrap();
    assert_eq!(world.state.emoji(crate::AccountId(1)).len(), 1);
    assert_eq!(world.act("max", remove_emoji("ship")).outcome, Err(Rejection::NotAllowed));
    world.act("anna", remove_emoji("ship")).outcome.unwrap();
    let noted = world.state.audit_log(world.id("anna"), None, 1).unwrap();
    assert_matches!(noted[0].action, crate::AuditAction::EmojiRemoved { .. });
    assert_eq!(world.act("anna", remove_emoji("ship")).outcome, Err(Rejection::NoSuchEmoji));
    assert_eq!(world.state.file(world.id("max"), file).unwrap_err(), Rejection::NoSuchFile);
}

#[test]
fn a_reaction_outlives_its_emoji_and_can_be_removed() {
    let mut world = World::with(&["alice", "bob"]);
    world.state.level = LEVEL_6;
    let file = upload_file(&mut world, "alice", 9);
    world.act("alice", set_emoji("ship", file)).outcome.unwrap();
    world.send("alice", "@bob", "done").unwrap();
    let message = MessageId(world.state.applied());
    let react =
        |added| Action::Message(MessageAction::React { message, emoji: ":ship:".into(), added });
    world.act("bob", react(true)).outcome.unwrap();
    world.act("alice", remove_emoji("ship")).outcome.unwrap();
    check_checkpoint(&world);
    assert!(world.act("bob", react(false)).event.is_some());
    assert_eq!(world.act("bob", react(true)).outcome, Err(Rejection::NoSuchEmoji));
}

#[test]
fn custom_emoji_are_limited() {
    let mut world = World::with(&["alice"]);
    for at in 0..CUSTOM_EMOJI_MAX {
        let file = upload_file(&mut world, "alice", 1);
        world.act("alice", set_emoji(&format!("e{at}"), file)).outcome.unwrap();
    }
    let file = upload_file(&mut world, "alice", 1);
    assert_eq!(world.act("alice", set_emoji("more", file)).outcome, Err(Rejection::TooManyEmoji));
    world.act("alice", set_emoji("e7", file)).outcome.unwrap();
    assert_eq!(world.state.emoji(crate::AccountId(1)).len(), CUSTOM_EMOJI_MAX);
}

#[test]
fn an_avatar_is_deleted_with_its_account() {
    let mut world = World::with(&["alice", "bob"]);
    let file = upload_file(&mut world, "alice", 9);
    world.act("alice", set_avatar(Some(file))).outcome.unwrap();
    let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: false };
    world.act("alice", deletion).outcome.unwrap();
    assert_eq!(world.state.file(world.id("bob"), file).unwrap_err(), Rejection::NoSuchFile);
    assert_eq!(world.state.live().count(), 0);
    check_checkpoint(&world);
}

/// A state without files also keeps its images.
#[test]
fn avatar_and_emoji_sections_are_frozen() {
    let mut world = World::with(&["alice", "bob"]);
    let (mine, ship) = (upload_file(&mut world, "alice", 9), begin(&mut world, "bob", 300));
    add(&mut world, "bob", ship, (ChunkPosition::At(0), 300)).outcome.unwrap();
    add(&mut world, "bob", ship, (ChunkPosition::Preview(ImageFormat::Gif), 3)).outcome.unwrap();
    world.act("alice", set_avatar(Some(mine))).outcome.unwrap();
    world.act("bob", set_emoji("ship", ship)).outcome.unwrap();
    let bytes = written(&world.state);
    check_bytes("checkpoint_images.txt", &bytes);
    assert_eq!(read(&bytes, 1_000).as_ref(), Ok(&world.state));
    let small = world.state.without_files();
    assert_eq!(small.live().count(), 2);
}

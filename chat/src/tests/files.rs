//! Attachments: chunked uploads, sending, visibility and deletion.

use std::{format, vec, vec::Vec};

use crate::{
    Action, Applied, Body, Bytes, ChunkPosition, CommandResponse, Details, FileAction, FileChunk,
    FileId, FileRetention, FileTick, ImageFormat, MessageId, NewFile, Posting, Rejection,
    SetFileLimits, State, Target,
    files::FileLimits,
    limits::{
        CHUNK_BYTES_MAX, DAY_US, EARLY_FILES_MAX, FILE_NAME_BYTES_MAX, FILE_SHARES,
        FILES_PER_MESSAGE_MAX, SECOND_US, UPLOADS_MAX,
    },
    tests::{
        access_kit::assert_round_trip,
        checkpoint::{read, written},
        kit::{World, check_bytes, create, join, send, target},
    },
};

const FULL: u64 = CHUNK_BYTES_MAX as u64;

fn about(name: &str, bytes: u64) -> NewFile {
    NewFile { name: name.into(), kind: "image/png".into(), bytes, size: Some((640, 480)) }
}

fn posting(to: Target, text: &str) -> Posting {
    Posting {
        to,
        text: text.into(),
        reply_to: None,
        after_request: None,
        mentions: Vec::new(),
        everyone: false,
    }
}

pub(super) fn attach(to: &str, text: &str, files: &[FileId]) -> Action {
    Action::File(FileAction::Post { posting: posting(target(to), text), files: files.into() })
}

pub(super) fn begin(world: &mut World, actor: &str, bytes: u64) -> FileId {
    let begun = world.act(actor, Action::File(FileAction::Begin(about("a.png", bytes))));
    let CommandResponse::FileBegun { file } = begun.outcome.unwrap().response else {
        panic!("{begun:?}")
    };
    file
}

pub(super) fn add(
    world: &mut World,
    actor: &str,
    file: FileId,
    (position, bytes): (ChunkPosition, usize),
) -> Applied {
    let (account, session) = world.people[actor];
    let bytes = Bytes(vec![7; bytes]);
    let request = world.request();
    let applied = world
        .apply(request, Body::FileChunk(FileChunk { account, session, file, position, bytes }));
    assert_eq!(applied.event, None);
    applied
}

/// The bytes received after a chunk, and whether the chunk was a duplicate.
fn upto(applied: Applied) -> Result<(u64, bool), Rejection> {
    let accepted = applied.outcome?;
    let CommandResponse::ChunkAdded { upto, .. } = accepted.response else {
        panic!("{accepted:?}")
    };
    Ok((upto, accepted.repeated))
}

/// Uploads a complete file of this size.
pub(super) fn upload_file(world: &mut World, actor: &str, bytes: u64) -> FileId {
    let file = begin(world, actor, bytes);
    for offset in (0..bytes).step_by(CHUNK_BYTES_MAX) {
        let size = usize::try_from((bytes - offset).min(FULL)).unwrap();
        upto(add(world, actor, file, (ChunkPosition::At(offset), size))).unwrap();
    }
    file
}

fn sent(applied: Applied) -> MessageId {
    let CommandResponse::Sent { id, .. } = applied.outcome.unwrap().response else {
        panic!("{applied:?}")
    };
    id
}

fn details(world: &World, actor: &str, message: MessageId) -> Details {
    world.state.details(&world.state.message(world.id(actor), message).unwrap())
}

fn people() -> World {
    let mut world = World::with(&["alice", "bob", "carol"]);
    world.act("alice", create("ops")).outcome.unwrap();
    world.act("bob", join("ops")).outcome.unwrap();
    world
}

fn live(state: &State) -> Vec<u64> {
    let mut live: Vec<u64> = state.live().collect();
    live.sort_unstable();
    live
}

#[test]
fn chunk_uploads_are_idempotent() {
    let mut world = people();
    let file = begin(&mut world, "alice", 2 * FULL + 5);
    let mut try_add =
        |offset, bytes| upto(add(&mut world, "alice", file, (ChunkPosition::At(offset), bytes)));
    assert_eq!(try_add(FULL, 5), Err(Rejection::FileGap), "the first is missing");
    assert_eq!(try_add(0, 100), Ok((100, false)));
    assert_eq!(try_add(100, 5), Err(Rejection::FileGap), "offsets must be chunk-aligned");
    assert_eq!(try_add(FULL, 5), Err(Rejection::FileGap), "the first is not full");
    assert_eq!(try_add(0, 60), Ok((100, true)));
    assert_eq!(try_add(0, CHUNK_BYTES_MAX), Ok((FULL, false)), "a full chunk replaces a short one");
    assert_eq!(try_add(0, CHUNK_BYTES_MAX), Ok((FULL, true)));
    assert_eq!(try_add(FULL, CHUNK_BYTES_MAX + 1), Err(Rejection::FileGap));
    assert_eq!(try_add(FULL, CHUNK_BYTES_MAX), Ok((2 * FULL, false)));
    assert_eq!(try_add(2 * FULL, 6), Err(Rejection::FileGap), "beyond its end");
    assert_eq!(try_add(2 * FULL, 5), Ok((2 * FULL + 5, false)));
    assert_eq!(
        upto(add(&mut world, "bob", file, (ChunkPosition::At(0), 5))),
        Err(Rejection::NoSuchFile)
    );
    let alice = world.id("alice");
    let source = world.state.file(alice, file).unwrap();
    assert_eq!(source.chunks.len(), 3);
    assert!(source.chunks.iter().eq(live(&world.state)));
    assert!(!world.state.remembers(alice, world.log.last().unwrap().request()));
}

#[test]
fn only_readers_of_a_message_can_read_its_files() {
    let mut world = people();
    let private = Action::CreateChannel { name: "dev".into(), private: true, topic: "".into() };
    world.act("alice", private).outcome.unwrap();
    let seen = |world: &World, file| {
        let can_read = |actor: &&str| world.state.file(world.id(actor), file).is_ok();
        ["alice", "bob", "carol"].iter().copied().filter(can_read).collect::<Vec<_>>()
    };
    for (to, readers) in [
        ("#ops", vec!["alice", "bob", "carol"]),
        ("#dev", vec!["alice"]),
        ("@carol", vec!["alice", "carol"]),
    ] {
        let file = upload_file(&mut world, "alice", 5);
        assert_eq!(seen(&world, file), ["alice"], "before");
        let message = sent(world.act("alice", attach(to, "", &[file])));
        assert_eq!(seen(&world, file), readers, "{to}");
        let shown = details(&world, "alice", message).files;
        assert_eq!((shown.len(), shown[0].id, shown[0].bytes), (1, file, 5));
        assert_eq!((&*shown[0].name, shown[0].size), ("a.png", Some((640, 480))));
        assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
        if to == "@carol" {
            // Hiding a message hides its files.
            world.act("carol", Action::Delete { message }).outcome.unwrap();
            assert_eq!(seen(&world, file), ["alice"]);
        }
        world.act("alice", Action::Delete { message }).outcome.unwrap();
        assert!(seen(&world, file).is_empty(), "{to}");
    }
    assert_eq!(live(&world.state), []);
}

#[test]
fn only_complete_own_files_can_be_attached_and_only_once() {
    let mut world = people();
    let (one, other) = (upload_file(&mut world, "alice", 0), upload_file(&mut world, "bob", 1));
    let half = begin(&mut world, "alice", 1);
    let too_many = vec![one; FILES_PER_MESSAGE_MAX + 1];
    for (files, rejection) in [
        (&[][..], Rejection::TooManyFiles),
        (&too_many, Rejection::TooManyFiles),
        (&[one, one], Rejection::FileSent),
        (&[one, other], Rejection::NoSuchFile),
        (&[one, half], Rejection::FileIncomplete),
        (&[FileId(1)], Rejection::NoSuchFile),
    ] {
        assert_eq!(world.act("alice", attach("#ops", "", files)).outcome, Err(rejection));
    }
    let request = world.request();
    let first = world.act_as(request, "alice", attach("#ops", "", &[one]));
    let again = world.act_as(request, "alice", attach("#ops", "", &[one]));
    assert_eq!(sent(first), sent(again));
    let another = world.act_as(request, "alice", attach("#ops", "", &[half]));
    assert_eq!(another.outcome, Err(Rejection::RequestIdConflict));
    assert_eq!(
        world.act("alice", attach("#ops", "", &[one])).outcome,
        Err(Rejection::FileSent),
        "it is already attached"
    );
    let dropped = Action::File(FileAction::Drop { file: one });
    assert_eq!(world.act("alice", dropped).outcome, Err(Rejection::FileSent));
    world.act("alice", Action::File(FileAction::Drop { file: half })).outcome.unwrap();
    // An edit may empty the body only if the message has attachments.
    let message = sent(world.act("bob", attach("#ops", "look", &[other])));
    world.act("bob", Action::Edit { message, text: "".into() }).outcome.unwrap();
    let message = sent(world.act("bob", send("#ops", "hi")));
    let emptied = world.act("bob", Action::Edit { message, text: "".into() });
    assert_eq!(emptied.outcome, Err(Rejection::TextEmpty));
}

#[test]
fn deleting_a_message_deletes_its_files_and_schedules_a_checkpoint() {
    type End = fn(&mut World, MessageId);
    let ends: [(&str, bool, End); 5] = [
        ("deleted", false, |world, message| {
            world.act("bob", Action::Delete { message }).outcome.unwrap();
        }),
        ("removed", false, |world, message| {
            let action = crate::TeamAction::RemoveMessage { message };
            world.act("alice", Action::Team(action)).outcome.unwrap();
        }),
        ("expired", false, |world, _| {
            let keep = crate::TeamAction::Set(crate::Setting::KeepFor { within_us: 5 * SECOND_US });
            world.act("owner", Action::Team(keep)).outcome.unwrap();
            world.clock_us += 6 * SECOND_US;
            let (tick, _) = world.state.due(Default::default(), 99, world.clock_us);
            let request = world.request();
            world.apply(request, Body::Tick(tick.unwrap())).outcome.unwrap();
        }),
        ("the account erased", false, |world, _| {
            let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: true };
            world.act("bob", deletion).outcome.unwrap();
        }),
        ("the account deleted", true, |world, _| {
            let deletion = Action::DeleteAccount { password_generation: 0, erase_messages: false };
            world.act("bob", deletion).outcome.unwrap();
        }),
    ];
    for (what, stays, end) in ends {
        let mut world = World::new();
        let (request, token) = (world.request(), world.token());
        world.register_as(request, "owner", Some(super::kit::OWNER_TOKEN), token);
        for actor in ["alice", "bob"] {
            world.register(actor).outcome.unwrap();
        }
        world.act("alice", create("ops")).outcome.unwrap();
        world.act("bob", join("ops")).outcome.unwrap();
        let (file, upload) =
            (upload_file(&mut world, "bob", FULL + 1), upload_file(&mut world, "bob", 1));
        upto(add(&mut world, "bob", file, (ChunkPosition::Preview(ImageFormat::Png), 9))).unwrap();
        let message = sent(world.act("bob", attach("#ops", "", &[file])));
        assert_eq!(live(&world.state).len(), 5, "{what}");
        assert_eq!(world.state.checkpoint_due_us(), None, "{what}");
        end(&mut world, message);
        assert!(world.state.checkpoint_due_us().is_some(), "{what}");
        let is_there = |file| world.state.files.get(file).is_some();
        assert_eq!(
            (is_there(file), is_there(upload)),
            (stays, !what.contains("account")),
            "{what}"
        );
        assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
    }
}

#[test]
fn uploads_and_old_files_are_removed_in_time() {
    let mut world = people();
    let (given_up, kept) =
        (upload_file(&mut world, "alice", 1), upload_file(&mut world, "alice", 2));
    let message = sent(world.act("alice", attach("#ops", "look", &[kept])));
    let tick = |world: &mut World| {
        let Some(tick) = world.state.files_due(world.clock_us) else { return false };
        let request = world.request();
        world.apply(request, Body::FileTick(tick)).outcome.is_ok()
    };
    assert!(!tick(&mut world));
    // An early tick removes nothing, because the fold checks log time.
    let request = world.request();
    world.apply(request, Body::FileTick(FileTick { upto: kept })).outcome.unwrap();
    assert!(world.state.files.get(given_up).is_some());
    world.clock_us += DAY_US + SECOND_US;
    assert!(tick(&mut world) && !tick(&mut world));
    assert!(world.state.files.get(given_up).is_none());

    let limits =
        |keep| Action::File(FileAction::SetLimits(SetFileLimits { keep, ..Default::default() }));
    let keep = Some(FileRetention::For { within_us: 2 * DAY_US });
    assert_eq!(world.act("alice", limits(keep)).outcome, Err(Rejection::NotAllowed));
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "owner", Some(super::kit::OWNER_TOKEN), token).outcome.unwrap();
    world.act("owner", limits(keep)).outcome.unwrap();
    assert!(!tick(&mut world));
    world.clock_us += DAY_US + SECOND_US;
    assert!(tick(&mut world));
    // The message stays, and reports the expired file.
    let shown = details(&world, "bob", message);
    assert_eq!((shown.files.len(), shown.expired_files), (0, 1));
    assert!(world.state.message(world.id("bob"), message).unwrap().body.is_some());
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
}

#[test]
fn one_account_cannot_exhaust_the_file_count_with_empty_files() {
    let mut world = people();
    world.state.pass_level(world.state.applied() + 1, 14);
    let (alice, first) = (world.id("alice"), begin(&mut world, "alice", 0));
    let (begun, _) = world.state.account_known(alice).requests.iter().last().unwrap();
    let (begun, fresh) = (*begun, world.request());
    let empty = world.state.files.get(first).unwrap().clone();
    for number in 1..EARLY_FILES_MAX as u64 / FILE_SHARES {
        assert_eq!(world.state.may_begin_file(alice, fresh), Ok(()));
        world.state.files.add(FileId(first.0 + number), empty.clone());
    }
    assert_eq!(world.state.may_begin_file(alice, fresh), Err(Rejection::FileQuota));
    assert_eq!(world.state.may_begin_file(world.id("bob"), fresh), Ok(()));
    assert_eq!(world.state.may_begin_file(alice, begun), Ok(()), "a retry gets its outcome");
    world.state.files.remove(first);
    assert_eq!(world.state.may_begin_file(alice, fresh), Ok(()));
}

#[test]
fn files_are_limited() {
    let mut world = people();
    let begin_as = |world: &mut World, about| {
        world.act("alice", Action::File(FileAction::Begin(about))).outcome.map(|_| ())
    };
    let long = "x".repeat(FILE_NAME_BYTES_MAX + 1);
    for name in ["", " a", "a/b", "a\\b", "a\nb", ".", "..", &long] {
        assert_eq!(begin_as(&mut world, about(name, 1)), Err(Rejection::FileInvalid), "{name:?}");
    }
    for kind in ["", "image", "image/", "text/html; charset=x", "a b/c", "text/html\r\nx: y"] {
        let file = NewFile { kind: kind.into(), ..about("a", 1) };
        assert_eq!(begin_as(&mut world, file), Err(Rejection::FileInvalid), "{kind:?}");
    }
    let FileLimits { file_bytes, all_bytes, .. } = FileLimits::default();
    assert_eq!(begin_as(&mut world, about("a", file_bytes + 1)), Err(Rejection::FileTooLarge));
    for _ in 0..UPLOADS_MAX {
        begin(&mut world, "alice", 1);
    }
    assert_eq!(begin_as(&mut world, about("a", 1)), Err(Rejection::TooManyUploads));
    // One account may have a quarter of all.
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "owner", Some(super::kit::OWNER_TOKEN), token).outcome.unwrap();
    let change = SetFileLimits { all_bytes: Some(400), ..SetFileLimits::default() };
    world.act("owner", Action::File(FileAction::SetLimits(change))).outcome.unwrap();
    let mut begun = |actor, bytes| {
        let about = about("a", bytes);
        world.act(actor, Action::File(FileAction::Begin(about))).outcome.map(|_| ())
    };
    assert_eq!(begun("bob", 101), Err(Rejection::FileQuota));
    assert_eq!(begun("bob", 100), Ok(()));
    assert_eq!(begun("carol", 100), Ok(()));
    assert_eq!(begun("owner", 101), Err(Rejection::FilesFull));
    assert_eq!(begun("owner", 100), Ok(()));
    assert!(all_bytes > 400);
    let too_much = SetFileLimits { all_bytes: Some(u64::MAX), ..SetFileLimits::default() };
    let refused = world.act("owner", Action::File(FileAction::SetLimits(too_much)));
    assert_eq!(refused.outcome, Err(Rejection::FileLimitsInvalid));
    let largest = world.state.largest_files(world.id("owner"), 2).unwrap();
    assert_eq!(
        largest.iter().map(|file| (&*file.by, file.bytes)).collect::<Vec<_>>(),
        [("bob", 100), ("carol", 100)]
    );
}

#[test]
fn higher_limits_and_packed_chunk_lists_need_the_storage_level() {
    let mut world = people();
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "owner", Some(super::kit::OWNER_TOKEN), token).outcome.unwrap();
    let set = |world: &mut World, file_bytes, all_bytes| {
        let change =
            SetFileLimits { file_bytes: Some(file_bytes), all_bytes: Some(all_bytes), keep: None };
        world.act("owner", Action::File(FileAction::SetLimits(change))).outcome.is_ok()
    };
    let mut checkpoint_growth = Vec::new();
    for (level, each, all, files) in
        [(14, 100 << 20, 50 << 30, 262_144), (15, 1 << 30, 4 << 40, 4 << 20)]
    {
        world.state.pass_level(world.state.applied() + 1, level);
        assert!(!set(&mut world, each + 1, all) && !set(&mut world, each, all + 1));
        assert!(set(&mut world, each, all));
        assert_eq!(world.state.file_usage().files_max, files);
        assert_eq!(world.state.clone().at_level(0).separates_files(), level == 15);
        let before = written(&world.state).len();
        upload_file(&mut world, "alice", 600 * FULL);
        let bytes = written(&world.state);
        checkpoint_growth.push(bytes.len() - before);
        assert_eq!(
            read(&bytes, 1_000).map(|state| state.at_level(level)).as_ref(),
            Ok(&world.state)
        );
    }
    assert!(checkpoint_growth[1] < 200 && checkpoint_growth[0] > 1_000, "{checkpoint_growth:?}");
}

/// Uses every file section of feature level 6.
#[test]
fn sections_of_files_are_frozen() {
    let mut world = people();
    let (file, expired) =
        (upload_file(&mut world, "alice", FULL + 3), upload_file(&mut world, "alice", 1));
    upto(add(&mut world, "alice", file, (ChunkPosition::Preview(ImageFormat::Jpeg), 9))).unwrap();
    sent(world.act("alice", attach("#ops", "look", &[expired, file])));
    begin(&mut world, "bob", 7);
    world.state.files.remove(expired);
    world.state.files.limits.file_bytes = 1 << 20;
    let bytes = written(&world.state);
    check_bytes("checkpoint_files.txt", &bytes);
    assert_eq!(read(&bytes, 1_000).as_ref(), Ok(&world.state));
    // A state without files reports them as expired.
    let small = world.state.without_files();
    assert_eq!(read(&written(&small), 1_000).as_ref(), Ok(&small));
    assert_eq!(small.live().count(), 1);
}

#[test]
fn upload_metadata_is_private_survives_a_checkpoint_and_ends_with_sending() {
    let mut world = people();
    let (file, alice) = (upload_file(&mut world, "alice", 5), world.id("alice"));
    let set =
        |metadata: &str| Action::File(FileAction::SetMetadata { file, metadata: metadata.into() });
    let longest = "k".repeat(crate::limits::UPLOAD_METADATA_BYTES_MAX);
    for invalid in ["", "a\nb", &format!("{longest}k")] {
        assert_eq!(world.act("alice", set(invalid)).outcome, Err(Rejection::FileInvalid));
    }
    assert_eq!(world.act("bob", set("a")).outcome, Err(Rejection::NoSuchFile));
    world.act("alice", set(&longest)).outcome.unwrap();
    assert_eq!(world.state.upload(alice, file).unwrap().metadata, longest);
    assert_eq!(world.state.upload(world.id("bob"), file), None);
    assert_eq!(read(&written(&world.state), 99).as_ref(), Ok(&world.state));
    sent(world.act("alice", attach("#ops", "", &[file])));
    assert_eq!(world.act("alice", set("a")).outcome, Err(Rejection::NoSuchFile));
    assert_round_trip(&world.state);
}

//! Link previews, from the queue to their erasure.

use alloc::{format, string::String, vec, vec::Vec};

use super::{
    access_kit::{assert_round_trip, delete_channel, message_id, must, new_team, raise},
    kit::{World, create, join},
    undo::undo_within,
};
use crate::{
    Action, Body, Bytes, ChunkPosition, FileAction, FileChunk, FileId, ImageFormat, MessageId,
    NewFile, Outcome, Rejection, Role, SetFileLimits, Setting, SystemAction, TeamAction,
    limits::{LEVEL_16, LEVEL_17, NEWEST_LEVEL},
    link_previews::*,
};

const URL: &str = "https://a.test/page";

const fn set(scope: PreviewScope) -> Action {
    Action::Team(TeamAction::Set(Setting::LinkPreviews(scope)))
}

fn team() -> World {
    team_at(NEWEST_LEVEL)
}

fn team_at(level: u16) -> World {
    let mut world = new_team();
    raise(&mut world.state, level);
    must(&mut world, "olga", set(PreviewScope::Public));
    must(&mut world, "olga", create("links"));
    must(&mut world, "mia", join("links"));
    world
}

fn apply(world: &mut World, body: Body) -> Outcome {
    let request = world.request();
    world.apply(request, body).outcome
}

fn fetched(world: &mut World, body: u64, image: Option<FileId>) {
    let preview =
        LinkPreview { url: URL.into(), title: "Title".into(), image, ..LinkPreview::default() };
    apply(world, Body::System(SystemAction::Preview(body, PreviewStep::Fetched(vec![preview]))))
        .unwrap();
}

fn begin_image(world: &mut World, id: MessageId, bytes: u32) -> Result<FileId, Rejection> {
    apply(
        world,
        Body::System(SystemAction::Preview(id.0, PreviewStep::BeginImage(ImageFormat::Png, bytes))),
    )?;
    Ok(FileId(world.state.applied()))
}

/// Mia posts a link, and the leader uploads its image.
fn post(world: &mut World) -> (MessageId, FileId) {
    let id = message_id(world.send("mia", "#links", URL));
    let (file, account) = (begin_image(world, id, 1).unwrap(), world.id("mia"));
    let chunk = FileChunk {
        account,
        session: LEADER_SESSION,
        file,
        position: ChunkPosition::At(0),
        bytes: Bytes(vec![1]),
    };
    apply(world, Body::FileChunk(chunk)).unwrap();
    (id, file)
}

fn shown(world: &World, id: MessageId) -> Vec<LinkPreview> {
    let (state, olga) = (&world.state, world.id("olga"));
    let message = state
        .find(olga, id)
        .and_then(|(conversation, post)| state.message_at(olga, conversation, post.seq));
    message.map(|it| state.previews_of(&it)).unwrap_or_default()
}

#[test]
fn a_preview_and_its_image_go_with_the_message_or_the_link() {
    type Way = fn(MessageId) -> (&'static str, Action);
    let ways: [Way; 6] = [
        |message| ("mia", Action::Delete { message }),
        |message| ("mia", Action::Edit { message, text: "no link".into() }),
        |message| ("mia", Action::Team(TeamAction::RemovePreviews(message))),
        |message| ("olga", Action::Team(TeamAction::RemoveMessage { message })),
        |_| ("mia", Action::DeleteAccount { password_generation: 0, erase_messages: true }),
        |_| ("olga", delete_channel("links")),
    ];
    for (way, is_halfway) in ways.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut world = team();
        must(&mut world, "olga", undo_within(0));
        let (id, file) = post(&mut world);
        if !is_halfway {
            fetched(&mut world, id.0, Some(file));
            assert_eq!(shown(&world, id)[0].image, Some(file));
            world.state.file(world.id("olga"), file).unwrap();
        }
        assert_round_trip(&world.state);
        let (actor, action) = way(id);
        must(&mut world, actor, action);
        fetched(&mut world, id.0, Some(file));
        assert!(!format!("{:?}", world.state.link_previews).contains("a.test"));
        assert_eq!((world.state.files.len(), world.state.queued_links().count()), (0, 0));
        assert!(world.state.checkpoint_due_us().is_some());
        assert_round_trip(&world.state);
    }
}

#[test]
fn an_edit_keeps_a_preview_unless_its_author_has_removed_it() {
    let mut world = team();
    let (message, file) = post(&mut world);
    fetched(&mut world, message.0, Some(file));
    let edit = || Action::Edit { message, text: format!("see {URL}") };
    must(&mut world, "mia", edit());
    let body = world.state.applied();
    fetched(&mut world, body, Some(file));
    assert_eq!(shown(&world, message)[0].image, Some(file));

    let remove = || Action::Team(TeamAction::RemovePreviews(message));
    assert_eq!(world.act("olga", remove()).outcome, Err(Rejection::NotAuthor));
    must(&mut world, "mia", remove());
    must(&mut world, "mia", edit());
    assert_eq!((shown(&world, message).len(), world.state.queued_links().count()), (0, 0));
}

#[test]
fn only_the_links_of_members_within_the_scope_are_queued() {
    let mut world = team();
    let queued_after = |world: &mut World, to| {
        world.send("mia", to, URL).unwrap();
        world.state.queued_links().count()
    };
    assert_eq!(queued_after(&mut world, "@olga"), 0);
    assert_eq!(world.act("mia", set(PreviewScope::All)).outcome, Err(Rejection::NotAllowed));
    must(&mut world, "olga", set(PreviewScope::All));
    assert_eq!(queued_after(&mut world, "@olga"), 1);
    assert_eq!(world.state.clone().without_sessions().queued_links().count(), 0);
    must(&mut world, "olga", set(PreviewScope::Public));
    must(&mut world, "olga", Action::SetRegistration { registration: crate::Registration::Invite });
    must(
        &mut world,
        "olga",
        Action::Team(TeamAction::SetRole { user: "mia".into(), role: Role::Guest }),
    );
    assert_eq!(queued_after(&mut world, "#links"), 0);
}

#[test]
fn an_image_needs_room_and_must_be_complete_and_its_own() {
    let mut world = team();
    let (_, other) = post(&mut world);
    for is_own in [true, false] {
        let id = message_id(world.send("mia", "#links", URL));
        assert_eq!(begin_image(&mut world, id, IMAGE_BYTES_MAX + 1), Err(Rejection::FileInvalid));
        let own = begin_image(&mut world, id, IMAGE_BYTES_MAX).unwrap();
        fetched(&mut world, id.0, Some(if is_own { own } else { other }));
        assert_eq!((shown(&world, id)[0].image, world.state.files.len()), (None, 1));
    }
    world.state.files.limits.all_bytes = 40;
    let id = message_id(world.send("mia", "#links", URL));
    assert_eq!(begin_image(&mut world, id, 10), Err(Rejection::FileTooLarge));
}

#[test]
fn from_level_17_images_have_their_own_budget_and_the_oldest_make_room() {
    let mut world = team_at(LEVEL_16);
    let limit = |bytes| {
        let change = SetFileLimits { file_bytes: None, all_bytes: Some(bytes), keep: None };
        Action::File(FileAction::SetLimits(change))
    };
    let upload = |bytes| {
        let file = NewFile { name: "a".into(), kind: "text/plain".into(), bytes, size: None };
        Action::File(FileAction::Begin(file))
    };
    let show = |world: &mut World| {
        let (id, file) = post(world);
        fetched(world, id.0, Some(file));
        id
    };
    must(&mut world, "olga", limit(20));
    let ids = [(); 5].map(|()| show(&mut world));
    let with_images = |world: &World| {
        assert_round_trip(&world.state);
        ids.map(|id| shown(world, id)[0].image.is_some())
    };
    assert_eq!(with_images(&world), [true; 5]);
    assert_eq!(world.act("mia", upload(1)).outcome, Err(Rejection::FileQuota));
    let id = message_id(world.send("mia", "#links", URL));
    assert_eq!(begin_image(&mut world, id, 1), Err(Rejection::FileQuota));

    raise(&mut world.state, LEVEL_17);
    assert_eq!(with_images(&world), [false, false, false, true, true]);
    let (_, pending) = post(&mut world);
    assert_eq!(world.state.check_uploads(world.id("mia"), &[pending]), Err(Rejection::FileSent));
    must(&mut world, "mia", upload(5));
    assert_eq!(world.act("mia", upload(1)).outcome, Err(Rejection::FileQuota));
    let newest = show(&mut world);
    assert_eq!(with_images(&world), [false, false, false, false, true]);
    assert_eq!(world.state.file_usage().bytes, 5);
    must(&mut world, "olga", limit(10));
    assert_eq!(with_images(&world), [false; 5]);
    assert!(shown(&world, newest)[0].image.is_some());
}

#[test]
fn the_queue_is_bounded_for_each_author_and_for_all() {
    let mut world = team();
    for number in 1..=QUEUE_MAX / QUEUE_PER_ACCOUNT_MAX + 1 {
        let name = String::leak(format!("user{number}"));
        world.register(name);
        must(&mut world, name, join("links"));
        for _ in 0..=QUEUE_PER_ACCOUNT_MAX {
            world.send(name, "#links", URL).unwrap();
        }
        assert_eq!(
            world.state.queued_links().count(),
            QUEUE_MAX.min(number * QUEUE_PER_ACCOUNT_MAX)
        );
    }
}

#[test]
fn the_oldest_previews_make_room() {
    let mut world = team();
    let (first, file) = post(&mut world);
    fetched(&mut world, first.0, Some(file));
    for _ in 0..MESSAGES_MAX {
        assert_eq!(world.state.files.len(), 1);
        let id = message_id(world.send("mia", "#links", URL));
        fetched(&mut world, id.0, None);
    }
    assert_eq!((shown(&world, first).len(), world.state.files.len()), (0, 0));
}

#[test]
fn a_link_without_a_scheme_may_have_capitals_from_level_17_on() {
    for (level, count) in [(LEVEL_16, 0), (LEVEL_17, 1)] {
        let mut world = team_at(level);
        message_id(world.send("mia", "#links", "Www.a.test"));
        assert_eq!(world.state.queued_links().count(), count);
    }
}

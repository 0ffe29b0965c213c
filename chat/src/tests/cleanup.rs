//! Bounded work: large deletions take effect at once and finish later, and reads cost as much as their page.

use std::{format, vec::Vec};

use crate::{
    Action, Body, ConversationId, FileId, MessageAction, MessageId, Rejection, State, SystemAction,
    Target, ThreadPage, Window,
    cleanup::{CLEANUP_WORK_MAX, CleanupCursor},
    files::TICK_FILES_MAX,
    limits::{LEVEL_18, LEVEL_19},
    mentions::PARTICIPANT_REPLIES_MAX,
    steps::counted,
    tests::{
        access_kit::{assert_round_trip, delete_channel, message_id, must},
        files::{attach, upload_file},
        kit::{World, join},
        threads::{ops_at, posting},
        undo::{discard, request, undo},
    },
};

pub(super) fn samples() -> [(&'static str, Body); 2] {
    let messages = CleanupCursor::Messages(ConversationId(5), 6, 7);
    [("clean_up_messages", messages), ("clean_up_files", CleanupCursor::Files(FileId(5)))]
        .map(|(name, cursor)| (name, Body::System(SystemAction::CleanUp(cursor))))
}

const ERASE: Action = Action::DeleteAccount { password_generation: 0, erase_messages: true };

fn ops() -> Target {
    Target::channel("ops")
}

fn post(world: &mut World, author: &str, reply_to: Option<MessageId>, named: &[&str]) -> MessageId {
    let action = Action::Message(MessageAction::Post(posting(world, reply_to, named)));
    message_id(world.act(author, action).outcome)
}

/// Mia has replied this often to Olga, and mentioned her each time.
fn with_replies(level: u16, count: usize) -> (World, MessageId) {
    let mut world = ops_at(level);
    let root = post(&mut world, "olga", None, &[]);
    (0..count).for_each(|_| _ = post(&mut world, "mia", Some(root), &["olga"]));
    (world, root)
}

fn attach_many(world: &mut World, author: &str, count: usize) {
    for _ in 0..count {
        let file = upload_file(world, author, 1);
        must(world, author, attach("#ops", "", &[file]));
    }
}

/// Returns the number of entries.
fn finish(world: &mut World) -> usize {
    let mut entries = 0;
    while let Some(action) = world.state.cleanup_due() {
        assert_round_trip(&world.state);
        assert_eq!(world.state.policy_violations(), []);
        let request = world.request();
        world.apply(request, Body::System(action)).outcome.unwrap();
        entries += 1;
    }
    entries
}

#[test]
fn an_erasure_takes_effect_at_once_and_later_entries_change_nothing_for_readers() {
    let (mut world, root) = with_replies(LEVEL_19, CLEANUP_WORK_MAX / 4);
    attach_many(&mut world, "mia", 2);
    let last = post(&mut world, "mia", None, &["olga"]);
    must(&mut world, "olga", Action::Message(MessageAction::Pin { message: last, pinned: true }));
    let emoji = "👍".into();
    must(
        &mut world,
        "olga",
        Action::Message(MessageAction::React { message: last, emoji, added: true }),
    );
    let olga = world.id("olga");
    let seen = |state: &State| {
        let page = state.history_with(olga, &ops(), Window::Newest, 9).unwrap().items;
        let details = page
            .iter()
            .chain([&state.message(olga, root).unwrap()])
            .map(|it| state.details(it))
            .collect::<Vec<_>>();
        let (inbox, pins) = (state.inbox(olga, None, 9), state.pins(olga, &ops()));
        (page, details, inbox, pins, state.live().collect::<Vec<_>>())
    };
    must(&mut world, "mia", ERASE);
    let (at_once, first) = (seen(&world.state), world.state.cleanup_due().unwrap());
    assert_eq!(at_once.4, [root.0]);
    assert!(finish(&mut world) > 2);
    assert_eq!(seen(&world.state), at_once);
    assert_eq!(world.state.file_usage().files, 0);
    let request = world.request();
    let late = world.apply(request, Body::System(first));
    assert_eq!(late.outcome, Err(Rejection::NoSuchMessage));
}

#[test]
fn level_18_erases_in_one_entry() {
    let (mut world, root) = with_replies(LEVEL_18, CLEANUP_WORK_MAX / 4);
    must(&mut world, "mia", ERASE);
    assert!(world.state.texts().eq([root.0]) && world.state.newest_section() < Some(111));
}

#[test]
fn the_files_of_a_removed_channel_are_dead_at_once() {
    let mut world = ops_at(LEVEL_19);
    attach_many(&mut world, "mia", TICK_FILES_MAX + 1);
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "olga", discard(id));
    assert_eq!((world.state.live().count(), finish(&mut world)), (0, 1));
    assert_eq!(world.state.file_usage().files, 0);
}

#[test]
fn a_reply_mentions_only_recent_participants() {
    for (level, expected) in [(LEVEL_18, &["olga", "max"][..]), (LEVEL_19, &["olga"])] {
        let (mut world, root) = with_replies(level, 0);
        post(&mut world, "max", Some(root), &[]);
        let mut mentions = || {
            let id = post(&mut world, "mia", Some(root), &[]);
            world.state.details(&world.state.message(world.id("mia"), id).unwrap()).mentions
        };
        (1..PARTICIPANT_REPLIES_MAX).for_each(|_| drop(mentions()));
        assert_eq!(mentions(), ["olga", "max"]);
        assert_eq!(mentions(), expected);
    }
}

#[test]
fn work_does_not_grow_with_the_messages() {
    let [small, large] = [1, 4].map(|blocks| {
        let mut world = ops_at(LEVEL_19);
        let root = post(&mut world, "olga", None, &[]);
        let reply = MessageAction::PostInThread {
            posting: posting(&world, Some(root), &[]),
            files: Vec::new(),
        };
        (0..blocks * 4_096)
            .for_each(|_| _ = must(&mut world, "mia", Action::Message(reply.clone())));
        let page = ThreadPage { window: Window::Newest, limit: 50 };
        let mut steps =
            Vec::from([
                counted(|| world.state.thread(world.id("olga"), &ops(), 1, page).unwrap()).1
            ]);
        let id = request(&mut world, "olga", delete_channel("ops"));
        let mark = Action::Mark { to: ops(), upto: u64::MAX };
        let unread = Action::Message(MessageAction::Unread { message: root });
        for (actor, action) in [("olga", undo(id)), ("mia", mark), ("mia", unread), ("mia", ERASE)]
        {
            steps.push(counted(|| must(&mut world, actor, action)).1);
        }
        steps
    });
    assert!(
        small.iter().zip(&large).all(|(small, large)| *large < 2 * small),
        "{small:?} {large:?}"
    );
}

#[test]
fn a_page_of_members_does_not_grow_with_the_channel() {
    let [small, large] = [600, 2_400].map(|count| {
        let mut world = ops_at(LEVEL_19);
        for name in (0..count).map(|at| format!("user{at}")) {
            world.register(&name);
            must(&mut world, &name, join("ops"));
        }
        let olga = world.id("olga");
        must(
            &mut world,
            "olga",
            Action::Team(crate::TeamAction::SetModerator {
                channel: "ops".into(),
                user: "user1".into(),
                is_moderator: true,
            }),
        );
        let (page, steps) = counted(|| world.state.members(olga, "ops", Some("user1"), 2).unwrap());
        assert!(page.items.iter().map(|it| it.0.name.len()).eq([6, 7]) && page.next.is_some());
        steps
    });
    assert_eq!(small, large);
}

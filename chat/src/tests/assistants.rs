//! Messages of assistants: no link preview for as long as they exist, and no wide mentions.

use std::{string::String, vec, vec::Vec};

use super::{
    access_kit::{assert_round_trip, delete_channel, message_id, must, new_team, raise, restore},
    kit::{World, create, join, target},
};
use crate::{
    Action, Body, MessageAction, MessageId, Posting, Setting, SystemAction, TeamAction,
    assistants::ASSISTANT_POSTS,
    limits::{DAY_US, NEWEST_LEVEL},
    link_previews::{LinkPreview, MESSAGES_MAX, PreviewScope, PreviewStep},
    mentions::HERE,
    user_groups::UserGroupAction,
};

const URL: &str = "https://a.test/page";

fn posting() -> Posting {
    Posting {
        to: target("#links"),
        text: URL.into(),
        reply_to: None,
        after_request: None,
        mentions: Vec::new(),
        everyone: false,
    }
}

const fn post(posting: Posting) -> Action {
    Action::Message(MessageAction::PostAsAssistant(posting))
}

const fn set(setting: Setting) -> Action {
    Action::Team(TeamAction::Set(setting))
}

pub(super) fn sample() -> Action {
    post(Posting { reply_to: Some(MessageId(300)), ..posting() })
}

/// Mia's assistant has posted a link.
fn team() -> (World, MessageId) {
    let mut world = new_team();
    raise(&mut world.state, NEWEST_LEVEL);
    must(&mut world, "olga", set(Setting::UndoWithin { within_us: 0 }));
    must(&mut world, "olga", set(Setting::LinkPreviews(PreviewScope::All)));
    must(&mut world, "olga", create("links"));
    must(&mut world, "mia", join("links"));
    must(&mut world, "max", join("links"));
    assert_eq!(marks(&world), 0, "a state without such posts has no new section");
    let message = message_id(world.act("mia", post(posting())).outcome);
    assert_eq!(world.state.queued_links().count(), 0);
    (world, message)
}

fn marks(world: &World) -> usize {
    (ASSISTANT_POSTS.items)(&world.state).count()
}

fn is_queued_after_edit(world: &mut World, message: MessageId) -> bool {
    must(world, "mia", Action::Edit { message, text: String::from(URL) + "?secret" });
    assert_round_trip(&world.state);
    world.state.queued_links().any(|it| it.body == world.state.applied())
}

#[test]
fn no_edit_gets_a_preview_after_a_restore_or_an_undo() {
    let (mut world, message) = team();
    let typed = message_id(world.send("mia", "#links", "typed"));
    let check = |world: &mut World| {
        assert_eq!([message, typed].map(|id| is_queued_after_edit(world, id)), [false, true]);
    };
    check(&mut world);
    must(&mut world, "mia", Action::Team(TeamAction::RemovePreviews(message)));
    check(&mut world);

    must(&mut world, "olga", set(Setting::UndoWithin { within_us: DAY_US }));
    must(&mut world, "olga", delete_channel("links"));
    let id = world.state.applied();
    assert_round_trip(&world.state);
    must(&mut world, "olga", Action::Team(TeamAction::Undo { id, name: None }));
    check(&mut world);

    restore(&mut world);
    check(&mut world);
    raise(&mut world.state, NEWEST_LEVEL);
    check(&mut world);
}

#[test]
fn the_mark_outlasts_the_previews_of_later_messages() {
    let (mut world, message) = team();
    let preview = LinkPreview { url: URL.into(), title: "Title".into(), ..LinkPreview::default() };
    for _ in 0..=MESSAGES_MAX {
        let id = message_id(world.send("max", "#links", URL));
        let step = SystemAction::Preview(id.0, PreviewStep::Fetched(vec![preview.clone()]));
        let request = world.request();
        assert!(world.apply(request, Body::System(step)).event.is_some());
    }
    assert!(!is_queued_after_edit(&mut world, message));
}

#[test]
fn the_mark_is_deleted_with_its_message() {
    type Way = fn(MessageId) -> (&'static str, Action);
    let ways: [Way; 4] = [
        |message| ("mia", Action::Delete { message }),
        |message| ("olga", Action::Team(TeamAction::RemoveMessage { message })),
        |_| ("mia", Action::DeleteAccount { password_generation: 0, erase_messages: true }),
        |_| ("olga", delete_channel("links")),
    ];
    for way in ways {
        let (mut world, message) = team();
        assert_eq!(marks(&world), 1);
        let (actor, action) = way(message);
        must(&mut world, actor, action);
        assert_eq!(marks(&world), 0);
        assert_round_trip(&world.state);
    }
}

#[test]
fn only_named_people_are_notified_and_a_reply_stays_in_its_thread() {
    let (mut world, root) = team();
    let members = UserGroupAction::Create(vec![world.id("max")]);
    must(&mut world, "olga", Action::UserGroup("staff".into(), members));
    let olga = world.id("olga");
    let group = world.state.find_user_group(olga, "staff").unwrap();
    for reply_to in [None, Some(root)] {
        let mentions = vec![group, olga, HERE];
        let wide = Posting { mentions, everyone: true, reply_to, ..posting() };
        let id = message_id(world.act("mia", post(wide)).outcome);
        let details = world.state.details(&world.state.message(olga, id).unwrap());
        assert_eq!((details.mentions, details.groups), (vec!["olga".into()], Vec::new()));
        assert_eq!(details.thread_only, reply_to.is_some());
    }
}

#[test]
fn a_retry_may_have_other_mentions() {
    let mentioning = Posting { mentions: vec![HERE], ..posting() };
    assert_eq!(post(mentioning).hash(), post(posting()).hash());
    assert_ne!(post(posting()).hash(), Action::Message(MessageAction::Post(posting())).hash());
}

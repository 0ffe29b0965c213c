//! User groups, `@here`, announcement channels, pauses and keywords.

use std::{format, string::String, vec, vec::Vec};

use super::{
    access_kit::{assert_round_trip, delete_account, message_id, must, raise, restore},
    api_tokens::{Token, create_token, issue, with_token},
    bots::{alert, create_bot, with_bot},
    kit::{World, join, send, target},
    team::set_role,
};
use crate::{
    AccountId, Action, BotAction, ConversationId, Details, MessageAction, MessageId, Posting,
    Rejection, Role, TeamAction,
    bots::cards::Byline,
    limits::{DAY_US, LEVEL_14},
    mentions::HERE,
    notifications::{KEYWORD_BYTES_MAX, KEYWORDS_MAX},
    user_groups::{
        USER_GROUP_MEMBERS_MAX, USER_GROUPS_MAX,
        UserGroupAction::{self, Create, Delete, SetBot, SetMembers},
    },
};

/// `#ops` with its moderator mia, max, the admin adam and a bot; and that bot's token and hook.
pub(super) fn ops() -> (World, ConversationId, Token, Token) {
    let (mut world, ops, token, hook) = with_bot(false);
    raise(&mut world.state, LEVEL_14);
    must(&mut world, "max", join("ops"));
    (world, ops, token, hook)
}

pub(super) fn restrict(enabled: bool) -> Action {
    Action::Team(TeamAction::SetAnnouncement { channel: "ops".into(), enabled })
}

fn group(name: &str, action: UserGroupAction) -> Action {
    Action::UserGroup(name.into(), action)
}

fn posting(mentions: &[AccountId], reply_to: Option<MessageId>) -> Posting {
    Posting {
        to: target("#ops"),
        text: "hi".into(),
        reply_to,
        after_request: None,
        mentions: mentions.into(),
        everyone: mentions.contains(&HERE),
    }
}

fn mention(world: &mut World, mentions: &[AccountId]) -> MessageId {
    message_id(
        world.act("mia", Action::Message(MessageAction::Post(posting(mentions, None)))).outcome,
    )
}

fn details(world: &World, id: MessageId) -> Details {
    world.state.details(&world.state.message(world.id("mia"), id).unwrap())
}

#[test]
fn a_group_mentions_its_members_of_that_moment_who_are_in_the_conversation() {
    let (mut world, ops, ..) = ops();
    let [mia, max, anna, adam] = ["mia", "max", "anna", "adam"].map(|name| world.id(name));
    must(&mut world, "adam", group("oncall", Create(vec![mia, max, anna, max])));
    let oncall = [world.state.user_group_id("oncall").unwrap()];
    let message = mention(&mut world, &oncall);
    assert_eq!(world.state.not_notified(ops, 1, &oncall), ["anna"]);
    must(&mut world, "adam", group("oncall", SetMembers(vec![adam, anna])));
    must(&mut world, "anna", delete_account());
    restore(&mut world);
    assert_eq!(world.state.user_group("oncall").unwrap().users, ["adam"]);
    assert_eq!(
        (details(&world, message).mentions, details(&world, message).groups),
        (vec!["max".into()], vec!["oncall".into()])
    );
    must(&mut world, "mia", Action::Delete { message });
    assert!(details(&world, message).groups.is_empty());
    assert_round_trip(&world.state);
}

#[test]
fn groups_and_accounts_share_their_names() {
    let (mut world, ..) = ops();
    for name in ["mia", "deploy", "here"] {
        assert_eq!(
            world.act("adam", group(name, Create(vec![]))).outcome,
            Err(Rejection::NameTaken)
        );
    }
    must(&mut world, "adam", group("oncall", Create(vec![])));
    assert_eq!(world.register("oncall").outcome, Err(Rejection::NameTaken));
    assert_eq!(world.act("adam", create_bot("oncall")).outcome, Err(Rejection::NameTaken));
    must(&mut world, "adam", group("oncall", Delete));
    world.register("oncall").outcome.unwrap();
}

#[test]
fn a_bot_replaces_the_members_of_its_one_group_while_it_may() {
    let (mut world, _, bot, hook) = ops();
    let members = vec![world.id("max")];
    let rotate = |name| group(name, SetMembers(members.clone()));
    for name in ["oncall", "other"] {
        must(&mut world, "adam", group(name, Create(vec![])));
    }
    must(&mut world, "adam", group("oncall", SetBot(Some("deploy".into()))));
    let admin = issue(&mut world, "adam", |hash| create_token(None, true, None, hash));
    let audited = world.state.audit.len();
    for _ in 0..3 {
        with_token(&mut world, bot, rotate("oncall")).unwrap();
    }
    assert_eq!(world.state.audit.len(), audited + 1);
    for (token, action, rejection) in [
        (bot, rotate("other"), Rejection::NotAllowed),
        (bot, group("oncall", Delete), Rejection::SessionRequired),
        (admin, rotate("oncall"), Rejection::SessionRequired),
        (hook, rotate("oncall"), Rejection::TokenScope),
    ] {
        assert_eq!(with_token(&mut world, token, action), Err(rejection));
    }
    must(&mut world, "adam", group("oncall", SetBot(None)));
    assert_eq!(with_token(&mut world, bot, rotate("oncall")), Err(Rejection::NotAllowed));
}

#[test]
fn groups_members_and_the_people_that_one_message_reaches_are_limited() {
    let (mut world, ops, ..) = ops();
    let mut people = Vec::new();
    for name in (0..=USER_GROUP_MEMBERS_MAX).map(|number| format!("user{number}")) {
        world.register(&name).outcome.unwrap();
        must(&mut world, &name, join("ops"));
        people.push(world.id(&name));
    }
    assert_eq!(
        world.act("adam", group("a", Create(people.clone()))).outcome,
        Err(Rejection::UserGroupFull)
    );
    must(&mut world, "adam", group("a", Create(people.split_off(1))));
    must(&mut world, "adam", group("b", Create(people)));
    let both = ["a", "b"].map(|name| world.state.user_group_id(name).unwrap());
    let message = mention(&mut world, &both);
    assert_eq!(details(&world, message).mentions.len(), USER_GROUP_MEMBERS_MAX);
    assert_eq!(world.state.not_notified(ops, 1, &both), [format!("user{USER_GROUP_MEMBERS_MAX}")]);
    for number in 2..USER_GROUPS_MAX {
        must(&mut world, "adam", group(&format!("g{number}"), Create(vec![])));
    }
    assert_eq!(
        world.act("adam", group("c", Create(vec![]))).outcome,
        Err(Rejection::TooManyUserGroups)
    );
    assert_round_trip(&world.state);
}

#[test]
fn here_is_no_mention_in_a_muted_channel() {
    let (mut world, ops, ..) = ops();
    let max = world.id("max");
    must(
        &mut world,
        "max",
        Action::Team(TeamAction::SetPreference {
            key: format!("notify:{ops}"),
            value: "none".into(),
        }),
    );
    mention(&mut world, &[HERE]);
    mention(&mut world, &[max, HERE]);
    let counts = |id| {
        (
            world.state.inbox_item(id, ops).unwrap().mentions,
            world.state.mentions_of(id, None, 9).unwrap().0.len(),
        )
    };
    assert_eq!([max, world.id("adam")].map(counts), [(1, 1), (2, 2)]);
}

#[test]
fn only_moderators_and_hooks_start_announcements() {
    let (mut world, ops, bot, hook) = ops();
    let refused = Err(Rejection::PostingRestricted);
    assert_eq!(world.act("max", restrict(true)).outcome, Err(Rejection::NotModerator));
    must(&mut world, "mia", restrict(true));
    assert_round_trip(&world.state);
    let message = message_id(world.send("mia", "#ops", "news"));
    with_token(&mut world, hook, alert(ops)).unwrap();
    let byline = Byline { command: Some((world.id("max"), "echo".into())), ..Byline::default() };
    let echo = BotAction::PostWithByline(alert(ops).bot_post().unwrap().clone(), byline.into());
    for action in [send("#ops", "hi"), alert(ops), Action::Bot(echo)] {
        assert_eq!(with_token(&mut world, bot, action), refused);
    }
    let posting = posting(&[], Some(message));
    assert_eq!(
        world.act("max", Action::Message(MessageAction::Post(posting.clone()))).outcome,
        refused
    );
    must(
        &mut world,
        "max",
        Action::Message(MessageAction::PostInThread { posting, files: vec![] }),
    );
    must(
        &mut world,
        "max",
        Action::Message(MessageAction::React { message, emoji: "\u{1f44d}".into(), added: true }),
    );
    world.send("adam", "#ops", "as an admin").unwrap();
    must(&mut world, "olga", set_role("adam", Role::Member));
    assert_eq!(world.send("adam", "#ops", "as a member"), refused);
    must(&mut world, "mia", restrict(false));
    world.send("adam", "#ops", "open again").unwrap();
}

#[test]
fn keywords_are_limited_and_go_with_their_account_like_its_pause() {
    let (mut world, ..) = ops();
    let set = |words: Vec<String>| Action::Team(TeamAction::SetKeywords(words));
    let longest = "я".repeat(KEYWORD_BYTES_MAX / 2);
    for wrong in [
        vec!["a".into(); KEYWORDS_MAX + 1],
        vec![format!("{longest}a")],
        vec!["a,b".into()],
        vec![String::new()],
    ] {
        assert_eq!(world.act("max", set(wrong)).outcome, Err(Rejection::KeywordsInvalid));
    }
    must(&mut world, "max", set(vec![longest; KEYWORDS_MAX]));
    let (max, until_us) = (world.id("max"), Some(world.clock_us + DAY_US));
    must(&mut world, "max", Action::Team(TeamAction::Pause(until_us)));
    restore(&mut world);
    assert_eq!((world.state.keywords().count(), world.state.paused_until_us(max)), (1, until_us));
    must(&mut world, "max", delete_account());
    assert_eq!((world.state.keywords().count(), world.state.paused_until_us(max)), (0, None));
}

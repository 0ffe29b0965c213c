//! Notices, titles, and the other rules of their feature level.

use std::{format, string::String, vec::Vec};

use super::{
    access_kit::{
        add_member, assert_round_trip, delete_account, leave, message_id, must, open_group, raise,
        restore,
    },
    kit::{World, create, join, target},
};
use crate::{
    Action, Body, ConversationId, MessageAction, Posting, Rejection, RetentionPolicy, SetChannel,
    TeamAction,
    activity::READ_PREFERENCE,
    channels::titles::{FORMER_NAMES_MAX, TITLE_BYTES_MAX},
    limits::{DAY_US, LEVEL_13, LEVEL_14},
    notices::{ADDITIONS_MAX, NOTICED_MEMBERS_MAX, NOTICES_MAX, NoticeKind},
};

/// Ann moderates #ops, and Bob has joined it.
fn channel_at(level: u16) -> World {
    let mut world = World::with(&["ann", "bob", "cy"]);
    raise(&mut world.state, level);
    must(&mut world, "ann", create("ops"));
    must(&mut world, "bob", join("ops"));
    world
}

fn notices(world: &World, channel: &str) -> Vec<(u64, NoticeKind)> {
    let all = world.state.notices(world.id("ann"), channel).unwrap();
    all.into_iter().map(|it| (it.after_seq, it.kind)).collect()
}

fn change(channel: &str) -> SetChannel {
    SetChannel { channel: channel.into(), ..SetChannel::default() }
}

fn titled(change: SetChannel, title: &str) -> Action {
    Action::Team(TeamAction::SetTitledChannel { change, title: title.into() })
}

#[test]
fn changes_leave_notices_that_take_no_seq_and_survive_a_restore() {
    assert_eq!(notices(&channel_at(LEVEL_13), "ops"), []);
    let mut world = channel_at(LEVEL_14);
    world.send("ann", "#ops", "one").unwrap();
    let remove =
        Action::Team(TeamAction::RemoveMember { channel: "ops".into(), user: "cy".into() });
    let topic = titled(SetChannel { topic: Some("pager".into()), ..change("ops") }, "Ops");
    // Repeating an action changes nothing, and leaves no second notice.
    for action in [add_member("ops", "cy"), remove, topic] {
        must(&mut world, "ann", action.clone());
        must(&mut world, "ann", action);
    }
    assert_eq!(world.state.unread(world.id("bob")), 1);
    assert_round_trip(&world.state);
    restore(&mut world);
    let cy = world.id("cy");
    let later =
        [NoticeKind::Added(cy), NoticeKind::Removed(cy), NoticeKind::Topic, NoticeKind::Title];
    assert_eq!(
        notices(&world, "ops"),
        [&[(0, NoticeKind::Joined)][..], &later.map(|it| (1, it))].concat()
    );
    must(&mut world, "bob", delete_account());
    assert_eq!(world.state.notices(cy, "ops").unwrap()[0].by, crate::DELETED_USER);
}

#[test]
fn notices_are_limited_and_large_channels_get_none_about_members() {
    let mut world = channel_at(LEVEL_14);
    for _ in 0..NOTICES_MAX {
        must(&mut world, "cy", join("ops"));
        must(&mut world, "cy", leave("ops"));
    }
    for member in 3..=NOTICED_MEMBERS_MAX {
        world.register(&format!("user{member}"));
        must(&mut world, &format!("user{member}"), join("ops"));
    }
    must(&mut world, "ann", add_member("ops", "cy"));
    assert_eq!(world.state.additions(world.id("cy")).len(), 1);
    must(&mut world, "cy", leave("ops"));
    let all = world.state.notices(world.id("ann"), "ops").unwrap();
    assert_eq!(
        (all.len(), &all[NOTICES_MAX - 1].by),
        (NOTICES_MAX, &format!("user{NOTICED_MEMBERS_MAX}"))
    );
}

#[test]
fn notices_expire_in_a_channel_without_messages() {
    let mut world = channel_at(LEVEL_14);
    let keep = Some(RetentionPolicy::For { within_us: DAY_US });
    must(&mut world, "ann", titled(SetChannel { keep, ..change("ops") }, ""));
    let due = |world: &World| world.state.due(ConversationId::default(), 9, world.clock_us).0;
    assert_eq!(due(&world), None);
    world.clock_us += 2 * DAY_US;
    let (request, tick) = (world.request(), due(&world).unwrap());
    world.apply(request, Body::Tick(tick));
    assert_eq!((notices(&world, "ops").len(), due(&world)), (0, None));
}

#[test]
fn additions_are_limited_and_end_with_the_membership() {
    let mut world = channel_at(LEVEL_14);
    let cy = world.id("cy");
    for name in (0..=ADDITIONS_MAX).map(|number| format!("c{number}")) {
        must(
            &mut world,
            "ann",
            Action::CreateChannel { name: name.clone(), private: true, topic: String::new() },
        );
        must(&mut world, "ann", add_member(&name, "cy"));
    }
    assert_eq!(world.state.additions(cy).len(), ADDITIONS_MAX);
    must(&mut world, "cy", leave("c1"));
    assert_eq!(world.state.additions(cy).last().unwrap().conversation, "#c2");
    assert_eq!(world.state.notices(cy, "c1"), Err(Rejection::NoSuchChannel));
    must(&mut world, "ann", leave("c1"));
    assert_round_trip(&world.state);
}

#[test]
fn a_title_changes_atomically_and_only_by_a_moderator() {
    let mut world = channel_at(LEVEL_14);
    let rename = |from: &str, to: &str| SetChannel { name: Some(to.into()), ..change(from) };
    let longest = "я".repeat(TITLE_BYTES_MAX / 2);
    let refused = world.act("bob", titled(change("ops"), "Mine")).outcome.unwrap_err();
    assert_eq!(refused.code(), "not_runner");
    let too_long = titled(rename("ops", "n0"), &format!("{longest}a"));
    assert_eq!(world.act("ann", too_long).outcome, Err(Rejection::TitleInvalid));
    let mut name = String::from("ops");
    for next in (0..=FORMER_NAMES_MAX).map(|number| format!("n{number}")) {
        must(&mut world, "ann", titled(rename(&name, &next), &longest));
        name = next;
    }
    let channel = world.state.channel(world.id("cy"), &name).unwrap();
    assert_eq!((channel.title, channel.former_names.join(" ")), (longest, "n3 n2 n1 n0".into()));
    assert_round_trip(&world.state);
}

#[test]
fn the_starter_moderates_a_new_group() {
    for (level, moderator) in [(LEVEL_13, "ann"), (LEVEL_14, "cy")] {
        let mut world = channel_at(level);
        must(&mut world, "cy", open_group(["ann", "bob"]));
        let group = world.state.conversation_known(ConversationId(world.state.applied()));
        assert_eq!(world.state.moderators(group), [world.id(moderator)]);
    }
}

#[test]
fn reactions_keep_the_order_of_first_use_on_each_message() {
    let mut world = channel_at(LEVEL_14);
    let [one, two] = ["one", "two"].map(|text| message_id(world.send("ann", "#ops", text)));
    let steps = [
        (one, "🎉", true, "🎉"),
        (two, "👍", true, "👍"),
        (two, "🎉", true, "👍🎉"),
        (two, "✅", true, "👍🎉✅"),
        (two, "👍", false, "🎉✅"),
        (one, "👍", true, "🎉👍"),
        (one, "✅", true, "🎉👍✅"),
    ];
    for (message, emoji, added, expected) in steps {
        must(
            &mut world,
            "bob",
            Action::Message(MessageAction::React { message, emoji: emoji.into(), added }),
        );
        let at = world.state.message(world.id("bob"), message).unwrap();
        assert_eq!(world.state.reaction_order(at.conversation, at.seq).concat(), expected);
        assert_round_trip(&world.state);
    }
    must(&mut world, "ann", Action::Delete { message: one });
    assert_round_trip(&world.state);
}

#[test]
fn only_members_are_mentioned_and_clearing_a_mention_leaves_it_unread() {
    let mut world = channel_at(LEVEL_14);
    let (bob, cy) = (world.id("bob"), world.id("cy"));
    let posting = Posting {
        to: target("#ops"),
        text: "@bob @cy".into(),
        reply_to: None,
        after_request: None,
        mentions: [bob, cy].into(),
        everyone: false,
    };
    let post = Action::Message(MessageAction::Post(posting));
    let message = message_id(world.act("ann", post.clone()).outcome);
    let at = world.state.message(cy, message).unwrap();
    assert_eq!(world.state.details(&at).mentions, ["bob"]);

    let clear =
        TeamAction::SetPreference { key: READ_PREFERENCE.into(), value: format!("{message}") };
    must(&mut world, "ann", post);
    must(&mut world, "bob", Action::Team(clear));
    let item = world.state.inbox_item(bob, at.conversation).unwrap();
    assert_eq!((item.unread, item.mentions), (2, 1));
    let (mentions, _) = world.state.mentions_of(bob, None, 9).unwrap();
    assert!(mentions.iter().map(|it| it.unread).eq([true, false]));
}

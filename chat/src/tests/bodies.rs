//! A message is shown only with a body that belongs to its author and its conversation.

use std::{borrow::ToOwned, vec::Vec};

use super::{
    access_kit::{assert_round_trip, must, raise, restore},
    kit::{World, create, join},
    team::change,
};
use crate::{
    Action, Command, MessageMeta, SetChannel, TeamAction,
    limits::{AUDIT_PER_MEMBER_MAX, LEVEL_13, LEVEL_14},
};

/// Sends a message, and returns it with its log entry.
fn sent(world: &mut World, actor: &str, to: &str) -> (MessageMeta, Command) {
    world.send(actor, to, "text").unwrap();
    let at = world.state.bodies(world.state.applied() - 1, u64::MAX).next().unwrap();
    (at, world.log.last().unwrap().clone())
}

#[test]
fn the_body_of_another_conversation_or_author_is_never_shown() {
    let mut world = World::with(&["ann", "bob", "eve"]);
    for name in ["general", "random"] {
        world.act("ann", create(name));
    }
    world.act("bob", join("general"));
    let all = [
        ("ann", "#general"),
        ("ann", "#random"),
        ("ann", "@bob"),
        ("ann", "@eve"),
        ("bob", "#general"),
        ("bob", "@ann"),
    ];
    let all: Vec<_> = all.into_iter().map(|(actor, to)| sent(&mut world, actor, to)).collect();
    for (at, own) in &all {
        for (_, body) in &all {
            let view = world.state.view(at.author, at, Some(body));
            assert_eq!(view.is_some(), body == own, "{at:?} with {body:?}");
        }
    }
    let (first, _) = all[0];
    world.act("ann", Action::Edit { message: first.id, text: "edited".to_owned() });
    let edit = world.log.last().unwrap();
    assert_eq!(world.state.body_text(&first, edit), Some("edited"));
    assert_eq!(world.state.body_text(&all[1].0, edit), None);
}

#[test]
fn a_renamed_channel_keeps_its_messages() {
    for private in [false, true] {
        let mut world = World::with(&["ann"]);
        world.act(
            "ann",
            Action::CreateChannel { name: "old".to_owned(), private, topic: "".into() },
        );
        let (at, body) = sent(&mut world, "ann", "#old");
        let rename = SetChannel {
            channel: "old".to_owned(),
            name: Some("new".to_owned()),
            ..SetChannel::default()
        };
        world.act("ann", Action::Team(TeamAction::SetChannel(rename))).outcome.unwrap();
        world.act("ann", create("old"));
        assert_eq!(world.state.body_text(&at, &body), Some("text"));
    }
}

#[test]
fn a_rename_outlives_its_audit_entry_and_newer_names_are_still_compared() {
    for level in [LEVEL_13, LEVEL_14] {
        let mut world = World::with(&["ann"]);
        raise(&mut world.state, level);
        for name in ["old", "other"] {
            must(&mut world, "ann", create(name));
        }
        let (before, body) = sent(&mut world, "ann", "#old");
        let (untouched, foreign) = sent(&mut world, "ann", "#other");
        must(
            &mut world,
            "ann",
            change("old", SetChannel { name: Some("new".into()), ..SetChannel::default() }),
        );
        for _ in 0..AUDIT_PER_MEMBER_MAX {
            must(&mut world, "ann", change("other", SetChannel::default()));
        }
        let (after, _) = sent(&mut world, "ann", "#new");
        for _ in 0..2 {
            assert_eq!(world.state.body_text(&before, &body), Some("text"));
            assert_eq!(world.state.body_text(&after, &foreign), None);
            assert_eq!(world.state.body_text(&untouched, &body).is_none(), level == LEVEL_14);
            assert_round_trip(&world.state);
            restore(&mut world);
            raise(&mut world.state, LEVEL_14);
        }
    }
}

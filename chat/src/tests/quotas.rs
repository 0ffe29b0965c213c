//! Per-account quotas, each at its limit and one beyond.

use std::{format, vec::Vec};

use crate::{
    Action, AuditAction, MessageAction, Rejection, SetChannel, TeamAction,
    limits::{
        AUDIT_MAX, AUDIT_PER_MEMBER_MAX, CHANNELS_PER_CREATOR_MAX, CONVERSATIONS_PER_ACCOUNT_MAX,
        DAY_US, DIRECTS_RESERVED, EMOJI_PER_ACCOUNT_MAX, INVITES_PER_ADMIN_MAX, LEVEL_7,
        MEMBERSHIPS_PER_ADDER_MAX, REACTION_KINDS_PER_ACCOUNT_MAX,
    },
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_channel, leave, message_id, must, new_team,
            old_team, open_group, raise, restore,
        },
        files::upload_file,
        images::{remove_emoji, set_emoji},
        kit::{World, create, join},
        team::{change, create_private, invite},
    },
};

#[test]
fn channels_created_by_one_account() {
    let mut world = new_team();
    must(&mut world, "mia", open_group(["max", "anna"]));
    must(&mut world, "mia", create_private("secret"));
    for at in 2..CHANNELS_PER_CREATOR_MAX {
        must(&mut world, "mia", create(&format!("c{at}")));
    }
    // Leaving a channel that continues to exist does not release it, and neither does a restore.
    must(&mut world, "mia", leave("c2"));
    restore(&mut world);
    for action in [create("more"), open_group(["max", "adam"])] {
        assert_eq!(world.act("mia", action).outcome, Err(Rejection::ChannelQuota));
    }
    must(&mut world, "mia", open_group(["max", "anna"]));
    must(&mut world, "max", create("other"));
    for (at, (actor, release)) in
        [("mia", leave("secret")), ("olga", delete_channel("c2"))].into_iter().enumerate()
    {
        must(&mut world, actor, release);
        must(&mut world, "mia", create(&format!("again{at}")));
        assert_eq!(world.act("mia", create("more")).outcome, Err(Rejection::ChannelQuota));
    }
    assert_round_trip(&world.state);
}

#[test]
fn creating_and_leaving_private_channels_uses_up_nothing() {
    let mut world = new_team();
    for at in 0..=CHANNELS_PER_CREATOR_MAX {
        must(&mut world, "mia", create_private(&format!("c{at}")));
        must(&mut world, "mia", leave(&format!("c{at}")));
    }
    assert_eq!((world.state.channels.len(), world.state.conversations.len()), (0, 0));
}

#[test]
fn channels_to_which_one_account_adds_another() {
    let mut world = old_team();
    for at in 0..MEMBERSHIPS_PER_ADDER_MAX + 2 {
        must(&mut world, "mia", create(&format!("c{at}")));
    }
    raise(&mut world.state, LEVEL_7);
    for at in 2..MEMBERSHIPS_PER_ADDER_MAX + 2 {
        must(&mut world, "mia", add_member(&format!("c{at}"), "max"));
    }
    restore(&mut world);
    for action in [add_member("c0", "max"), open_group(["max", "anna"])] {
        assert_eq!(world.act("mia", action).outcome, Err(Rejection::MembershipQuota));
    }
    must(&mut world, "mia", add_member("c2", "max"));
    must(&mut world, "mia", add_member("c0", "anna"));
    must(&mut world, "anna", add_member("c0", "max"));
    must(&mut world, "max", join("c1"));
    must(&mut world, "max", leave("c2"));
    must(&mut world, "mia", open_group(["max", "anna"]));
    assert_round_trip(&world.state);
}

#[test]
fn direct_messages_have_reserved_capacity() {
    let mut world = old_team();
    for at in 0..CONVERSATIONS_PER_ACCOUNT_MAX {
        must(&mut world, "mia", create(&format!("c{at}")));
    }
    assert_eq!(world.send("max", "@mia", "hi"), Err(Rejection::TooManyConversations));
    raise(&mut world.state, LEVEL_7);
    world.send("mia", "@max", "hi").unwrap();
    assert_eq!(world.act("mia", create("more")).outcome, Err(Rejection::TooManyConversations));
    for at in 1..=DIRECTS_RESERVED {
        let name = format!("user{at}");
        world.register(&name);
        let expected = (at == DIRECTS_RESERVED).then_some(Rejection::TooManyConversations);
        assert_eq!(world.send(&name, "@mia", "hi").err(), expected);
    }
}

#[test]
fn invitations_of_one_admin() {
    let make = |world: &mut World, actor| {
        let (token_hash, channels) = (world.token(), Vec::new());
        let action = TeamAction::MakeInvite { token_hash, uses: 1, lifetime_us: DAY_US, channels };
        world.act(actor, Action::Team(action)).outcome.map(drop)
    };
    for (actor, beyond) in [("adam", Err(Rejection::InviteQuota)), ("olga", Ok(()))] {
        let mut world = new_team();
        for _ in 0..INVITES_PER_ADMIN_MAX {
            make(&mut world, actor).unwrap();
        }
        assert_eq!(make(&mut world, actor), beyond);
        make(&mut world, "anna").unwrap();
        world.clock_us += 2 * DAY_US;
        make(&mut world, actor).unwrap();
    }
}

#[test]
fn emoji_of_one_account() {
    let add = |world: &mut World, actor, name: &str| {
        let file = upload_file(world, actor, 1);
        world.act(actor, set_emoji(name, file)).outcome.map(drop)
    };
    for (actor, beyond) in [("mia", Err(Rejection::EmojiQuota)), ("olga", Ok(()))] {
        let mut world = new_team();
        for at in 0..EMOJI_PER_ACCOUNT_MAX {
            add(&mut world, actor, &format!("e{at}")).unwrap();
        }
        assert_eq!(add(&mut world, actor, "more"), beyond);
        add(&mut world, actor, "e0").unwrap();
        add(&mut world, "max", "other").unwrap();
        must(&mut world, actor, remove_emoji("e0"));
        add(&mut world, actor, "more").unwrap();
    }
}

#[test]
fn reactions_of_one_account_to_a_message() {
    let mut world = new_team();
    let message = message_id(world.send("mia", "@max", "hi"));
    let react = |at: usize| {
        let emoji = char::from_u32(0x1f600 + u32::try_from(at).unwrap()).unwrap().into();
        Action::Message(MessageAction::React { message, emoji, added: true })
    };
    for at in 0..REACTION_KINDS_PER_ACCOUNT_MAX {
        must(&mut world, "mia", react(at));
    }
    let next = react(REACTION_KINDS_PER_ACCOUNT_MAX);
    assert_eq!(world.act("mia", next.clone()).outcome, Err(Rejection::ReactionQuota));
    must(&mut world, "max", next.clone());
    must(&mut world, "mia", next);
}

#[test]
fn a_member_cannot_flush_the_audit_log() {
    let mut world = new_team();
    must(&mut world, "adam", invite(1, 1, &[]));
    must(&mut world, "mia", create("ops"));
    let before = world.state.audit.len();
    for _ in 0..AUDIT_MAX {
        let topic = SetChannel { topic: Some("x".into()), ..SetChannel::default() };
        must(&mut world, "mia", change("ops", topic));
    }
    let audit = &world.state.audit;
    assert_eq!(audit.len(), before + AUDIT_PER_MEMBER_MAX);
    assert!(audit.values().any(|entry| matches!(entry.action, AuditAction::InviteMade { .. })));
}

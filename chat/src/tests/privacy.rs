//! Making a public channel private. The HTTP API's tests compare the result with a channel that was always private.

use std::{string::String, vec::Vec};

use super::{
    access_kit::{
        add_member, assert_round_trip, delete_channel, leave, must, new_team, raise, restore,
    },
    bots::create_bot,
    kit::{World, create, join},
    safe_defaults::opened_by_links,
    team::{change, invite, is_default, register_by, set_role},
};
use crate::{
    Action, ConversationId, Rejection, RetentionPolicy, Role, SetChannel, Setting, TeamAction,
    limits::{DAY_US, LEVEL_16, LEVEL_17, LEVEL_18, LEVEL_19, NEWEST_LEVEL},
    link_previews::PreviewScope,
    notices::NoticeKind,
};

pub(super) fn make_private(channel: &str) -> Action {
    Action::Team(TeamAction::MakePrivate { channel: channel.into() })
}

fn team() -> (World, ConversationId) {
    team_at(NEWEST_LEVEL)
}

/// Mia moderates `#ops`, which also has the admin Anna and the owner Olga.
fn team_at(level: u16) -> (World, ConversationId) {
    let mut world = new_team();
    raise(&mut world.state, level);
    must(&mut world, "mia", create("ops"));
    let ops = ConversationId(world.state.applied());
    for user in ["anna", "olga"] {
        must(&mut world, user, join("ops"));
    }
    (world, ops)
}

fn attempt(world: &mut World, user: &str) -> Result<(), Rejection> {
    world.act(user, make_private("ops")).outcome.map(drop)
}

const fn set(setting: Setting) -> Action {
    Action::Team(TeamAction::Set(setting))
}

fn rename(channel: &str, name: &str) -> Action {
    change(channel, SetChannel { name: Some(name.into()), ..SetChannel::default() })
}

#[test]
fn only_an_owner_who_is_a_member_converts_and_a_restore_keeps_it() {
    let (mut world, ops) = team();
    for (user, rejection) in [
        ("mia", Rejection::NotAllowed),
        ("anna", Rejection::NotAllowed),
        ("otto", Rejection::NotAMember),
    ] {
        assert_eq!(attempt(&mut world, user), Err(rejection), "{user}");
    }
    assert!(world.state.reads(world.id("max"), ops));
    assert!(world.act("olga", make_private("ops")).event.is_some());
    let again = world.act("olga", make_private("ops"));
    assert_eq!((again.outcome.is_ok(), again.event), (true, None));
    assert_round_trip(&world.state);

    restore(&mut world);
    raise(&mut world.state, NEWEST_LEVEL);
    assert_eq!(attempt(&mut world, "otto"), Err(Rejection::NoSuchChannel));
    let channel = world.state.channel(world.id("mia"), "ops").unwrap();
    assert_eq!((channel.private, channel.is_moderator, channel.members), (true, true, 3));
    let notices = world.state.notices(world.id("mia"), "ops").unwrap();
    let notices: Vec<_> = notices.iter().map(|it| (it.by.as_str(), it.kind.clone())).collect();
    assert_eq!(notices[2..], [("olga", NoticeKind::Private)]);
    must(&mut world, "otto", set_role("olga", Role::Admin));
    assert_eq!(attempt(&mut world, "olga"), Err(Rejection::NotAllowed));
}

#[test]
fn a_default_channel_a_pending_undo_and_an_import_refuse_it() {
    let (mut world, ops) = team();
    must(&mut world, "olga", is_default("ops"));
    assert_eq!(attempt(&mut world, "olga"), Err(Rejection::DefaultChannel));

    must(&mut world, "olga", set(Setting::UndoWithin { within_us: DAY_US }));
    let keep = Some(RetentionPolicy::For { within_us: DAY_US });
    let settings = SetChannel { is_default: Some(false), keep, ..SetChannel::default() };
    must(&mut world, "olga", change("ops", settings));
    let id = world.state.applied();
    assert_eq!(attempt(&mut world, "olga"), Err(Rejection::UndoPending));
    must(&mut world, "olga", Action::Team(TeamAction::Undo { id, name: None }));

    let mut importing = world.clone();
    importing.state.conversation_known_mut(ops).annotations.imported.is_locked = true;
    assert_eq!(attempt(&mut importing, "olga"), Err(Rejection::ConversationLocked));

    assert!(world.state.reads(world.id("max"), ops));
    assert_eq!(attempt(&mut world, "olga"), Ok(()));
    assert_eq!(world.act("olga", is_default("ops")).outcome, Err(Rejection::NotAllowed));
}

#[test]
fn bots_and_at_level_17_invites_keep_only_the_access_of_their_owners() {
    let (mut world, ops) = team_at(LEVEL_17);
    for (admin, bot, token) in [("anna", "inside", 1), ("adam", "outside", 2)] {
        must(&mut world, admin, create_bot(bot));
        must(&mut world, "mia", add_member("ops", bot));
        must(&mut world, admin, invite(token, 1, &["ops"]));
    }
    must(&mut world, "olga", make_private("ops"));
    for (name, token) in [("invited", 1), ("stranger", 2)] {
        register_by(&mut world, name, token).unwrap();
    }
    let members: Vec<_> = world.state.member_ids(ops).flat_map(|id| world.state.name(id)).collect();
    assert_eq!(members, ["olga", "mia", "anna", "inside", "invited"]);
    let notices = world.state.notices(world.id("mia"), "ops").unwrap();
    let removed = notices.iter().filter(|it| matches!(it.kind, NoticeKind::Removed(_)));
    assert_eq!(Vec::from_iter(removed.map(|it| it.user.as_deref())), [Some("outside")]);
    assert_round_trip(&world.state);
}

/// The problems of the open invites, newest first.
fn invite_problems(world: &World) -> Vec<Option<&'static str>> {
    let invites = world.state.invites(world.id("adam"), 0).unwrap();
    invites.iter().map(|it| it.problem.map(|it| it.code)).collect()
}

#[test]
fn an_old_link_opens_only_its_other_channels() {
    let (mut world, ops) = team_at(LEVEL_18);
    must(&mut world, "anna", create("lunch"));
    let lunch = ConversationId(world.state.applied());
    must(&mut world, "anna", invite(1, 9, &["ops", "lunch"]));
    must(&mut world, "olga", make_private("ops"));
    must(&mut world, "mia", leave("ops"));
    must(&mut world, "mia", Action::Team(TeamAction::AcceptInvite { token_hash: [1; 32] }));
    register_by(&mut world, "stranger", 1).unwrap();
    for user in ["mia", "stranger"] {
        let user = world.state.undeleted_account(user).unwrap();
        assert!(!world.state.reads(user, ops) && world.state.is_member(user, lunch));
    }

    // A link to the private channel is intended, and outlasts a repeated conversion.
    must(&mut world, "anna", invite(2, 9, &["ops"]));
    must(&mut world, "olga", make_private("ops"));
    must(&mut world, "mia", Action::Team(TeamAction::AcceptInvite { token_hash: [2; 32] }));
    assert!(world.state.reads(world.id("mia"), ops));
    assert_eq!(invite_problems(&world), [None, None]);
    assert_round_trip(&world.state);
}

#[test]
fn the_rise_to_level_19_closes_the_links_that_have_outlived_a_conversion() {
    let (mut world, _) = team_at(LEVEL_16);
    must(&mut world, "anna", invite(1, 9, &["ops"]));
    raise(&mut world.state, LEVEL_17);
    must(&mut world, "anna", invite(2, 9, &["ops"]));
    must(&mut world, "olga", make_private("ops"));
    must(&mut world, "anna", invite(3, 9, &["ops"]));
    raise(&mut world.state, LEVEL_18);
    assert_eq!(opened_by_links(&world, [1, 2, 3]), [true; 3]);
    raise(&mut world.state, LEVEL_19);
    assert_eq!(opened_by_links(&world, [1, 2, 3]), [false, false, true]);
}

#[test]
fn queued_links_are_fetched_only_if_private_conversations_get_previews() {
    for (scope, queued) in [(PreviewScope::Public, 0), (PreviewScope::All, 1)] {
        let (mut world, _) = team();
        must(&mut world, "olga", set(Setting::LinkPreviews(scope)));
        world.send("mia", "#ops", "https://a.test/").unwrap();
        assert_eq!(world.state.queued_links().count(), 1);
        must(&mut world, "olga", make_private("ops"));
        assert_eq!(world.state.queued_links().count(), queued, "{scope:?}");
    }
}

#[test]
fn the_audit_log_keeps_the_last_public_name_and_shows_no_later_one() {
    let (mut world, _) = team();
    let names = |world: &World| -> Vec<Option<String>> {
        let newest = world.state.audit_log(world.id("adam"), None, 3).unwrap();
        newest.into_iter().map(|it| it.channel).collect()
    };
    let name = |name: &str| Some(String::from(name));
    must(&mut world, "olga", rename("ops", "board"));
    must(&mut world, "olga", make_private("board"));
    must(&mut world, "mia", rename("board", "layoffs"));
    must(&mut world, "anna", leave("layoffs"));
    assert_eq!(names(&world), [name("board"), name("ops"), name("ops")]);
    must(&mut world, "olga", delete_channel("layoffs"));
    assert_eq!(names(&world), [None, name("board"), name("ops")]);
    assert_round_trip(&world.state);
}

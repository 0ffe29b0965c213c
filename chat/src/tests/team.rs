//! Team administration: permissions, invites and channel moderation.

use std::{assert_matches, format, string::String, vec, vec::Vec};

use crate::{
    Accepted, AccountId, Action, Body, CommandResponse, FileAction, InviteId, MessageId, Outcome,
    Registration, Rejection, Reset, RetentionPolicy, Role, SetChannel, SetFileLimits, SetProfile,
    Setting, Status, TeamAction, TokenHash, Window,
    import::ImportAction,
    limits::{
        AUDIT_MAX, DAY_US, DEFAULT_CHANNELS_MAX, INVITE_CHANNELS_MAX, INVITE_USES_MAX, INVITES_MAX,
        RESET_LIFETIME_US,
    },
    permissions::{CHANNEL, ChannelPermission, Holders, Permission, Scope, TEAM, scope},
    tests::{
        checkpoint::{read, written},
        files::upload_file,
        images::{remove_emoji, set_emoji},
        kit::{OWNER_TOKEN, PHC, World, check_bytes, create, join, send, target},
        profiles::keep,
    },
    user_groups::UserGroupAction,
};

const MEMBERS: [&str; 2] = ["mia", "max"];
const ADMINS: [&str; 2] = ["adam", "anna"];
const OWNERS: [&str; 2] = ["olga", "otto"];

/// Two people of each role.
pub(super) fn team() -> World {
    let mut world = World::new();
    let (request, token) = (world.request(), world.token());
    world.register_as(request, "olga", Some(OWNER_TOKEN), token).outcome.unwrap();
    for name in MEMBERS.into_iter().chain(ADMINS).chain(["otto"]) {
        world.register(name).outcome.unwrap();
    }
    for (user, role) in [("adam", Role::Admin), ("anna", Role::Admin), ("otto", Role::Owner)] {
        world.act("olga", set_role(user, role)).outcome.unwrap();
    }
    world
}

pub(super) fn set_role(user: &str, role: Role) -> Action {
    Action::Team(TeamAction::SetRole { user: user.into(), role })
}

pub(super) fn suspend(user: &str, suspended: bool) -> Action {
    Action::Team(TeamAction::Suspend { user: user.into(), suspended })
}

pub(super) fn open_reset(user: &str, token_hash: TokenHash) -> Action {
    Action::Team(TeamAction::OpenReset { user: user.into(), token_hash })
}

pub(super) fn invite(token: u8, uses: u32, channels: &[&str]) -> Action {
    Action::Team(TeamAction::MakeInvite {
        token_hash: [token; 32],
        uses,
        lifetime_us: DAY_US,
        channels: channels.iter().map(|name| String::from(*name)).collect(),
    })
}

pub(super) fn change(channel: &str, change: SetChannel) -> Action {
    Action::Team(TeamAction::SetChannel(SetChannel { channel: channel.into(), ..change }))
}

fn archive(channel: &str) -> Action {
    change(channel, SetChannel { archived: Some(true), ..SetChannel::default() })
}

pub(super) fn is_default(channel: &str) -> Action {
    change(channel, SetChannel { is_default: Some(true), ..SetChannel::default() })
}

pub(super) fn change_moderator(channel: &str, user: &str, is_moderator: bool) -> Action {
    Action::Team(TeamAction::SetModerator {
        channel: channel.into(),
        user: user.into(),
        is_moderator,
    })
}

pub(super) fn remove_member(channel: &str, user: &str) -> Action {
    Action::Team(TeamAction::RemoveMember { channel: channel.into(), user: user.into() })
}

pub(super) fn create_private(name: &str) -> Action {
    Action::CreateChannel { name: name.into(), private: true, topic: String::new() }
}

pub(super) fn register_by(world: &mut World, name: &str, invite: u8) -> Outcome {
    let (request, token) = (world.request(), world.token());
    world.register_as(request, name, Some([invite; 32]), token).outcome
}

fn try_permission(
    world: &mut World,
    actor: &str,
    permission: Permission,
    other: &str,
) -> Result<(), Rejection> {
    let action = match permission {
        Permission::Invite => invite(1, 1, &[]),
        Permission::Suspend => suspend(other, true),
        Permission::ResetPassword => open_reset(other, [2; 32]),
        Permission::ReceiveResetLink => {
            super::access_kit::raise(&mut world.state, crate::limits::LEVEL_19);
            open_reset(other, [2; 32])
        }
        Permission::SetLegalHold => super::legal_hold::hold(true),
        Permission::TransferLeaversBots => super::admin_requests::offboard("max", Some("otto")),
        Permission::DeleteUser => {
            world.act("olga", suspend("max", true)).outcome?;
            super::admin_requests::delete_user("max", false)
        }
        Permission::RenameUser => super::usernames::rename(other, "renamed"),
        Permission::SetRole => {
            let now = world.state.account_named(other).unwrap().role;
            set_role(other, if now == Role::Admin { Role::Member } else { Role::Admin })
        }
        Permission::SetRegistration => {
            Action::SetRegistration { registration: Registration::Invite }
        }
        Permission::ManageUserGroups => {
            Action::UserGroup("oncall".into(), UserGroupAction::Create(Vec::new()))
        }
        Permission::RenameTeam => Action::Team(TeamAction::SetTeamName { name: "Acme".into() }),
        Permission::SetErasureDeadline => Action::SetEraseWithin { within_us: DAY_US },
        Permission::SetRetention => {
            Action::Team(TeamAction::Set(Setting::KeepFor { within_us: DAY_US }))
        }
        Permission::SetUndoPeriod => {
            Action::Team(TeamAction::Set(Setting::UndoWithin { within_us: DAY_US }))
        }
        Permission::SetFileLimits => {
            let change = SetFileLimits { file_bytes: Some(1 << 20), ..SetFileLimits::default() };
            Action::File(FileAction::SetLimits(change))
        }
        Permission::RemoveEmoji => {
            let file = upload_file(world, other, 1);
            world.act(other, set_emoji("ship", file)).outcome.unwrap();
            remove_emoji("ship")
        }
        Permission::ManageBots => super::bots::create_bot("deploy"),
        Permission::CreateOwnTokens => super::api_tokens::create_token(None, true, None, [7; 32]),
        Permission::RemoveSecondFactor => {
            super::second_factor::enroll(world, other);
            super::second_factor::remove(other)
        }
        Permission::SetSignInPolicy => Action::Team(TeamAction::Set(Setting::SsoOnly(true))),
        Permission::SetPush => Action::Team(TeamAction::Set(Setting::Push(true))),
        Permission::Import => Action::Import(ImportAction::Begin { digest: [1; 32] }),
        Permission::IssueClaimLinks => {
            Action::Import(ImportAction::IssueClaimLinks { links: Vec::new() })
        }
        Permission::Export => Action::Import(ImportAction::RecordExport { private: true }),
        Permission::ViewAuditLog => {
            return world.state.audit_log(world.id(actor), None, 1).map(drop);
        }
    };
    world.act(actor, action).outcome.map(drop)
}

#[test]
fn team_permissions_follow_the_table() {
    let roles = [(Role::Member, MEMBERS), (Role::Admin, ADMINS), (Role::Owner, OWNERS)];
    for (permission, _) in TEAM {
        for (role, [actor, _]) in roles {
            for (other_role, [_, other]) in roles {
                let allowed = match scope(role, permission) {
                    Scope::Nobody => false,
                    Scope::Members => other_role == Role::Member,
                    Scope::Everybody => true,
                };
                let outcome = try_permission(&mut team(), actor, permission, other);
                let expected = if allowed { Ok(()) } else { Err(Rejection::NotAllowed) };
                assert_eq!(outcome, expected, "{actor} {permission:?} {other}");
            }
        }
    }
}

/// A channel that mia made, with max and anna in it, and a message of max.
pub(super) fn channel(is_private: bool) -> (World, MessageId) {
    let mut world = team();
    world.act("mia", if is_private { create_private("ops") } else { create("ops") });
    for user in ["max", "anna"] {
        let invite = Action::Invite { channel: "ops".into(), user: user.into() };
        world.act("mia", invite).outcome.unwrap();
    }
    let sent = world.send("max", "#ops", "hunter2").unwrap();
    let CommandResponse::Sent { id, .. } = sent.response else { panic!("{sent:?}") };
    (world, id)
}

fn try_in_channel(
    world: &mut World,
    actor: &str,
    permission: ChannelPermission,
    message: MessageId,
) -> Result<(), Rejection> {
    let topic = SetChannel { topic: Some("on call".into()), ..SetChannel::default() };
    let action = match permission {
        ChannelPermission::Read => {
            let (reader, ops) = (world.id(actor), target("#ops"));
            return world.state.history_with(reader, &ops, Window::Newest, 9).map(drop);
        }
        ChannelPermission::Write => send("#ops", "hello"),
        ChannelPermission::AddMember => {
            Action::Invite { channel: "ops".into(), user: "otto".into() }
        }
        ChannelPermission::Change => change("ops", topic),
        ChannelPermission::RemoveMember => remove_member("ops", "max"),
        ChannelPermission::ManageModerators => change_moderator("ops", "max", true),
        ChannelPermission::RemoveMessage => Action::Team(TeamAction::RemoveMessage { message }),
        ChannelPermission::SetDefaultChannel => is_default("ops"),
        ChannelPermission::MakePrivate => super::privacy::make_private("ops"),
        ChannelPermission::Delete => {
            Action::Team(TeamAction::DeleteChannel { channel: "ops".into() })
        }
    };
    world.act(actor, action).outcome.map(drop)
}

#[test]
fn channel_permissions_follow_the_table() {
    // Each person's name, and whether they are a member, a moderator and an admin.
    let people = [
        ("mia", true, true, false),
        ("max", true, false, false),
        ("anna", true, false, true),
        ("adam", false, false, true),
        ("olga", false, false, true),
    ];
    for (permission, columns) in CHANNEL {
        for (is_private, holders) in [false, true].into_iter().zip(columns) {
            for (actor, is_member, is_moderator, is_admin) in people {
                let allowed = match holders {
                    Holders::Nobody => false,
                    Holders::Everyone => true,
                    Holders::Members => is_member,
                    Holders::Moderators => is_moderator,
                    Holders::ModeratorsAndAdmins => is_moderator || is_admin,
                    Holders::Admins => is_admin,
                    Holders::Owners => OWNERS.contains(&actor),
                    Holders::OwnersWhoAreMembers => OWNERS.contains(&actor) && is_member,
                };
                let (mut world, message) = channel(is_private);
                // Only members can look up a message to delete it.
                let must_read = permission == ChannelPermission::RemoveMessage;
                let allowed = allowed && (is_member || !must_read);
                let outcome = try_in_channel(&mut world, actor, permission, message);
                assert_eq!(
                    outcome.is_ok(),
                    allowed,
                    "{actor} {permission:?} private {is_private}: {outcome:?}"
                );
            }
        }
    }
}

/// The manual shows the tables as they are.
#[test]
fn the_manual_has_the_tables() {
    let mut page = String::from("| permission | member | admin | owner |\n|---|---|---|---|\n");
    for (permission, scopes) in TEAM {
        let cells = scopes.map(|scope| match scope {
            Scope::Nobody => "no",
            Scope::Members => "members only",
            Scope::Everybody => "yes",
        });
        page += &format!("| {} | {} |\n", words_of(&format!("{permission:?}")), cells.join(" | "));
    }
    let mut channels =
        String::from("| permission | public channel | private channel |\n|---|---|---|\n");
    for (permission, columns) in CHANNEL {
        let cells = columns.map(|actor| words_of(&format!("{actor:?}")));
        channels +=
            &format!("| {} | {} |\n", words_of(&format!("{permission:?}")), cells.join(" | "));
    }
    let path = format!("{}/../docs/admin/permissions.md", env!("CARGO_MANIFEST_DIR"));
    let manual = std::fs::read_to_string(path).unwrap();
    for table in [page, channels] {
        assert!(manual.contains(&table), "docs/admin/permissions.md should contain:\n{table}");
    }
}

/// `SetRole` in words: "set role".
fn words_of(name: &str) -> String {
    let mut words = String::new();
    for (at, letter) in name.char_indices() {
        if letter.is_ascii_uppercase() && at > 0 {
            words.push(' ');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}

#[test]
fn invited_users_join_the_invites_channels() {
    let mut world = team();
    world.act("mia", create("general")).outcome.unwrap();
    world.act("anna", create_private("ops")).outcome.unwrap();
    world.act("adam", is_default("general")).outcome.unwrap();
    world.act("olga", Action::SetRegistration { registration: Registration::Invite });
    assert_eq!(world.register("ned").outcome, Err(Rejection::InviteRequired));

    // An invite cannot name a channel that its creator cannot see.
    assert_eq!(world.act("adam", invite(1, 2, &["ops"])).outcome, Err(Rejection::NoSuchChannel));
    world.act("anna", invite(1, 2, &["ops"])).outcome.unwrap();
    for (name, is_in) in [("ned", true), ("nina", true), ("nora", false)] {
        let came = register_by(&mut world, name, 1);
        assert_eq!(came.is_ok(), is_in, "{name}: {came:?}");
    }
    assert_eq!(register_by(&mut world, "nora", 1), Err(Rejection::InviteUnknown), "it is used up");
    let inbox = world.state.inbox(world.id("ned"), None, 9).unwrap();
    let labels: Vec<_> = inbox.items.iter().map(|item| &*item.conversation).collect();
    assert_eq!(labels.len(), 2);
    assert!(labels.contains(&"#general") && labels.contains(&"#ops"), "{labels:?}");
    assert!(world.state.invites(world.id("adam"), 0).unwrap().is_empty());
}

#[test]
fn an_invite_follows_its_creators_current_permissions() {
    let mut world = team();
    world.act("anna", create_private("ops")).outcome.unwrap();
    world.act("anna", invite(1, 9, &["ops"])).outcome.unwrap();
    world.act("anna", Action::Leave { channel: "ops".into() }).outcome.unwrap();
    register_by(&mut world, "ned", 1).unwrap();
    assert_eq!(world.state.inbox(world.id("ned"), None, 9).unwrap().items, []);
    world.act("olga", set_role("anna", Role::Member)).outcome.unwrap();
    assert_eq!(register_by(&mut world, "nina", 1), Err(Rejection::InviteUnknown));
}

#[test]
fn an_invite_fails_if_expired_revoked_or_registration_is_closed() {
    let mut world = team();
    for token in 1..=3 {
        world.act("adam", invite(token, 9, &[])).outcome.unwrap();
    }
    let views = world.state.invites(world.id("olga"), 0).unwrap();
    assert_eq!(
        views.iter().map(|invite| (&*invite.by, invite.uses)).collect::<Vec<_>>(),
        [("adam", 9), ("adam", 9), ("adam", 9)]
    );
    let oldest = views[2].id;
    let revoke = |invite| Action::Team(TeamAction::RevokeInvite { invite });
    world.act("anna", revoke(oldest)).outcome.unwrap();
    assert_eq!(world.act("anna", revoke(oldest)).outcome, Err(Rejection::NoSuchInvite));
    assert_eq!(register_by(&mut world, "ned", 1), Err(Rejection::InviteUnknown));
    world.act("olga", Action::SetRegistration { registration: Registration::Closed });
    assert_eq!(register_by(&mut world, "ned", 2), Err(Rejection::RegistrationClosed));
    world.act("olga", Action::SetRegistration { registration: Registration::Open });
    register_by(&mut world, "ned", 2).unwrap();
    world.clock_us += DAY_US + 1_000;
    assert_eq!(register_by(&mut world, "nina", 3), Err(Rejection::InviteUnknown));
}

/// A client that retries has lost the first response, and the token in it.
#[test]
fn a_retried_invite_or_reset_uses_the_new_token() {
    let mut world = team();
    let request = world.request();
    let first = world.act_as(request, "adam", invite(1, 1, &[])).outcome.unwrap();
    let again = world.act_as(request, "adam", invite(2, 1, &[])).outcome.unwrap();
    assert_eq!((again.response, again.repeated), (first.response, true));
    assert_eq!(register_by(&mut world, "ned", 1), Err(Rejection::InviteUnknown));
    register_by(&mut world, "ned", 2).unwrap();

    let request = world.request();
    for token in [3, 4] {
        world.act_as(request, "adam", open_reset("mia", [token; 32])).outcome.unwrap();
    }
    let account = world.id("mia");
    assert_eq!(world.state.reset_link(&[3; 32], 0), None);
    assert_eq!(world.state.reset_link(&[4; 32], 0), Some(account));
}

pub(super) fn reset(account: AccountId, link: u8, token: u8) -> Body {
    let (link, token_hash) = ([link; 32], [token; 32]);
    Body::Reset(Reset { account, link, password_hash: PHC.into(), token_hash })
}

#[test]
fn a_reset_link_works_once_and_ends_all_sessions() {
    let mut world = team();
    let mia = world.id("mia");
    world.act("adam", open_reset("mia", [1; 32])).outcome.unwrap();
    let request = world.request();
    let opened = world.apply(request, reset(mia, 1, 7)).outcome.unwrap();
    assert_matches!(opened.response, CommandResponse::LoggedIn { account, .. } if account == mia);
    assert_eq!(world.send("mia", "@max", "hi"), Err(Rejection::SessionEnded));
    assert_eq!(world.state.sessions(mia, 0).len(), 1);
    assert_eq!(world.state.password_hash("mia").unwrap().generation, 1);

    let again = world.apply(request, reset(mia, 1, 8)).outcome.unwrap();
    assert_eq!((again.response, again.repeated), (opened.response, true));
    assert!(world.state.session(&[8; 32], 0).is_some());
    let other = world.request();
    assert_eq!(world.apply(other, reset(mia, 1, 9)).outcome, Err(Rejection::ResetUnknown));

    world.act("adam", open_reset("max", [2; 32])).outcome.unwrap();
    let (max, late) = (world.id("max"), world.request_at(world.clock_us + RESET_LIFETIME_US));
    world.clock_us += RESET_LIFETIME_US + 1_000;
    assert_eq!(world.apply(late, reset(max, 2, 9)).outcome, Err(Rejection::ResetUnknown));
}

#[test]
fn suspension_is_immediate_and_reversible() {
    let mut world = team();
    world.send("max", "@mia", "hello").unwrap();
    world.act("adam", open_reset("mia", [1; 32])).outcome.unwrap();
    let applied = world.act("adam", suspend("mia", true));
    assert!(applied.event.is_some_and(|event| world.state.sees(world.id("mia"), &event)));
    assert_eq!(world.send("mia", "@max", "hi"), Err(Rejection::SessionEnded));
    assert_eq!(world.login("mia").outcome, Err(Rejection::AccountSuspended));
    assert_eq!(world.state.reset_link(&[1; 32], 0), None);
    assert_eq!(world.act("adam", suspend("mia", true)).event, None, "already suspended");
    world.act("anna", suspend("mia", false)).outcome.unwrap();
    world.login("mia").outcome.unwrap();
    assert_eq!(world.state.unread(world.id("mia")), 1);
    assert_eq!(world.act("adam", suspend("adam", true)).outcome, Err(Rejection::NotAllowed));
    assert_eq!(world.act("olga", suspend("olga", true)).outcome, Err(Rejection::OwnAccount));
}

#[test]
fn there_is_always_an_active_owner() {
    let mut world = team();
    world.act("olga", suspend("otto", true)).outcome.unwrap();
    for role in [Role::Admin, Role::Member] {
        assert_eq!(world.act("olga", set_role("olga", role)).outcome, Err(Rejection::LastOwner));
    }
    let leave = Action::DeleteAccount { password_generation: 0, erase_messages: false };
    assert_eq!(world.act("olga", leave.clone()).outcome, Err(Rejection::LastOwner));
    world.act("olga", set_role("anna", Role::Owner)).outcome.unwrap();
    world.act("olga", set_role("olga", Role::Member)).outcome.unwrap();
    world.act("olga", leave).outcome.unwrap();
    world.act("anna", suspend("otto", false)).outcome.unwrap();
    world.act("anna", set_role("anna", Role::Admin)).outcome.unwrap();
}

#[test]
fn the_creator_moderates_until_moderators_are_named() {
    let (mut world, _) = channel(false);
    let is_moderator = |world: &World| {
        let view = |actor| world.state.channel(world.id(actor), "ops").unwrap().is_moderator;
        ["mia", "max", "anna"].map(view)
    };
    assert_eq!(is_moderator(&world), [true, false, false]);
    world.act("mia", change_moderator("ops", "anna", true)).outcome.unwrap();
    assert_eq!(is_moderator(&world), [true, false, true]);
    world.act("anna", change_moderator("ops", "mia", false)).outcome.unwrap();
    assert_eq!(is_moderator(&world), [false, false, true]);
    assert_eq!(
        world.act("anna", change_moderator("ops", "anna", false)).outcome,
        Err(Rejection::LastModerator)
    );
    // When the last moderator leaves, the longest-standing member takes over.
    world.act("anna", Action::Leave { channel: "ops".into() }).outcome.unwrap();
    assert_eq!(is_moderator(&world), [true, false, false]);
}

/// Old logs replay with this fault, so that checkpoints stay identical.
#[test]
fn below_level_7_the_rejected_removal_of_the_last_moderator_names_them() {
    for (level, named) in [(crate::limits::LEVEL_6, 1), (crate::limits::LEVEL_7, 0)] {
        let (mut world, _) = channel(false);
        world.state.pass_level(world.state.applied() + 1, level);
        let removal = world.act("mia", change_moderator("ops", "mia", false));
        assert_eq!(removal.outcome, Err(Rejection::LastModerator));
        let ops = world.state.channel(world.id("mia"), "ops").unwrap().id;
        assert_eq!(world.state.channel_at(ops).unwrap().moderators.len(), named);
    }
}

#[test]
fn a_renamed_channel_keeps_everything_and_gives_its_old_name_up() {
    let (mut world, message) = channel(false);
    let rename = |to: &str| SetChannel { name: Some(to.into()), ..SetChannel::default() };
    world.act("mia", create("dev")).outcome.unwrap();
    assert_eq!(
        world.act("mia", change("ops", rename("dev"))).outcome,
        Err(Rejection::ChannelExists)
    );
    assert_eq!(world.act("mia", change("ops", rename("No"))).outcome, Err(Rejection::NameInvalid));
    world.act("mia", change("ops", rename("on-call"))).outcome.unwrap();
    assert_eq!(world.send("max", "#ops", "x"), Err(Rejection::NoSuchChannel));
    world.send("max", "#on-call", "x").unwrap();
    let found = world.state.message(world.id("anna"), message).unwrap();
    assert_eq!(world.state.label(world.id("anna"), found.conversation).unwrap(), "#on-call");
    world.act("adam", create("ops")).outcome.unwrap();
}

#[test]
fn an_archived_channel_is_read_only() {
    let (mut world, message) = channel(false);
    world.act("mia", archive("ops")).outcome.unwrap();
    let edit = Action::Edit { message, text: "more".into() };
    for action in [send("#ops", "x"), edit, join("ops")] {
        let actor = if action == join("ops") { "adam" } else { "max" };
        assert_eq!(world.act(actor, action).outcome, Err(Rejection::ChannelArchived));
    }
    // Messages can still be deleted.
    world.act("max", Action::Delete { message }).outcome.unwrap();
    let back = SetChannel { archived: Some(false), ..SetChannel::default() };
    world.act("mia", change("ops", back)).outcome.unwrap();
    world.send("max", "#ops", "x").unwrap();
}

#[test]
fn a_removed_message_is_erased_for_everyone() {
    let (mut world, message) = channel(false);
    assert!(world.state.live().any(|index| index == message.0));
    let due = world.state.checkpoint_due_us();
    world.act("mia", Action::Team(TeamAction::RemoveMessage { message })).outcome.unwrap();
    assert!(world.state.live().all(|index| index != message.0));
    assert!(due.is_none() && world.state.checkpoint_due_us().is_some(), "erasure is scheduled");
    assert_eq!(world.state.unread(world.id("anna")), 0);
}

#[test]
fn invites_default_channels_and_the_audit_log_are_limited() {
    let mut world = team();
    for at in 0..=INVITES_MAX {
        let mut token_hash = [0; 32];
        token_hash[..8].copy_from_slice(&at.to_be_bytes());
        let (uses, lifetime_us) = (1, DAY_US);
        let made = TeamAction::MakeInvite { token_hash, uses, lifetime_us, channels: vec![] };
        let made = world.act("adam", Action::Team(made)).outcome;
        assert_eq!(made.is_ok(), at < INVITES_MAX, "{made:?}");
    }
    for (uses, channels) in [(0, 0), (INVITE_USES_MAX + 1, 0), (1, INVITE_CHANNELS_MAX + 1)] {
        let refused = world.act("adam", invite(9, uses, &vec!["general"; channels])).outcome;
        assert_eq!(refused, Err(Rejection::InviteInvalid));
    }
    for at in 0..=DEFAULT_CHANNELS_MAX {
        let name = format!("channel-{at}");
        world.act("adam", create(&name)).outcome.unwrap();
        let taken = world.act("adam", is_default(&name)).outcome;
        assert_eq!(taken.is_ok(), at < DEFAULT_CHANNELS_MAX, "{taken:?}");
    }
    for _ in 0..AUDIT_MAX {
        world.act("olga", open_reset("mia", [3; 32])).outcome.unwrap();
    }
    assert_eq!((world.state.audit.len(), world.state.resets.len()), (AUDIT_MAX, 1));
}

/// Uses every section of feature level 4. The golden file is a released format, and must never change.
#[test]
fn version_2_is_frozen() {
    let (mut world, message) = channel(false);
    let until_us = Some(world.clock_us + DAY_US);
    let status = Some(Status { text: "away".into(), until_us });
    let profile = SetProfile { display_name: Some("Max M.".into()), status };
    for (actor, action) in [
        ("max", Action::Team(TeamAction::SetProfile(profile))),
        ("mia", change_moderator("ops", "anna", true)),
        ("mia", Action::Team(TeamAction::RemoveMessage { message })),
        ("adam", invite(1, 5, &["ops"])),
        ("adam", open_reset("max", [2; 32])),
        ("adam", is_default("ops")),
        ("adam", create("old")),
        ("adam", archive("old")),
        ("max", Action::Team(TeamAction::KeepSession)),
        ("olga", Action::Team(TeamAction::Set(Setting::KeepFor { within_us: DAY_US }))),
        (
            "anna",
            change(
                "ops",
                SetChannel { keep: Some(RetentionPolicy::Forever), ..SetChannel::default() },
            ),
        ),
        ("max", keep("dnd", "22:00-07:00")),
        ("max", Action::Team(TeamAction::OpenGroup { users: vec!["anna".into(), "olga".into()] })),
        ("adam", suspend("mia", true)),
    ] {
        world.clock_us += 1_000_000;
        let outcome = world.act(actor, action.clone()).outcome;
        assert_matches!(
            outcome,
            Ok(Accepted { repeated: false, .. }),
            "{actor} {action:?}: {outcome:?}"
        );
    }
    let bytes = written(&world.state);
    check_bytes("checkpoint_v2.txt", &bytes);
    assert_eq!(read(&bytes, 1_000), Ok(world.state));
    assert_eq!(format!("{}", InviteId(7)), "7");
}

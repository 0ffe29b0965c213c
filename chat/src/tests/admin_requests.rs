//! Offboarding, the deletion of a leaver, the audit log's records of changes, and the usage.

use std::{boxed::Box, format, string::String, vec, vec::Vec};

use super::{
    access_kit::{add_member, must, new_team, raise},
    api_tokens::{with_token, works},
    bots::{alert, with_bot},
    files::{attach, upload_file},
    kit::{World, create, join, target},
    legal_hold::hold,
    safe_defaults::{assert_sound, run_for},
    team::{change, change_moderator, create_private, invite, remove_member, set_role, suspend},
    undo::{pending, rejection},
    webhooks::set_command,
};
use crate::{
    AccountId, Action, AuditAction, Body, ConversationId, Name, Rejection, Role, SessionId,
    SetChannel, SystemAction, TeamAction,
    audit::ChannelChange,
    cleanup::CleanupCursor,
    export::ExportQuery,
    import::ImportAction,
    limits::{DAY_US, LEVEL_19},
    scheduled::{Due, Every, Repeat, ScheduleAction},
    undo::DELETED_ACCOUNTS_MAX,
    usage::Space,
    user_groups::UserGroupAction,
};

pub(super) fn samples() -> [(&'static str, Body); 8] {
    let act = |action| Body::Act { account: AccountId(1), session: SessionId(200), action };
    let query = ExportQuery {
        from: vec![AccountId(5)],
        channels: vec![ConversationId(6)],
        after_us: Some(300),
        before_us: None,
        includes_deleted: true,
    };
    let repeating = ScheduleAction::CreateRepeatingMessage {
        to: target("#ops"),
        message: None,
        thread_only: false,
        text: "stand-up".into(),
        due_us: 300,
        repeat: Repeat { every: Every::Weekday, zone: "UTC".into() },
    };
    let due = Due { account: AccountId(5), id: 6, revision: 7, ..Due::default() };
    [
        ("legal_hold", act(hold(true))),
        (
            "clean_up_kept",
            Body::System(SystemAction::CleanUp(CleanupCursor::Kept((ConversationId(5), 6, 7)))),
        ),
        (
            "record_queried_export",
            act(Action::Import(ImportAction::RecordQueriedExport { private: true, query })),
        ),
        ("offboard", act(offboard("bob", Some("ann")))),
        ("delete_user", act(delete_user("bob", true))),
        ("create_repeating_message", act(Action::Schedule(repeating))),
        ("repeated_due", Body::RepeatedDue(Box::new(due), 300)),
        (
            "stop_repeating",
            act(Action::Team(TeamAction::StopRepeating { channel: "ops".into(), id: 300 })),
        ),
    ]
}

pub(super) fn offboard(user: &str, to: Option<&str>) -> Action {
    Action::Team(TeamAction::Offboard { user: user.into(), to: to.map(Into::into) })
}

pub(super) fn delete_user(user: &str, erase_messages: bool) -> Action {
    Action::Team(TeamAction::DeleteUser { user: user.into(), erase_messages })
}

fn team() -> World {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_19);
    world
}

#[test]
fn offboarding_does_what_its_plan_shows() {
    // In a private channel, the webhook survives only with a successor who is a member.
    for (private, to, posts) in
        [(false, None, true), (true, Some("anna"), true), (true, None, false)]
    {
        let (mut world, ops, token, hook) = with_bot(private);
        raise(&mut world.state, LEVEL_19);
        must(&mut world, "mia", add_member("ops", "anna"));
        must(&mut world, "adam", set_command("ship", "deploy"));
        must(&mut world, "adam", invite(1, 1, &[]));
        let members = UserGroupAction::Create(vec![world.id("adam"), world.id("mia")]);
        must(&mut world, "adam", Action::UserGroup("oncall".into(), members));

        let plan = world.state.offboarding(world.id("olga"), ("adam", to), world.clock_us).unwrap();
        let (bot, successor) = (&plan.bots[0], to.unwrap_or("olga"));
        assert_eq!(
            (plan.successor.as_deref(), &plan.groups[..], plan.invites.len()),
            (Some(successor), &["oncall".into()][..], 1)
        );
        let lost = usize::from(!posts);
        assert_eq!((bot.hooks, bot.stopped_hooks, bot.private_channels), (1 - lost, lost, lost));
        assert_eq!((bot.tokens.len(), bot.commands.len(), &*bot.commands[0].0), (1, 1, "ship"));

        must(&mut world, "olga", offboard("adam", to));
        assert!(world.state.account_named("adam").unwrap().suspended && !works(&world, token));
        assert_eq!(with_token(&mut world, hook, alert(ops)).is_ok(), posts);
        assert_eq!(world.state.user_group("oncall").unwrap().users, ["mia"]);
        let bot = world.state.bot(world.id("olga"), "deploy").unwrap();
        assert_eq!((bot.manager.as_str(), bot.stopped_hooks), (successor, lost));
        assert_sound(&world);
    }
}

#[test]
fn a_wrong_offboarding_changes_nothing_and_an_admin_transfers_no_bot() {
    let (mut world, ..) = with_bot(false);
    raise(&mut world.state, LEVEL_19);
    let cases = [
        ("olga", "adam", Some("mia"), Rejection::ManagerInvalid),
        ("olga", "adam", Some("adam"), Rejection::ManagerInvalid),
        ("olga", "adam", Some("nobody"), Rejection::NoSuchUser),
        ("olga", "olga", None, Rejection::OwnAccount),
        ("olga", "deploy", None, Rejection::BotAccount),
        ("anna", "adam", None, Rejection::NotAllowed),
        ("anna", "max", Some("anna"), Rejection::NotAllowed),
    ];
    for (by, user, to, expected) in cases {
        assert_eq!(world.state.offboarding(world.id(by), (user, to), 0), Err(expected));
        assert_eq!(rejection(&mut world, by, offboard(user, to)), expected);
        assert!(!world.state.account_named(user).unwrap().suspended);
    }
    must(&mut world, "olga", set_role("adam", Role::Member));
    must(&mut world, "anna", offboard("adam", None));
    assert_eq!(world.state.bot(world.id("olga"), "deploy").unwrap().manager, "adam");
}

#[test]
fn an_owner_deletes_a_suspended_account_after_the_undo_period_unless_it_returns() {
    for (returns, is_held) in [(false, false), (true, false), (false, true)] {
        let mut world = team();
        world.send("max", "@mia", "hello").unwrap();
        assert_eq!(
            rejection(&mut world, "olga", delete_user("max", true)),
            Rejection::NotSuspended
        );
        must(&mut world, "adam", offboard("max", None));
        must(&mut world, "olga", delete_user("max", true));
        assert_eq!(pending(&world, "adam")[0].account, Some(("max".into(), true)));
        assert_eq!(pending(&world, "mia"), []);
        run_for(&mut world, 6 * DAY_US);
        must(&mut world, "adam", suspend("max", !returns));
        must(&mut world, "olga", hold(is_held));
        run_for(&mut world, 2 * DAY_US);
        let stays = returns || is_held;
        assert_eq!(
            (world.state.is_deleted(world.id("max")), world.state.live().count()),
            (!stays, stays.into())
        );
    }
}

#[test]
fn pending_deletions_of_accounts_are_limited() {
    let mut world = team();
    for number in 0..=DELETED_ACCOUNTS_MAX {
        let name = format!("leaver{number}");
        world.register(&name).outcome.unwrap();
        must(&mut world, "olga", suspend(&name, true));
        let outcome = world.act("olga", delete_user(&name, false)).outcome;
        assert_eq!(
            outcome.err(),
            (number == DELETED_ACCOUNTS_MAX).then_some(Rejection::TooManyDeletedAccounts)
        );
    }
}

#[test]
fn each_change_of_a_public_channel_has_its_own_record_under_the_name_of_its_time() {
    let mut world = team();
    must(&mut world, "mia", create_private("secret"));
    must(&mut world, "mia", create("ops"));
    must(&mut world, "max", join("ops"));
    must(&mut world, "adam", change_moderator("ops", "max", true));
    must(&mut world, "adam", remove_member("ops", "max"));
    let (name, topic) = (Some("sre".into()), Some("private words".into()));
    let all = SetChannel { name, topic, archived: Some(true), ..SetChannel::default() };
    must(&mut world, "adam", change("ops", all.clone()));
    // Saving the same form again changes nothing.
    must(&mut world, "adam", change("sre", all));
    must(
        &mut world,
        "adam",
        change("sre", SetChannel { archived: Some(false), ..SetChannel::default() }),
    );

    let log = world.state.audit_log(world.id("adam"), None, 99).unwrap();
    let records = log.iter().rev().filter_map(|it| {
        let change = if let AuditAction::ChannelChanged { change, .. } = it.action {
            Some(change)
        } else {
            None
        };
        Some((it.channel.as_deref()?, change))
    });
    let expected = [
        ("ops", Some(ChannelChange::Created)),
        ("ops", Some(ChannelChange::Moderator { account: world.id("max"), is_added: true })),
        ("ops", None),
        ("ops", Some(ChannelChange::Topic)),
        ("ops", Some(ChannelChange::Archived(true))),
        ("ops", Some(ChannelChange::Renamed(Name::new("sre")))),
        ("sre", Some(ChannelChange::Archived(false))),
    ];
    assert_eq!(Vec::from_iter(records), expected);
    assert!(!format!("{:?}", world.state.audit).contains("secret"));
    assert_sound(&world);
}

#[test]
fn usage_counts_recent_authors_and_sums_private_files() {
    let mut world = team();
    must(&mut world, "mia", create("ops"));
    must(&mut world, "mia", create_private("secret"));
    for (by, to, bytes, days) in [
        ("max", "@mia", 1, 21),
        ("anna", "@mia", 2, 9),
        ("mia", "#secret", 4, 0),
        ("mia", "#ops", 8, 1),
    ] {
        let file = upload_file(&mut world, by, bytes);
        must(&mut world, by, attach(to, "", &[file]));
        world.clock_us += days * DAY_US;
        for name in ["mia", "anna"] {
            world.login(name);
        }
    }
    upload_file(&mut world, "mia", 16);
    assert_eq!(world.state.usage_details(world.id("mia"), 0), Err(Rejection::NotAllowed));
    let usage = world.state.usage_details(world.id("adam"), world.clock_us).unwrap();
    assert_eq!(usage.periods.map(|it| (it.days, it.messages, it.people)), [(7, 2, 1), (30, 3, 2)]);
    let row = |name: &str, files, bytes| (String::from(name), Space { files, bytes });
    assert_eq!(usage.channels, [row("ops", 1, 8)]);
    assert_eq!(usage.people, [row("mia", 3, 28), row("anna", 1, 2), row("max", 1, 1)]);
    assert_eq!(
        [usage.private, usage.other],
        [Space { files: 3, bytes: 7 }, Space { files: 1, bytes: 16 }]
    );
}

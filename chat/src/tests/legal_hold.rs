//! The legal hold, and the exports that read what it keeps.

use std::{collections::BTreeSet, vec::Vec};

use super::{
    access_kit::{
        add_member, delete_account, delete_channel, message_id, must, new_team, raise, restore,
    },
    admin_requests::delete_user,
    bots::{create_bot, delete_bot},
    files::{attach, upload_file},
    kit::{World, create, join},
    safe_defaults::{assert_sound, run_for},
    team::{create_private, suspend},
    undo::{discard, pending, rejection, request, undo, undo_within},
};
use crate::{
    Action, Body, ConversationId, FileAction, FileId, FileRetention, MessageId, Rejection,
    SetFileLimits, Setting, TeamAction,
    cleanup::CLEANUP_WORK_MAX,
    export::{ExportFilter, ExportQuery, ExportScope, ExportedMessage, FILTER_NAMES_MAX},
    import::ImportAction,
    limits::{DAY_US, LEVEL_19},
};

pub(super) const fn hold(is_on: bool) -> Action {
    Action::Team(TeamAction::Set(Setting::LegalHold(is_on)))
}

fn edit(message: MessageId) -> Action {
    Action::Edit { message, text: "changed".into() }
}

/// Mia's public channel `#ops`, in which Max has posted a file.
fn ops() -> (World, ConversationId, MessageId, FileId) {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_19);
    let ops = ConversationId(request(&mut world, "mia", create("ops")));
    must(&mut world, "max", join("ops"));
    let file = upload_file(&mut world, "max", 9);
    let message = message_id(world.act("max", attach("#ops", "plan", &[file])).outcome);
    (world, ops, message, file)
}

fn live(world: &World) -> BTreeSet<u64> {
    world.state.live().collect()
}

/// Lets the cluster run, with a leader that deletes whatever is due. Returns the number of cleanup entries.
fn expire(world: &mut World, days: u64) -> usize {
    run_for(world, days * DAY_US);
    let mut cleanups = 0;
    loop {
        let (state, now_us) = (&world.state, world.clock_us);
        cleanups += usize::from(state.cleanup_due().is_some());
        let tick = || state.due(ConversationId(0), usize::MAX, now_us).0.map(Body::Tick);
        let system = state.cleanup_due().or_else(|| state.undo_due(now_us)).map(Body::System);
        let due = system.or_else(tick).or_else(|| state.files_due(now_us).map(Body::FileTick));
        let Some(body) = due else { return cleanups };
        let id = world.request();
        world.apply(id, body).outcome.unwrap();
    }
}

fn filter(world: &World, scope: ExportScope, query: ExportQuery) -> ExportFilter {
    ExportFilter { by: world.id("olga"), scope, upto: world.state.applied(), query }
}

fn with_deleted() -> ExportQuery {
    ExportQuery { includes_deleted: true, ..ExportQuery::default() }
}

/// The exported messages, and then the kept versions.
fn export(world: &World, scope: ExportScope, query: ExportQuery) -> Vec<ExportedMessage> {
    let (state, filter) = (&world.state, &filter(world, scope, query));
    let ids = || state.exported_conversations(filter).map(|it| it.id);
    let messages = ids().flat_map(|id| state.exported_messages(filter, id, 0));
    messages.chain(ids().flat_map(|id| state.exported_versions(filter, id, (0, 0)))).collect()
}

fn bodies(world: &World, scope: ExportScope, query: ExportQuery) -> Vec<u64> {
    export(world, scope, query).iter().filter_map(|it| it.meta.body).collect()
}

#[test]
fn edits_and_deletions_are_unreadable_but_stay_until_the_hold_has_ended() {
    let (mut world, _, message, file) = ops();
    let early = message_id(world.send("max", "#ops", "early"));
    must(&mut world, "max", Action::Delete { message: early });
    must(&mut world, "olga", hold(true));
    let edited = request(&mut world, "max", edit(message));
    let (before, used) = (live(&world), world.state.file_usage());
    must(&mut world, "mia", Action::Team(TeamAction::RemoveMessage { message }));

    assert_eq!((live(&world), world.state.file_usage()), (before.clone(), used));
    assert!(before.contains(&message.0) && !before.contains(&early.0));
    assert_eq!(world.state.texts().count(), 0);
    for reader in ["max", "olga"] {
        assert_eq!(world.state.file(world.id(reader), file), Err(Rejection::NoSuchFile));
    }
    assert_eq!(bodies(&world, ExportScope::Everything, ExportQuery::default()), [0; 0]);
    let versions = export(&world, ExportScope::Team, with_deleted());
    let summary = versions.iter().map(|it| {
        let removal = it.removal.unwrap();
        (it.meta.body.unwrap(), removal.by, removal.is_deletion, it.files.len())
    });
    let expected = [(message.0, world.id("max"), false, 0), (edited, world.id("mia"), true, 1)];
    assert_eq!(Vec::from_iter(summary), expected);

    restore(&mut world);
    raise(&mut world.state, LEVEL_19);
    let id = request(&mut world, "olga", hold(false));
    assert_eq!(rejection(&mut world, "olga", discard(id)), Rejection::NotAllowed);
    expire(&mut world, 6);
    assert_eq!((world.state.has_legal_hold(), live(&world)), (true, before));
    (0..2).for_each(|_| world.state.pass_checkpoint(world.state.applied() + 1));
    expire(&mut world, 2);
    assert_eq!((world.state.has_legal_hold(), live(&world)), (false, BTreeSet::new()));
    assert!(world.state.checkpoint_due_us().is_some());
}

#[test]
fn nothing_expires_and_no_deletion_completes_even_without_an_undo_period() {
    let (mut world, ops, ..) = ops();
    must(&mut world, "olga", undo_within(0));
    expire(&mut world, 8);
    must(&mut world, "olga", create_bot("deploy"));
    must(&mut world, "olga", suspend("anna", true));
    must(&mut world, "olga", hold(true));
    world.send("max", "@mia", "hello").unwrap();
    let before = live(&world);
    must(&mut world, "olga", Action::Team(TeamAction::Set(Setting::KeepFor { within_us: DAY_US })));
    let keep = Some(FileRetention::For { within_us: DAY_US });
    let limits = SetFileLimits { keep, ..SetFileLimits::default() };
    must(&mut world, "olga", Action::File(FileAction::SetLimits(limits)));
    let deletion = request(&mut world, "olga", delete_channel("ops"));
    let refused = [
        ("olga", discard(deletion)),
        ("olga", delete_bot("deploy")),
        ("olga", delete_user("anna", false)),
        ("max", delete_account()),
    ];
    for (by, action) in refused {
        assert_eq!(rejection(&mut world, by, action), Rejection::LegalHold);
    }
    let unsent = upload_file(&mut world, "max", 9);
    expire(&mut world, 20);
    assert_eq!((live(&world), world.state.upload(world.id("max"), unsent)), (before, None));
    assert_eq!(world.state.retention_overdue_us(world.clock_us), 0);
    assert!(pending(&world, "olga")[0].is_held);
    let all = filter(&world, ExportScope::Team, with_deleted());
    assert_eq!(world.state.export_channels(&all, "ops"), [ops]);

    must(&mut world, "olga", hold(false));
    expire(&mut world, 1);
    assert_eq!((live(&world), pending(&world, "olga")), (BTreeSet::new(), Vec::new()));
}

#[test]
fn the_end_of_a_hold_is_withdrawn_by_an_undo_a_new_hold_or_its_authors_suspension() {
    let withdrawals: [fn(u64) -> Action; 3] = [undo, |_| hold(true), |_| suspend("otto", true)];
    for withdraw in withdrawals {
        let (mut world, ..) = ops();
        must(&mut world, "olga", hold(true));
        let id = request(&mut world, "otto", hold(false));
        must(&mut world, "olga", withdraw(id));
        expire(&mut world, 8);
        assert!(world.state.has_legal_hold());
    }
}

#[test]
fn many_versions_go_in_several_entries() {
    let (mut world, _, message, _) = ops();
    must(&mut world, "olga", hold(true));
    for _ in 0..CLEANUP_WORK_MAX / 4 {
        must(&mut world, "max", edit(message));
    }
    must(&mut world, "olga", hold(false));
    assert_eq!((expire(&mut world, 8), world.state.kept_texts().count()), (2, 0));
}

#[test]
fn filters_select_by_author_channel_and_time_within_the_scope() {
    let (mut world, ops, first, _) = ops();
    must(&mut world, "mia", create_private("board"));
    let board = ConversationId(world.state.applied());
    must(&mut world, "mia", add_member("board", "max"));
    must(&mut world, "olga", hold(true));
    world.clock_us += DAY_US;
    let day_us = world.clock_us;
    let [mia, second, secret] = [("mia", "#ops"), ("max", "#ops"), ("max", "#board")]
        .map(|(by, to)| message_id(world.send(by, to, "text")).0);
    must(&mut world, "max", Action::Delete { message: MessageId(secret) });

    let max = ExportQuery { from: Vec::from([world.id("max")]), ..with_deleted() };
    let cases = [
        (ExportScope::Team, max.clone(), &[first.0, second][..]),
        (ExportScope::Everything, max.clone(), &[first.0, second, secret]),
        (
            ExportScope::Everything,
            ExportQuery { channels: Vec::from([board]), ..max.clone() },
            &[secret],
        ),
        (
            ExportScope::Team,
            ExportQuery { after_us: Some(day_us), ..with_deleted() },
            &[mia, second],
        ),
        (
            ExportScope::Everything,
            ExportQuery { before_us: Some(day_us), ..max.clone() },
            &[first.0],
        ),
    ];
    for (scope, query, expected) in cases {
        assert_eq!(bodies(&world, scope, query.clone()), expected, "{query:?}");
    }
    assert_eq!(
        world.state.export_channels(&filter(&world, ExportScope::Team, with_deleted()), "board"),
        []
    );

    let record = |query| Action::Import(ImportAction::RecordQueriedExport { private: true, query });
    must(&mut world, "olga", record(ExportQuery { channels: Vec::from([ops, board]), ..max }));
    let audited =
        world.state.audit_log(world.id("adam"), None, 1).unwrap().remove(0).export.unwrap();
    assert_eq!(
        (audited.from, audited.channels, audited.private_channels),
        (["max".into()].into(), ["ops".into()].into(), 1)
    );
    let too_many = ExportQuery { channels: [ops; FILTER_NAMES_MAX + 1].into(), ..with_deleted() };
    let empty = ExportQuery { after_us: Some(5), before_us: Some(5), ..with_deleted() };
    for query in [too_many, empty] {
        assert_eq!(rejection(&mut world, "olga", record(query)), Rejection::ExportFilterInvalid);
    }
    assert_sound(&world);
}

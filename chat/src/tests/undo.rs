//! The undo period: deleted channels, shorter retentions, and lowering the period itself.

use std::{
    format,
    string::{String, ToString},
    vec::Vec,
};

use crate::{
    AccountId, Action, AuditAction, Body, FileAction, FileRetention, MessageAction, Registration,
    Rejection, RetentionPolicy, Role, SessionId, SetChannel, SetFileLimits, Setting, SystemAction,
    TeamAction, Window,
    limits::{AUDIT_MAX, DAY_US, LEVEL_15, LEVEL_16, LEVEL_17, LEVEL_18},
    scheduled::Ending,
    tests::{
        access_kit::{
            add_member, assert_round_trip, delete_account, delete_channel, message_id, must,
            new_team, raise, restore,
        },
        bots::with_bot,
        checkpoint::{load, written},
        files::{attach, upload_file},
        kit::{World, create, send, target},
        retention::tick_all,
        team::{change, change_moderator, create_private, is_default, set_role, suspend},
    },
    undo::{DELETED_CHANNELS_MAX, PendingView, UNDO_WITHIN_US_MAX},
};

const WEEK_US: u64 = 7 * DAY_US;
const MINUTE_US: u64 = 60_000_000;

pub(super) fn samples() -> [(&'static str, Body); 5] {
    let act = |action| Body::Act { account: AccountId(1), session: SessionId(200), action };
    [
        ("undo_within", act(undo_within(300))),
        ("undo", act(undo_as(300, "ops"))),
        ("discard", act(discard(300))),
        ("end_undo_period", Body::System(SystemAction::EndUndoPeriod(300))),
        ("restart_undo_periods", Body::System(SystemAction::RestartUndoPeriods)),
    ]
}

pub(super) const fn undo_within(within_us: u64) -> Action {
    Action::Team(TeamAction::Set(Setting::UndoWithin { within_us }))
}

pub(super) const fn undo(id: u64) -> Action {
    Action::Team(TeamAction::Undo { id, name: None })
}

fn undo_as(id: u64, name: &str) -> Action {
    Action::Team(TeamAction::Undo { id, name: Some(name.into()) })
}

pub(super) const fn discard(id: u64) -> Action {
    Action::Team(TeamAction::Discard { id, password_generation: 0 })
}

const fn team_keeps(within_us: u64) -> Action {
    Action::Team(TeamAction::Set(Setting::KeepFor { within_us }))
}

pub(super) fn ops_keeps(keep: RetentionPolicy) -> Action {
    change("ops", SetChannel { keep: Some(keep), ..SetChannel::default() })
}

fn files_keep(within_us: u64) -> Action {
    let keep = Some(FileRetention::For { within_us });
    Action::File(FileAction::SetLimits(SetFileLimits { keep, ..SetFileLimits::default() }))
}

/// A team with a period of a week. `#ops` has mia, max and olga, and a pinned message of max with a file and a reply.
fn ops(private: bool) -> World {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_15);
    must(&mut world, "olga", undo_within(WEEK_US));
    must(&mut world, "mia", if private { create_private("ops") } else { create("ops") });
    for user in ["max", "olga"] {
        must(&mut world, "mia", add_member("ops", user));
    }
    let file = upload_file(&mut world, "max", 9);
    let message = message_id(world.act("max", attach("#ops", "plan", &[file])).outcome);
    must(&mut world, "mia", Action::Message(MessageAction::Pin { message, pinned: true }));
    let (to, text) = (target("#ops"), "agreed".into());
    must(
        &mut world,
        "mia",
        Action::Send { to, text, reply_to: Some(message), after_request: None },
    );
    world
}

/// Applies an action that must succeed, and returns its index.
pub(super) fn request(world: &mut World, actor: &str, action: Action) -> u64 {
    must(world, actor, action);
    world.state.applied()
}

pub(super) fn rejection(world: &mut World, actor: &str, action: Action) -> Rejection {
    world.act(actor, action).outcome.unwrap_err()
}

pub(super) fn pending(world: &World, reader: &str) -> Vec<PendingView> {
    world.state.pending_actions(world.id(reader), 0, 9).unwrap()
}

/// Lets time pass, and proposes what the leader would.
fn wait(world: &mut World, span_us: u64) {
    world.clock_us += span_us;
    loop {
        let body = if let Some(action) = world.state.undo_due(world.clock_us) {
            Body::System(action)
        } else if let Some(tick) = world.state.files_due(world.clock_us) {
            Body::FileTick(tick)
        } else {
            break;
        };
        let request = world.request();
        world.apply(request, body).outcome.unwrap();
    }
    tick_all(world);
    assert_round_trip(&world.state);
}

/// The numbers of stored messages and files.
fn stored(world: &World) -> (usize, usize) {
    (world.state.texts().count(), world.state.file_usage().files)
}

fn can_read(world: &World, reader: &str, channel: &str) -> bool {
    world.state.history_with(world.id(reader), &target(channel), Window::Newest, 9).is_ok()
}

#[test]
fn a_restored_channel_is_as_it_was() {
    for private in [false, true] {
        let mut world = ops(private);
        must(&mut world, "mia", change_moderator("ops", "max", true));
        let (channel, title) = (String::from("ops"), "Operations".into());
        let change = SetChannel { channel: channel.clone(), ..SetChannel::default() };
        must(&mut world, "mia", Action::Team(TeamAction::SetTitledChannel { change, title }));
        must(
            &mut world,
            "mia",
            Action::Team(TeamAction::SetAnnouncement { channel, enabled: true }),
        );
        if !private {
            must(&mut world, "adam", is_default("ops"));
        }
        let before = world.state.clone();
        let id = request(&mut world, "olga", delete_channel("ops"));
        assert!(!can_read(&world, "mia", "#ops"));
        wait(&mut world, WEEK_US - 1);
        assert_eq!(rejection(&mut world, "adam", undo(id)), Rejection::NotAllowed);
        must(&mut world, "otto", undo(id));
        assert_eq!(rejection(&mut world, "otto", undo(id)), Rejection::NoSuchPendingAction);
        wait(&mut world, DAY_US);

        let after = &world.state;
        assert!(after.conversations == before.conversations && after.files == before.files);
        assert!(
            after.default_channels == before.default_channels && after.notices == before.notices
        );
        for member in ["mia", "max"].map(|name| world.id(name)) {
            let follows = &before.account_known(member).follows;
            assert!(follows.len() == 1 && after.account_known(member).follows == *follows);
        }
        assert_eq!(can_read(&world, "otto", "#ops"), !private, "restoring grants no access");
    }
}

#[test]
fn a_channel_is_erased_when_its_period_ends_and_not_before() {
    let mut world = ops(false);
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "max", create("ops"));
    wait(&mut world, WEEK_US - 1);
    let early = world.request();
    assert_eq!(
        world.apply(early, Body::System(SystemAction::EndUndoPeriod(id))).outcome,
        Err(Rejection::TimeInvalid)
    );
    (0..2).for_each(|_| world.state.pass_checkpoint(world.state.applied() + 1));
    assert_eq!((stored(&world), world.state.checkpoint_due_us()), ((2, 1), None));
    wait(&mut world, 1);
    assert_eq!((world.state.live().count(), pending(&world, "olga")), (0, Vec::new()));
    assert!(world.state.checkpoint_due_us().is_some(), "the erasure deadline starts now");
    assert!(can_read(&world, "max", "#ops"), "the new channel keeps the name");
}

#[test]
fn a_channel_whose_name_is_taken_returns_under_another() {
    let mut world = ops(false);
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "max", create("ops"));
    assert_round_trip(&world.state);
    assert_eq!(rejection(&mut world, "olga", undo(id)), Rejection::ChannelExists);
    assert_eq!(rejection(&mut world, "olga", undo_as(id, "No Name")), Rejection::NameInvalid);
    must(&mut world, "olga", undo_as(id, "old-ops"));
    let reply = world.state.bodies(0, u64::MAX).last().unwrap();
    let is_body = |command| world.state.body_text(&reply, command) == Some("agreed");
    assert!(can_read(&world, "mia", "#old-ops") && world.log.iter().any(is_body));
}

#[test]
fn only_former_members_learn_the_name_of_a_private_channel() {
    let mut world = ops(true);
    let id = request(&mut world, "olga", delete_channel("ops"));
    let listed = |reader| pending(&world, reader).pop().map(|it| (it.channel, it.may_undo));
    let named = || Some(String::from("ops"));
    assert_eq!(
        ["olga", "mia", "otto", "adam"].map(listed),
        [(named(), true), (named(), false), (None, true), (None, false)].map(Some)
    );
    world.register("zoe");
    assert_eq!(pending(&world, "zoe"), []);
    assert_eq!(rejection(&mut world, "zoe", undo(id)), Rejection::NoSuchPendingAction);
    must(&mut world, "otto", undo(id));
    let audit = world.state.audit_log(world.id("adam"), None, 9).unwrap();
    assert!(audit.iter().all(|entry| entry.channel.is_none()), "{audit:?}");
}

#[test]
fn account_deletion_and_retention_reach_a_deleted_channel() {
    let mut world = ops(true);
    must(&mut world, "olga", team_keeps(10 * DAY_US));
    wait(&mut world, 8 * DAY_US);
    must(&mut world, "olga", send("#ops", "newer"));
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "max", delete_account());
    assert_eq!(stored(&world), (2, 0));
    wait(&mut world, 3 * DAY_US);
    assert_eq!(stored(&world), (1, 0));

    for user in ["mia", "olga"] {
        must(&mut world, "otto", suspend(user, true));
    }
    assert_eq!(rejection(&mut world, "otto", undo(id)), Rejection::ChannelAbandoned);
    must(&mut world, "otto", suspend("mia", false));
    must(&mut world, "otto", undo(id));
    assert_eq!(["mia", "olga"].map(|user| can_read(&world, user, "#ops")), [true, false]);
    assert_eq!(world.state.unread(world.id("mia")), 1);
    assert_round_trip(&world.state);
}

#[test]
fn hooks_and_scheduled_messages_stay_off_and_a_bot_needs_its_manager() {
    for is_manager_active in [true, false] {
        let (mut world, ops, (bot, _), _) = with_bot(true);
        raise(&mut world.state, LEVEL_15);
        must(&mut world, "olga", undo_within(WEEK_US));
        for user in ["max", "olga"] {
            must(&mut world, "mia", add_member("ops", user));
        }
        world.schedule("max", Some("#ops"), DAY_US).unwrap();
        let id = request(&mut world, "olga", delete_channel("ops"));
        must(&mut world, "olga", suspend("adam", !is_manager_active));
        must(&mut world, "olga", undo(id));
        assert_eq!(world.state.is_member(bot, ops), is_manager_active);
        assert_eq!(
            (world.state.all_hooks().len(), world.endings()),
            (0, Vec::from([Some(Ending::Held)]))
        );
    }
}

#[test]
fn a_shorter_retention_waits_and_can_be_withdrawn() {
    let channel = ops_keeps(RetentionPolicy::For { within_us: MINUTE_US });
    for (actor, action, left) in [
        ("olga", team_keeps(MINUTE_US), (0, 0)),
        ("mia", channel, (0, 0)),
        ("adam", files_keep(MINUTE_US), (2, 0)),
    ] {
        let mut world = ops(false);
        let id = request(&mut world, actor, action.clone());
        wait(&mut world, WEEK_US - 1);
        let listed = pending(&world, "max").pop().unwrap();
        assert_eq!(
            (listed.id, &*listed.by, listed.within_us, listed.may_undo),
            (id, actor, Some(MINUTE_US), false)
        );
        rejection(&mut world, "max", undo(id));
        assert_eq!(rejection(&mut world, actor, undo_as(id, "name")), Rejection::NameInvalid);
        must(&mut world, actor, undo(id));
        wait(&mut world, DAY_US);
        assert_eq!(stored(&world), (2, 1));

        must(&mut world, actor, action.clone());
        wait(&mut world, WEEK_US - 1);
        must(&mut world, actor, action);
        wait(&mut world, 1);
        assert_eq!(stored(&world), left, "repeating it does not postpone it");
    }
}

#[test]
fn a_longer_retention_applies_at_once_and_replaces_a_pending_one() {
    let mut world = ops(false);
    must(&mut world, "olga", team_keeps(30 * DAY_US));
    wait(&mut world, WEEK_US);
    must(&mut world, "olga", team_keeps(MINUTE_US));
    must(&mut world, "olga", team_keeps(40 * DAY_US));
    assert_eq!(
        (world.state.settings().retention_us, pending(&world, "olga")),
        (Some(40 * DAY_US), Vec::new())
    );
    must(&mut world, "olga", team_keeps(MINUTE_US));
    must(&mut world, "olga", Action::Team(TeamAction::Set(Setting::KeepForever)));
    assert_eq!(pending(&world, "olga"), []);
}

#[test]
fn a_channel_cannot_join_a_team_retention_at_the_last_moment() {
    let mut world = ops(false);
    must(&mut world, "olga", ops_keeps(RetentionPolicy::Forever));
    must(&mut world, "olga", team_keeps(MINUTE_US));
    wait(&mut world, WEEK_US - 1);
    must(&mut world, "mia", ops_keeps(RetentionPolicy::TeamDefault));
    wait(&mut world, WEEK_US - 1);
    assert_eq!(stored(&world), (2, 1));
    wait(&mut world, 1);
    assert_eq!(stored(&world), (0, 0));
}

#[test]
fn only_its_moderators_see_a_private_channels_retention_and_a_deletion_withdraws_it() {
    let mut world = ops(true);
    let id = request(&mut world, "mia", ops_keeps(RetentionPolicy::For { within_us: MINUTE_US }));
    assert_eq!(
        ["mia", "max", "olga", "otto"].map(|reader| pending(&world, reader).len()),
        [1, 0, 0, 0]
    );
    for action in [undo(id), discard(id)] {
        assert_eq!(rejection(&mut world, "olga", action), Rejection::NoSuchPendingAction);
    }
    wait(&mut world, DAY_US);
    let deletion = request(&mut world, "olga", delete_channel("ops"));
    wait(&mut world, WEEK_US - 1);
    must(&mut world, "olga", undo(deletion));
    assert_eq!(stored(&world), (2, 1));
}

#[test]
fn lowering_the_period_takes_the_old_period() {
    let mut world = ops(false);
    assert_eq!(
        rejection(&mut world, "olga", undo_within(UNDO_WITHIN_US_MAX + 1)),
        Rejection::UndoWithinInvalid
    );
    let id = request(&mut world, "olga", undo_within(0));
    assert_eq!(rejection(&mut world, "olga", discard(id)), Rejection::NotAllowed);
    wait(&mut world, WEEK_US - 1);
    must(&mut world, "olga", delete_channel("ops"));
    wait(&mut world, DAY_US);
    assert_eq!((world.state.undo_within_us(), stored(&world)), (0, (2, 1)));
    must(&mut world, "olga", undo_within(UNDO_WITHIN_US_MAX));
    assert_eq!(world.state.undo_within_us(), UNDO_WITHIN_US_MAX);
}

#[test]
fn only_a_current_owner_with_the_current_password_discards() {
    let mut world = ops(false);
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "otto", set_role("olga", Role::Admin));
    for action in [undo(id), discard(id)] {
        assert_eq!(rejection(&mut world, "olga", action), Rejection::NotAllowed);
    }
    rejection(&mut world, "otto", Action::Team(TeamAction::Discard { id, password_generation: 1 }));
    assert_eq!(stored(&world), (2, 1));
    must(&mut world, "otto", discard(id));
    assert_eq!(stored(&world), (0, 0));
    assert_round_trip(&world.state);
}

#[test]
fn a_restored_backup_gives_a_whole_period_again() {
    let mut world = ops(false);
    let id = request(&mut world, "olga", delete_channel("ops"));
    world.clock_us += 10 * 365 * DAY_US;
    restore(&mut world);
    raise(&mut world.state, LEVEL_15);
    wait(&mut world, 0);
    wait(&mut world, WEEK_US - 1);
    must(&mut world, "olga", undo(id));
    assert!(can_read(&world, "mia", "#ops") && stored(&world) == (2, 1));
}

#[test]
fn a_deletion_beyond_the_limit_is_refused() {
    let mut world = ops(false);
    for number in 0..DELETED_CHANNELS_MAX {
        let name = format!("old-{number}");
        must(&mut world, "max", create(&name));
        must(&mut world, "olga", delete_channel(&name));
    }
    assert_eq!(
        rejection(&mut world, "olga", delete_channel("ops")),
        Rejection::TooManyDeletedChannels
    );
    assert_round_trip(&world.state);
    let first = pending(&world, "olga")[0].id;
    must(&mut world, "olga", discard(first));
    must(&mut world, "olga", delete_channel("ops"));
}

/// Deletes `#ops`, and makes its moderator max a guest. Returns the id of the deletion.
fn with_demoted_moderator(private: bool) -> (World, u64) {
    let mut world = ops(private);
    must(&mut world, "olga", Action::SetRegistration { registration: Registration::Invite });
    must(&mut world, "mia", change_moderator("ops", "max", true));
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "olga", set_role("max", Role::Guest));
    (world, id)
}

fn moderate_ops(world: &World) -> [bool; 2] {
    ["mia", "max"].map(|user| world.state.channel(world.id(user), "ops").unwrap().is_moderator)
}

#[test]
fn a_guest_returns_without_the_moderator_role() {
    let (mut world, id) = with_demoted_moderator(false);
    raise(&mut world.state, LEVEL_16);
    must(&mut world, "olga", undo(id));
    assert_eq!(moderate_ops(&world), [true, false]);
    assert_round_trip(&world.state);
}

#[test]
fn a_guest_moderator_of_level_15_loads_and_is_reported_until_the_level_rises() {
    for private in [false, true] {
        let (mut world, id) = with_demoted_moderator(private);
        must(&mut world, "olga", undo(id));
        let channel = world.state.channel(world.id("mia"), "ops").unwrap().id;
        assert_eq!(moderate_ops(&world), [true, true]);
        let loaded = load(&written(&world.state), 99).unwrap().at_level(LEVEL_15);
        assert_eq!(loaded, world.state);
        let ids = format!("conversation {channel}, account {}", world.id("max"));
        assert_eq!(
            loaded.policy_violations()[0].to_string(),
            format!("moderators.guest_moderator ({ids})")
        );

        let mut advised = world.clone();
        must(&mut advised, "olga", set_role("max", Role::Member));
        must(&mut advised, "olga", set_role("max", Role::Guest));
        assert_eq!(advised.state.policy_violations(), []);

        for _ in 0..2 {
            raise(&mut world.state, LEVEL_16);
            assert_eq!(moderate_ops(&world), [true, false]);
            assert_round_trip(&world.state);
            world.state = world.state.at_level(0);
        }
    }
}

#[test]
fn a_second_deletion_keeps_the_name_when_the_first_leaves_the_audit_log() {
    let mut world = ops(false);
    let deletion = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "olga", undo(deletion));
    for role in [Role::Admin, Role::Member].into_iter().cycle() {
        let (audit, oldest) = (&world.state.audit, world.state.audit.values().next().unwrap());
        if audit.len() == AUDIT_MAX && matches!(oldest.action, AuditAction::ChannelDeleted { .. }) {
            break;
        }
        must(&mut world, "olga", set_role("mia", role));
    }
    for (level, is_kept) in [(LEVEL_17, false), (LEVEL_18, true)] {
        let mut world = world.clone();
        raise(&mut world.state, level);
        let event = world.act("olga", delete_channel("ops")).event.unwrap();
        assert_eq!(world.state.tombstones.names.len(), usize::from(is_kept));
        assert_eq!(world.state.sees(world.id("anna"), &event), is_kept, "anna is no member");
        assert_round_trip(&world.state);
    }
}

//! The rules of level 19 that keep one person from destroying or reopening a channel.

use std::{format, string::String, vec::Vec};

use super::{
    access_kit::{
        add_member, assert_round_trip, delete_account, delete_channel, leave, must, new_team,
        open_group, raise, restore,
    },
    api_tokens::{with_token, works},
    bots::{alert, with_bot},
    files::{attach, upload_file},
    kit::{PHC, World, create, join},
    team::{
        change_moderator, create_private, invite, open_reset, register_by, remove_member, set_role,
        suspend,
    },
    undo::{discard, ops_keeps, pending, rejection, request, undo, undo_within},
};
use crate::{
    Action, AuditAction, Body, Change, CommandResponse, ConversationId, Event, Registration,
    Rejection, Reset, RetentionPolicy, Role, Setting, SystemAction, TeamAction,
    guests::GuestTerms,
    limits::{DAY_US, GROUP_DMS_MAX, LEVEL_18, LEVEL_19, SECOND_US},
    undo::{DELETED_CHANNELS_MAX, Subject, UNDO_WITHIN_US_DEFAULT},
    uptime::Uptime,
};

/// Mia moderates the private channel `#ops`, which also has Max and the admin Anna. Max has posted a file.
fn ops_at(level: u16) -> (World, ConversationId) {
    let mut world = new_team();
    raise(&mut world.state, level);
    let ops = ConversationId(request(&mut world, "mia", create_private("ops")));
    for user in ["max", "anna"] {
        must(&mut world, "mia", add_member("ops", user));
    }
    let file = upload_file(&mut world, "max", 9);
    must(&mut world, "max", attach("#ops", "plan", &[file]));
    (world, ops)
}

/// The same, with Mia as the only member.
fn only_mia() -> (World, ConversationId) {
    let (mut world, ops) = ops_at(LEVEL_19);
    for user in ["max", "anna"] {
        must(&mut world, "mia", remove_member("ops", user));
    }
    (world, ops)
}

/// Lets the cluster run for this long, and proposes the ends of undo periods.
pub(super) fn run_for(world: &mut World, span_us: u64) {
    for elapsed_us in [0, span_us] {
        world.clock_us += elapsed_us;
        let after = world.state.uptime().unwrap().index();
        let action = SystemAction::Uptime(Uptime { after, elapsed_us, confirms: None });
        let id = world.request();
        world.apply(id, Body::System(action)).outcome.unwrap();
    }
    while let Some(action) = world.state.undo_due(world.clock_us) {
        let id = world.request();
        world.apply(id, Body::System(action)).outcome.unwrap();
    }
    assert_sound(world);
}

pub(super) fn assert_sound(world: &World) {
    assert_round_trip(&world.state);
    assert_eq!(world.state.policy_violations(), []);
}

/// For each invite, whether a new account gets into `#ops` with it.
pub(super) fn opened_by_links<const N: usize>(world: &World, tokens: [u8; N]) -> [bool; N] {
    tokens.map(|token| {
        let mut world = world.clone();
        register_by(&mut world, "stranger", token).unwrap();
        world.state.visible_channel(world.id("stranger"), "ops").is_ok()
    })
}

#[test]
fn the_rise_gives_a_team_without_an_undo_period_a_week_once() {
    for (chosen_us, risen_us) in [(0, 7 * DAY_US), (DAY_US, DAY_US)] {
        let mut world = new_team();
        raise(&mut world.state, LEVEL_18);
        must(&mut world, "olga", undo_within(chosen_us));
        raise(&mut world.state, LEVEL_19);
        assert_eq!(world.state.undo_within_us(), risen_us);

        must(&mut world, "olga", undo_within(0));
        restore(&mut world);
        raise(&mut world.state, LEVEL_19);
        assert_eq!(world.state.undo_within_us(), 0, "a restore keeps the owner's choice");
    }
}

#[test]
fn a_lower_period_waits_once_the_team_has_a_message() {
    let (mut world, _) = ops_at(LEVEL_19);
    must(&mut world, "olga", undo_within(0));
    assert_eq!(world.state.undo_within_us(), UNDO_WITHIN_US_DEFAULT);
    run_for(&mut world, 8 * DAY_US);
    assert_eq!(world.state.undo_within_us(), 0);
}

#[test]
fn a_moderators_retention_deletes_nothing_for_a_week() {
    let (mut world, ops) = ops_at(LEVEL_19);
    must(&mut world, "mia", ops_keeps(RetentionPolicy::For { within_us: 5 * SECOND_US }));
    assert!(!pending(&world, "max")[0].may_undo && pending(&world, "olga").is_empty());
    run_for(&mut world, 6 * DAY_US);
    assert_eq!(world.state.retention_us(ops), None);
    run_for(&mut world, 2 * DAY_US);
    assert_eq!(world.state.retention_us(ops), Some(5 * SECOND_US));
}

#[test]
fn a_pending_change_is_withdrawn_when_its_author_loses_the_account_or_the_permission() {
    type Loss = fn(&mut World, &str);
    let losses: [(Loss, usize); 5] = [
        (|world, user| _ = must(world, "olga", suspend(user, true)), 0),
        (|world, user| _ = must(world, user, delete_account()), 0),
        (reset_password, 0),
        // An admin may still shorten a public channel's retention, but not the team's.
        (|world, user| _ = must(world, "olga", set_role(user, Role::Admin)), 1),
        (|world, _| _ = must(world, "olga", suspend("max", true)), 2),
    ];
    for (lose, left) in losses {
        let mut world = new_team();
        raise(&mut world.state, LEVEL_19);
        must(&mut world, "mia", create("ops"));
        let within_us = 5 * SECOND_US;
        must(&mut world, "otto", ops_keeps(RetentionPolicy::For { within_us }));
        must(&mut world, "otto", Action::Team(TeamAction::Set(Setting::KeepFor { within_us })));
        lose(&mut world, "otto");
        assert_eq!(pending(&world, "olga").len(), left);
    }
}

#[test]
fn a_pending_retention_is_withdrawn_when_its_author_stops_being_a_moderator() {
    for action in [remove_member("ops", "mia"), change_moderator("ops", "mia", false)] {
        let (mut world, _) = ops_at(LEVEL_19);
        must(&mut world, "mia", ops_keeps(RetentionPolicy::For { within_us: 5 * SECOND_US }));
        must(&mut world, "mia", change_moderator("ops", "max", true));
        must(&mut world, "anna", leave("ops"));
        assert_eq!(pending(&world, "max").len(), 1);
        must(&mut world, "max", action);
        assert_eq!(pending(&world, "max"), []);
    }
}

fn reset_password(world: &mut World, user: &str) {
    must(world, "olga", open_reset(user, [7; 32]));
    let (id, token_hash) = (world.request(), world.token());
    let reset =
        Reset { account: world.id(user), link: [7; 32], password_hash: PHC.into(), token_hash };
    world.apply(id, Body::Reset(reset)).outcome.unwrap();
}

#[test]
fn the_last_member_and_owners_can_undo_the_deletion_that_leaving_causes() {
    for (action, undoer) in [(leave("ops"), "mia"), (remove_member("ops", "mia"), "olga")] {
        let (mut world, ops) = only_mia();
        let audited = world.state.audit.len();
        let response = must(&mut world, "mia", action);
        assert_eq!(response, CommandResponse::ChannelDeleted { conversation: ops });
        let id = world.state.applied();
        assert_sound(&world);
        assert!(!world.state.reads(world.id("mia"), ops));

        let seen = |reader| {
            let views = pending(&world, reader).into_iter();
            Vec::from_iter(views.map(|it| (it.channel, it.is_abandoned, it.may_undo)))
        };
        assert_eq!(seen("mia"), [(Some(String::from("ops")), true, true)]);
        assert_eq!(seen("olga"), [(None, true, true)]);
        for other in ["max", "anna"] {
            assert_eq!(pending(&world, other), []);
            assert_eq!(rejection(&mut world, other, undo(id)), Rejection::NoSuchPendingAction);
        }

        must(&mut world, undoer, undo(id));
        assert_eq!(Vec::from_iter(world.state.member_ids(ops)), [world.id("mia")]);
        assert!(world.state.was_restored_since(ops, world.state.applied()));
        assert_eq!(world.state.files.len(), 1);
        assert_eq!(world.state.audit.len() - audited, usize::from(undoer == "olga"));
        assert_sound(&world);
    }
}

#[test]
fn the_last_channels_of_a_deleted_account_wait_for_an_owner() {
    let (mut world, ops) = only_mia();
    must(&mut world, "mia", create_private("notes"));
    must(&mut world, "mia", delete_account());
    let waiting = pending(&world, "olga");
    assert!(waiting.len() == 2 && waiting[0].id != waiting[1].id);

    let mut restored = world.clone();
    let id = waiting.iter().find(|it| it.subject == Subject::Channel(ops)).unwrap().id;
    must(&mut restored, "olga", undo(id));
    assert_eq!(Vec::from_iter(restored.state.member_ids(ops)), [world.id("olga")]);
    let audited = restored.state.audit.values().next_back().unwrap().action;
    assert_eq!(audited, AuditAction::ChannelTakenOver { account: world.id("mia") });
    assert!(waiting.iter().all(|it| it.needs_heir));
    assert_sound(&restored);

    run_for(&mut world, 6 * DAY_US);
    assert!(world.state.conversations.contains_key(&ops) && world.state.files.len() == 1);
    run_for(&mut world, 2 * DAY_US);
    assert!(!world.state.conversations.contains_key(&ops) && world.state.files.len() == 0);
}

#[test]
fn without_an_undo_period_leaving_deletes_at_once() {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_19);
    must(&mut world, "olga", undo_within(0));
    must(&mut world, "mia", create_private("ops"));
    must(&mut world, "mia", leave("ops"));
    assert!(world.state.conversations.len() == 0 && pending(&world, "mia").is_empty());
    assert_sound(&world);
}

#[test]
fn abandoned_channels_count_as_channels_and_not_as_deleted_ones() {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_19);
    for number in 0..DELETED_CHANNELS_MAX {
        let name = format!("c{number}");
        must(&mut world, "mia", create_private(&name));
        must(&mut world, "mia", leave(&name));
    }
    assert_eq!(world.state.counted_channels(), DELETED_CHANNELS_MAX);
    assert_eq!(rejection(&mut world, "mia", create("more")), Rejection::ChannelQuota);
    must(&mut world, "olga", create("old"));
    must(&mut world, "olga", delete_channel("old"));
    assert_sound(&world);
    let first = pending(&world, "olga")[0].id;
    must(&mut world, "olga", discard(first));
    assert_eq!(world.state.counted_channels(), DELETED_CHANNELS_MAX - 1);
}

#[test]
fn an_abandoned_group_dm_keeps_its_place_in_the_limit() {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_19);
    let name = format!("group-{}", request(&mut world, "mia", open_group(["max", "anna"])));
    let [.., id] = ["mia", "max", "anna"].map(|user| request(&mut world, user, leave(&name)));
    assert_eq!((world.state.quotas.group_dms, world.state.counted_channels()), (1, 0));
    assert_sound(&world);

    let mut full = world.clone();
    full.state.quotas.group_dms = GROUP_DMS_MAX;
    must(&mut full, "anna", undo(id));
    assert_eq!(full.state.quotas.group_dms, GROUP_DMS_MAX);
    run_for(&mut world, 8 * DAY_US);
    assert_eq!(world.state.quotas.group_dms, 0);
}

#[test]
fn removing_a_person_takes_a_private_channel_off_all_links() {
    let (mut world, ops) = ops_at(LEVEL_19);
    must(&mut world, "anna", invite(1, 20, &["ops"]));
    must(&mut world, "anna", invite(2, 1, &["ops"]));
    must(&mut world, "anna", invite(3, 1, &[]));
    let removed = |invites| CommandResponse::Removed { conversation: ops, invites };
    assert_eq!(must(&mut world, "mia", remove_member("ops", "max")), removed(2));
    assert_eq!(opened_by_links(&world, [1, 2]), [false; 2]);
    must(&mut world, "max", Action::Team(TeamAction::AcceptInvite { token_hash: [1; 32] }));
    assert!(!world.state.reads(world.id("max"), ops));

    // Leaving closes no link, but removing somebody who has just left does.
    must(&mut world, "anna", invite(4, 20, &["ops"]));
    must(&mut world, "mia", add_member("ops", "max"));
    must(&mut world, "max", leave("ops"));
    assert_eq!(opened_by_links(&world, [4]), [true]);
    assert_eq!(must(&mut world, "mia", remove_member("ops", "max")), removed(1));
    assert_sound(&world);
}

#[test]
fn a_suspension_closes_the_links_to_private_channels_only() {
    let (mut world, _) = ops_at(LEVEL_19);
    must(&mut world, "anna", create("lunch"));
    must(&mut world, "max", join("lunch"));
    must(&mut world, "anna", invite(1, 20, &["ops", "lunch"]));
    must(&mut world, "adam", suspend("mia", true));
    must(&mut world, "anna", remove_member("lunch", "max"));
    assert_eq!(world.state.invites(world.id("anna"), 0).unwrap()[0].channels, ["lunch"]);
}

#[test]
fn a_suspension_closes_the_links_that_are_older_than_the_persons_leaving() {
    let (mut world, _) = ops_at(LEVEL_19);
    must(&mut world, "anna", invite(1, 20, &["ops"]));
    must(&mut world, "max", leave("ops"));
    must(&mut world, "anna", invite(2, 20, &["ops"]));
    must(&mut world, "adam", suspend("max", true));
    assert_eq!(opened_by_links(&world, [1, 2]), [false, true]);
}

#[test]
fn the_rise_closes_the_links_that_are_older_than_a_removal_or_suspension() {
    for (actor, action) in [("mia", remove_member("ops", "max")), ("adam", suspend("max", true))] {
        let (mut world, _) = ops_at(LEVEL_18);
        must(&mut world, "anna", invite(1, 20, &["ops"]));
        must(&mut world, actor, action);
        must(&mut world, "anna", invite(2, 20, &["ops"]));
        assert_eq!(opened_by_links(&world, [1, 2]), [true; 2]);
        raise(&mut world.state, LEVEL_19);
        assert_eq!(opened_by_links(&world, [1, 2]), [false, true]);
    }
}

#[test]
fn a_guest_invite_without_a_channel_cannot_be_used() {
    let (mut world, _) = ops_at(LEVEL_19);
    must(&mut world, "olga", Action::SetRegistration { registration: Registration::Invite });
    let (channels, terms) = (Vec::from([String::from("ops")]), GuestTerms::default());
    let (token_hash, uses, lifetime_us) = ([1; 32], 9, DAY_US);
    let action = TeamAction::MakeGuestInvite { token_hash, uses, lifetime_us, channels, terms };
    must(&mut world, "anna", Action::Team(action));
    register_by(&mut world, "gus", 1).unwrap();
    must(
        &mut world,
        "adam",
        Action::Team(TeamAction::RemoveFromHiddenChannel { user: "gus".into() }),
    );
    assert_eq!(register_by(&mut world, "gus2", 1), Err(Rejection::InviteUnknown));
    assert_eq!(world.state.inviter(&token_hash, 0), None);
}

#[test]
fn a_guest_who_leaves_last_needs_an_owner_for_the_undo() {
    let (mut world, ops) = only_mia();
    must(&mut world, "olga", Action::SetRegistration { registration: Registration::Invite });
    must(&mut world, "olga", set_role("mia", Role::Guest));
    let id = request(&mut world, "mia", leave("ops"));
    assert!(!world.state.pending_deletion(world.id("mia"), ops).unwrap().may_undo);
    must(&mut world, "olga", undo(id));
    assert!(world.state.is_member(world.id("mia"), ops));
}

#[test]
fn an_incoming_webhook_refuses_posts_until_the_undo_and_ends_with_its_channel() {
    let (mut world, ops, _, hook) = with_bot(false);
    raise(&mut world.state, LEVEL_19);
    let id = request(&mut world, "olga", delete_channel("ops"));
    assert_eq!(with_token(&mut world, hook, alert(ops)), Err(Rejection::NoSuchChannel));
    assert_sound(&world);
    must(&mut world, "olga", undo(id));
    with_token(&mut world, hook, alert(ops)).unwrap();

    must(&mut world, "olga", delete_channel("ops"));
    run_for(&mut world, 8 * DAY_US);
    assert!(!works(&world, hook));
}

#[test]
fn a_webhook_works_after_an_undo_even_if_its_manager_is_suspended() {
    let (mut world, ops, _, hook) = with_bot(true);
    raise(&mut world.state, LEVEL_19);
    must(&mut world, "mia", add_member("ops", "olga"));
    let id = request(&mut world, "olga", delete_channel("ops"));
    must(&mut world, "olga", suspend("adam", true));
    must(&mut world, "olga", undo(id));
    with_token(&mut world, hook, alert(ops)).unwrap();
    assert_sound(&world);
}

#[test]
fn a_bot_is_told_that_it_leaves_with_its_manager() {
    let (mut world, ops, (bot, _), _) = with_bot(true);
    raise(&mut world.state, LEVEL_19);
    let event = world.act("mia", remove_member("ops", "adam")).event.unwrap();
    let left = Event::Member {
        index: event.index(),
        conversation: ops,
        account: bot,
        change: Change::Left,
    };
    assert_eq!(Vec::from_iter(world.state.bot_departures(&event)), [left]);
    assert!(world.state.sees(bot, &event) && !world.state.sees(world.id("max"), &event));
    assert_eq!(world.state.conversation_audience(&event), None);
}

#[test]
fn a_bot_returns_with_the_manager_who_left_last() {
    let (mut world, ops, (bot, _), hook) = with_bot(true);
    raise(&mut world.state, LEVEL_19);
    must(&mut world, "mia", leave("ops"));
    let event = world.act("adam", leave("ops")).event.unwrap();
    assert!(world.state.sees(bot, &event));
    must(&mut world, "adam", undo(event.index()));
    with_token(&mut world, hook, alert(ops)).unwrap();
    assert_sound(&world);
}

//! Batches: their shape, audit records, undo ids, audience and erasure.

use std::{format, string::String, vec, vec::Vec};

use super::{
    access_kit::{assert_round_trip, delete_channel, must, open_group, raise, restore},
    kit::{World, create},
    team::{set_role, team},
};
use crate::{
    Action, AffectedAccounts, Body, Command, Event, Registration, Rejection, Role, SetChannel,
    SetProfile, Setting, SettingChange, State, TeamAction,
    batch::{PARTS_MAX, Part},
    limits::{DAY_US, LEVEL_17},
    preferences::PREFERENCES_MAX,
    profiles::about::SetAbout,
    undo::Subject,
    user_groups::UserGroupAction,
};

fn world() -> World {
    let mut world = team();
    raise(&mut world.state, LEVEL_17);
    must(&mut world, "olga", create("ops"));
    world
}

const fn set(setting: Setting) -> Part {
    Part::Setting(SettingChange::Set(setting))
}

fn name(name: &str) -> Part {
    Part::Setting(SettingChange::Name(name.into()))
}

fn role(user: &str, role: Role) -> Part {
    Part::Team(TeamAction::SetRole { user: user.into(), role })
}

fn preference(number: usize) -> Part {
    Part::Team(TeamAction::SetPreference { key: format!("k{number}"), value: "v".into() })
}

fn topic(channel: &str) -> Part {
    let change =
        SetChannel { channel: channel.into(), topic: Some("new".into()), ..SetChannel::default() };
    Part::Team(TeamAction::SetChannel(change))
}

fn announcement(channel: &str) -> Part {
    Part::Team(TeamAction::SetAnnouncement { channel: channel.into(), enabled: true })
}

/// A batch with every kind of part, for the test of encodings.
pub(super) fn sample() -> Action {
    Action::Batch(vec![
        set(Setting::Push(true)),
        name("Acme"),
        Part::Setting(SettingChange::Registration(Registration::Closed)),
        Part::Setting(SettingChange::EraseWithin { within_us: 300 }),
        Part::Setting(SettingChange::SsoSignup {
            enabled: Some(true),
            group: Some("staff".into()),
        }),
        Part::Setting(SettingChange::CallUrl(String::new())),
        role("bob", Role::Admin),
        Part::UserGroup("oncall".into(), UserGroupAction::SetBot(None)),
    ])
}

/// Checks that the batch changes nothing but the position, the erasure deadline and the remembered requests.
#[track_caller]
fn assert_rejected(world: &mut World, actor: &str, parts: Vec<Part>, rejection: Rejection) {
    let (before, by) = (world.state.clone(), world.id(actor));
    assert_eq!(world.act(actor, Action::Batch(parts)).outcome, Err(rejection));
    let State { position, erasure, swept, .. } = before;
    let mut after = State { position, erasure, swept, ..world.state.clone() };
    after.account_known_mut(by).requests = before.account_known(by).requests.clone();
    assert_eq!(after.first_difference(&before), None);
}

#[test]
fn a_rejected_part_undoes_the_parts_before_it() {
    let mut world = world();
    must(&mut world, "olga", open_group(["adam", "anna"]));
    let group = world.state.channel_name(crate::ConversationId(world.state.applied())).unwrap();
    let end = Part::Team(TeamAction::SetGuestEnd { user: "adam".into(), until_us: None });
    let profile = [
        TeamAction::SetProfile(SetProfile { display_name: Some("Olga".into()), status: None }),
        TeamAction::SetAbout(SetAbout { job_title: Some("a\nb".into()), time_zone: None }),
    ];
    for (actor, parts, rejection) in [
        (
            "olga",
            [set(Setting::KeepFor { within_us: DAY_US }), name("a\nb")],
            Rejection::TeamNameInvalid,
        ),
        ("adam", [name("Acme"), set(Setting::KeepForever)], Rejection::NotAllowed),
        ("adam", [name("Acme"), set(Setting::Push(false))], Rejection::NotAllowed),
        ("olga", [role("adam", Role::Owner), end], Rejection::NotAGuest),
        ("olga", [topic(&group), announcement(&group)], Rejection::NotAllowed),
        ("olga", profile.map(Part::Team), Rejection::ProfileInvalid),
    ] {
        assert_rejected(&mut world, actor, parts.into(), rejection);
    }
}

#[test]
fn a_batch_edits_one_object_within_the_limits() {
    let mut world = world();
    for parts in [
        vec![],
        vec![name("Acme"), preference(0)],
        vec![role("adam", Role::Member), role("anna", Role::Member)],
        vec![topic("ops"), announcement("other")],
        vec![announcement("ops"), topic("ops")],
        vec![Part::Team(TeamAction::KeepSession)],
        (0..=PARTS_MAX).map(preference).collect(),
    ] {
        assert_rejected(&mut world, "olga", parts, Rejection::Malformed);
    }
    for parts in (1..PREFERENCES_MAX).map(preference).collect::<Vec<_>>().chunks(PARTS_MAX) {
        must(&mut world, "olga", Action::Batch(parts.into()));
    }
    let two_more = vec![preference(0), preference(PREFERENCES_MAX)];
    assert_rejected(&mut world, "olga", two_more, Rejection::TooManyPreferences);
    must(&mut world, "olga", Action::Batch(vec![preference(0), preference(1)]));
}

#[test]
fn each_part_has_its_own_audit_record_across_pages() {
    let mut world = world();
    let applied = world.act("olga", Action::Batch(["a", "b", "c"].map(name).into()));
    assert_eq!(applied.event, Some(Event::TeamChanged { index: world.state.applied() }));
    must(&mut world, "olga", Action::Team(TeamAction::SetTeamName { name: "d".into() }));
    let mut before = None;
    for expected in ["d", "c", "b", "a"] {
        let record = world.state.audit_log(world.id("olga"), before, 1).unwrap().remove(0);
        assert_eq!(record.team_name.as_deref(), Some(expected));
        before = Some(record.index);
    }
    assert_round_trip(&world.state);
    assert_eq!(world.state.policy_violations(), []);
}

#[test]
fn each_part_has_its_own_undo_id_across_pages() {
    let mut world = world();
    must(&mut world, "olga", Action::Batch(vec![set(Setting::UndoWithin { within_us: DAY_US })]));
    let ops = *world.state.channels.get(b"ops".as_slice()).unwrap();
    let both = [Setting::UndoWithin { within_us: 0 }, Setting::KeepFor { within_us: DAY_US }];
    must(&mut world, "olga", Action::Batch(both.map(set).into()));
    must(&mut world, "olga", delete_channel("ops"));
    assert_round_trip(&world.state);
    assert_eq!(world.state.policy_violations(), []);
    let mut id = 0;
    for subject in [Subject::UndoPeriod, Subject::TeamRetention, Subject::Channel(ops)] {
        let pending = world.state.pending_actions(world.id("olga"), id, 1).unwrap().remove(0);
        assert_eq!(pending.subject, subject);
        id = pending.id;
        must(&mut world, "olga", Action::Team(TeamAction::Undo { id, name: None }));
        let is_restored = world.state.was_restored_since(ops, world.state.applied());
        assert_eq!(is_restored, subject == Subject::Channel(ops));
    }
}

#[test]
fn a_restore_keeps_an_invite_whose_id_is_below_that_of_an_earlier_demotion() {
    let mut world = world();
    must(&mut world, "olga", Action::Batch(["a", "b", "c", "d", "e"].map(name).into()));
    must(&mut world, "olga", set_role("adam", Role::Member));
    must(&mut world, "olga", set_role("adam", Role::Admin));
    let invite = TeamAction::MakeInvite {
        token_hash: [1; 32],
        uses: 1,
        lifetime_us: DAY_US,
        channels: vec![],
    };
    must(&mut world, "adam", Action::Team(invite));
    restore(&mut world);
    assert_eq!(world.state.invites.len(), 1);
}

#[test]
fn a_batch_has_the_audience_the_erasure_and_the_disk_needs_of_all_parts() {
    let mut world = world();
    let ((account, session), request) = (world.people["olga"], world.request());
    let command = |last| {
        let action = Action::Batch(vec![set(Setting::KeepFor { within_us: 0 }), last]);
        Command::new(request, Body::Act { account, session, action })
    };
    let (required, renamed) =
        (command(set(Setting::RequireSecondFactor(true))), command(name("Acme")));
    assert_eq!(world.state.affected_by(&required, None), AffectedAccounts::Everyone);
    let sso_only = command(set(Setting::SsoOnly(true)));
    assert_eq!(world.state.affected_by(&sso_only, None), AffectedAccounts::Everyone);
    for (command, has_text) in [(required, false), (renamed, true)] {
        let mut state = world.state.clone();
        (0..2).for_each(|_| state.pass_checkpoint(state.applied() + 1));
        state.apply(state.applied() + 1, world.clock_us, &command).outcome.unwrap_err();
        assert_eq!(state.checkpoint_due_us().is_some(), has_text);
        assert_eq!(command.may_use_reserve(), !has_text);
    }
}

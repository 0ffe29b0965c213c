//! Scheduled messages and reminders.

use std::{format, vec::Vec};

use super::{
    access_kit::{
        assert_round_trip, delete_account, delete_channel, message_id, must, raise, restore,
    },
    api_tokens::{create_token, issue, with_token},
    kit::{World, create, target},
    team::{change, open_reset, remove_member, reset, suspend},
    user_groups::{ops, restrict},
};
use crate::{
    AccountId, Action, Body, BotAction, Outcome, Rejection, SessionId, SetChannel, Setting,
    SystemAction, TeamAction,
    limits::{DAY_US, LEVEL_14, LEVEL_15, SECOND_US},
    scheduled::{
        AHEAD_US_MAX, Due, Ending, Every, ROUND_ITEMS, Repeat, RepeatDue, SCHEDULED_MAX,
        ScheduleAction,
    },
};

fn later(world: &World, to: Option<&str>, in_us: u64) -> Action {
    Action::Schedule(ScheduleAction::Create {
        to: to.map(target),
        message: None,
        thread_only: false,
        text: "later".into(),
        due_us: world.clock_us + in_us,
    })
}

impl World {
    pub(super) fn schedule(
        &mut self,
        actor: &str,
        to: Option<&str>,
        in_us: u64,
    ) -> Result<u64, Rejection> {
        self.act(actor, later(self, to, in_us)).outcome.map(|_| self.state.applied())
    }

    fn propose(&mut self, due: &Due) -> Outcome {
        let request = self.request();
        self.apply(request, Body::Due(Due { text: "later".into(), ..due.clone() }.into())).outcome
    }

    /// Lets a day pass, and proposes one round.
    pub(super) fn next_day(&mut self) -> Vec<Outcome> {
        self.clock_us += DAY_US;
        self.state.due_scheduled(self.clock_us).iter().map(|due| self.propose(due)).collect()
    }

    pub(super) fn endings(&self) -> Vec<Option<Ending>> {
        self.state.scheduled_by(self.id("max")).map(|(_, it)| Some(it.ended?.2)).collect()
    }
}

#[test]
fn a_message_is_posted_once_in_order_not_early_and_follows_a_rename() {
    let (mut world, ..) = ops();
    let ids = ["#ops", "@anna"].map(|to| world.schedule("max", Some(to), DAY_US).unwrap());
    let round = world.state.due_scheduled(u64::MAX);
    assert_eq!(world.propose(&round[0]), Err(Rejection::TimeInvalid));
    assert_eq!(
        (world.state.live().collect::<Vec<_>>(), world.state.texts().count()),
        (ids.into(), 0)
    );
    must(
        &mut world,
        "mia",
        change("ops", SetChannel { name: Some("sre".into()), ..SetChannel::default() }),
    );
    must(&mut world, "max", create("ops"));
    world.clock_us += DAY_US;
    assert_eq!(world.propose(&round[1]), Err(Rejection::NoSuchScheduled));
    for (due, label) in round.iter().zip(["#sre", "@anna"]) {
        let id = message_id(world.propose(due));
        let meta = world.state.message(due.account, id).unwrap();
        let view = world.state.view(due.account, &meta, world.log.last()).unwrap();
        assert_eq!((&*view.conversation, &*view.content.unwrap().text), (label, "later"));
        assert_eq!(world.propose(due), Err(Rejection::NoSuchScheduled));
    }
    assert!(world.state.live().all(|index| !ids.contains(&index)));
}

#[test]
fn an_edit_or_a_deletion_stops_a_proposal_and_erases_the_text() {
    for change in 0..3 {
        let (mut world, ..) = ops();
        let id = world.schedule("max", Some("#ops"), DAY_US).unwrap();
        let (before, cancel) = (world.state.clone(), Action::Schedule(ScheduleAction::Cancel(id)));
        assert_eq!(world.act("olga", cancel.clone()).outcome, Err(Rejection::NoSuchScheduled));
        assert_eq!(world.state.checkpoint_due_us(), None);
        let edit =
            ScheduleAction::Update { id, text: "edited".into(), due_us: world.clock_us + DAY_US };
        must(&mut world, "max", [Action::Schedule(edit), cancel, delete_account()][change].clone());
        assert!(
            world.state.checkpoint_due_us().is_some()
                && world.state.live().all(|index| index != id)
        );
        world.clock_us += DAY_US;
        let due = &before.due_scheduled(u64::MAX)[0];
        assert_eq!(world.propose(due), Err(Rejection::NoSuchScheduled));
        assert_eq!(
            before.restricted(due.account, &world.state).scheduled_item(due.account, id),
            None
        );
    }
}

#[test]
fn a_withdrawn_permission_fails_the_message_and_keeps_its_text() {
    let (mut world, ..) = ops();
    let token = issue(&mut world, "max", |hash| create_token(None, true, None, hash));
    let action = later(&world, Some("#ops"), DAY_US);
    with_token(&mut world, token, action).unwrap();
    let state = world.state.clone();
    let archive = change("ops", SetChannel { archived: Some(true), ..SetChannel::default() });
    for (actor, action, reason) in [
        ("mia", restrict(true), Rejection::PostingRestricted),
        ("mia", remove_member("ops", "max"), Rejection::NotAMember),
        ("mia", archive, Rejection::ChannelArchived),
        ("olga", delete_channel("ops"), Rejection::NoSuchChannel),
        ("olga", suspend("max", true), Rejection::ScheduledRevoked),
        (
            "max",
            Action::Bot(BotAction::RevokeToken { token: token.1 }),
            Rejection::ScheduledRevoked,
        ),
    ] {
        world.state = state.clone();
        must(&mut world, actor, action);
        world.next_day();
        assert_eq!(world.endings(), [Some(Ending::Failed(reason))]);
        assert_eq!(world.state.live().collect::<Vec<_>>(), [state.applied()]);
        assert_round_trip(&world.state);
    }
}

#[test]
fn a_restore_holds_only_the_messages_that_are_overdue() {
    let (mut world, ..) = ops();
    for (to, days) in [(Some("#ops"), 1), (None, 1), (Some("#ops"), 2)] {
        world.schedule("max", to, days * DAY_US).unwrap();
    }
    restore(&mut world);
    raise(&mut world.state, LEVEL_14);
    assert_eq!(world.next_day()[0], Err(Rejection::TimeInvalid));
    let request = world.request();
    world.apply(request, Body::System(SystemAction::HoldOverdue)).outcome.unwrap();
    world.next_day();
    assert_eq!(world.endings(), [Some(Ending::Held), Some(Ending::Reminded)]);
    assert_eq!(world.state.texts().count(), 1);
}

#[test]
fn times_and_items_are_limited_and_past_reminders_make_room() {
    let (mut world, ..) = ops();
    for in_us in [0, AHEAD_US_MAX + SECOND_US] {
        assert_eq!(world.schedule("max", None, in_us), Err(Rejection::TimeInvalid));
    }
    for _ in 1..SCHEDULED_MAX {
        world.schedule("max", Some("#ops"), AHEAD_US_MAX).unwrap();
    }
    for _ in 0..365 {
        world.login("max");
        world.schedule("max", None, SECOND_US).unwrap();
        assert_eq!(world.schedule("max", None, DAY_US), Err(Rejection::TooManyScheduled));
        assert_eq!(world.next_day().len(), 1);
    }
    assert_eq!(world.next_day().into_iter().map(message_id).count(), SCHEDULED_MAX - 1);
}

#[test]
fn accounts_take_turns_when_more_is_due_than_a_round_holds() {
    let (mut world, ..) = ops();
    for name in (0..20).map(|number| format!("user{number}")) {
        world.register(&name);
        for _ in 0..SCHEDULED_MAX {
            world.schedule(&name, None, SECOND_US).unwrap();
        }
    }
    world.schedule("max", None, DAY_US).unwrap();
    assert_eq!(world.next_day().into_iter().flatten().count(), ROUND_ITEMS + 1);
    assert_eq!(
        world.endings(),
        [Some(Ending::Reminded)],
        "the last to be due is in the first round"
    );
}

#[test]
fn a_password_reset_holds_messages_until_their_author_confirms_them() {
    for (level, ending) in [(LEVEL_14, None), (LEVEL_15, Some(Ending::Held))] {
        let (mut world, ..) = ops();
        // The first message is from before the upgrade, so its session is unknown.
        let id = world.schedule("max", Some("#ops"), DAY_US).unwrap();
        raise(&mut world.state, level);
        world.schedule("max", Some("#ops"), DAY_US).unwrap();
        world.schedule("max", None, DAY_US).unwrap();
        assert_round_trip(&world.state);
        must(&mut world, "olga", open_reset("max", [201; 32]));
        let (request, max) = (world.request(), world.id("max"));
        world.apply(request, reset(max, 201, 202)).outcome.unwrap();
        assert_eq!(world.endings(), [ending, ending, None]);
        assert_round_trip(&world.state);
        world.login("max");
        let due_us = world.clock_us + DAY_US;
        must(
            &mut world,
            "max",
            Action::Schedule(ScheduleAction::Update { id, text: "mine".into(), due_us }),
        );
        world.next_day();
        assert_eq!(world.state.texts().count(), if ending.is_some() { 1 } else { 2 });
    }
}

#[test]
fn changing_the_password_keeps_the_messages_of_that_session() {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_15);
    for _ in 0..2 {
        world.login("max");
        world.schedule("max", Some("#ops"), DAY_US).unwrap();
    }
    let password_hash = super::kit::PHC.into();
    must(&mut world, "max", Action::SetPassword { password_generation: 0, password_hash });
    assert_eq!(world.endings(), [Some(Ending::Held), None]);
}

#[test]
fn ended_items_expire_with_the_retention_and_pending_ones_stay() {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_15);
    for (to, days) in [(Some("#ops"), 1), (None, 1), (None, 100)] {
        world.schedule("max", to, days * DAY_US).unwrap();
    }
    must(&mut world, "mia", restrict(true));
    world.next_day();
    assert_eq!(world.state.author_of_expired_item(u64::MAX), None);
    must(
        &mut world,
        "olga",
        Action::Team(TeamAction::Set(Setting::KeepFor { within_us: 2 * DAY_US })),
    );
    let max = world.id("max");
    for (expired, remaining) in [(None, 3), (Some(max), 1)] {
        world.clock_us += DAY_US + SECOND_US;
        assert_eq!(world.state.author_of_expired_item(world.clock_us), expired);
        (0..2).for_each(|_| world.state.pass_checkpoint(world.state.applied() + 1));
        let request = world.request();
        world.apply(request, Body::System(SystemAction::ExpireScheduled(max)));
        assert_eq!(world.state.live().count(), remaining);
        assert_eq!(world.state.checkpoint_due_us().is_some(), expired.is_some());
    }
    assert_eq!(world.endings(), [None]);
}

fn daily(due_us: u64) -> ScheduleAction {
    let repeat = Repeat { every: Every::Day, zone: "Europe/Berlin".into() };
    ScheduleAction::CreateRepeating { message: None, text: "stand-up".into(), due_us, repeat }
}

/// The commands of level 15, for the test of their encodings.
pub(super) fn samples() -> [(&'static str, Body); 4] {
    let (account, session) = (AccountId(1), SessionId(200));
    let act = |action| Body::Act { account, session, action: Action::Schedule(action) };
    let update =
        ScheduleAction::UpdateRepeating { id: 7, text: "tea".into(), due_us: 9, repeat: None };
    [
        ("create_repeating", act(daily(9))),
        ("update_repeating", act(update)),
        ("send_now", act(ScheduleAction::SendNow(7))),
        (
            "repeat",
            Body::System(SystemAction::Repeat(RepeatDue {
                account,
                id: 7,
                revision: 8,
                next_us: 9,
            })),
        ),
    ]
}

impl World {
    /// Lets a day pass, and fires the repeating reminders. Each proposal is made twice, as after a failover.
    fn repeat_next_day(&mut self) -> usize {
        self.clock_us += DAY_US;
        let round = self.state.due_scheduled(self.clock_us);
        for &Due { account, id, revision, .. } in &round {
            let due = RepeatDue { account, id, revision, next_us: self.clock_us + DAY_US };
            for is_first in [true, false] {
                let request = self.request();
                assert_eq!(
                    self.apply(request, Body::System(SystemAction::Repeat(due))).outcome.is_ok(),
                    is_first
                );
            }
        }
        round.len()
    }
}

#[test]
fn a_reminder_repeats_for_ten_years_in_the_same_space() {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_15);
    let action = Action::Schedule(daily(world.clock_us + DAY_US));
    must(&mut world, "max", action);
    let (id, max) = (world.state.applied(), world.id("max"));
    (0..2).for_each(|_| world.state.pass_checkpoint(world.state.applied() + 1));
    assert_eq!(world.state.checkpoint_due_us(), None);
    assert!((0..3_653).all(|_| world.repeat_next_day() == 1));
    assert_eq!(world.endings(), [None, Some(Ending::Reminded)]);
    assert_eq!(
        (world.state.live().collect::<Vec<_>>(), world.state.checkpoint_due_us()),
        ([id].into(), None)
    );
    assert_round_trip(&world.state);

    world.login("max");
    let (text, due_us) = ("edited".into(), world.clock_us + SECOND_US);
    must(&mut world, "max", Action::Schedule(ScheduleAction::Update { id, text, due_us }));
    assert_eq!(world.state.repeat_of(max, id).map(|(_, first_us)| first_us), Some(due_us));
    let once = ScheduleAction::UpdateRepeating { id, text: "once".into(), due_us, repeat: None };
    must(&mut world, "max", Action::Schedule(once));
    assert_eq!(world.state.repeat_of(max, id), None);
}

#[test]
fn repeating_reminders_stay_within_the_quota_and_end_with_their_account() {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_15);
    let create = |world: &mut World| {
        world.act("max", Action::Schedule(daily(world.clock_us + DAY_US))).outcome
    };
    assert!((0..SCHEDULED_MAX).all(|_| create(&mut world).is_ok()));
    for _ in 0..3 {
        assert_eq!(world.repeat_next_day(), SCHEDULED_MAX);
        assert_eq!(create(&mut world), Err(Rejection::TooManyScheduled));
        assert_eq!(world.endings().len(), SCHEDULED_MAX + 1);
    }
    must(&mut world, "max", delete_account());
    assert_eq!(world.repeat_next_day(), 0);
    assert_round_trip(&world.state);
}

#[test]
fn send_now_posts_a_message_once() {
    let (mut world, ..) = ops();
    raise(&mut world.state, LEVEL_15);
    let [message, reminder] =
        [Some("#ops"), None].map(|to| world.schedule("max", to, 9 * DAY_US).unwrap());
    let send = |world: &mut World, actor, id| {
        world.act(actor, Action::Schedule(ScheduleAction::SendNow(id))).outcome
    };
    assert_eq!(send(&mut world, "max", reminder), Err(Rejection::NoSuchScheduled));
    assert_eq!(send(&mut world, "mia", message), Err(Rejection::NoSuchScheduled));
    send(&mut world, "max", message).unwrap();
    assert_eq!(world.next_day().into_iter().map(message_id).count(), 1);
    assert_eq!(send(&mut world, "max", message), Err(Rejection::NoSuchScheduled));
}

#[test]
fn removing_a_message_that_a_restore_held_keeps_the_last_alert() {
    let (mut world, ..) = ops();
    let id = world.schedule("max", Some("#ops"), 2 * DAY_US).unwrap();
    world.schedule("max", None, DAY_US).unwrap();
    world.next_day();
    world.state = world.state.with_scheduled_held();
    must(&mut world, "max", Action::Schedule(ScheduleAction::Cancel(id)));
    assert_round_trip(&world.state);
}

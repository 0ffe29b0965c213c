//! Tests of the schedule against a real chat state. The simulator runs it through failures of leaders.

use chat::{
    Action, Body, MessageAction, Setting, Target, TeamAction, limits::SECOND_US,
    push::SUBSCRIPTIONS_MAX, scheduled::ScheduleAction,
};

use super::*;
use crate::duties::test_team::{ANN, BOB, DELAY, NO_IDS, OPS, Team};

const SECOND: Duration = Duration::from_secs(1);
const FAILED: Outcome = Outcome::Failed { retry_after: Duration::ZERO };

#[test]
fn a_message_is_pushed_after_the_delay_and_later_ones_coalesce() {
    let mut team = Team::new();
    let first = team.direct();
    assert_eq!(team.deliver(DELAY - SECOND), NO_IDS);
    team.direct();
    team.direct();
    assert_eq!(team.deliver(SECOND), [first]);
    let last = team.direct();
    assert_eq!(
        team.deliver(DELAY - SECOND),
        NO_IDS,
        "two are due, but the interval has not passed"
    );
    assert_eq!(team.state.push_cursor(), first);
    assert_eq!(team.deliver(SECOND), [last]);
    team.deliver(REPORT_INTERVAL);
    let applied = team.state.applied();
    assert_eq!(team.deliver(EXPIRY), NO_IDS);
    assert_eq!((team.state.push_cursor(), team.state.applied()), (last, applied), "idle");
    assert!(team.schedule.devices.is_empty());
}

#[test]
fn the_level_selects_the_messages() {
    let (mentions, all) = ([false, true, true, true, false], [true, true, true, true, false]);
    for (default, level, expected) in [
        ("", "", mentions),
        ("", "all", all),
        ("", "none", [false; 5]),
        ("all", "", all),
        ("none", "", [false; 5]),
        ("none", "mentions", mentions),
        ("all", "none", [false; 5]),
        ("All", "", mentions),
        ("all", "None", all),
    ] {
        let mut team = Team::new();
        team.prefer("notify", default);
        team.prefer(&format!("notify:{}", team.ops), level);
        let (own, other) = (team.post(BOB, OPS, &[], None), team.post(ANN, OPS, &[], None));
        team.act(BOB, Action::Mark { to: Target::channel("ops"), upto: 9 });
        let cases = [
            (&[][..], None),
            (&["bob"], None),
            (&["all"], None),
            (&[], Some(own)),
            (&[], Some(other)),
        ];
        let pushed = cases.map(|(mentions, thread)| {
            let id = team.post(ANN, OPS, mentions, thread);
            team.deliver(DELAY) == [id]
        });
        assert_eq!(pushed, expected, "{level:?} with the default {default:?}");
    }
}

#[test]
fn a_default_of_none_spares_dms_and_changes_no_count() {
    let mut team = Team::new();
    team.add_member("cat");
    team.prefer("notify", "none");
    let direct = team.direct();
    assert_eq!(team.deliver(DELAY), [direct]);
    team.act(ANN, Action::Team(TeamAction::OpenGroup { users: vec!["bob".into(), "cat".into()] }));
    let group = format!("#group-{}", team.state.applied());
    let in_group = team.post(ANN, &group, &[], None);
    assert_eq!(team.deliver(DELAY), [in_group]);

    team.facts.is_online = true;
    for mention in ["bob", "here"] {
        team.post(ANN, OPS, &[mention], None);
    }
    assert_eq!(team.deliver(DELAY), NO_IDS);
    let item = team.state.inbox_item(team.people[BOB].0, team.ops).unwrap();
    assert_eq!((item.unread, item.mentions), (2, 2));
}

#[test]
fn a_thread_has_its_own_read_marker() {
    let mut team = Team::new();
    let root = team.post(BOB, OPS, &[], None);
    let reply = team.post(ANN, OPS, &[], Some(root));
    team.act(BOB, Action::Mark { to: Target::channel("ops"), upto: 9 });
    assert_eq!(team.deliver(DELAY), [reply]);
    let message = chat::MessageId(team.post(ANN, OPS, &["bob"], Some(root)));
    team.act(BOB, Action::Message(MessageAction::MarkThread { message, upto: 9 }));
    assert_eq!(team.deliver(DELAY), NO_IDS);
}

#[test]
fn every_attempt_checks_again_that_the_push_is_wanted() {
    let changes: [fn(&mut Team, chat::MessageId); 9] = [
        |team, _| team.act(BOB, Action::Mark { to: Target::channel("ops"), upto: 9 }),
        |team, message| team.act(ANN, Action::Delete { message }),
        |team, message| team.act(BOB, Action::Delete { message }),
        |team, _| team.act(BOB, Action::Leave { channel: "ops".into() }),
        |team, _| team.act(BOB, Action::Logout { session: team.people[BOB].1 }),
        |team, _| {
            team.act(
                ANN,
                Action::Team(TeamAction::Suspend { user: "bob".into(), suspended: true }),
            );
        },
        |team, _| team.act(ANN, Action::Team(TeamAction::Set(Setting::Push(false)))),
        |team, _| team.prefer(&format!("notify:{}", team.ops), "none"),
        |team, _| team.prefer("quiet", "00:00-24:00"),
    ];
    for (case, change) in changes.into_iter().enumerate() {
        let mut team = Team::new();
        let id = team.post(ANN, OPS, &["bob"], None);
        assert_eq!(team.respond(DELAY, FAILED), [id]);
        change(&mut team, chat::MessageId(id));
        assert_eq!(team.deliver(DELAY), NO_IDS, "case {case}");
        team.deliver(DELAY);
        assert_eq!(team.state.push_cursor(), id, "case {case}");
    }
}

#[test]
fn an_earlier_message_replaces_a_deleted_one() {
    let mut team = Team::new();
    let (first, second) = (team.direct(), team.direct());
    assert_eq!(team.respond(DELAY, FAILED), [second]);
    team.act(ANN, Action::Delete { message: chat::MessageId(second) });
    assert_eq!(team.deliver(SECOND), [first]);
}

#[test]
fn a_new_device_gets_no_earlier_messages() {
    let mut team = Team::new();
    let id = team.direct();
    team.subscribe(BOB);
    assert_eq!(team.deliver(DELAY), [id]);
}

#[test]
fn a_failing_device_backs_off_and_holds_the_cursor_until_the_message_expires() {
    let mut team = Team::new();
    let id = team.direct();
    team.deliver(DELAY - SECOND);
    let attempts: Vec<_> = (0..870).filter(|_| team.respond(SECOND, FAILED) == [id]).collect();
    assert_eq!(attempts, [0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811]);
    assert!(team.state.push_cursor() < id);
    assert_eq!(team.respond(DELAY, FAILED), NO_IDS);
    assert_eq!(team.state.push_cursor(), id);
}

#[test]
fn retry_after_is_honoured_within_the_limit() {
    let mut team = Team::new();
    let id = team.direct();
    assert_eq!(team.respond(DELAY, Outcome::Failed { retry_after: Duration::MAX }), [id]);
    assert_eq!(team.deliver(RETRY_MAX - SECOND), NO_IDS);
    assert_eq!(team.respond(SECOND, Outcome::Refused), [id]);
    assert_eq!(team.deliver(DELAY), NO_IDS);
}

#[test]
fn a_gone_device_is_removed_although_a_report_is_lost() {
    let mut team = Team::new();
    team.direct();
    team.respond(DELAY, Outcome::Gone);
    team.now.monotonic += REPORT_INTERVAL;
    assert_eq!(team.schedule.report(&team.state, team.now).unwrap().gone.len(), 1);
    assert_eq!(team.schedule.report(&team.state, team.now), None);
    team.deliver(REPORT_INTERVAL);
    assert_eq!(team.state.subscriptions(team.people[BOB].0, 0).count(), 0);
}

#[test]
fn pushes_go_out_and_expire_while_log_time_is_ahead() {
    let mut team = Team::new();
    team.log_ahead_us = 3_600 * SECOND_US;
    let id = team.direct();
    team.log_ahead_us = 0;
    assert_eq!([team.deliver(SECOND), team.deliver(DELAY - SECOND)], [NO_IDS, NO_IDS]);
    assert_eq!(team.respond(SECOND, FAILED), [id]);
    assert_eq!(team.deliver(EXPIRY), NO_IDS);
}

#[test]
fn a_new_leader_sends_what_is_due_at_once_and_skips_what_has_expired() {
    let mut team = Team::new();
    team.post(ANN, OPS, &["bob"], None);
    team.now.wall_us += 16 * 60 * SECOND_US;
    let id = team.direct();
    team.schedule = Schedule::new(DELAY);
    assert_eq!(team.deliver(DELAY), [id]);
}

#[test]
fn conversations_beyond_the_queue_wait_and_are_pushed_once() {
    let mut team = Team::new();
    let mut sent = Vec::new();
    for number in 0..=2 * CONVERSATIONS_PER_DEVICE_MAX {
        let channel = format!("#c{number}");
        team.channel(&channel);
        sent.push(team.post(ANN, &channel, &["bob"], None));
    }
    for expected in sent.chunks(CONVERSATIONS_PER_DEVICE_MAX) {
        assert_eq!(team.deliver(DELAY), expected);
        assert!(team.state.push_cursor() < expected[0]);
    }
    assert_eq!(team.deliver(DELAY), NO_IDS);
}

#[test]
fn stalled_devices_leave_room_for_the_others() {
    let mut team = Team::new();
    let accounts = IN_FLIGHT_MAX / SUBSCRIPTIONS_MAX + 1;
    for number in 0..accounts {
        let person = team.add_member(&format!("user{number}"));
        (0..SUBSCRIPTIONS_MAX).for_each(|_| team.subscribe(person));
    }
    team.post(ANN, OPS, &["all"], None);
    let first = team.start(DELAY);
    assert_eq!(first.len(), IN_FLIGHT_MAX);
    for push in &first {
        let is_bob = push.device.0 == team.people[BOB].0;
        team.schedule.finish(push, if is_bob { Outcome::Sent } else { FAILED }, team.now);
    }
    let retries = team.start(SECOND).into_iter().filter(|push| push.is_retry);
    assert_eq!(retries.count(), RETRIES_IN_FLIGHT_MAX);
    let id = team.direct();
    assert_eq!(team.deliver(DELAY), [id]);
}

#[test]
fn a_mention_of_everyone_reaches_a_full_channel() {
    let mut team = Team::new();
    for number in 2..10_000 {
        let person = team.add_member(&format!("user{number}"));
        team.subscribe(person);
    }
    for (mentions, expected) in [(&[][..], 0), (&["all"], 9_999)] {
        for _ in 0..100 {
            team.post(ANN, OPS, mentions, None);
        }
        assert_eq!(team.deliver(DELAY).len(), expected);
    }
}

#[test]
fn keywords_match_whole_words_in_any_script_unless_the_channel_is_muted() {
    let mut team = Team::new();
    team.channel("#other");
    let words = ["Ops", "dev ops team", "сбой", "障害", "café", "c++"].map(Into::into);
    team.act(BOB, Action::Team(TeamAction::SetKeywords(words.into())));
    for (text, matches) in [
        ("dev OPS!", true),
        ("stops", false),
        ("СБОЙ в сети", true),
        ("сбойный", false),
        ("本番で障害が", true),
        ("cafe\u{301}", true),
        ("C++20", true),
        ("ＯＰＳ", true),
    ] {
        team.facts.text = text;
        let id = team.post(ANN, OPS, &[], None);
        assert_eq!(team.deliver(DELAY), Vec::from_iter(matches.then_some(id)), "{text}");
    }
    team.prefer(&format!("notify:{}", team.ops), "none");
    team.act(BOB, Action::Leave { channel: "other".into() });
    for to in [OPS, "#other"] {
        team.post(ANN, to, &[], None);
    }
    assert_eq!(team.deliver(DELAY), [0; 0]);
}

#[test]
fn here_is_pushed_only_to_people_who_are_online() {
    let mut team = Team::new();
    let named = team.post(ANN, OPS, &["bob", "here"], None);
    team.post(ANN, OPS, &["here"], None);
    assert_eq!(team.deliver(DELAY), [named]);
    team.facts.is_online = true;
    let here = team.post(ANN, OPS, &["here"], None);
    assert_eq!(team.deliver(DELAY), [here]);
}

#[test]
fn a_pause_ends_by_itself_and_a_weekday_has_its_own_quiet_hours() {
    let mut team = Team::new();
    let is_pushed = |team: &mut Team| {
        team.direct();
        !team.deliver(DELAY).is_empty()
    };
    team.act(BOB, Action::Team(TeamAction::Pause(Some(team.now.wall_us + 30 * SECOND_US))));
    assert_eq!([is_pushed(&mut team), is_pushed(&mut team)], [false, true]);
    // It is Friday, 08:00 UTC.
    for (key, hours, expected) in [
        ("quiet:thu", "00:00-24:00", true),
        ("quiet", "07:00-09:00", false),
        ("quiet:fri", "off", true),
    ] {
        team.prefer(key, hours);
        assert_eq!(is_pushed(&mut team), expected, "{key}");
    }
    assert!(preferences::is_quiet(&team.state, team.people[BOB].0, team.now.wall_us, -9 * 60));
}

#[test]
fn a_reminder_is_pushed_by_the_next_leader_unless_it_was_seen() {
    for is_seen in [false, true] {
        let mut team = Team::new();
        let due_us = team.now.wall_us + 1;
        team.act(
            BOB,
            Action::Schedule(ScheduleAction::Create {
                to: None,
                message: None,
                thread_only: false,
                text: "tea".into(),
                due_us,
            }),
        );
        let id = team.state.applied();
        assert_eq!(team.deliver(DELAY), [0; 0]);
        team.apply(Body::Due(team.state.due_scheduled(due_us).remove(0).into()));
        assert_eq!(team.start(DELAY).len(), 1);
        if is_seen {
            team.prefer("alerts-read", &team.state.applied().to_string());
        }
        team.schedule = Schedule::new(DELAY);
        assert_eq!(team.deliver(DELAY), Vec::from_iter((!is_seen).then_some(id)));
        assert_eq!(team.deliver(DELAY), [0; 0]);
        assert!(team.state.push_cursor() > id);
    }
}

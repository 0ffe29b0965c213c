//! The mail schedule: who is told of missed messages and when, and how failures wait.

use std::{iter, time::Duration};

use chat::{
    Action, Body, MessageAction, MessageId, SystemAction, Target, TeamAction,
    email::{Address, Delivery, EmailAction, MailId, MailStep},
    limits::{DAY_US, SECOND_US},
    sealed::Sealed,
};

use super::{IN_FLIGHT_MAX, MailKey, MailSchedule, Outcome, RETRY_MIN, Response, missed};
use crate::duties::test_team::{ANN, BOB, NO_IDS, OPS, Team};

const MINUTE: Duration = Duration::from_mins(1);

struct Mailer {
    team: Team,
    schedule: MailSchedule,
}

fn address(number: u8) -> Address {
    Address {
        sealed: Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() },
        hash: [number; 32],
        mailbox: [number; 8],
    }
}

impl Mailer {
    /// Bob has an address.
    fn new() -> Self {
        let mut it = Self { team: Team::new(), schedule: MailSchedule::new(15 * MINUTE) };
        it.team
            .act(BOB, Action::Email(EmailAction::Set { to: address(0), password_generation: 0 }));
        it.step(MailStep::AddToken(MailId(it.team.state.applied()), [1; 32]));
        it.team.act(BOB, Action::Email(EmailAction::Confirm { token_hash: [1; 32] }));
        it
    }

    fn step(&mut self, step: MailStep) {
        self.team.apply(Body::System(SystemAction::Mail(step)));
    }

    fn wait(&mut self, time: Duration) {
        self.team.now.monotonic += time;
        self.team.now.wall_us += u64::try_from(time.as_micros()).unwrap();
        self.schedule.plan(&self.team.state, self.team.now);
    }

    /// Waits, sends Bob's notification if there is one, and returns the ids of its messages.
    fn notified(&mut self, minutes: u32) -> Vec<u64> {
        self.wait(minutes * MINUTE);
        let Some((job @ MailKey::Notification(bob), range)) = self.schedule.start(self.team.now)
        else {
            return Vec::new();
        };
        let messages = missed(&self.team.state, bob, range, self.team.now.wall_us);
        self.step(MailStep::Notified(bob, range.upto));
        self.schedule.finish(job, Outcome::Done, self.team.now);
        messages.iter().map(|it| it.id.0).collect()
    }

    fn post(&mut self, mentions: &[chat::AccountId], everyone: bool) -> u64 {
        let to = Target::parse(OPS).unwrap();
        let posting = chat::Posting {
            to,
            text: "hi".into(),
            reply_to: None,
            after_request: None,
            mentions: mentions.into(),
            everyone,
        };
        self.team.act(ANN, Action::Message(MessageAction::Post(posting)));
        self.team.state.applied()
    }

    fn invite(&mut self, number: u8) -> MailKey {
        let to = address(number);
        let invite =
            EmailAction::Invite { to, lifetime_us: DAY_US, channels: Vec::new(), guest: None };
        self.team.act(ANN, Action::Email(invite));
        MailKey::Queued(MailId(self.team.state.applied()))
    }

    /// Ends a job with this failure, or else as sent. Returns what is recorded.
    fn respond(&mut self, job: MailKey, failure: Option<Outcome>) -> Option<Delivery> {
        let MailKey::Queued(id) = job else { panic!("{job:?} is not queued") };
        self.team.now.monotonic += Duration::from_millis(1);
        let response = failure.map_or(Response::Final(Delivery::Sent), Response::NotSent);
        let Response::Final(delivery) = self.schedule.resolve(job, response, self.team.now) else {
            self.schedule.finish(job, failure.unwrap(), self.team.now);
            return None;
        };
        self.step(MailStep::Finish(id, delivery));
        self.schedule.finish(job, Outcome::Done, self.team.now);
        Some(delivery)
    }

    /// Sends to `relay` for this many seconds. Returns the numbers of sent and refused mails.
    fn run(
        &mut self,
        seconds: u32,
        mut relay: impl FnMut(MailKey) -> Option<Outcome>,
    ) -> [usize; 2] {
        let mut recorded = Vec::new();
        for _second in 0..seconds {
            self.wait(RETRY_MIN);
            while let Some((job, _)) = self.schedule.start(self.team.now) {
                recorded.extend(self.respond(job, relay(job)));
            }
        }
        [Delivery::Sent, Delivery::Refused]
            .map(|kind| recorded.iter().filter(|it| **it == kind).count())
    }

    fn jobs(&mut self) -> Vec<MailKey> {
        iter::from_fn(|| Some(self.schedule.start(self.team.now)?.0)).collect()
    }
}

#[test]
fn unread_mentions_and_direct_messages_cause_one_mail_an_hour() {
    let mut it = Mailer::new();
    let bob = it.team.people[BOB].0;
    let (direct, mention) = (it.team.direct(), it.post(&[bob], false));
    it.post(&[], false);
    it.post(&[chat::mentions::HERE], true);
    assert_eq!(it.notified(14), NO_IDS);
    assert_eq!(it.notified(2), [mention, direct]);
    let later = it.team.direct();
    assert_eq!(it.notified(59), NO_IDS);
    // A new leader knows what was sent, and when.
    it.schedule = MailSchedule::new(15 * MINUTE);
    assert_eq!(it.notified(0), NO_IDS);
    assert_eq!(it.notified(1), [later]);
    assert_eq!(it.notified(120), NO_IDS);
}

#[test]
fn a_message_that_is_no_longer_news_causes_none() {
    let steps: [fn(&mut Mailer, MessageId); 6] = [
        |it, _| it.team.act(BOB, Action::Message(MessageAction::MarkAll)),
        |it, message| it.team.act(ANN, Action::Delete { message }),
        |it, _| it.team.act(BOB, Action::Leave { channel: "ops".into() }),
        |it, _| it.team.prefer(&format!("notify:{}", it.team.ops), "none"),
        |it, _| it.step(MailStep::Unsubscribe(it.team.people[BOB].0)),
        |it, message| {
            it.team.act(BOB, Action::Message(MessageAction::MarkAll));
            it.team.act(BOB, Action::Message(MessageAction::Unread { message }));
        },
    ];
    for (number, step) in steps.into_iter().enumerate() {
        let mut it = Mailer::new();
        let message = it.post(&[it.team.people[BOB].0], false);
        step(&mut it, MessageId(message));
        assert_eq!(it.notified(16), NO_IDS, "step {number}");
    }
}

#[test]
fn the_default_level_applies_to_channels_without_their_own() {
    for (default, level, is_mailed) in
        [("none", "", false), ("none", "mentions", true), ("all", "", true), ("all", "none", false)]
    {
        let mut it = Mailer::new();
        it.team.prefer("notify", default);
        it.team.prefer(&format!("notify:{}", it.team.ops), level);
        let (direct, mention) = (it.team.direct(), it.post(&[it.team.people[BOB].0], false));
        it.post(&[], false);
        let expected = Vec::from_iter(is_mailed.then_some(mention).into_iter().chain([direct]));
        assert_eq!(it.notified(16), expected, "{level:?} with the default {default:?}");
    }
}

#[test]
fn a_mail_waits_for_the_end_of_pauses_and_quiet_hours_for_up_to_a_week() {
    let mut it = Mailer::new();
    // The test's clock starts at 08:00 UTC.
    it.team.prefer("utc-offset", "-120");
    it.team.prefer("quiet", "22:00-07:00");
    let message = it.team.direct();
    assert_eq!(it.notified(59), NO_IDS);
    it.team.act(BOB, Action::Team(TeamAction::Pause(Some(it.team.now.wall_us + 600 * SECOND_US))));
    assert_eq!(it.notified(9), NO_IDS);
    assert_eq!(it.notified(2), [message]);

    it.team.act(BOB, Action::Team(TeamAction::Pause(Some(it.team.now.wall_us + 8 * DAY_US))));
    it.team.direct();
    assert_eq!(it.notified(8 * 24 * 60 + 1), NO_IDS);
}

#[test]
fn links_go_first_and_only_a_failing_relay_delays_other_mails() {
    let mut it = Mailer::new();
    it.team.direct();
    let queued: Vec<_> = (1..=4)
        .map(|number| {
            it.team.act(
                ANN,
                Action::Email(EmailAction::Invite {
                    to: address(number),
                    lifetime_us: DAY_US,
                    channels: Vec::new(),
                    guest: None,
                }),
            );
            MailId(it.team.state.applied())
        })
        .collect();
    let jobs: Vec<_> = queued.iter().copied().map(MailKey::Queued).collect();
    it.wait(16 * MINUTE);
    assert_eq!(it.jobs(), jobs[..IN_FLIGHT_MAX]);
    it.schedule.finish(jobs[0], Outcome::Failed, it.team.now);
    it.step(MailStep::Finish(queued[1], Delivery::Refused));
    it.schedule.finish(jobs[1], Outcome::Done, it.team.now);
    it.wait(Duration::ZERO);
    let notification = MailKey::Notification(it.team.people[BOB].0);
    assert_eq!(it.jobs(), [jobs[3], notification]);

    for job in [jobs[2], jobs[3], notification] {
        it.schedule.finish(job, Outcome::RelayDown, it.team.now);
    }
    it.wait(RETRY_MIN);
    assert_eq!(it.jobs(), []);
    it.wait(4 * RETRY_MIN);
    assert_eq!(it.jobs(), [jobs[0]], "one attempt finds out whether the relay is back");
}

#[test]
fn a_relay_that_defers_every_mail_gets_few_attempts_and_each_is_another_mail() {
    for outcome in [Outcome::Failed, Outcome::Rejected, Outcome::RelayDown] {
        let mut it = Mailer::new();
        for number in 1..=200 {
            it.invite(number);
        }
        let mut tried = std::collections::BTreeSet::new();
        for _second in 0..60 {
            it.wait(RETRY_MIN);
            while let Some((job, _)) = it.schedule.start(it.team.now) {
                assert!(tried.insert(job));
                it.schedule.finish(job, outcome, it.team.now);
            }
        }
        assert!((5..10).contains(&tried.len()), "{tried:?}");
    }
}

#[test]
fn mails_wait_while_the_relay_rejects_all_or_nearly_all() {
    let mut it = Mailer::new();
    for number in 1..=20 {
        it.invite(number);
    }
    assert_eq!(it.run(3_600, |_| Some(Outcome::Rejected)), [0, 0]);
    for _free_slot in 0..5 {
        let mut quota = Some(());
        assert_eq!(it.run(900, |_| quota.take().is_none().then_some(Outcome::Rejected)), [1, 0]);
    }
    assert_eq!(it.run(600, |_| None), [15, 0]);
}

#[test]
fn each_accepted_mail_makes_one_repeated_rejection_final() {
    let mut it = Mailer::new();
    let bad = [1, 2].map(|number| it.invite(number));
    let relay = |job| bad.contains(&job).then_some(Outcome::Rejected);
    assert_eq!(it.run(600, relay), [0, 0]);
    for number in [3, 4] {
        it.invite(number);
        assert_eq!(it.run(2, relay), [1, 1]);
    }
}

#[test]
fn a_mail_that_overlaps_a_rejection_proves_nothing() {
    let mut it = Mailer::new();
    let [bad, good] = [1, 2].map(|number| it.invite(number));
    it.wait(RETRY_MIN);
    assert_eq!(it.jobs(), [bad, good]);
    it.respond(bad, Some(Outcome::Rejected));
    it.respond(good, None);
    let later = it.invite(3);
    it.wait(RETRY_MIN);
    assert_eq!(it.jobs(), [later, bad]);
    it.respond(later, None);
    assert_eq!(it.respond(bad, Some(Outcome::Rejected)), None);
    assert_eq!(it.run(5, |_| Some(Outcome::Rejected)), [0, 1]);
}

#[test]
fn mails_that_keep_failing_never_delay_a_new_one() {
    for (failing, seconds) in [1, 2, 5].into_iter().flat_map(|n| (60..130).map(move |s| (n, s))) {
        let mut it = Mailer::new();
        for number in 1..=failing {
            it.invite(number);
        }
        it.run(seconds, |_| Some(Outcome::Failed));
        // The retries that start now stay in flight.
        it.wait(RETRY_MIN);
        it.jobs();
        let new = it.invite(100);
        it.wait(Duration::ZERO);
        assert_eq!(it.jobs(), [new], "{failing} mails have failed for {seconds} s");
    }
}

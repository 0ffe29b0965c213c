//! The company's state after whole working days: 8 hours of its steady load, and 16 in which idle pages log nothing.
//! The commands are folded in this process, as fast as it can.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Result, ensure};
use benches::{Threshold::AtMost, is_full_run, memory_bytes, report_target};
use chat::{
    AccountId, Action, Body, Command, Genesis, MessageAction, MessageId, Posting, RequestId,
    SessionId, State, Target, TeamAction,
    limits::{DAY_US, NEWEST_LEVEL},
};

use super::{
    MESSAGE_INTERVAL, Random,
    browser::{MARKS_READ, REACTS},
    staff::{FULL_SIZE, Staff, TEXT, channel_name},
};
use crate::kit::synthetic_chat::START_US;

/// The index of the first registration, after the entry that sets the feature level.
const FIRST: u64 = 2;
/// The state's budget on the first day, and for each message or reaction after that. The lists of followed threads
/// add 50 kB per person, and are full after a week.
const FIRST_DAY_MB: f64 = 200.0;
const FOLLOWS_MB: f64 = 500.0;
const STORED_BYTES: f64 = 24.0;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of days
    #[arg(default_value_t = 10)]
    days: u64,
}

struct Replay {
    state: State,
    now_us: u64,
    random: Random,
    /// Messages and reactions so far.
    stored: u64,
    /// The last message of each channel that is not a reply.
    roots: BTreeMap<usize, MessageId>,
}

pub(crate) fn run(args: &Args) -> Result<()> {
    let (accounts, work) = if is_full_run() {
        (FULL_SIZE, Duration::from_hours(8))
    } else {
        (20, Duration::from_secs(2))
    };
    let (staff, empty_bytes) = (Staff::new(accounts), memory_bytes("self", "VmRSS")?);
    let state = State::new(Genesis::default());
    let mut replay = Replay {
        state,
        now_us: START_US,
        random: Random::default(),
        stored: 0,
        roots: BTreeMap::new(),
    };
    replay.state.pass_level(1, NEWEST_LEVEL);
    staff.commands(FIRST).into_iter().try_for_each(|body| replay.apply(body))?;
    let mut first_day_stored = None;
    for day in 1..=args.days {
        replay.now_us = START_US + day * DAY_US;
        (0..accounts)
            .try_for_each(|account| replay.act(account, Action::Team(TeamAction::KeepSession)))?;
        for _ in 0..work.as_micros() / MESSAGE_INTERVAL.as_micros() {
            replay.now_us += u64::try_from(MESSAGE_INTERVAL.as_micros())?;
            replay.send(&staff)?;
        }
        let (stored, mut bytes) = (replay.stored, 0);
        replay.state.write_checkpoint(&mut |chunk: &[u8]| {
            bytes += chunk.len();
            Ok::<_, !>(())
        })?;
        let later = stored - *first_day_stored.get_or_insert(stored);
        report_target(
            &format!("state after day {day}, MB"),
            (memory_bytes("self", "VmRSS")? - empty_bytes) / 1e6,
            AtMost(
                (FIRST_DAY_MB
                    + FOLLOWS_MB * day.min(7) as f64 / 7.0
                    + later as f64 * STORED_BYTES / 1e6)
                    .round(),
            ),
            &format!("checkpoint {} MB, {stored} messages and reactions", bytes / 1_000_000),
        );
    }
    Ok(())
}

impl Replay {
    /// Sends one message, which some of its recipients mark as read or react to. Three in ten are replies, and two
    /// have a mention.
    fn send(&mut self, staff: &Staff) -> Result<()> {
        let channel = 1 + self.below(staff.channels.len() - 1);
        let (members, to) = (&staff.channels[channel], Target::Channel(channel_name(channel)));
        let reply_to = self.roots.get(&channel).copied().filter(|_| self.below(10) < 3);
        let mentioned = AccountId(FIRST + members[self.below(members.len())] as u64);
        let posting = Posting {
            to: to.clone(),
            text: TEXT.to_owned(),
            reply_to,
            after_request: None,
            mentions: Vec::from_iter((self.below(10) < 2).then_some(mentioned)),
            everyone: false,
        };
        let author = members[self.below(members.len())];
        self.act(author, Action::Message(MessageAction::Post(posting)))?;
        self.stored += 1;
        let sent = self.state.applied();
        self.roots.insert(channel, reply_to.unwrap_or(MessageId(sent)));
        for member in members {
            if self.below(MARKS_READ) == 0 {
                let marker =
                    MessageAction::MarkAsOf { to: to.clone(), upto: u64::MAX, as_of: sent };
                self.act(*member, Action::Message(marker))?;
            }
            if self.below(REACTS) == 0 {
                let reaction = MessageAction::React {
                    message: MessageId(sent),
                    emoji: "👍".into(),
                    added: true,
                };
                self.act(*member, Action::Message(reaction))?;
                self.stored += 1;
            }
        }
        Ok(())
    }

    fn act(&mut self, account: usize, action: Action) -> Result<()> {
        let id = FIRST + account as u64;
        self.apply(Body::Act { account: AccountId(id), session: SessionId(id), action })
    }

    fn apply(&mut self, body: Body) -> Result<()> {
        let index = self.state.applied() + 1;
        let command = Command::new(RequestId::new(self.now_us / 1_000, index.into()), body);
        let outcome = self.state.apply(index, self.now_us, &command).outcome;
        ensure!(outcome.is_ok(), "entry {index} is refused: {outcome:?}");
        Ok(())
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).unwrap_or_default()
    }
}

//! The company's accounts and channels, written directly into the logs of stopped nodes.

use std::{
    path::Path,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use anyhow::Result;
use chat::{
    AccountId, Action, Body, Command, Register, Registration, RequestId, Role, SessionId, Target,
    TeamAction, limits::DAY_US, notifications::KEYWORDS_MAX, scheduled::ScheduleAction,
};
use harness::cluster::Cluster;
use sha2::{Digest as _, Sha256};
use wal::{Entry, EntryKind, Io, Log, Op, Options, RealIo};

use crate::kit::synthetic_chat::PHC;

/// The number of accounts that [`CHANNELS`] is for.
pub(super) const FULL_SIZE: usize = 10_000;
/// The ordinary channels, as their number and their members. A smaller company has proportionally fewer.
const CHANNELS: [(usize, usize); 3] = [(450, 10), (45, 100), (5, 1_000)];
/// The channel that has all accounts.
pub(super) const EVERYBODY: usize = 0;
/// Messages in each channel at the start: one page.
pub(super) const HISTORY: usize = 50;
/// The text of every message, after its number.
pub(super) const TEXT: &str = "Shall we move the review to half past two, or is that too late?";
/// Entries in one write to the log.
const BATCH: usize = 4_096;

/// The accounts and channels, both numbered from 0.
pub(super) struct Staff {
    pub(super) accounts: usize,
    /// The members of each channel.
    pub(super) channels: Vec<Vec<usize>>,
    /// The id of an owner, if that owner makes a tenth of the accounts guests.
    pub(super) guests_by: Option<u64>,
}

impl Staff {
    /// Fills the ordinary channels with the accounts in turn, so that each is in one or two.
    pub(super) fn new(accounts: usize) -> Self {
        let mut channels = vec![(0..accounts).collect()];
        let mut turns = (0..accounts).cycle();
        for (count, members) in CHANNELS {
            for _ in 0..(count * accounts).div_ceil(FULL_SIZE) {
                channels.push(turns.by_ref().take(members.min(accounts)).collect());
            }
        }
        Self { accounts, channels, guests_by: None }
    }

    /// Returns the channels of each account, with [`EVERYBODY`] first.
    pub(super) fn memberships(&self) -> Vec<Vec<usize>> {
        let mut memberships = vec![Vec::new(); self.accounts];
        for (channel, members) in self.channels.iter().enumerate() {
            for member in members {
                memberships[*member].push(channel);
            }
        }
        memberships
    }

    /// Restarts the cluster with the company in its log. Each account also performs `actions(id, now_us)`.
    pub(super) async fn install(
        &self,
        cluster: &mut Cluster,
        actions: impl Fn(u64, u64) -> Vec<Action>,
    ) -> Result<()> {
        cluster.kill_all(&cluster.ids());
        let now_us = u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_micros())?;
        for id in cluster.ids() {
            self.write(&cluster.node_dir(id).join("data"), now_us, &actions)?;
        }
        cluster.spawn_all().await;
        Ok(())
    }

    /// Appends the company to the log in `dir`. Logs that were equal stay equal for the same `stamp_us`.
    fn write(
        &self,
        dir: &Path,
        stamp_us: u64,
        actions: impl Fn(u64, u64) -> Vec<Action>,
    ) -> Result<()> {
        let io: Arc<dyn Io> = Arc::new(RealIo::new(dir)?);
        let (mut log, recovery) = Log::open(io, Options::default())?;
        let (last, term) = recovery.last;
        let entry = |(index, body): (u64, Body)| {
            let command = Command::new(RequestId::new(stamp_us / 1_000, index.into()), body);
            let payload = [&stamp_us.to_le_bytes()[..], &command.encode()].concat();
            Entry::new(index, term, EntryKind::Command, payload.into())
        };
        let mut commands = self.commands(last + 1);
        for id in (last + 1..).take(self.accounts) {
            commands.extend(actions(id, stamp_us).into_iter().map(|action| act_as(id, action)));
        }
        let entries: Vec<_> = (last + 1..).zip(commands).map(entry).collect();
        for (ticket, batch) in (1..).zip(entries.chunks(BATCH)) {
            log.upkeep()?;
            log.stage(ticket, Op::Append(batch.to_vec()));
            log.write()?;
        }
        Ok(log.close()?)
    }

    /// Returns the commands for the entries from index `first`. The id of an account and of its first session is the
    /// index of its registration.
    pub(super) fn commands(&self, first: u64) -> Vec<Body> {
        let register = |account| {
            let (name, password_hash) = (username(account), PHC.to_owned());
            let token_hash = Sha256::digest(token(account)).into();
            Body::Register(Register { name, password_hash, invite: None, token_hash })
        };
        let act = |account: &usize, action| act_as(first + *account as u64, action);
        let mut commands: Vec<_> = (0..self.accounts).map(register).collect();
        for (channel, members) in self.channels.iter().enumerate() {
            let name = channel_name(channel);
            let (to, text) = (Target::channel(&name), TEXT.to_owned());
            let send = Action::Send { to, text, reply_to: None, after_request: None };
            let join = Action::Join { channel: name.clone() };
            let create = Action::CreateChannel { name, private: false, topic: String::new() };
            commands.push(act(&members[0], create));
            commands.extend(members[1..].iter().map(|member| act(member, join.clone())));
            let authors = members.iter().cycle().take(HISTORY);
            commands.extend(authors.map(|author| act(author, send.clone())));
        }
        if let Some(owner) = self.guests_by {
            let close = Action::SetRegistration { registration: Registration::Invite };
            let demote = |account| {
                Action::Team(TeamAction::SetRole { user: username(account), role: Role::Guest })
            };
            let actions = [close].into_iter().chain((9..self.accounts).step_by(10).map(demote));
            commands.extend(actions.map(|action| act_as(owner, action)));
        }
        commands
    }
}

/// One account's keywords, which no other has, and its ten pending messages. Every hundredth account also has a word
/// of every message.
pub(super) fn keywords_and_schedules(id: u64, now_us: u64) -> Vec<Action> {
    let word = |number| {
        Sha256::digest(format!("{id} {number}"))[..8]
            .iter()
            .map(|it| char::from(b'a' + it % 26))
            .collect()
    };
    let words =
        id.is_multiple_of(100).then(|| "review".to_owned()).into_iter().chain((0..).map(word));
    let keywords = Action::Team(TeamAction::SetKeywords(words.take(KEYWORDS_MAX).collect()));
    (1..=10).map(|day| schedule(now_us + day * DAY_US)).chain([keywords]).collect()
}

/// Schedules a message to [`EVERYBODY`].
pub(super) fn schedule(due_us: u64) -> Action {
    Action::Schedule(ScheduleAction::Create {
        to: Some(Target::channel(&channel_name(EVERYBODY))),
        message: None,
        thread_only: false,
        text: TEXT.to_owned(),
        due_us,
    })
}

const fn act_as(id: u64, action: Action) -> Body {
    Body::Act { account: AccountId(id), session: SessionId(id), action }
}

pub(super) fn username(account: usize) -> String {
    format!("user{account}")
}

pub(super) fn channel_name(channel: usize) -> String {
    format!("channel{channel}")
}

/// Returns the token of an account's first session.
pub(super) fn token(account: usize) -> String {
    format!("token{account:038}")
}

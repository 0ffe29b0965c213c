//! Writes a log of synthetic chat without running a node.
//!
//! The entries follow those that a node left in the log, with checkpoint entries at the requested spacing.

use std::{iter, mem, path::Path, sync::Arc, time::UNIX_EPOCH};

use anyhow::{Context as _, Result};
use bytes::Bytes;
use chat::{AccountId, Action, Body, Command, Register, RequestId, SessionId, Target};
use wal::{Entry, EntryKind, Io, Log, Op, Options, RealIo};

use crate::kit::synthetic_chat::{ChatGenerator, PHC, START_US, TeamShape};

/// A team of 1,000 users that issues 100,000 commands a day.
const TEAM: TeamShape = TeamShape { accounts: 1_000, channels: 100, interval_us: 864_000 };
/// Entries in a batch.
const BATCH: usize = 4_096;
/// A smaller entry still counts as this many bytes toward the checkpoint spacing.
pub(crate) const ENTRY_BYTES_MIN: u64 = 256;

/// Appends synthetic chat to a stopped node's log, with a checkpoint entry every `spacing` bytes. Returns the last
/// index.
///
/// `should_continue` receives the number of messages and the bytes since the last checkpoint entry, and returns
/// whether to continue. `modify` may modify the command at an index.
///
/// # Errors
/// The log cannot be opened or written.
pub(crate) fn write(
    dir: &Path,
    spacing: u64,
    should_continue: impl Fn(u64, u64) -> bool,
    mut modify: impl FnMut(u64, Command) -> Command,
) -> Result<u64> {
    let mut log = Appender::open(dir, spacing)?;
    let mut generator = ChatGenerator::after(log.index, TEAM);
    while should_continue(generator.messages(), log.since) {
        if log.checkpoint_if_due()? {
            generator.skip_index();
            continue;
        }
        let (stamp_us, command) = generator.next().context("the generator never ends")?;
        log.command(stamp_us, &modify(generator.index(), command))?;
    }
    log.close()
}

/// Like [`write()`], for messages with threads, mentions and reactions that end about now. Only the end has checkpoint
/// entries: the two that a node needs to purge its log.
///
/// # Errors
/// The log cannot be opened or written.
pub(crate) fn write_years(dir: &Path, messages: u64) -> Result<u64> {
    let mut log = Appender::open(dir, 0)?;
    let now_us = u64::try_from(UNIX_EPOCH.elapsed()?.as_micros())?;
    let start_us = now_us - messages * 3 / 2 * TEAM.interval_us;
    let mut generator =
        ChatGenerator::after(log.index, TEAM).with_threads(start_us - chat::limits::DAY_US);
    while generator.messages() < messages {
        let (stamp_us, command) = generator.next().context("the generator never ends")?;
        log.command(stamp_us, &command)?;
    }
    log.checkpoint_if_due()?;
    log.checkpoint_if_due()?;
    log.close()
}

/// Like [`write()`], but appends one new user, who creates a public channel and sends all `texts` to it.
///
/// # Errors
/// The log cannot be opened or written.
pub(crate) fn write_channel(
    dir: &Path,
    spacing: u64,
    channel: &str,
    texts: impl Iterator<Item = String>,
) -> Result<u64> {
    let mut log = Appender::open(dir, spacing)?;
    let (account, session) = (AccountId(log.index + 1), SessionId(log.index + 1));
    let (name, password_hash) = ("writer".to_owned(), PHC.to_owned());
    let register = Register { name, password_hash, invite: None, token_hash: [1; 32] };
    let name = channel.to_owned();
    let create = Action::CreateChannel { name, private: false, topic: String::new() };
    let to = || Target::channel(channel);
    let sends =
        texts.map(|text| Action::Send { to: to(), text, reply_to: None, after_request: None });
    let actions =
        iter::once(create).chain(sends).map(|action| Body::Act { account, session, action });
    for body in iter::once(Body::Register(register)).chain(actions) {
        log.checkpoint_if_due()?;
        let stamp_us = START_US + log.index * 1_000;
        log.command(stamp_us, &Command::new(RequestId::new(stamp_us / 1_000, 0), body))?;
    }
    log.close()
}

/// Appends entries to a stopped node's log, in batches.
pub(crate) struct Appender {
    log: Log,
    term: u64,
    /// The index of the last entry.
    pub(crate) index: u64,
    spacing: u64,
    /// Bytes since the last checkpoint entry.
    since: u64,
    batch: Vec<Entry>,
    ticket: u64,
}

impl Appender {
    pub(crate) fn open(dir: &Path, spacing: u64) -> Result<Self> {
        let io: Arc<dyn Io> = Arc::new(RealIo::new(dir)?);
        let (log, recovery) = Log::open(io, Options::default())?;
        let (index, term) = recovery.last;
        Ok(Self { log, term, index, spacing, since: 0, batch: Vec::new(), ticket: 0 })
    }

    /// Appends a checkpoint entry if one is due, and returns whether it was.
    pub(crate) fn checkpoint_if_due(&mut self) -> Result<bool> {
        if self.since < self.spacing {
            return Ok(false);
        }
        self.since = 0;
        self.push(EntryKind::Checkpoint, Bytes::new())?;
        Ok(true)
    }

    pub(crate) fn command(&mut self, stamp_us: u64, command: &Command) -> Result<()> {
        let payload = [&stamp_us.to_le_bytes()[..], &command.encode()].concat();
        self.since += (payload.len() as u64).max(ENTRY_BYTES_MIN);
        self.push(EntryKind::Command, payload.into())
    }

    fn push(&mut self, kind: EntryKind, payload: Bytes) -> Result<()> {
        self.index += 1;
        self.batch.push(Entry::new(self.index, self.term, kind, payload));
        if self.batch.len() == BATCH { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<()> {
        self.ticket += 1;
        self.log.upkeep()?;
        self.log.stage(self.ticket, Op::Append(mem::take(&mut self.batch)));
        self.log.write()?;
        if self.ticket.is_multiple_of(64) {
            self.log.sync()?;
        }
        Ok(())
    }

    /// Closes the log and returns its last index.
    pub(crate) fn close(mut self) -> Result<u64> {
        if !self.batch.is_empty() {
            self.flush()?;
        }
        self.log.close()?;
        Ok(self.index)
    }
}

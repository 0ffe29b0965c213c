//! Replays the tails of an off-site series on one of its backups, and writes the result as an ordinary restore point.
//!
//! Invariants:
//! - the result is the cluster's state at one committed entry, without what [`State::without_sessions`] removes;
//! - a replay that cannot reach the wanted time fails, and names a time that it can reach;
//! - the new restore point's pieces have exactly the entries that are live then.

use std::{fmt, io::Write as _, mem, path::Path};

use chat::State;
use machine::Chat;
use offsite::{Base, Chain, Link, Store, stamp_us};
use replicated_log::{applier::apply_entry, check::CheckError};
use replication::{ClusterConfig, Settings};
use wal::{Entry, EntryKind};

use crate::{
    backup::{
        Head, Piece, PieceBuilder, PieceList, Source, Writer, contents::read_exact_state,
        piece_entries,
    },
    clock::utc::rfc3339,
    durable_fs::{self, Access},
    file_error::FileError,
    offsite_target::PIECES_DIR,
};

#[cfg(test)]
mod tests;

/// The reason why a replay has failed.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The bucket cannot be read.
    #[error(transparent)]
    Bucket(#[from] offsite::Error),
    /// A local file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// The log does not lead to the wanted time.
    #[error("{reason}")]
    Stops {
        /// The cause.
        reason: String,
        /// The latest time that can be restored, or `None` if only the backup itself can.
        until_us: Option<u64>,
    },
}

/// The end of a replay.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Until {
    /// The last command before the first one after this time, in microseconds since 1970.
    Time(u64),
    /// The entry before this one.
    Entry(u64),
}

impl Until {
    /// Whether a replay on this backup can end there.
    #[must_use]
    pub const fn follows(self, base: &Base) -> bool {
        match self {
            Self::Time(time_us) => base.time_us <= time_us,
            Self::Entry(index) => base.mark.entry < index,
        }
    }
}

impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Time(time_us) => f.write_str(&rfc3339(time_us)),
            Self::Entry(index) => write!(f, "entry:{index}"),
        }
    }
}

/// A backup's state, with the log replayed on it.
#[expect(missing_debug_implementations, reason = "it holds the team's data")]
pub struct Replay {
    chat: Chat,
    head: Head,
    settings: Option<Settings>,
    /// The backup's pieces.
    pieces: Vec<Piece>,
    /// The tails, from their beginning.
    chain: Chain,
    base_us: u64,
    /// The latest time of the backup and of the commands since.
    time_us: u64,
    /// The time of the first command since the state's hash was last compared.
    unverified_us: Option<u64>,
}

impl Replay {
    /// Loads the backup at `path`, which needs no pieces yet, and applies the entries after it.
    ///
    /// # Errors
    /// See [`ReplayError`].
    pub fn run(
        path: &Path,
        base: &Base,
        (store, chain): (&dyn Store, Chain),
        until: Option<Until>,
    ) -> Result<Self, ReplayError> {
        let mut source = Source::open(path)?;
        let level = source.exact_level().filter(|_| source.head().index == base.mark.entry);
        let level = level.ok_or_else(|| source.damaged("the state differs from its index"))?;
        let loaded = read_exact_state(&mut source)?;
        if loaded.is_lossy {
            return Err(ReplayError::Stops {
                reason: CheckError::Lossy.to_string(),
                until_us: None,
            });
        }
        let mut replay = Self {
            chat: Chat(loaded.state.at_level(level)),
            head: source.head().clone(),
            settings: source.settings(),
            pieces: source.piece_list().map(|it| it.pieces.clone()).unwrap_or_default(),
            chain,
            base_us: base.time_us,
            time_us: base.time_us,
            unverified_us: None,
        };
        source.finish()?;
        replay.follow(store, until).map(|()| replay)
    }

    /// The index of the last entry, and the log time there.
    #[must_use]
    pub fn end(&self) -> (u64, u64) {
        (self.chat.applied(), self.chat.time_us())
    }

    fn follow(&mut self, store: &dyn Store, until: Option<Until>) -> Result<(), ReplayError> {
        // Only commands have a time, so other entries wait for the next one.
        let (mut chain, mut waiting) = (self.chain.clone(), Vec::new());
        let is_reached = |index: u64| matches!(until, Some(Until::Entry(end)) if index >= end);
        let reason = loop {
            if is_reached(self.chat.applied() + waiting.len() as u64 + 1) {
                return self.apply(waiting, self.time_us);
            }
            let (entries, hash) = match chain.next(store)? {
                Link::Entries(entries, hash) => (entries, hash),
                Link::End if until.is_none() => return self.apply(waiting, self.time_us),
                Link::End => break "the bucket has no later entry".to_owned(),
                Link::Broken(reason) => break reason,
            };
            let last = entries.last().map(|it| it.index);
            for entry in entries.into_iter().take_while(|it| !is_reached(it.index)) {
                let (time_us, hash) =
                    (stamp_us(&entry), hash.filter(|_| Some(entry.index) == last));
                waiting.push((entry, hash));
                let Some(time_us) = time_us else { continue };
                if matches!(until, Some(Until::Time(end_us)) if end_us < time_us) {
                    return Ok(());
                }
                self.apply(mem::take(&mut waiting), time_us.saturating_sub(1))?;
            }
        };
        matches!(until, Some(Until::Time(end_us)) if end_us <= self.time_us)
            .ok_or_else(|| self.stop(reason, self.time_us))
    }

    /// Applies entries, each with the hash after it if that is known. A replay until `safe_us` ends before them.
    fn apply(
        &mut self,
        entries: Vec<(Entry, Option<u64>)>,
        safe_us: u64,
    ) -> Result<(), ReplayError> {
        for (entry, hash) in entries {
            // A restored cluster's first configurations have a lower level than its state.
            let level = self.chat.level();
            if let Err(error) = apply_entry(&mut self.chat, &entry, level) {
                return Err(self.stop(error.to_string(), safe_us));
            }
            self.head.term = entry.term;
            if entry.kind == EntryKind::Config {
                let config = ClusterConfig::decode(&entry.payload).ok();
                self.settings = config.map(|it| it.settings).or(self.settings);
            }
            self.unverified_us = self.unverified_us.or_else(|| stamp_us(&entry));
            self.time_us = self.time_us.max(stamp_us(&entry).unwrap_or(0));
            if hash.is_some_and(|it| it != self.chat.hash()) {
                let reason =
                    format!("the state at entry {} differs from the cluster's", entry.index);
                return Err(self
                    .stop(reason, self.unverified_us.map_or(safe_us, |it| it.saturating_sub(1))));
            }
            self.unverified_us.take_if(|_| hash.is_some());
        }
        Ok(())
    }

    fn stop(&self, reason: String, until_us: u64) -> ReplayError {
        ReplayError::Stops { reason, until_us: Some(until_us).filter(|it| *it >= self.base_us) }
    }

    /// Writes the restore point to a new file. The backup's pieces must be in their directory beside it.
    ///
    /// # Errors
    /// See [`ReplayError`].
    pub fn write(self, store: &dyn Store, path: &Path) -> Result<(), ReplayError> {
        let Self { chat: Chat(state), head, settings, pieces, mut chain, .. } = self;
        let state: State = state.without_sessions();
        let (live, dir) = (machine::live_set(&state), path.with_file_name(PIECES_DIR));
        let mut output = Output { dir: &dir, pieces: Vec::new(), open: PieceBuilder::default() };
        let add_live = |output: &mut Output<'_>, entries: Vec<Entry>| {
            entries.iter().filter(|it| live.contains(it.index)).try_for_each(|it| output.add(it))
        };
        for piece in pieces {
            if piece.matches(&live) {
                output.close()?;
                output.pieces.push(piece);
            } else {
                let (path, problem) = (dir.join(piece.name()), "invalid entries".to_owned());
                let entries = piece_entries(&Piece::read(&path)?);
                add_live(&mut output, entries.ok_or(FileError::Damaged { path, problem })?)?;
            }
        }
        let mut read = head.index;
        while read < state.applied() {
            let Link::Entries(entries, _) = chain.next(store)? else {
                return Err(offsite::Error::Damaged("a downloaded tail".to_owned()).into());
            };
            read = entries.last().map_or(read, |it| it.index);
            add_live(&mut output, entries)?;
        }
        output.close()?;

        let (index, time_us) = (state.applied(), state.time_us());
        let head = Head { index, time_us, entries: live.count(0, index), ..head };
        let list = PieceList { directory: PIECES_DIR.to_owned(), pieces: output.pieces };
        Ok(durable_fs::write_file(path, Access::Private, |file| {
            Writer::point(
                &head,
                settings,
                None,
                &list,
                |mut out| state.write_checkpoint(&mut out),
                |bytes| file.write_all(&bytes).map_err(FileError::io("write", path)),
            )
        })?)
    }
}

/// The pieces of the new restore point.
struct Output<'a> {
    dir: &'a Path,
    pieces: Vec<Piece>,
    open: PieceBuilder,
}

impl Output<'_> {
    fn add(&mut self, entry: &Entry) -> Result<(), FileError> {
        self.open.add(entry);
        if self.open.bytes() < Piece::FULL_BYTES_MAX { Ok(()) } else { self.close() }
    }

    fn close(&mut self) -> Result<(), FileError> {
        let Some((piece, bytes)) = mem::take(&mut self.open).finish() else { return Ok(()) };
        self.pieces.push(piece);
        durable_fs::replace_file(&self.dir.join(piece.name()), &bytes, Access::Private)
    }
}

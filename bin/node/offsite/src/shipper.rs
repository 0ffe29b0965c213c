//! Log shipping: copies a leader's committed entries into memory, and uploads them as tails.
//!
//! One thread calls [`Shipper::read`], so that entries are copied before a checkpoint purges them. Another one talks to
//! the bucket.
//!
//! Invariants:
//! - the log never waits for the bucket: entries that are purged unread make a gap, which calls for a full backup;
//! - shipping continues only after a tail that is authentic and belongs to this log's history;
//! - tails are not recorded in the log. Those of two leaders may overlap, because they have the same entries.

mod backlog;

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use replication::EpochId;
use wal::Entry;

use self::backlog::Backlog;
use crate::{
    Base, Error, Index, Mark, SeriesKey, Store, Tail, TailName, round::read_probing,
    tail::TAIL_BYTES_MAX,
};

pub(crate) const SECOND_US: u64 = 1_000_000;
/// Reading pauses when this much waits in memory. Later entries wait in the log.
pub(crate) const BACKLOG_BYTES_MAX: u64 = 48 << 20;
/// The bytes that are read from the log at a time.
const READ_BYTES: usize = 1 << 20;
/// A new leader downloads at most this many tails, to find one of its own history.
pub(crate) const EXAMINED_MAX: usize = 16;

/// The committed entries of a node.
pub trait Log {
    /// The index of the newest applied entry, and the state's hash after it.
    fn applied(&self) -> (u64, u64);

    /// The index of the oldest entry that is not purged.
    fn first(&self) -> u64;

    /// The epoch that covers an applied entry, unless it is too old.
    fn epoch(&self, index: u64) -> Option<EpochId>;

    /// Reads about `bytes_max` bytes of the entries in `first..=last`. Returns none if the first is purged or damaged.
    fn read(&self, first: u64, last: u64, bytes_max: usize) -> Vec<Entry>;

    /// Whether an entry may wait for the next other one. Otherwise an idle cluster would keep uploading.
    fn is_bookkeeping(&self, entry: &Entry) -> bool;

    /// The mark of an applied entry, if that can be read.
    fn mark(&self, index: u64) -> Option<Mark> {
        Some(Mark::of(self.read(index, index, 1).first()?, self.epoch(index)?))
    }
}

/// The log shipping of one leader. Times are in microseconds since 1970.
#[expect(missing_debug_implementations, reason = "it holds the team's data")]
pub struct Shipper {
    key: SeriesKey,
    /// The number of the newest backup when it began.
    backup: Option<u64>,
    backlog: Mutex<Backlog>,
    /// The key and the file of a tail that was stored, but not yet read back.
    unconfirmed: Mutex<Option<(String, Bytes)>>,
}

/// The progress of log shipping.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Standing {
    /// The backup from which a restore would replay tails.
    pub base: Option<Base>,
    /// Whether the tails do not lead from such a backup to the newest entry.
    pub needs_backup: bool,
    /// The time of the oldest change that a restore from that backup would lack.
    pub pending_since_us: Option<u64>,
}

impl Shipper {
    /// Begins after the newest applied entry. Returns `None` if that cannot be read now. `backup` is the number of the
    /// newest backup in the log.
    #[must_use]
    pub fn new(key: SeriesKey, log: &dyn Log, backup: Option<u64>, now_us: u64) -> Option<Self> {
        let backlog = Mutex::new(Backlog::new(log.mark(log.applied().0)?, now_us));
        Some(Self { key, backup, backlog, unconfirmed: Mutex::default() })
    }

    /// Copies the new entries, as far as the limit on memory allows.
    pub fn read(&self, log: &dyn Log, now_us: u64) {
        let (applied, hash) = log.applied();
        while let Some(from) = { lock(&self.backlog).wanted(applied, now_us) } {
            let entries = log.read(from.entry + 1, applied, READ_BYTES);
            if entries.is_empty() {
                let newest = (from.entry + 1 < log.first()).then(|| log.mark(applied)).flatten();
                return newest.into_iter().for_each(|it| lock(&self.backlog).skip(from, it));
            }
            let entries = entries.iter().map(|it| (it, log.is_bookkeeping(it)));
            lock(&self.backlog).append(from, entries, (applied, hash), now_us);
        }
    }

    /// Finds where the tails in the bucket end, and continues there. This must succeed before the first upload.
    ///
    /// # Errors
    /// The store fails.
    pub fn resume(&self, store: &dyn Store, log: &dyn Log, now_us: u64) -> Result<(), Error> {
        let index = self.backup.map(|number| Index::find(store, &self.key, number)).transpose()?;
        let (base, names) =
            (index.flatten().and_then(|it| it.base), TailName::list(store, &self.key)?);
        let (applied, mut end) = (log.applied().0, None);
        let mut has_other_history = names.last().is_some_and(|it| it.last > applied);
        let candidates = names.iter().rev().skip_while(|it| it.last > applied);
        for name in candidates.take_while(|it| it.last + 1 >= log.first()).take(EXAMINED_MAX) {
            let Some(file) = self.download(store, &name.key(&self.key))? else { continue };
            let Some(tail) = Tail::decode(&file, *name, &self.key)? else { continue };
            end = Some(tail.header.after).filter(|it| continues(log, *it));
            if end.is_some() {
                break;
            }
            has_other_history = true;
        }
        let end = end.or_else(|| base.as_ref().map(|it| it.mark).filter(|it| continues(log, *it)));
        let mut backlog = lock(&self.backlog);
        end.into_iter().for_each(|end| backlog.restart(end));
        base.into_iter().for_each(|base| backlog.set_base(base));
        if has_other_history {
            // A restore stops where two histories part, so only a backup after that leads on.
            backlog.note_gap(applied, now_us);
        }
        backlog.check(&names);
        Ok(())
    }

    /// Lists the tails, to find any that are missing. Returns their number.
    ///
    /// # Errors
    /// The store fails.
    pub fn check(&self, store: &dyn Store) -> Result<usize, Error> {
        let names = TailName::list(store, &self.key)?;
        lock(&self.backlog).check(&names);
        Ok(names.len())
    }

    /// Whether a tail is full, or its oldest change has waited for `lag_us`.
    #[must_use]
    pub fn is_due(&self, now_us: u64, lag_us: u64) -> bool {
        lock(&self.backlog).is_due(now_us, lag_us)
    }

    /// Uploads the oldest waiting entries as one tail, and reads it back.
    ///
    /// # Errors
    /// The store fails. The entries then keep waiting.
    pub fn upload(&self, store: &dyn Store, now_us: u64) -> Result<(), Error> {
        let Some(batch) = lock(&self.backlog).oldest(now_us) else { return Ok(()) };
        // Under a cap on downloads, each attempt would otherwise add another copy.
        let stored = lock(&self.unconfirmed).clone();
        let (path, file) = if let Some(stored) = stored {
            stored
        } else {
            let (marks, time_s) = ([batch.before, batch.after], batch.time_us / SECOND_US);
            let (name, file) = Tail::encode(marks, batch.hash, time_s, &batch.piece, &self.key);
            store.put(&name.key(&self.key), file.clone())?;
            lock(&self.unconfirmed).insert((name.key(&self.key), file)).clone()
        };
        let found = self.download(store, &path)?;
        *lock(&self.unconfirmed) = None;
        (found == Some(file)).ok_or(Error::ReadBack)?;
        lock(&self.backlog).confirm();
        Ok(())
    }

    /// Records a full backup that is committed.
    pub fn set_base(&self, base: Base) {
        lock(&self.backlog).set_base(base);
    }

    /// The progress. It means nothing before [`Self::resume`] has succeeded.
    #[must_use]
    pub fn standing(&self) -> Standing {
        lock(&self.backlog).standing()
    }

    /// Returns `None` for an object that is missing, too large or unreadable.
    fn download(&self, store: &dyn Store, path: &str) -> Result<Option<Bytes>, Error> {
        match read_probing(store, &self.key, path, || store.get(path, TAIL_BYTES_MAX)) {
            Err(Error::Unreadable(..)) => Ok(None),
            result => result,
        }
    }
}

/// Whether the mark is in this log's history, and the entries after it can still be read.
fn continues(log: &dyn Log, mark: Mark) -> bool {
    if mark.entry + 1 == log.first() {
        return log.epoch(mark.entry).is_some_and(|it| it.0.to_be_bytes() == mark.epoch.0);
    }
    log.mark(mark.entry) == Some(mark)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

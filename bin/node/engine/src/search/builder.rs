//! The low-priority thread that builds the search index.
//!
//! ```text
//!   entries 1 ............................................................. applied
//!           |  segment, 16 MiB of text  | segment |    | segment |  | |   not indexed
//!                                                  gap: an invalid segment, to be rebuilt
//! ```
//!
//! Invariant: a segment outlasts a checkpoint only if every message body that it indexes is live. Deleted bodies never
//! return, so comparing counts is enough. Two checkpoints follow a deletion within half of the erasure period. Until
//! then, a segment's deleted words only add candidates, which a search checks anyway.

use std::{
    fs, io, mem,
    path::{Path, PathBuf},
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use super::{
    index::{SegmentFile, TextIndex},
    segment::{LogRange, SEGMENT_BYTES, SegmentBuilder},
};
use crate::{
    fold::{BodySelection, Fold, LiveError, LiveReader, command_of},
    history::{StateError, Store},
};

/// The subdirectory of the data directory that holds the segments.
const DIRECTORY: &str = "search";
/// The file extension of segments.
const EXTENSION: &str = "part";
/// Minimum number of new messages for a segment. Every search reads all unindexed messages.
const BODIES_MIN: u64 = 512;
/// Maximum text of the segments that are merged into a new one.
const MERGED_BYTES_MAX: u64 = SEGMENT_BYTES as u64 / 2;
/// With more unindexed entries than this, the next segment is built immediately.
const BEHIND_ENTRIES: u64 = 1 << 16;
/// Bytes of entries that are read in one step.
const STEP_BYTES: usize = 1 << 17;
/// Interval between checks for work.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The thread's niceness: high enough not to disturb other work, low enough that a busy machine still erases
/// deleted words.
const NICE: i32 = 10;
/// Counting live messages gets slower as they accumulate, so the wait between counts is this multiple of the last
/// count's duration.
const COUNT_BACKOFF_FACTOR: u32 = 20;
/// Minimum wait between counts. It batches new messages: one large segment is cheaper than merging small ones,
/// which reads their bodies again.
const COUNT_BACKOFF_MIN: Duration = Duration::from_secs(5);
/// While messages are arriving, the thread sleeps for this multiple of a step's duration. Otherwise it sleeps as
/// long as the step took.
const BUSY_SLEEP_FACTOR: u32 = 15;
/// Maximum sleep between two steps.
const SLEEP_MAX: Duration = Duration::from_millis(100);
/// Maximum wait for the node to become ready. A node that never does must still erase deleted words.
const START_WAIT_MAX: Duration = Duration::from_secs(5);
/// Backoff after a disk or history error.
const ERROR_BACKOFF: Duration = Duration::from_secs(10);

/// The index builder's inputs.
#[expect(missing_debug_implementations, reason = "it holds handles that cannot be printed")]
pub struct Sources {
    pub(crate) data_dir: PathBuf,
    /// The log's unique id.
    pub(crate) log: u128,
    pub(crate) fold: Arc<Fold>,
    pub(crate) store: Store,
    /// Whether the disk has space for optional data.
    pub(crate) has_space: Box<dyn Fn() -> bool + Send>,
    /// Whether the node has caught up since it started.
    pub(crate) is_ready: Box<dyn Fn() -> bool + Send>,
}

/// The thread, which ends when this is dropped.
#[derive(Debug)]
pub struct IndexThread(Option<SyncSender<()>>);

#[derive(Debug, thiserror::Error)]
enum BuildError {
    #[error("the `search` directory")]
    Disk(#[from] io::Error),
    #[error("reading messages")]
    Bodies(#[from] LiveError),
    #[error("decoding a message")]
    State(#[from] StateError),
}

/// The builder thread's state.
struct Builder {
    sources: Sources,
    directory: PathBuf,
    seed: u32,
    index: TextIndex,
    /// Segments from a previous run, held until the state has caught up and they are validated.
    unvalidated: Vec<SegmentFile>,
    last_file_number: u64,
    /// The newest checkpoint and the applied index at the last round of work.
    validated: (u64, u64),
    /// The index up to which no segment will be built or merged before the next validation.
    complete_upto: u64,
    /// Earliest time to process new messages. A new checkpoint is processed immediately, because it may follow a
    /// deletion.
    backoff_until: Instant,
    /// The applied index after the previous step.
    applied: u64,
    stopped: Receiver<()>,
}

impl IndexThread {
    /// Starts the thread, which fills the initially empty index.
    pub(crate) fn start(sources: Sources, index: TextIndex) -> io::Result<Self> {
        let (stop, stopped) = sync_channel(0);
        let builder = Builder::new(sources, index, stopped);
        thread::Builder::new().name("search".to_owned()).spawn(move || builder.run())?;
        Ok(Self(Some(stop)))
    }
}

impl Drop for IndexThread {
    fn drop(&mut self) {
        // The thread is not joined: the files that it leaves are validated at the next start.
        drop(self.0.take());
    }
}

impl Builder {
    fn new(sources: Sources, index: TextIndex, stopped: Receiver<()>) -> Self {
        let directory = sources.data_dir.join(DIRECTORY);
        let seed = crc32fast::hash(&sources.log.to_le_bytes());
        let (unvalidated, last_file_number, validated, backoff_until) =
            (Vec::new(), 0, (0, 0), Instant::now());
        let applied = 0;
        Self {
            sources,
            directory,
            seed,
            index,
            unvalidated,
            last_file_number,
            complete_upto: 0,
            validated,
            backoff_until,
            applied,
            stopped,
        }
    }

    fn run(mut self) {
        replicated_log::threads::platform::lower_thread_priority(NICE);
        if let Err(error) = self.open() {
            tracing::warn!(%error, "folder" = %self.directory.display(), "no search index: every search reads all messages");
            return;
        }
        // Scanning a snapshot while the fold catches up would slow it down with copy-on-write.
        let started = Instant::now();
        while !(self.sources.is_ready)() && started.elapsed() < START_WAIT_MAX {
            if !self.sleep(POLL_INTERVAL) {
                return;
            }
        }
        loop {
            let started = Instant::now();
            let pause = match self.work() {
                Ok(true) if self.is_behind() => self.pause_after_step(started),
                Ok(_) => POLL_INTERVAL,
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(error, "search indexing failed; retrying later");
                    ERROR_BACKOFF
                }
            };
            if !self.sleep(pause) {
                return;
            }
        }
    }

    /// Returns the time to sleep after a step that started at `started`.
    fn pause_after_step(&mut self, started: Instant) -> Duration {
        let applied = self.sources.fold.applied();
        let is_busy = mem::replace(&mut self.applied, applied) < applied;
        SLEEP_MAX.min(started.elapsed() * if is_busy { BUSY_SLEEP_FACTOR } else { 1 })
    }

    /// Sleeps for `duration`. Returns false when stopped.
    fn sleep(&self, duration: Duration) -> bool {
        self.stopped.recv_timeout(duration) == Err(RecvTimeoutError::Timeout)
    }

    /// Loads the segments of a previous run and deletes invalid files.
    fn open(&mut self) -> io::Result<()> {
        fs::create_dir_all(&self.directory)?;
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path();
            let name = path.file_stem().and_then(|name| name.to_str()?.parse::<u64>().ok());
            self.last_file_number = self.last_file_number.max(name.unwrap_or(0));
            match SegmentFile::open(path.clone(), self.seed) {
                Ok(Some(segment)) => self.unvalidated.push(segment),
                Ok(None) => fs::remove_file(path)?,
                Err(error) => {
                    tracing::debug!(%error, path = %path.display(), "skipping an unreadable index file");
                }
            }
        }
        // Of two overlapping segments, prefer the larger.
        self.unvalidated.sort_by_key(|segment| std::cmp::Reverse(segment.range.bodies));
        Ok(())
    }

    /// Whether enough entries are unindexed to slow down searches.
    fn is_behind(&self) -> bool {
        let upto = self.index.segments().last().map_or(0, |segment| segment.range.upto);
        self.sources.fold.applied() > upto + BEHIND_ENTRIES
    }

    /// Performs one round of work. Returns whether there may be more.
    fn work(&mut self) -> Result<bool, BuildError> {
        let checkpoint = self.newest_checkpoint();
        let applied = self.sources.fold.applied();
        let is_broken = self.index.segments().iter().any(|segment| segment.is_broken());
        let (last_checkpoint, last) = self.validated;
        let has_new = applied >= last + BODIES_MIN;
        let is_due = self.is_behind() || Instant::now() >= self.backoff_until;
        if checkpoint == last_checkpoint && !is_broken && !(has_new && is_due) {
            return Ok(false);
        }
        let started = Instant::now();
        let must_validate =
            checkpoint != last_checkpoint || is_broken || !self.unvalidated.is_empty();
        let snapshot =
            self.snapshot_for_counting(if must_validate { 0 } else { self.complete_upto })?;
        if must_validate {
            self.validate(&snapshot)?;
        }
        self.complete_upto = self.complete_prefix(&snapshot);
        self.backoff_until =
            Instant::now() + COUNT_BACKOFF_MIN.max(started.elapsed() * COUNT_BACKOFF_FACTOR);
        self.validated = (checkpoint, applied);
        let range = self.next_range(&snapshot).filter(|_| (self.sources.has_space)());
        let Some((after, upto)) = range else { return Ok(false) };
        // A newer checkpoint invalidated the snapshot, and triggers the next round.
        let Some(snapshot) = snapshot.after(&self.sources.store, after)? else { return Ok(true) };
        if self.build_segment(snapshot, after, upto)? {
            // There may be another unindexed range.
            self.validated.1 = 0;
        }
        Ok(true)
    }

    fn newest_checkpoint(&self) -> u64 {
        self.sources.store.archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.index)
    }

    /// Takes a snapshot for counting the live messages after an index. It reads no bodies, so it pins nothing in the log.
    fn snapshot_for_counting(&self, after: u64) -> Result<LiveReader, LiveError> {
        let Sources { fold, store, .. } = &self.sources;
        fold.bodies_after(store, fold.applied(), BodySelection::MessagesAfter(after))
            .map(|(_, snapshot)| snapshot)
    }

    /// Deletes every segment that indexes a body that is no longer live.
    fn validate(&mut self, snapshot: &LiveReader) -> Result<(), BuildError> {
        let is_valid = |segment: &SegmentFile| {
            let LogRange { after, upto, bodies: count, .. } = segment.range;
            !segment.is_broken() && snapshot.count(after + 1, upto) == count
        };
        let mut segments = Vec::new();
        for segment in self.index.segments().iter() {
            if is_valid(segment) {
                segments.push(Arc::clone(segment));
            } else {
                remove(&segment.path)?;
            }
        }
        let is_reached = |segment: &mut SegmentFile| segment.range.upto <= snapshot.at().index.0;
        for segment in self.unvalidated.extract_if(.., is_reached) {
            let LogRange { after, upto, last, .. } = segment.range;
            let is_disjoint =
                |other: &Arc<SegmentFile>| other.range.upto <= after || other.range.after >= upto;
            let has_last = self.sources.store.pick(&[last.0]).unwrap_or_default();
            let has_last = has_last.iter().any(|entry| crc32fast::hash(&entry.payload) == last.1);
            if has_last && is_valid(&segment) && segments.iter().all(is_disjoint) {
                segments.push(Arc::new(segment));
            } else {
                remove(&segment.path)?;
            }
        }
        segments.sort_by_key(|segment| segment.range.after);
        self.index.set(segments);
        Ok(())
    }

    /// Returns the end of the last segment that is too large to be merged, and has no unindexed message before it.
    fn complete_prefix(&self, snapshot: &LiveReader) -> u64 {
        let (mut before, mut complete) = (0, 0);
        for LogRange { after, upto, bytes, .. } in self.index.segments().iter().map(|it| it.range) {
            if snapshot.count(before + 1, after) > 0 {
                break;
            }
            if bytes > MERGED_BYTES_MAX {
                complete = upto;
            }
            before = upto;
        }
        complete
    }

    /// Returns the next range to index, as `(after, upto)`.
    fn next_range(&self, snapshot: &LiveReader) -> Option<(u64, u64)> {
        let segments = self.index.segments();
        let mut before = 0;
        for segment in segments.iter() {
            if snapshot.count(before + 1, segment.range.after) > 0 {
                return Some((before, segment.range.after));
            }
            before = segment.range.upto;
        }
        let last = snapshot.at().index.0;
        let mut count = snapshot.count(before + 1, last);
        if count < BODIES_MIN {
            return None;
        }
        // Merge small segments, to keep their number low.
        let mut bytes = 0;
        for LogRange { after, bodies, bytes: more, .. } in segments.iter().rev().map(|it| it.range)
        {
            bytes += more;
            if bodies > 2 * count || bytes > MERGED_BYTES_MAX {
                break;
            }
            (before, count) = (after, count + bodies);
        }
        Some((before, last))
    }

    /// Builds a segment for the range, or for as much as fits. Returns whether it succeeded.
    fn build_segment(
        &mut self,
        mut snapshot: LiveReader,
        after: u64,
        upto: u64,
    ) -> Result<bool, BuildError> {
        let mut builder = SegmentBuilder::after(after);
        let mut end = upto.min(snapshot.at().index.0);
        let mut validated = self.validated.0;
        'read: loop {
            let started = Instant::now();
            let entries = snapshot.next(STEP_BYTES)?;
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                if entry.index > upto {
                    break 'read;
                }
                if builder.is_full() {
                    end = entry.index - 1;
                    break 'read;
                }
                let (_, command) = command_of(&entry)?;
                let checksum = crc32fast::hash(&entry.payload);
                builder.push(entry.index, checksum, command.text().unwrap_or_default());
            }
            // A body in another segment may have been deleted meanwhile. All segments are validated again after
            // this one is built.
            let checkpoint = self.newest_checkpoint();
            if checkpoint != validated {
                let current = self.snapshot_for_counting(0)?;
                self.validate(&current)?;
                validated = checkpoint;
            }
            let pause = self.pause_after_step(started);
            if !self.sleep(pause) {
                return Ok(false);
            }
        }
        drop(snapshot);
        let (range, bytes) = builder.finish(end, self.seed);
        self.last_file_number += 1;
        let path = self.directory.join(format!("{}.{EXTENSION}", self.last_file_number));
        let written =
            fs::write(&path, &bytes).and_then(|()| SegmentFile::open(path.clone(), self.seed));
        if !matches!(written, Ok(Some(_))) {
            // Nothing else would delete an invalid file, so it could keep deleted words on disk.
            remove(&path)?;
        }
        let Some(segment) = written? else { return Ok(false) };
        tracing::debug!(stretch = ?range, bytes = bytes.len(), "built a search index segment");
        self.insert_segment(segment)?;
        Ok(true)
    }

    /// Adds a segment and deletes those that it overlaps.
    fn insert_segment(&self, segment: SegmentFile) -> Result<(), BuildError> {
        let LogRange { after, upto, .. } = segment.range;
        let (mut segments, mut covered) = (vec![Arc::new(segment)], Vec::new());
        for other in self.index.segments().iter() {
            let is_disjoint = other.range.upto <= after || other.range.after >= upto;
            if is_disjoint { &mut segments } else { &mut covered }.push(Arc::clone(other));
        }
        segments.sort_by_key(|segment| segment.range.after);
        self.index.set(segments);
        covered.iter().try_for_each(|segment| remove(&segment.path))
    }
}

fn remove(path: &Path) -> Result<(), BuildError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;

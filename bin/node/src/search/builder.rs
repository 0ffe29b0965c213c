//! The low-priority thread that builds the search index.
//!
//! ```text
//!   entries 1 ............................................................. applied
//!           |  segment, 16 MiB of text  | segment |    | segment |  | |   not indexed
//!                                                  gap: an invalid segment, to be rebuilt
//! ```
//!
//! Invariant: a segment is kept only while every message body that it indexes is live. Deleted bodies never return,
//! so comparing counts is enough. Counts are checked after each checkpoint, and two checkpoints follow a deletion
//! within half of the erasure period.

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
    index::{Held, TextIndex},
    part::{Gathering, PART_BYTES, Stretch},
};
use crate::{
    fold::{Fold, Texts, TextsError, Wanted, command_of},
    history::{StateError, Store},
};

/// The subdirectory of the data directory that holds the segments.
const FOLDER: &str = "search";
/// The file extension of segments.
const KIND: &str = "part";
/// Minimum number of new messages for a segment. Every search reads all unindexed messages.
const TEXTS_MIN: u64 = 512;
/// With more unindexed entries than this, the next segment is built immediately.
const BEHIND_ENTRIES: u64 = 1 << 16;
/// Bytes of entries that are read in one step.
const STEP_BYTES: usize = 1 << 17;
/// Interval between checks for work.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The thread's niceness: high enough not to disturb other work, low enough that a busy machine still erases
/// deleted words.
const NICE: i32 = 10;
/// Counting live messages gets slower as they accumulate, so the wait between counts is this multiple of the last
/// count's duration.
const LOOK_RESTS: u32 = 20;
/// Minimum wait between counts. It batches new messages: one large segment is cheaper than merging small ones,
/// which reads their bodies again.
const LOOK_REST_MIN: Duration = Duration::from_secs(5);
/// While messages are arriving, the thread sleeps for this multiple of a step's duration. Otherwise it sleeps as
/// long as the step took.
const RESTS_BUSY: u32 = 15;
/// Maximum sleep between two steps.
const REST_MAX: Duration = Duration::from_millis(100);
/// Maximum wait for the node to become ready. A node that never does must still erase deleted words.
const START_WAIT_MAX: Duration = Duration::from_secs(5);
/// Backoff after a disk or history error.
const FAULT_PAUSE: Duration = Duration::from_secs(10);

/// The index builder's inputs.
pub(crate) struct Sources {
    pub(crate) data_dir: PathBuf,
    /// The log's unique id.
    pub(crate) log: u128,
    pub(crate) fold: Arc<Fold>,
    pub(crate) store: Store,
    /// Whether the disk has space for optional data.
    pub(crate) has_room: Box<dyn Fn() -> bool + Send>,
    /// Whether the node has caught up since it started.
    pub(crate) is_ready: Box<dyn Fn() -> bool + Send>,
}

/// The thread, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct IndexThread(Option<SyncSender<()>>);

#[derive(Debug, thiserror::Error)]
enum Fault {
    #[error("the `search` directory")]
    Disk(#[from] io::Error),
    #[error("reading messages")]
    Texts(#[from] TextsError),
    #[error("decoding a message")]
    State(#[from] StateError),
}

/// The builder thread's state.
struct Builder {
    sources: Sources,
    folder: PathBuf,
    seed: u32,
    index: TextIndex,
    /// Segments from a previous run, held until the state has caught up and they are validated.
    found: Vec<Held>,
    number: u64,
    /// The newest checkpoint and the applied index at the last validation.
    judged: (u64, u64),
    /// Earliest time to process new messages. A new checkpoint is processed immediately, because it may follow a
    /// deletion.
    rested: Instant,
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
        let folder = sources.data_dir.join(FOLDER);
        let seed = crc32fast::hash(&sources.log.to_le_bytes());
        let (found, number, judged, rested) = (Vec::new(), 0, (0, 0), Instant::now());
        let applied = 0;
        Self { sources, folder, seed, index, found, number, judged, rested, applied, stopped }
    }

    fn run(mut self) {
        // This affects only the current thread.
        if let Err(error) = rustix::process::setpriority_process(None, NICE) {
            tracing::debug!(%error, "cannot lower the search indexer's priority");
        }
        if let Err(error) = self.open() {
            tracing::warn!(%error, folder = %self.folder.display(), "no search index: every search reads all messages");
            return;
        }
        // Visiting all messages would slow the fold while it catches up, and make it copy what it modifies.
        let begun = Instant::now();
        while !(self.sources.is_ready)() && begun.elapsed() < START_WAIT_MAX {
            if !self.rest(LOOK_EVERY) {
                return;
            }
        }
        loop {
            let begun = Instant::now();
            let rest = match self.work() {
                Ok(true) if self.is_behind() => self.after_step(begun),
                Ok(_) => LOOK_EVERY,
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(error, "search indexing failed; retrying later");
                    FAULT_PAUSE
                }
            };
            if !self.rest(rest) {
                return;
            }
        }
    }

    /// Returns the time to sleep after a step that started at `begun`.
    fn after_step(&mut self, begun: Instant) -> Duration {
        let applied = self.sources.fold.applied();
        let is_busy = mem::replace(&mut self.applied, applied) < applied;
        REST_MAX.min(begun.elapsed() * if is_busy { RESTS_BUSY } else { 1 })
    }

    /// Sleeps for `span`. Returns false when stopped.
    fn rest(&self, span: Duration) -> bool {
        self.stopped.recv_timeout(span) == Err(RecvTimeoutError::Timeout)
    }

    /// Loads the segments of a previous run and deletes invalid files.
    fn open(&mut self) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            let name = path.file_stem().and_then(|name| name.to_str()?.parse::<u64>().ok());
            self.number = self.number.max(name.unwrap_or(0));
            match Held::open(path.clone(), self.seed) {
                Ok(Some(part)) => self.found.push(part),
                Ok(None) => fs::remove_file(path)?,
                Err(error) => tracing::debug!(%error, path = %path.display(), "skipping an unreadable index file"),
            }
        }
        // Of two overlapping segments, prefer the larger.
        self.found.sort_by_key(|part| std::cmp::Reverse(part.stretch.texts));
        Ok(())
    }

    /// Whether enough entries are unindexed to slow down searches.
    fn is_behind(&self) -> bool {
        let upto = self.index.parts().last().map_or(0, |part| part.stretch.upto);
        self.sources.fold.applied() > upto + BEHIND_ENTRIES
    }

    /// Performs one round of work. Returns whether there may be more.
    fn work(&mut self) -> Result<bool, Fault> {
        let checkpoint = self.newest_checkpoint();
        let applied = self.sources.fold.applied();
        let is_broken = self.index.parts().iter().any(|part| part.is_broken());
        let (last_checkpoint, last) = self.judged;
        let has_new = applied >= last + TEXTS_MIN;
        let is_rested = self.is_behind() || Instant::now() >= self.rested;
        if checkpoint == last_checkpoint && !is_broken && !(has_new && is_rested) {
            return Ok(false);
        }
        let begun = Instant::now();
        let texts = self.texts_to_count()?;
        self.judge(&texts)?;
        self.rested = Instant::now() + LOOK_REST_MIN.max(begun.elapsed() * LOOK_RESTS);
        self.judged = (checkpoint, applied);
        let wanted = self.next_stretch(&texts).filter(|_| (self.sources.has_room)());
        let Some((after, upto)) = wanted else { return Ok(false) };
        // A newer checkpoint invalidated the snapshot, and triggers the next round.
        let Some(texts) = texts.after(&self.sources.store, after)? else { return Ok(true) };
        if self.make(texts, (after, upto))? {
            // There may be another unindexed range.
            self.judged.1 = 0;
        }
        Ok(true)
    }

    fn newest_checkpoint(&self) -> u64 {
        self.sources.store.archive.checkpoints().first().map_or(0, |kept| kept.index)
    }

    /// Takes a snapshot for counting live messages. It reads no bodies, so it pins nothing in the log.
    fn texts_to_count(&self) -> Result<Texts, TextsError> {
        let Sources { fold, store, .. } = &self.sources;
        fold.texts_after(store, fold.applied(), Wanted::Texts).map(|(_, texts)| texts)
    }

    /// Deletes every segment that indexes a body that is no longer live.
    fn judge(&mut self, texts: &Texts) -> Result<(), Fault> {
        let is_right = |part: &Held| {
            let Stretch { after, upto, texts: count, .. } = part.stretch;
            !part.is_broken() && texts.count(after + 1, upto) == count
        };
        let mut parts = Vec::new();
        for part in self.index.parts().iter() {
            if is_right(part) {
                parts.push(Arc::clone(part));
            } else {
                remove(&part.path)?;
            }
        }
        let is_reached = |part: &mut Held| part.stretch.upto <= texts.at().index.0;
        for part in self.found.extract_if(.., is_reached) {
            let Stretch { after, upto, last, .. } = part.stretch;
            let is_free =
                |known: &Arc<Held>| known.stretch.upto <= after || known.stretch.after >= upto;
            let has_last = self.sources.store.pick(&[last.0]).unwrap_or_default();
            let has_last = has_last.iter().any(|entry| crc32fast::hash(&entry.payload) == last.1);
            if has_last && is_right(&part) && parts.iter().all(is_free) {
                parts.push(Arc::new(part));
            } else {
                remove(&part.path)?;
            }
        }
        parts.sort_by_key(|part| part.stretch.after);
        self.index.set(parts);
        Ok(())
    }

    /// Returns the next range to index, as `(after, upto)`.
    fn next_stretch(&self, texts: &Texts) -> Option<(u64, u64)> {
        let parts = self.index.parts();
        let mut before = 0;
        for part in parts.iter() {
            if texts.count(before + 1, part.stretch.after) > 0 {
                return Some((before, part.stretch.after));
            }
            before = part.stretch.upto;
        }
        let last = texts.at().index.0;
        let mut count = texts.count(before + 1, last);
        if count < TEXTS_MIN {
            return None;
        }
        // Merge small segments, to keep their number low.
        let mut bytes = 0;
        for Stretch { after, texts, bytes: more, .. } in parts.iter().rev().map(|it| it.stretch) {
            bytes += more;
            if texts > 2 * count || bytes > PART_BYTES as u64 / 2 {
                break;
            }
            (before, count) = (after, count + texts);
        }
        Some((before, last))
    }

    /// Builds a segment for the range, or for as much as fits. Returns whether it succeeded.
    fn make(&mut self, mut texts: Texts, (after, upto): (u64, u64)) -> Result<bool, Fault> {
        let mut gathering = Gathering::after(after);
        let mut end = upto.min(texts.at().index.0);
        let mut judged = self.judged.0;
        'read: loop {
            let begun = Instant::now();
            let entries = texts.next(STEP_BYTES)?;
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                if entry.index > upto {
                    break 'read;
                }
                if gathering.is_full() {
                    end = entry.index - 1;
                    break 'read;
                }
                let (_, command) = command_of(&entry)?;
                let checksum = crc32fast::hash(&entry.payload);
                gathering.push(entry.index, checksum, command.text().unwrap_or_default());
            }
            // A body in another segment may have been deleted meanwhile. All segments are validated again after
            // this one is built.
            let checkpoint = self.newest_checkpoint();
            if checkpoint != judged {
                let now = self.texts_to_count()?;
                self.judge(&now)?;
                judged = checkpoint;
            }
            let rest = self.after_step(begun);
            if !self.rest(rest) {
                return Ok(false);
            }
        }
        drop(texts);
        let (stretch, bytes) = gathering.finish(end, self.seed);
        self.number += 1;
        let path = self.folder.join(format!("{}.{KIND}", self.number));
        let written = fs::write(&path, &bytes).and_then(|()| Held::open(path.clone(), self.seed));
        if !matches!(written, Ok(Some(_))) {
            // An invalid file is never validated, so it would keep deleted words.
            remove(&path)?;
        }
        let Some(part) = written? else { return Ok(false) };
        tracing::debug!(?stretch, bytes = bytes.len(), "built a search index segment");
        self.put(part)?;
        Ok(true)
    }

    /// Adds a segment and deletes those that it overlaps.
    fn put(&self, part: Held) -> Result<(), Fault> {
        let Stretch { after, upto, .. } = part.stretch;
        let (mut parts, mut covered) = (vec![Arc::new(part)], Vec::new());
        for known in self.index.parts().iter() {
            let is_free = known.stretch.upto <= after || known.stretch.after >= upto;
            if is_free { &mut parts } else { &mut covered }.push(Arc::clone(known));
        }
        parts.sort_by_key(|part| part.stretch.after);
        self.index.set(parts);
        covered.iter().try_for_each(|part| remove(&part.path))
    }
}

fn remove(path: &Path) -> Result<(), Fault> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;

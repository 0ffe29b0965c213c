//! The low-priority thread that builds the search index.
//!
//! ```text
//!   entries 1 ...................................................... applied
//!           |  part, 16 MiB of texts  |  part  |    | part |  | |   not indexed
//!                                              a part that was wrong: made again
//! ```
//!
//! What always holds: a part is kept as long as every text that it was made of can be read by somebody. What is dead
//! stays dead, so their number tells that. It is counted after each checkpoint, of which two follow a deletion within
//! half of the time in which it must be gone from all files.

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

/// Where the parts are, in the data directory.
const FOLDER: &str = "search";
/// How a part's name ends, after its number.
const KIND: &str = "part";
/// So many new texts are worth a part: each search reads what is in none.
const TEXTS_MIN: u64 = 512;
/// With more entries than this in no part, the next one is made at once.
const BEHIND_ENTRIES: u64 = 1 << 16;
/// Bytes of entries that are read in one step.
const STEP_BYTES: usize = 1 << 17;
/// How often the thread looks whether there is something to do.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How much lower the thread's priority is: enough for others not to notice it, and not so much that a busy machine
/// would keep a deleted word.
const NICE: i32 = 10;
/// A look at all messages costs the more the more there are, so new ones wait so many times as long as the last one took.
const LOOK_RESTS: u32 = 20;
/// The shortest such wait. While much is said it lets texts gather: one part of many costs less than many that are
/// joined, for which their texts are read again.
const LOOK_REST_MIN: Duration = Duration::from_secs(5);
/// While messages come in the thread rests so many times as long as a step took; else others get the disk for as long.
const RESTS_BUSY: u32 = 15;
/// The longest rest between two steps.
const REST_MAX: Duration = Duration::from_millis(100);
/// The longest wait for the node to serve: one that never does must forget deleted words too.
const START_WAIT_MAX: Duration = Duration::from_secs(5);
/// The pause after the disk or the history was at fault.
const FAULT_PAUSE: Duration = Duration::from_secs(10);

/// What the index is made of.
pub(crate) struct Sources {
    pub(crate) data_dir: PathBuf,
    /// Tells this log from all others.
    pub(crate) log: u128,
    pub(crate) fold: Arc<Fold>,
    pub(crate) store: Store,
    /// Has the disk room for what can be done without?
    pub(crate) has_room: Box<dyn Fn() -> bool + Send>,
    /// Has the node caught up after its start?
    pub(crate) is_ready: Box<dyn Fn() -> bool + Send>,
}

/// The thread, which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct IndexThread(Option<SyncSender<()>>);

#[derive(Debug, thiserror::Error)]
enum Fault {
    #[error("the folder `search`")]
    Disk(#[from] io::Error),
    #[error("the texts")]
    Texts(#[from] TextsError),
    #[error("a text")]
    State(#[from] StateError),
}

/// The thread's work.
struct Builder {
    sources: Sources,
    folder: PathBuf,
    seed: u32,
    index: TextIndex,
    /// Parts of an earlier run, until the state has come as far and they are found to be right.
    found: Vec<Held>,
    number: u64,
    /// The newest checkpoint, and the last entry, when the parts were judged last.
    judged: (u64, u64),
    /// When new texts are worth a look again. A checkpoint is at once: it may be one without a deleted text.
    rested: Instant,
    /// The last entry after the step before.
    applied: u64,
    stopped: Receiver<()>,
}

impl IndexThread {
    /// Start it. It fills the index, which is empty at first.
    pub(crate) fn start(sources: Sources, index: TextIndex) -> io::Result<Self> {
        let (stop, stopped) = sync_channel(0);
        let builder = Builder::new(sources, index, stopped);
        thread::Builder::new().name("search".to_owned()).spawn(move || builder.run())?;
        Ok(Self(Some(stop)))
    }
}

impl Drop for IndexThread {
    fn drop(&mut self) {
        // Nobody waits for the thread: whatever it leaves is judged at the next start.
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
        // The priority is this thread's alone.
        if let Err(error) = rustix::process::setpriority_process(None, NICE) {
            tracing::debug!(%error, "the search index is made like everything else");
        }
        if let Err(error) = self.open() {
            tracing::warn!(%error, folder = %self.folder.display(), "no search index: every search reads all texts");
            return;
        }
        // A look at all messages would slow the fold while it catches up, and have it copy what it changes.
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
                    tracing::warn!(error, "the search index waits");
                    FAULT_PAUSE
                }
            };
            if !self.rest(rest) {
                return;
            }
        }
    }

    /// How long to rest after a step that began then.
    fn after_step(&mut self, begun: Instant) -> Duration {
        let applied = self.sources.fold.applied();
        let is_busy = mem::replace(&mut self.applied, applied) < applied;
        REST_MAX.min(begun.elapsed() * if is_busy { RESTS_BUSY } else { 1 })
    }

    /// Do nothing for so long; says whether to go on.
    fn rest(&self, span: Duration) -> bool {
        self.stopped.recv_timeout(span) == Err(RecvTimeoutError::Timeout)
    }

    /// Take up the parts of an earlier run; what is none goes.
    fn open(&mut self) -> io::Result<()> {
        fs::create_dir_all(&self.folder)?;
        for entry in fs::read_dir(&self.folder)? {
            let path = entry?.path();
            let name = path.file_stem().and_then(|name| name.to_str()?.parse::<u64>().ok());
            self.number = self.number.max(name.unwrap_or(0));
            match Held::open(path.clone(), self.seed) {
                Ok(Some(part)) => self.found.push(part),
                Ok(None) => fs::remove_file(path)?,
                Err(error) => tracing::debug!(%error, path = %path.display(), "left alone"),
            }
        }
        // The larger one of two that are of the same.
        self.found.sort_by_key(|part| std::cmp::Reverse(part.stretch.texts));
        Ok(())
    }

    /// Is so much without a part that searches take notice?
    fn is_behind(&self) -> bool {
        let upto = self.index.parts().last().map_or(0, |part| part.stretch.upto);
        self.sources.fold.applied() > upto + BEHIND_ENTRIES
    }

    /// Do what there is to do; says whether there may be more.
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
        // The checkpoint that has overtaken them calls for the next look.
        let Some(texts) = texts.after(&self.sources.store, after)? else { return Ok(true) };
        if self.make(texts, (after, upto))? {
            // There may be another stretch.
            self.judged.1 = 0;
        }
        Ok(true)
    }

    fn newest_checkpoint(&self) -> u64 {
        self.sources.store.archive.checkpoints().first().map_or(0, |kept| kept.index)
    }

    /// Where all texts stand. None is to be read yet, so nothing of the log is held.
    fn texts_to_count(&self) -> Result<Texts, TextsError> {
        let Sources { fold, store, .. } = &self.sources;
        fold.texts_after(store, fold.applied(), Wanted::Texts).map(|(_, texts)| texts)
    }

    /// Let go of every part that has a text which nobody can read any more.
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

    /// The next entries for which a part is to be made: from behind one up to another.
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
        // Small ones become one, so that there are never many.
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

    /// Make a part of the texts in a stretch, or of as many as fit. Says whether that was done.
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
            // Meanwhile a text of another part may have died. All are judged again when this one is made.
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
            // Nothing judges a file that is no part: it would keep its words when they are deleted.
            remove(&path)?;
        }
        let Some(part) = written? else { return Ok(false) };
        tracing::debug!(?stretch, bytes = bytes.len(), "a part of the search index");
        self.put(part)?;
        Ok(true)
    }

    /// Let a new part take the place of those that it covers.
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

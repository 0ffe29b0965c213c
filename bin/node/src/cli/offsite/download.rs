//! Downloads one off-site backup, and replays the log after it.
//!
//! ```text
//! DIR/NUMBER.point    DIR/pieces/*.piece    DIR/NUMBER.config/{node.toml,seal.key,…}
//! ```
//!
//! Invariants:
//! - only objects that the recovery key authenticates are decrypted;
//! - the restore point gets its name last, and a repeated command keeps the pieces and tails that are whole.

use std::{
    collections::BTreeSet,
    fs,
    io::Write as _,
    panic::resume_unwind,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

use chat::limits::SECOND_US;
use engine::{
    backup::{Piece, Source},
    clock::utc::rfc3339,
    durable_fs::{self, Access},
    file_error::FileError,
    offsite_replay::{Replay, ReplayError, Until},
    offsite_target::PIECES_DIR,
    units::{format_duration, format_size},
};
use offsite::{Base, Chain, Id, Index, Object, RecoveryKey, Store, StoredPiece};

use super::{access::Place, saved_config};
use crate::{
    NodeError,
    cli::{init, node_files, output::note},
};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// The objects that are downloaded at once. Each takes up to 48 MB of memory.
const DOWNLOADS_MAX: usize = 4;
const TAILS_DIR: &str = "tails";

/// A backup on the disk.
#[derive(Debug)]
pub(crate) struct Fetched {
    /// The restore point.
    pub(crate) point: PathBuf,
    /// The directory with the old node's configuration.
    pub(crate) config: PathBuf,
}

/// Only damage in the bucket is a reason to take an older backup.
pub(super) enum Failure {
    Bucket(offsite::Error),
    Local(NodeError),
    /// The fields of [`ReplayError::Stops`].
    Replay(String, Option<u64>),
}

impl<E: Into<NodeError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Local(error.into())
    }
}

impl Failure {
    fn of_replay(error: ReplayError) -> Self {
        match error {
            ReplayError::Bucket(error) => Self::Bucket(error),
            ReplayError::File(error) => error.into(),
            ReplayError::Stops { reason, until_us } => Self::Replay(reason, until_us),
        }
    }
}

pub(super) struct Download<'a> {
    place: &'a Place,
    key: &'a RecoveryKey,
    index: &'a Index,
    /// The objects that were damaged or unreadable in newer backups.
    lost: &'a Mutex<BTreeSet<Id>>,
    dir: &'a Path,
    progress: Mutex<Progress>,
}

struct Progress {
    /// The bytes that are on the disk, and those of them that this command has downloaded.
    done: u64,
    received: u64,
    began: Instant,
    shown: Instant,
}

impl Progress {
    /// The time of a replay says nothing about the link.
    fn restart(&mut self) {
        (self.received, self.began, self.shown) = (0, Instant::now(), Instant::now());
    }
}

impl<'a> Download<'a> {
    pub(super) fn new(
        place: &'a Place,
        key: &'a RecoveryKey,
        index: &'a Index,
        lost: &'a Mutex<BTreeSet<Id>>,
        dir: &'a Path,
    ) -> Self {
        let now = Instant::now();
        let progress = Mutex::new(Progress { done: 0, received: 0, began: now, shown: now });
        Self { place, key, index, lost, dir, progress }
    }

    /// The pieces come last, so that a replay that cannot succeed fails early.
    pub(super) fn run(
        &self,
        store: &dyn Store,
        replays: bool,
        until: Option<Until>,
    ) -> Result<Fetched, Failure> {
        let Self { index, dir, .. } = *self;
        if !dir.join(PIECES_DIR).is_dir() {
            init::ensure_empty_dir(dir)?;
            durable_fs::create_dir(&dir.join(PIECES_DIR))?;
        }
        let [point, config] =
            ["point", "config"].map(|it| dir.join(format!("{}.{it}", index.name.number)));
        let files = self.read(store, index.config.as_ref().ok_or_else(|| self.invalid())?)?;
        let files = saved_config::decode(&files).ok_or_else(|| self.invalid())?;

        let unfinished = dir.join("unfinished");
        remove_file(&unfinished)?;
        durable_fs::write_file(&unfinished, Access::Private, |file| {
            index.point.iter().try_for_each(|part| {
                let written = file.write_all(&self.read(store, part)?);
                Ok::<_, Failure>(written.map_err(NodeError::io("write", &unfinished))?)
            })
        })?;
        let base = index.base.as_ref().filter(|_| replays);
        let replay = base.map(|base| self.replay(store, &unfinished, base, until)).transpose()?;
        lock(&self.progress).restart();
        self.in_parallel(&index.pieces, |store, piece| self.save_piece(store, piece))?;
        saved_config::unpack(&files, &config)?;

        let end = replay.as_ref().map(Replay::end);
        if let Some(replay) = replay {
            remove_file(&unfinished)?;
            replay.write(store, &unfinished).map_err(Failure::of_replay)?;
        }
        node_files::rename(&unfinished, &point).map_err(NodeError::io("create", &point))?;
        if let Some((entry, time_us)) = end {
            self.remove_leftovers()?;
            note(&format!(
                "Replayed the log up to entry {entry}, which is from {}.",
                rfc3339(time_us)
            ));
        }
        Ok(Fetched { point, config })
    }

    fn replay(
        &self,
        store: &dyn Store,
        point: &Path,
        base: &Base,
        until: Option<Until>,
    ) -> Result<Replay, Failure> {
        let cache = self.dir.join(TAILS_DIR);
        if !cache.is_dir() {
            durable_fs::create_dir(&cache)?;
        }
        let chain = Chain::open(store, self.key, (self.index.name, base.mark), cache);
        let chain = chain.map_err(Failure::Bucket)?;
        // The replay itself downloads any further ones that it needs.
        let names = chain.names().take_while(|it| match until {
            Some(Until::Time(time_us)) => it.time_s <= time_us / SECOND_US,
            Some(Until::Entry(index)) => it.first < index,
            None => true,
        });
        let names = Vec::from_iter(names);
        if !names.is_empty() {
            note(&format!("Downloading the log after it (parts: {}).", names.len()));
        }
        self.in_parallel(&names, |store, name| {
            chain.download(store, *name).map(drop).map_err(Failure::Bucket)
        })?;
        Replay::run(point, base, (store, chain), until).map_err(Failure::of_replay)
    }

    fn save_piece(&self, store: &dyn Store, stored: &StoredPiece) -> Result<(), Failure> {
        let piece = stored.record_bytes().and_then(|it| Piece::decode(&it));
        let path = self.dir.join(PIECES_DIR).join(piece.ok_or_else(|| self.invalid())?.name());
        if Piece::read(&path).is_ok() {
            self.advance(stored.object.bytes, 0);
            return Ok(());
        }
        Ok(durable_fs::replace_file(&path, &self.read(store, &stored.object)?, Access::Private)?)
    }

    /// Removes the tails, and the pieces that the replay has replaced. Both have content that was deleted since.
    fn remove_leftovers(&self) -> Result<(), FileError> {
        let files_in = |dir: &Path| {
            let paths = fs::read_dir(dir).and_then(|it| it.map(|it| Ok(it?.path())).collect());
            paths.map_err(FileError::io("read", dir))
        };
        let tails = self.dir.join(TAILS_DIR);
        fs::remove_dir_all(&tails).map_err(FileError::io("remove", &tails))?;
        let mut unlisted: BTreeSet<PathBuf> = files_in(&self.dir.join(PIECES_DIR))?;
        for path in files_in(self.dir)?.iter().filter(|it| it.extension() == Some("point".as_ref()))
        {
            let source = Source::open(path)?;
            (0..)
                .map_while(|number| source.piece_path(number))
                .for_each(|it| _ = unlisted.remove(&it));
        }
        unlisted.iter().try_for_each(|it| fs::remove_file(it).map_err(FileError::io("remove", it)))
    }

    /// Works on all items, each thread with a client of its own. It begins no further one after a failure.
    fn in_parallel<T: Sync>(
        &self,
        items: &[T],
        work: impl Fn(&dyn Store, &T) -> Result<(), Failure> + Sync,
    ) -> Result<(), Failure> {
        let queue = Mutex::new(items.iter());
        let run = || {
            let store = self.place.connect().map_err(Failure::Bucket)?;
            while let Some(item) = { lock(&queue).next() } {
                work(&*store, item).inspect_err(|_| *lock(&queue) = [].iter())?;
            }
            Ok(())
        };
        thread::scope(|scope| {
            let threads =
                Vec::from_iter(items.iter().take(DOWNLOADS_MAX).map(|_| scope.spawn(run)));
            threads.into_iter().try_for_each(|it| it.join().unwrap_or_else(|it| resume_unwind(it)))
        })
    }

    fn read(&self, store: &dyn Store, object: &Object) -> Result<Vec<u8>, Failure> {
        if lock(self.lost).contains(&object.id) {
            let object = format!("the same object, {},", object.id);
            return Err(Failure::Bucket(offsite::Error::Damaged(object)));
        }
        let plaintext = self.index.read_object(store, self.key, object).map_err(|error| {
            lock(self.lost).insert(object.id);
            Failure::Bucket(error)
        })?;
        self.advance(object.bytes, object.bytes);
        Ok(plaintext)
    }

    fn advance(&self, done: u64, received: u64) {
        let mut progress = lock(&self.progress);
        progress.done = progress.done.saturating_add(done);
        progress.received = progress.received.saturating_add(received);
        if received > 0 && progress.shown.elapsed() >= PROGRESS_INTERVAL {
            let Progress { done, received, began, .. } = *progress;
            let (all, bytes_per_s) =
                (self.index.bytes(), received / began.elapsed().as_secs().max(1));
            note(&format!(
                "Downloaded {} of {}, at {}/s, with about {} to go.",
                format_size(done),
                format_size(all),
                format_size(bytes_per_s),
                format_duration(all.saturating_sub(done) / bytes_per_s.max(1))
            ));
            progress.shown = Instant::now();
        }
    }

    fn invalid(&self) -> Failure {
        Failure::Bucket(offsite::Error::Damaged(format!("the index {}", self.index.name)))
    }
}

fn remove_file(path: &Path) -> Result<(), FileError> {
    if path.exists() { durable_fs::remove_file(path) } else { Ok(()) }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

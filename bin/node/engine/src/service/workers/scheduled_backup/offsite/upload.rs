//! Uploads the pieces, the state and the index of one round, from the leader's own snapshot.
//!
//! Local pieces cannot be mirrored, because their bounds depend on each node's schedule. Entries are the same on all
//! nodes, though, so any leader can continue the list in the bucket.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use bytes::Bytes;
use offsite::{Backup, Base, Bucket, Index, Kind, Log as _, Mark, Round, StateWriter, StoredPiece};

use super::{
    super::{
        ScheduledError, lower_priority,
        packing::{self, Destination},
    },
    SharedUploading, Uploader, lock, seconds,
    shipping::scheduled_us,
};
use crate::{
    backup::{Piece, PieceList, Verdict, Writer},
    offsite_target::{PIECES_DIR, SealedTarget},
    peers::offsite::{Progress, ROUND_TIME},
    service::{
        Service,
        operations::backup::{Backup as Snapshot, BackupData},
    },
};

/// A round that takes longer shows its progress, and updates it this often.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Job {
    pub(super) service: Service,
    pub(super) uploader: Arc<Uploader>,
    pub(super) target: SealedTarget,
    pub(super) has_conflict: bool,
    /// Whether this backup counts as a scheduled one, however early it is.
    pub(super) replaces_oldest: bool,
    pub(super) uploading: SharedUploading,
}

pub(super) struct Uploaded {
    pub(super) index: Index,
    /// The time of the snapshot.
    pub(super) time_us: u64,
    pub(super) broken_pieces: u64,
    /// The reason why the backup lacks something that a further round would not add.
    pub(super) problem: Option<ScheduledError>,
}

impl Job {
    /// Returns the snapshot, with the mark of its last entry if tails are to follow it.
    fn snapshot(&self) -> Result<(Snapshot, Option<Mark>), ScheduledError> {
        let Self { service, uploader, target, .. } = self;
        if !uploader.ships_log {
            return Ok((service.backup(true).map_err(ScheduledError::Snapshot)?, None));
        }
        uploader.shipper(service, target)?;
        let backup = service.exact_backup().map_err(ScheduledError::Snapshot)?;
        let mark = service.mark(backup.index()).ok_or(ScheduledError::Interrupted)?;
        Ok((backup, Some(mark)))
    }

    pub(super) fn run(self, is_cancelled: &dyn Fn() -> bool) -> Result<Uploaded, ScheduledError> {
        let (backup, mark) = self.snapshot()?;
        let Self { service, uploader, target, has_conflict, replaces_oldest, uploading } = self;
        let (check, time_us) =
            (service.backup_check(&backup), service.inner.clock.cluster_time_us());
        let BackupData { head, settings, state, mut entries } = backup.data;
        // Only now, because the snapshot takes a lock that requests need.
        lower_priority();
        let mut round = lock(&uploader.round);
        let round = round.as_mut().ok_or(ScheduledError::Interrupted)?;
        lock(&uploading).has_other_series = round.has_other_series;
        let stored = reusable(round, entries.bodies.live(), &service.inner.store);
        drop(service);

        let bucket = uploader.bucket(&target, is_cancelled)?;
        let (reusable, began) = (stored.values().map(|it| it.0).collect(), Instant::now());
        let mut output = Output {
            round,
            bucket: &bucket,
            uplink: &uploader.uplink,
            stored,
            uploading,
            entries: head.entries,
            began,
            shown: began,
            sent: 0,
        };
        let list = match packing::write(&mut output, reusable, &mut entries) {
            Err(ScheduledError::RoundIsOver) => None,
            pieces => Some(PieceList { directory: PIECES_DIR.to_owned(), pieces: pieces? }),
        };
        let (Output { round, stored, .. }, loss) = (output, entries.loss());
        drop(entries);

        let pieces = stored.into_values().map(|it| it.1).collect();
        let mut backup = Backup::partial(seconds(time_us), head.index, pieces);
        let problem = match list.map(|list| (list, check())) {
            None => None,
            Some((_, Verdict::Failed(error))) => Some(ScheduledError::FailedCheck(error)),
            Some((list, Verdict::Loads | Verdict::Unchecked)) => {
                let config = (uploader.host.read_config)().map_err(ScheduledError::Config)?;
                backup.config = Some(round.add_object(&bucket, &config.saved)?);
                let former = round.scheduled_us().filter(|_| !replaces_oldest);
                backup.base = mark.map(|mark| Base {
                    mark,
                    time_us,
                    scheduled_us: scheduled_us(former, time_us, uploader.setting.every_s),
                    config: target.key.fingerprint(&config.shared),
                });
                let (mut parts, level) =
                    (StateWriter::new(round, &bucket), mark.map(|_| state.level()));
                let send = |bytes: Vec<u8>| {
                    drop(lock(&uploader.uplink));
                    parts.write(&bytes)
                };
                Writer::point(
                    &head,
                    settings,
                    level,
                    &list,
                    |mut it| state.write_checkpoint(&mut it),
                    send,
                )?;
                backup.point = parts.finish()?;
                backup.kind = if loss.is_some() { Kind::Incomplete } else { Kind::Complete };
                // Members can read the error, so it names no message.
                loss.map(|_| ScheduledError::Incomplete("some messages or files".to_owned()))
            }
        };
        let keep = usize::try_from(uploader.setting.keep).unwrap_or(usize::MAX);
        let index = round.publish(&bucket, backup, keep, has_conflict)?;
        Ok(Uploaded { index, time_us, broken_pieces: round.broken_pieces as u64, problem })
    }
}

/// The pieces of a new index, by their first entry.
type Pieces = BTreeMap<u64, (Piece, StoredPiece)>;

fn reusable(round: &Round, live: &wal::IndexSet, store: &wal::Store) -> Pieces {
    let decode = |it: &StoredPiece| Piece::decode(&it.record_bytes()?);
    let lists = [round.reusable(), round.uploaded()];
    let objects =
        BTreeMap::from_iter(lists.into_iter().flatten().map(|it| (it.record.as_str(), it)));
    let object = |piece: &Piece| objects.get(hex::encode(piece.encode()).as_str()).copied();
    let lists = lists.map(|list| list.iter().filter_map(decode).collect());
    let pieces =
        packing::reusable(lists, live, store, |it| object(it).is_some_and(|it| !it.placeholders));
    pieces.into_iter().filter_map(|it| Some((it.first, (it, object(&it)?.clone())))).collect()
}

struct Output<'a> {
    round: &'a mut Round,
    bucket: &'a Bucket<'a>,
    uplink: &'a Mutex<()>,
    stored: Pieces,
    uploading: SharedUploading,
    /// The number of live entries.
    entries: u64,
    began: Instant,
    /// The time at which the progress was last updated.
    shown: Instant,
    /// The bytes that this round has uploaded.
    sent: u64,
}

impl Destination for Output<'_> {
    fn has(&self, piece: &Piece) -> bool {
        self.stored.get(&piece.first).is_some_and(|it| it.0 == *piece)
    }

    fn add(&mut self, piece: &Piece, bytes: &Bytes) -> Result<(), ScheduledError> {
        if self.sent > 0 && self.began.elapsed() >= ROUND_TIME {
            return Err(ScheduledError::RoundIsOver);
        }
        let placeholders = packing::has_placeholder(bytes) != Some(false);
        drop(lock(self.uplink));
        let stored = self.round.add_piece(self.bucket, &piece.encode(), bytes, placeholders)?;
        self.stored.insert(piece.first, (*piece, stored));
        self.sent += piece.bytes;
        if self.shown.elapsed() >= PROGRESS_INTERVAL {
            let sum = |of: fn(&Piece) -> u64| self.stored.values().map(|it| of(&it.0)).sum();
            let mut uploading = lock(&self.uploading);
            // A long upload must not show the error of the round before it.
            uploading.failure = None;
            uploading.progress = Some(Progress {
                bytes: sum(|it| it.bytes),
                entries: [sum(|it| it.entries), self.entries],
                bytes_per_s: self.sent / self.began.elapsed().as_secs().max(1),
            });
            self.shown = Instant::now();
        }
        Ok(())
    }
}

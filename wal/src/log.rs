//! The log engine. It has one owner, no thread and no clock, and is driven by the writer thread or the simulator.
//!
//! Invariants:
//! - a ticket is durable only after its batch, all earlier batches and, if term or vote changed, the vote file are
//!   synced;
//! - a failed write or sync is never retried (F1);
//! - a segment is in the manifest before its first batch is written.

mod active;
pub(crate) mod anchor;
pub(crate) mod maintenance;
mod purge;
mod rebase;
pub(crate) mod spares;
pub(crate) mod terms;
mod unrecorded_damage;
mod written_state;

use std::{collections::VecDeque, io::ErrorKind, path::PathBuf, sync::Arc};

use self::{
    active::Active, maintenance::FooterJob, spares::Burst, unrecorded_damage::Unlisted,
    written_state::Written,
};
use crate::{
    Entry, Error, HardState, Identity, Io, Lock, Op, Options, Reader, Recovery, RepairError,
    TailVerdict,
    format::{
        batch::{BatchKind, Encoder, HeaderFields, Record},
        cursor::len_u64,
        directory::{holds_log, list},
        manifest::{DROPPED, Listed, MANIFEST, Manifest, ManifestFile},
        seal_footer::FooterData,
        segment,
        segment::{DATA_OFFSET, Segment},
        vote::{VOTE, VoteFile, VoteState},
    },
    log::anchor::Anchor,
    recovery,
    recovery::{Footers, Metadata, Recovered},
    shared_view::{Content, Pending, Shared, View, ViewLimits},
    writer::pace::Pace,
};

/// The lock file's name.
const LOCK: &str = "LOCK";
/// Maximum number of node-to-store bindings. A segment start record must hold them all.
pub const BINDINGS_MAX: usize = 256;
/// Bytes to write before retrying a spare segment after the disk was full.
const SPARE_RETRY_BYTES: u64 = 1024 * 1024;

/// The single-threaded log engine.
#[derive(Debug)]
pub struct Log {
    io: Arc<dyn Io>,
    options: Options,
    shared: Arc<Shared>,
    manifest_file: ManifestFile,
    manifest: Manifest,
    vote_file: VoteFile,
    /// The contents of the vote file.
    voted: VoteState,
    active: Option<Active>,
    ready: VecDeque<Arc<Segment>>,
    /// Full segments whose footers are to be written, oldest first.
    unsealed: VecDeque<Arc<FooterJob>>,
    /// The numbers of dropped segments whose files are to be removed.
    dropped: VecDeque<u64>,
    /// A job is running on another thread.
    is_job_running: bool,
    /// Paces and cancels the filling of spares.
    pace: Arc<Pace>,
    burst: Burst,
    /// The size of the next spare.
    spare_bytes: u64,
    /// The value of `written_bytes` after the last checkpoint entry.
    checkpoint_at: Option<u64>,
    /// Bytes written since the log was opened.
    written_bytes: u64,
    /// Bytes to write before the next spare is requested.
    spare_wait_bytes: u64,
    /// The state as of the newest batch written.
    written: Written,
    durable_seq: u64,
    /// Corruption that is not yet recorded in a segment's start batch, or a torn tail that was not zeroed.
    unlisted: Option<Unlisted>,
    durable_ticket: u64,
    encoder: Encoder,
    /// Reused buffers: the records of the current batch, and their frame offsets.
    taken: VecDeque<Pending>,
    offsets: Vec<u64>,
    /// Held as long as the log is open or one of its jobs is running.
    lock: Arc<dyn Lock>,
}

impl Log {
    /// Creates a log in a directory that has none, replacing the remains of an interrupted creation. `identity`
    /// must not be used until this returns.
    ///
    /// # Errors
    /// If a log exists or the options are invalid, or on an I/O error.
    pub fn create(io: &Arc<dyn Io>, identity: Identity, options: &Options) -> Result<(), Error> {
        Self::create_after(io, identity, options, (0, 0))
    }

    /// Creates a log whose first entry follows `base` (index, term); earlier entries are stored elsewhere. The log
    /// starts in that term, without a vote.
    ///
    /// # Errors
    /// As [`Log::create`].
    pub fn create_after(
        io: &Arc<dyn Io>,
        identity: Identity,
        options: &Options,
        base: (u64, u64),
    ) -> Result<(), Error> {
        options.check()?;
        let io = &**io;
        let _lock = take_lock(io)?;
        if holds_log(io)? {
            return Err(Error::Exists { path: io.path(MANIFEST.name) });
        }
        for name in list(io)? {
            if name == VOTE.name || name == MANIFEST.name || segment::id_of(&name).is_some() {
                io.remove(&name).map_err(Error::io("remove", &io.path(&name)))?;
            }
        }
        let hard_state = HardState { term: base.1, voted_for: None };
        let state = VoteState {
            identity,
            hard_state,
            durable_seq: 0,
            bindings: 0,
            epoch: 0,
            purged_seq: 0,
        };
        VoteFile::create(io, &state)?;
        let first = Listed { id: 1, capacity: options.small(), epoch: 0, first_seq: 0 };
        segment::make(io, &identity, &first, &Pace::default())?;
        // Write the manifest last: it makes the log exist, so everything it lists must be durable first.
        let segments = vec![first];
        let manifest = Manifest {
            identity,
            epoch: 0,
            is_rebuilt: false,
            durable_seq: 0,
            next_segment: 2,
            anchor: Anchor { base, hard_state, ..Anchor::default() },
            segments,
        };
        ManifestFile::create(io, &manifest)?;
        io.sync_dir().map_err(Error::io("sync", &io.path("")))
    }

    /// Whether a log exists, even a damaged one. An interrupted creation does not count.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn exists(io: &Arc<dyn Io>) -> Result<bool, Error> {
        holds_log(&**io)
    }

    /// Locks the directory, recovers the log and truncates a torn tail.
    ///
    /// # Errors
    /// If the log is missing, locked or unrecoverable or the options are invalid, or on an I/O error.
    pub fn open(io: Arc<dyn Io>, options: Options) -> Result<(Self, Recovery), Error> {
        let (mut log, recovery) = Self::open_with(io, options, Footers::Used)?;
        // If a full disk has stopped the log in an allocated segment, their space lets it continue.
        log.drop_allocated_spares()?;
        Ok((log, recovery))
    }

    /// Opens the log, using either the footers or a full scan.
    pub(crate) fn open_with(
        io: Arc<dyn Io>,
        options: Options,
        footers: Footers,
    ) -> Result<(Self, Recovery), Error> {
        options.check()?;
        let lock = take_lock(&*io)?;
        // A process that died while creating the log may not have synced the directory (F2, F3, F7).
        io.sync_dir().map_err(Error::io("sync", &io.path("")))?;
        let (manifest_file, vote_file, metadata) = Metadata::open(&*io)?;
        let orphans = recovery::orphans(&*io, &metadata.manifest)?;
        let recovered = recovery::recover(&*io, &metadata, footers)?;
        let Metadata { mut manifest, vote, .. } = metadata;
        // Keep the flag until the log itself records that its end is uncertain.
        manifest.is_rebuilt &= recovered.tail == TailVerdict::Unknown;
        manifest.epoch += 1;
        // After a loss, keep the old watermarks until the log itself records the loss.
        let metadata_seq = manifest.durable_seq.max(vote.durable_seq);
        if !recovered.must_rotate {
            manifest.durable_seq = recovered.replay.seq;
        }
        for listed in &mut manifest.segments {
            if let Some(&seq) = recovered.first_seqs.get(&listed.id) {
                listed.first_seq = seq;
            }
        }
        let recovery = report(&recovered, &manifest);
        let dropped = manifest.segments.iter().filter(|listed| listed.first_seq == DROPPED);
        let dropped = dropped.map(|listed| listed.id).collect();
        let Recovered { replay, active, used, ready, unsealed, must_rotate, set_aside, .. } =
            recovered;
        let written = Written::new(&replay);
        let mut view =
            View::new(ViewLimits::of(&options), replay.terms, replay.hard_state, replay.positions);
        view.used = used;
        view.spares = ready.len();
        let mut log = Self {
            io,
            spare_bytes: options.segment_bytes,
            options,
            shared: Arc::new(Shared::new(view)),
            manifest_file,
            manifest,
            vote_file,
            voted: vote,
            active: active.map(|(segment, end)| Active::new(segment, end, replay.footer_data)),
            ready: ready.into(),
            unsealed: unsealed.into_iter().map(Arc::new).collect(),
            dropped,
            is_job_running: false,
            pace: Arc::default(),
            burst: Burst::default(),
            checkpoint_at: None,
            written_bytes: 0,
            spare_wait_bytes: 0,
            durable_seq: written.seq,
            unlisted: must_rotate.then_some(Unlisted { metadata_seq, set_aside }),
            written,
            durable_ticket: 0,
            encoder: Encoder::default(),
            taken: VecDeque::new(),
            offsets: Vec::new(),
            lock: lock.into(),
        };
        log.begin_run(orphans)?;
        // A new log has no active segment yet. Direct I/O allocates its buffer now, not while a commit waits.
        if let (None, Some(first)) = (&log.active, log.ready.front()) {
            first.file.write_directly(true);
        }
        Ok((log, recovery))
    }

    /// Treats everything recovered as durable, even if never acknowledged, and records that in all slots before any
    /// new write.
    fn begin_run(&mut self, orphans: Vec<u64>) -> Result<(), Error> {
        self.manifest_file.store(&*self.io, &self.manifest)?;
        self.store_vote()?;
        for id in orphans {
            let name = segment::name_of(id);
            self.io.remove(&name).map_err(Error::io("remove", &self.io.path(&name)))?;
        }
        Ok(())
    }

    /// Queues `op`. Readers see its entries immediately. Tickets are consecutive; the first after opening may be
    /// any number from 1.
    ///
    /// # Panics
    /// If the operation is invalid: a ticket out of order, an index gap, a decreasing term, a second vote in a
    /// term, an entry that is too large, or a repair that [`Log::can_repair`] rejects. Debug builds also check each
    /// entry's checksum.
    pub fn stage(&mut self, ticket: u64, op: Op) {
        self.shared.lock().stage(ticket, op);
    }

    /// Writes all queued operations as one batch with one `pwrite`, unless a size limit, a checkpoint or the end of
    /// a segment splits it. A truncation and later appends in the same batch are atomic.
    ///
    /// # Errors
    /// The first I/O error, and [`Error::Poisoned`] from then on.
    pub fn write(&mut self) -> Result<(), Error> {
        self.guarded(Self::write_all)
    }

    /// Makes everything written durable. Returns the newest durable ticket; 0 when there is none.
    ///
    /// # Errors
    /// The first I/O error, and [`Error::Poisoned`] from then on.
    pub fn sync(&mut self) -> Result<u64, Error> {
        self.guarded(Self::sync_all)
    }

    /// Checks that [`Op::Repair`] may replace a lost entry with this one.
    ///
    /// # Errors
    /// If the index is not faulty, the term does not match, or the entry is invalid.
    pub fn can_repair(&self, entry: &Entry) -> Result<(), RepairError> {
        self.shared.lock().can_repair(entry)
    }

    /// Whether batches use direct I/O. False if the file system lacks it or [`RealIo::buffered`] was used; the
    /// guarantees are the same.
    ///
    /// [`RealIo::buffered`]: crate::RealIo::buffered
    #[must_use]
    pub fn writes_directly(&self) -> bool {
        let active = self.active.as_ref().map(|active| &active.segment);
        active
            .or_else(|| self.ready.front())
            .is_some_and(|segment| segment.file.write_directly(true))
    }

    /// Returns a reader for this log.
    #[must_use]
    pub fn reader(&self) -> Reader {
        Reader::new(Arc::clone(&self.shared))
    }

    /// Flushes the queue and records a clean shutdown.
    ///
    /// # Errors
    /// The first I/O error, and [`Error::Poisoned`] from then on.
    pub fn close(mut self) -> Result<(), Error> {
        self.write()?;
        self.sync()?;
        self.guarded(Self::write_clean)
    }

    /// Full segments whose footers are to be written, oldest first.
    pub(crate) fn unsealed(&self) -> impl Iterator<Item = &FooterJob> {
        self.unsealed.iter().map(|job| &**job)
    }

    pub(crate) const fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    pub(crate) const fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    pub(crate) const fn pace(&self) -> &Arc<Pace> {
        &self.pace
    }

    /// Writes and syncs the queue, and lets the filling of a spare catch up. Returns the newest durable ticket.
    pub(crate) fn commit(&mut self) -> Result<u64, Error> {
        let before = self.written_bytes;
        self.pace.begin_round();
        self.write()?;
        let durable = self.sync()?;
        self.pace.end_round(self.written_bytes - before, !self.ready.is_empty());
        Ok(durable)
    }

    /// The index of the last entry that has been written.
    pub(crate) const fn written_index(&self) -> u64 {
        self.written.terms.last.0
    }

    /// The log's directory, for error messages.
    pub(crate) fn path(&self) -> PathBuf {
        self.io.path("")
    }

    pub(crate) const fn options(&self) -> &Options {
        &self.options
    }

    /// Runs `step` unless the log is poisoned, and poisons it on failure.
    fn guarded<T>(&mut self, step: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        if self.shared.lock().poisoned {
            return Err(Error::Poisoned);
        }
        let result = step(self);
        if let Err(error) = &result {
            self.shared.lock().fail(error);
        }
        result
    }

    /// Writes only the operations queued so far, so that new ones cannot delay the sync.
    fn write_all(&mut self) -> Result<(), Error> {
        let mut left = {
            let mut view = self.shared.lock();
            let faulty = &mut self.written.terms.faulty;
            for range in view.take_found(faulty.list().len()) {
                faulty.mark(range);
            }
            view.begin_round()
        };
        let mut taken = std::mem::take(&mut self.taken);
        while left > 0 {
            let bytes_max = self.options.batch_bytes_max;
            let fits =
                self.shared.lock().queue.take(self.free_bytes(), bytes_max, left, &mut taken);
            match fits {
                Err(frame_bytes) => self.rotate(frame_bytes)?,
                Ok(count) => {
                    left -= count;
                    self.write_batch(BatchKind::Data, taken.make_contiguous())?;
                    taken.clear();
                }
            }
        }
        self.taken = taken;
        Ok(())
    }

    /// Bytes available for frames in the active segment's next batch; 0 if the next batch starts a segment.
    fn free_bytes(&self) -> usize {
        let active = self.active.as_ref().filter(|_| self.unlisted.is_none());
        let active = active.filter(|active| !self.prefers_spare_to(active));
        active.map_or(0, |active| active.free_bytes(self.written.seq))
    }

    fn write_batch(&mut self, kind: BatchKind, records: &[Pending]) -> Result<(), Error> {
        if kind != BatchKind::Data
            || records.iter().any(|it| !matches!(it.content, Content::Nothing))
        {
            self.write_records(kind, records)?;
        }
        self.written.ticket =
            records.iter().map(|it| it.ticket).fold(self.written.ticket, u64::max);
        Ok(())
    }

    fn write_records(&mut self, kind: BatchKind, records: &[Pending]) -> Result<(), Error> {
        let active = self.active.as_mut().expect("a batch has a segment to go to");
        let (segment, start) = (&active.segment, active.end);
        let mut first_index = self.written.terms.last.0 + 1;
        self.encoder.begin();
        self.offsets.clear();
        for Pending { content, .. } in records {
            match content {
                Content::Nothing => {}
                Content::Entries(entries) => {
                    for entry in entries.iter() {
                        let offset = self.encoder.push_entry(entry, segment.seed, start);
                        self.offsets.push(offset);
                        self.written.append(entry, offset, &mut active.footer_data);
                    }
                }
                Content::Record(record) => {
                    let offset = self.encoder.push(record, segment.seed, start);
                    self.offsets.push(offset);
                    self.written.apply(record, offset, &mut active.footer_data);
                    if let Record::TruncateAfter(index) = record {
                        first_index = first_index.min(index + 1);
                    }
                }
            }
        }
        self.encoder.pad(active.sector_bytes, segment.seed, start);
        let (last_index, last_term) = self.written.terms.last;
        let fields = HeaderFields {
            kind,
            seq: self.written.seq + 1,
            durable_seq: self.durable_seq,
            first_index,
            last_index,
            last_term,
            epoch: self.manifest.epoch,
            previous_crc: self.written.chain,
            counts: self.written.counts(),
            end_in_doubt: self.written.terms.faulty.is_end_in_doubt(),
        };
        let (bytes, crc) = self.encoder.finish(fields, segment.seed, start);
        let size = len_u64(bytes.len());
        assert!(start + size <= segment.data_end, "a batch stays within its segment");
        segment.file.write_at(bytes, start).map_err(Error::io("write", &segment.path))?;
        active.end = start + size;
        active.is_dirty = true;
        self.written_bytes += size;
        self.spare_wait_bytes = self.spare_wait_bytes.saturating_sub(size);
        (self.written.seq, self.written.chain) = (fields.seq, crc);
        self.written.epoch = fields.epoch;
        if kind == BatchKind::Data {
            self.shared.lock().written(records, &self.offsets, segment);
        }
        Ok(())
    }

    /// Switches to a new segment that can hold a frame of this size.
    fn rotate(&mut self, frame_bytes: usize) -> Result<(), Error> {
        // Sync the old segment first, so that a segment in use proves that all earlier ones are durable.
        self.sync_active()?;
        self.prepare_spare(frame_bytes)?;
        self.fit_spares();
        let segment = self.ready.pop_front().expect("a spare is ready");
        if let Some(listed) = self.manifest.segments.iter_mut().find(|one| one.id == segment.id) {
            listed.first_seq = self.written.seq + 1;
        }
        self.written.boundaries.push(self.written.terms.last.0, segment.id);
        let full = self.active.take().map(|full| self.footer_job(&full));
        let footer_data = FooterData::begin(self.written.seq + 1, self.written.terms.last.0 + 1);
        self.active = Some(Active::new(segment, DATA_OFFSET, footer_data));
        let records = self.written.start_records();
        self.write_batch(BatchKind::SegmentStart, &records)?;
        // Sync the first batch before writing more: recovery does not scan further into an unused segment.
        self.sync_active()?;
        self.unsealed.extend(full.map(Arc::new));
        let begun = self.active.as_ref().map(|active| Arc::clone(&active.segment));
        let mut view = self.shared.lock();
        view.used.extend(begun);
        view.spares = self.ready.len();
        drop(view);
        self.list_damage()
    }

    fn sync_active(&mut self) -> Result<(), Error> {
        if let Some(active) = self.active.as_mut().filter(|active| active.is_dirty) {
            let segment = &active.segment;
            segment.file.sync_data().map_err(Error::io("sync", &segment.path))?;
            active.is_dirty = false;
            self.durable_seq = self.written.seq;
            self.track_burst();
        }
        Ok(())
    }

    fn sync_all(&mut self) -> Result<u64, Error> {
        self.sync_active()?;
        let known = (self.written.hard_state, len_u64(self.written.bindings.len()));
        if (self.voted.hard_state, self.voted.bindings) != known {
            self.store_vote()?;
        }
        self.drop_allocated_spares()?;
        self.durable_ticket = self.written.ticket;
        Ok(self.durable_ticket)
    }

    fn write_clean(&mut self) -> Result<(), Error> {
        // Without space for the closing batch, the next recovery just has more to read.
        let has_space =
            self.active.as_ref().is_some_and(Active::has_free_sector) && self.unlisted.is_none();
        while let Some(job) = self.unsealed.front() {
            // The other thread may be writing the same footer, with the same bytes at the same offsets.
            let (id, sealed) = (job.segment.id, job.run()?);
            self.seal(id, sealed);
        }
        if has_space {
            self.write_batch(BatchKind::Clean, &[])?;
            // The last footer is trusted only together with the closing batch, so one sync covers both.
            let job = self.active.as_ref().map(|active| self.footer_job(active));
            job.map_or(Ok(()), |job| job.write(false).map(drop))?;
            self.sync_active()?;
        }
        Ok(())
    }
}

fn report(recovered: &Recovered, manifest: &Manifest) -> Recovery {
    let replay = &recovered.replay;
    Recovery {
        identity: manifest.identity,
        hard_state: replay.hard_state,
        bindings: replay.bindings.clone(),
        first_index: replay.terms.base.0 + 1,
        base: replay.terms.base,
        last: replay.terms.last,
        term_runs: replay.terms.runs.clone(),
        configs: replay.configs.clone(),
        faulty: replay.terms.faulty.list(),
        found: recovered.found.clone(),
        rebuilt: recovered.rebuilt.clone(),
        tail: recovered.tail,
        epoch: manifest.epoch,
        scanned_bytes: recovered.scanned_bytes,
    }
}

pub(crate) fn take_lock(io: &dyn Io) -> Result<Box<dyn Lock>, Error> {
    let path = io.path(LOCK);
    io.lock(LOCK).map_err(|source| {
        if source.kind() == ErrorKind::WouldBlock {
            Error::Locked { path: path.clone() }
        } else {
            Error::io("lock", &path)(source)
        }
    })
}

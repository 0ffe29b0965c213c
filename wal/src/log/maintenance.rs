//! Background maintenance, off the commit path: spare segments, footers and removal of purged segments.
//!
//! Invariants:
//! - a spare is used only after the manifest durably lists it;
//! - a footer is written only after the next segment has durably started, and the segment is mapped only after
//!   that;
//! - any job can be abandoned without data loss.

use std::sync::Arc;

use super::{Active, Log, SPARE_RETRY_BYTES};
use crate::{
    Error, Identity, Io, Lock,
    format::{
        manifest::{Listed, SEGMENTS_MAX},
        seal_footer,
        seal_footer::{Sparse, Summary, Trailer},
        segment,
        segment::Segment,
    },
    reader::positions::{FrameIndex, Run, sparse_index},
    writer::pace::Pace,
};

/// A maintenance job, which any thread may run.
#[derive(Debug)]
pub(crate) enum Job {
    Spare(SpareJob),
    /// Writes a footer. Holds the lock because the job may outlive the log, and no other process may write the file
    /// meanwhile.
    Footer(Arc<FooterJob>, Arc<dyn Lock>),
    Removal(RemovalJob),
}

/// A job's result.
#[derive(Debug)]
pub(crate) enum Done {
    Spare(Spare),
    /// The footer of the segment with this number.
    Footer(u64, Result<Sealed, Error>),
    /// The number of the segment whose file is gone.
    Removal(Result<u64, Error>),
}

/// Removes one purged segment's file. One at a time, because freeing a large file is slow.
#[derive(Debug)]
pub(crate) struct RemovalJob {
    io: Arc<dyn Io>,
    id: u64,
    /// The log's lock, because the job may outlive the log.
    lock: Arc<dyn Lock>,
}

/// Creates a spare segment.
#[derive(Debug)]
pub(crate) struct SpareJob {
    pub(crate) io: Arc<dyn Io>,
    pub(crate) identity: Identity,
    pub(crate) listed: Listed,
    pub(crate) pace: Arc<Pace>,
    /// The log's lock: the job may outlive the log, and the next process would reuse the segment number.
    pub(crate) lock: Arc<dyn Lock>,
}

#[derive(Debug)]
pub(crate) struct Spare {
    pub(crate) listed: Listed,
    pub(crate) made: Result<Option<Segment>, Error>,
}

/// Writes a footer. Idempotent.
#[derive(Debug)]
pub(crate) struct FooterJob {
    pub(crate) segment: Arc<Segment>,
    pub(crate) summary: Summary,
    pub(crate) runs: Vec<Run>,
    /// The log has no faulty ranges, and the segment has no records about corruption.
    pub(crate) is_whole: bool,
}

/// The index used to find entries in a full segment.
#[derive(Debug)]
pub(crate) enum Sealed {
    /// The footer is durable.
    Footer(Trailer),
    /// The segment has no footer, because it did not fit or would hide corruption.
    Memory(Vec<Sparse>),
}

impl Log {
    /// Synchronously removes purged segments, creates spares and writes footers. The writer does this on its own
    /// thread. A full disk only results in fewer spares.
    ///
    /// # Errors
    /// The first I/O error, and [`Error::Poisoned`] from then on.
    pub fn upkeep(&mut self) -> Result<(), Error> {
        self.guarded(|_| Ok(()))?;
        while let Some(job) = self.next_job() {
            self.adopt(job.run())?;
        }
        Ok(())
    }

    /// The next job, unless one is running. Removals come first because they free space. Footers precede spares
    /// unless no spare is left.
    pub(crate) fn next_job(&mut self) -> Option<Job> {
        if self.is_job_running {
            return None;
        }
        let wants_spare = self.ready.len() < self.options.spare_segments
            && self.manifest.segments.len() < SEGMENTS_MAX
            && self.spare_wait_bytes == 0;
        let footer = self.unsealed.front().filter(|_| !wants_spare || !self.ready.is_empty());
        let job = match (self.removal_job(), footer) {
            (Some(removal), _) => Job::Removal(removal),
            (None, Some(footer)) => Job::Footer(Arc::clone(footer), Arc::clone(&self.lock)),
            (None, None) if wants_spare => Job::Spare(self.spare_job(self.spare_bytes)),
            (None, None) => return None,
        };
        self.is_job_running = true;
        Some(job)
    }

    /// Applies a job's result: lists the spare or starts using the footer.
    pub(crate) fn adopt(&mut self, done: Done) -> Result<(), Error> {
        self.is_job_running = false;
        match done {
            Done::Spare(Spare { made: Err(error), .. }) if error.is_full() => {
                self.spare_wait_bytes = SPARE_RETRY_BYTES;
                Ok(())
            }
            Done::Spare(Spare { made: Ok(None), .. }) => Ok(()),
            Done::Spare(Spare { made, listed }) => self.guarded(|log| log.enlist(listed, made?)),
            Done::Footer(id, sealed) => self.guarded(|log| {
                log.seal(id, sealed?);
                Ok(())
            }),
            Done::Removal(removed) => self.guarded(|log| {
                log.removed(removed?);
                Ok(())
            }),
        }
    }

    fn removal_job(&self) -> Option<RemovalJob> {
        let id = *self.dropped.front()?;
        Some(RemovalJob { io: Arc::clone(&self.io), id, lock: Arc::clone(&self.lock) })
    }

    /// Unlists a removed segment; the manifest's next write persists this.
    fn removed(&mut self, id: u64) {
        self.dropped.retain(|dropped| *dropped != id);
        self.manifest.segments.retain(|listed| listed.id != id);
    }

    /// Seals the oldest full segment, unless it was purged meanwhile.
    pub(super) fn seal(&mut self, id: u64, sealed: Sealed) {
        let Some(job) = self.unsealed.pop_front_if(|job| job.segment.id == id) else { return };
        let (trailer, frame_index) = match sealed {
            Sealed::Footer(trailer) => (Some(trailer), FrameIndex::Footer),
            Sealed::Memory(index) => (None, FrameIndex::Sparse(Arc::new(index))),
        };
        job.segment.seal(trailer);
        self.shared.lock().positions.replace(&job.segment, &frame_index);
    }

    /// Builds the footer job for the active segment.
    pub(super) fn footer_job(&self, active: &Active) -> FooterJob {
        let written = &self.written;
        let first_index = active.footer_data.first_index;
        let summary = Summary {
            first_seq: active.footer_data.first_seq,
            last_seq: written.seq,
            end: active.end,
            first_index,
            last: written.terms.last,
            hard_state: written.hard_state,
            chain: written.chain,
            epoch: written.epoch,
            counts: written.counts(),
            term_runs: written.terms.runs_from(first_index),
            notes: active.footer_data.offsets(),
            ends_with_checkpoint: active.footer_data.ends_with_checkpoint,
        };
        let runs = self.shared.lock().positions.runs_in(&active.segment);
        let is_whole = !active.footer_data.records_damage && written.terms.faulty.is_empty();
        FooterJob { segment: Arc::clone(&active.segment), summary, runs, is_whole }
    }

    pub(super) fn spare_job(&mut self, capacity: u64) -> SpareJob {
        let id = self.manifest.next_segment;
        self.manifest.next_segment += 1;
        let listed = Listed { id, capacity, epoch: self.manifest.epoch, first_seq: 0 };
        SpareJob {
            io: Arc::clone(&self.io),
            identity: self.manifest.identity,
            listed,
            pace: Arc::clone(&self.pace),
            lock: Arc::clone(&self.lock),
        }
    }

    pub(super) fn enlist(&mut self, listed: Listed, made: Option<Segment>) -> Result<(), Error> {
        let segment = made.expect("only background spares are cancelled");
        self.manifest.segments.push(listed);
        self.manifest.durable_seq = self.metadata_seq();
        self.manifest_file.store(&*self.io, &self.manifest)?;
        self.ready.push_back(Arc::new(segment));
        self.shared.lock().spares = self.ready.len();
        Ok(())
    }
}

impl Job {
    pub(crate) fn run(self) -> Done {
        match self {
            Self::Spare(job) => Done::Spare(job.run()),
            Self::Footer(job, lock) => {
                let sealed = job.run();
                drop(lock);
                Done::Footer(job.segment.id, sealed)
            }
            Self::Removal(RemovalJob { io, id, lock }) => {
                let removed = segment::remove(&*io, id);
                drop(lock);
                Done::Removal(removed.map(|()| id))
            }
        }
    }
}

impl SpareJob {
    pub(crate) fn run(self) -> Spare {
        let made = segment::make(&*self.io, &self.identity, &self.listed, &self.pace);
        if !matches!(made, Ok(Some(_))) {
            segment::remove_partial(&*self.io, self.listed.id);
        }
        drop(self.lock);
        Spare { listed: self.listed, made }
    }
}

impl FooterJob {
    pub(crate) fn run(&self) -> Result<Sealed, Error> {
        let sealed = self.write(true)?;
        if matches!(sealed, Sealed::Footer(_)) {
            let segment = &self.segment;
            segment.file.sync_data().map_err(Error::io("sync", &segment.path))?;
        }
        Ok(sealed)
    }

    /// Writes the footer, without syncing its trailer. Recovery trusts a full segment's trailer without reading the
    /// index, so there the index must be durable first. A power cut could otherwise leave what looks like corruption.
    pub(crate) fn write(&self, is_full: bool) -> Result<Sealed, Error> {
        let Self { segment, summary, runs, is_whole } = self;
        let index = sparse_index(runs, |index| summary.term_of(index));
        let encoded =
            if *is_whole { seal_footer::encode(summary, &index, segment.area()) } else { None };
        let Some(encoded) = encoded else {
            return Ok(Sealed::Memory(index));
        };
        let failed = Error::io("write the footer of", &segment.path);
        if !encoded.index.is_empty() {
            segment.file.write_at(&encoded.index, encoded.index_at).map_err(&failed)?;
            if is_full {
                segment.file.sync_data().map_err(Error::io("sync", &segment.path))?;
            }
        }
        segment.file.write_at(&encoded.tail, encoded.tail_at).map_err(&failed)?;
        Ok(Sealed::Footer(encoded.trailer))
    }
}

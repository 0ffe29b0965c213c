//! Startup of a state on disk: reopens its database, or else rebuilds it from a checkpoint.

use std::{collections::BTreeSet, error::Error};

use election::{EntryId, Index, Term};
use replication::CheckpointHeader;
use wal::{CheckpointId, EntryKind, Reader, Recovery, Store};

use super::{Databases, Directory};
use crate::{
    StateMachine,
    applier::{CheckpointUrgency, default_weight},
    check::{CheckError, Encoding, catch_panic},
    error::StateError,
    shared_entry::Sharing,
    start::{self, Levels, Start, read_header},
};

/// The entries from which the weight of the log since the last checkpoint entry is estimated.
const SAMPLES: u64 = 16;

/// The reason why a database is rebuilt.
type Unusable = Box<dyn Error>;

/// The relation of the state that a node starts with to its checkpoints.
#[derive(Debug)]
pub(crate) enum Origin {
    /// It was loaded into memory, and has yet to be compared with its checkpoint.
    Loaded,
    /// It was loaded into a database, with this result of the comparison.
    Rebuilt(Result<Encoding, CheckError>),
    /// It may be newer than this checkpoint, and than later checkpoint entries that were never written.
    Reopened {
        checkpoint: Option<CheckpointId>,
        head: CheckpointHeader,
        urgency: CheckpointUrgency,
    },
}

impl Databases {
    pub(crate) fn open<S: StateMachine>(
        &self,
        store: &Store,
        recovery: &Recovery,
        initial: S,
        levels: Levels,
    ) -> Result<(Start<S>, Origin), StateError> {
        let mark = self.marked().clone();
        let reopened = mark.map(|mark| {
            if mark.is_revoked {
                return Err("the last run found a fault in it, or received a newer state".into());
            }
            self.reopen(mark.name, store, recovery, levels)
        });
        match reopened {
            Some(Ok(reopened)) => return Ok(reopened),
            Some(Err(reason)) => tracing::warn!(%reason, "rebuilding the database"),
            None => tracing::info!("building the database, because there is none"),
        }
        let log = recovery.first_index..=recovery.last.0;
        let start = Start::read(&store.archive, log, initial, levels, &self.scratch)?;
        let compared = start.check_load(&store.archive);
        Ok((start, Origin::Rebuilt(compared)))
    }

    /// Replaces the old database with a rebuilt one. This ends the startup: if the checkpoints or the log are too
    /// damaged for one, the old database may be all that an operator has.
    pub(crate) fn adopt(
        &self,
        directory: &mut Directory,
        origin: &Origin,
    ) -> Result<(), wal::Error> {
        let Origin::Rebuilt(compared) = origin else { return Ok(()) };
        self.unmark()?.into_iter().for_each(|name| self.delete(name));
        directory.owner = None;
        if compared.is_ok() { self.mark(directory) } else { Ok(()) }
    }

    fn reopen<S: StateMachine>(
        &self,
        name: String,
        store: &Store,
        recovery: &Recovery,
        levels: Levels,
    ) -> Result<(Start<S>, Origin), Unusable> {
        let directory = Directory { path: self.scratch.directories.path(&name), name, owner: None };
        let reopened = catch_panic(|| S::reopen(&directory.path)).or(Err("`reopen` panicked"))?;
        let (state, index) = reopened?.ok_or("`reopen` found no database")?;
        let (at, head, origin) = locate::<S>(index, store, recovery, levels)?;
        tracing::info!(index, "database reopened");
        Ok((
            Start { at, state, head, restored_level: levels.restored, initial: None, directory },
            origin,
        ))
    }
}

/// Finds the entry at which a database is, and the header there, without reading the commands before it.
fn locate<S: StateMachine>(
    index: u64,
    Store { archive, reader }: &Store,
    recovery: &Recovery,
    levels: Levels,
) -> Result<(EntryId, CheckpointHeader, Origin), Unusable> {
    let checkpoint = archive.checkpoints().first().copied();
    let base = checkpoint.map_or(0, |id| id.index);
    if index < base {
        return Err("it is older than the newest checkpoint".into());
    }
    // A lost entry may be a configuration, and a lost end may be replaced by other entries.
    let is_whole = recovery.first_index <= base + 1 && recovery.faulty.is_empty();
    let term = reader.term_of(index).filter(|_| is_whole).ok_or("the log has lost entries")?;
    let read = |id| read_header(start::reader(archive, id));
    let (stored, _) = checkpoint.map(read).transpose()?.unwrap_or_default();
    let configs = recovery.configs.iter().map(|entry| entry.index);
    let term_starts = recovery.term_runs.iter().map(|(first, _)| *first);
    let notable = configs.chain(term_starts).chain(reader.segment_ends());
    let (mut head, mut last) = (stored.clone(), base);
    for at in notable.filter(|at| (base + 1..=index).contains(at)).collect::<BTreeSet<_>>() {
        let entry = reader.entry(at)?.ok_or("the log has lost an entry")?;
        head.record(&entry);
        last = if entry.kind == EntryKind::Checkpoint { at } else { last };
    }
    let sharing = Sharing::of::<S>(levels.restored, &head.configs);
    let log_bytes = weight(reader, last, index, sharing)?;
    let urgency = CheckpointUrgency { last, log_bytes, ..CheckpointUrgency::default() };
    let at = EntryId { term: Term(term), index: Index(index) };
    Ok((at, head, Origin::Reopened { checkpoint, head: stored, urgency }))
}

/// Estimates the weight of these entries, so that restarts do not postpone the next checkpoint.
fn weight(reader: &Reader, after: u64, last: u64, sharing: Sharing) -> Result<u64, wal::Error> {
    let count = last.saturating_sub(after);
    let (samples, mut sum) = (count.min(SAMPLES), 0);
    for nth in 0..samples {
        sum += reader
            .entry(last - nth * (count / samples))?
            .map_or(0, |it| default_weight(&it, sharing)) as u64;
    }
    Ok((sum / samples.max(1)).saturating_mul(count))
}

//! Startup: opens a node's log, loads its state, and builds the parts that its step machines share.
//!
//! The store id is generated at a data directory's first start, and is durable before any peer sees it.

use std::{path::PathBuf, sync::Arc};

use election::{EntryId, HardState, Index, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{Boot, ClusterConfig, Lineage, Watermarks, split_stamp};
use wal::{Archive, EntryKind, Io, Log, Recovery, Store};

use crate::{
    Observer, StateMachine,
    applier::Applier,
    check::StateCheck,
    clock::Clock,
    database::{self, Databases, Directories, Origin, Scratch},
    error::{StartError, StateError},
    file_error::FileError,
    history::History,
    peers::Reports,
    setup::Setup,
    start::Start,
};

/// The number of entries at the end of the log that are searched for a timestamp.
const ENTRIES_SEARCHED_MAX: usize = 1_024;

/// A log that has been recovered, and verified to belong to this node.
#[derive(Debug)]
pub struct Disk {
    pub io: Arc<dyn Io>,
    pub log: Log,
    pub recovery: Recovery,
    /// The place for the databases of a state on disk.
    pub directories: Arc<dyn Directories>,
    setup: Arc<Setup>,
}

/// A node's data, ready to run.
#[derive(Debug)]
pub struct Loaded<S> {
    pub setup: Arc<Setup>,
    pub log: Log,
    pub archive: Archive,
    /// The log's contents, once it continues the checkpoint.
    pub recovery: Recovery,
    pub start: Start<S>,
    origin: Origin,
    databases: Option<Arc<Databases>>,
    io: Arc<dyn Io>,
    lineage: Lineage,
    configs: Vec<(Index, ClusterConfig)>,
}

/// The parts that a node's step machines and its clients share.
#[derive(Clone, Debug)]
pub struct Shared<S: StateMachine> {
    pub setup: Arc<Setup>,
    pub applier: Arc<Applier<S>>,
    pub store: Store,
    pub history: History,
    /// `None` if the check is turned off.
    pub check: Option<Arc<StateCheck>>,
    pub reports: Arc<Reports>,
    pub clock: Arc<Clock>,
    /// The data directory.
    pub(crate) io: Arc<dyn Io>,
}

impl Disk {
    /// Opens the log. At the first start it is created, with the random id `new_store`.
    ///
    /// # Errors
    /// The log cannot be opened, or belongs to another node or cluster.
    pub fn open(io: Arc<dyn Io>, setup: Arc<Setup>, new_store: u128) -> Result<Self, StartError> {
        let (cluster, node) = (setup.cluster, setup.node.0);
        if !Log::exists(&io)? {
            Log::create(&io, wal::Identity { cluster, node, store: new_store }, &setup.log)?;
        }
        let (log, recovery) = Log::open(Arc::clone(&io), setup.log.clone())?;
        let found = recovery.identity;
        if (found.cluster, found.node) != (cluster, node) {
            return Err(StartError::File(FileError::ForeignData {
                path: io.path("").components().collect::<PathBuf>(),
                found: format!("node {} of cluster {:032x}", found.node, found.cluster),
                expected: format!("node {node} of cluster {cluster:032x}"),
            }));
        }
        let directories = Arc::new(io.path(database::DIRECTORY));
        Ok(Self { io, log, recovery, directories, setup })
    }

    /// Returns the databases, if the state is on disk.
    pub(crate) fn databases(&self, is_on_disk: bool) -> Result<Option<Arc<Databases>>, wal::Error> {
        let (io, directories) = (Arc::clone(&self.io), Arc::clone(&self.directories));
        let (store, epoch) = (self.recovery.identity.store, self.recovery.epoch);
        is_on_disk.then(|| Databases::new(io, directories, store, epoch).map(Arc::new)).transpose()
    }

    /// Opens the archive.
    ///
    /// # Errors
    /// [`StateError::NoState`] if it is corrupt.
    pub fn archive(&self) -> Result<Archive, StateError> {
        let archive = Archive::open(Arc::clone(&self.io), self.recovery.identity, &self.setup.log);
        archive.map_err(|error| {
            let is_damaged = matches!(
                &error,
                wal::Error::Damaged { damage, .. } if *damage != wal::Damage::Misplaced
            );
            if !is_damaged {
                return error.into();
            }
            tracing::error!(error = &error as &dyn std::error::Error, "archive");
            StateError::NoState
        })
    }

    /// Reads the newest checkpoint, and makes the log continue it. Without one, the state is `initial`.
    ///
    /// # Errors
    /// The data is damaged in a way that no peer can repair while this node runs, or a newer version wrote it.
    pub fn load<S: StateMachine>(
        self,
        archive: Archive,
        initial: S,
    ) -> Result<Loaded<S>, StartError> {
        let databases = self.databases(S::IS_ON_DISK)?;
        let Self { io, log, recovery, setup, .. } = self;
        let replays_from = Arc::new(initial.clone());
        let (mut start, origin) = if S::IS_ON_DISK
            && let Some(databases) = &databases
        {
            let store = Store { archive: archive.clone(), reader: log.reader() };
            databases.open(&store, &recovery, initial, setup.levels())?
        } else {
            let held = recovery.first_index..=recovery.last.0;
            (
                Start::read(&archive, held, initial, setup.levels(), &Scratch::default())?,
                Origin::Loaded,
            )
        };
        start.initial = Some(replays_from);
        let (held, base) = (recovery.last.0, (start.at.index.0, start.at.term.0));
        let sole_voter_config = sole_voter_config(&setup, &recovery, &start);
        // A sole voter needs an intact log if no other node can repair it, or if the checkpoint is about to replace
        // entries that only this log had.
        if sole_voter_config.as_ref().is_some_and(|config| config.is_single_node() || held < base.0)
        {
            recovery.check_whole()?;
        }
        // Only a sole voter does this. Otherwise the peers know which tail was committed and supply the live entries.
        if sole_voter_config.is_some() && held < base.0 && archive.upto() < held {
            archive.take_over(&log.reader(), start.state.live(), base.0)?;
        }
        let (log, mut recovery, lineage) = start.head.continue_log(log, recovery, start.at)?;
        // The reads so far can find damage that opening the log did not.
        recovery.faulty = log.reader().faulty();
        if sole_voter_config.is_some_and(|config| config.is_single_node()) {
            recovery.check_whole()?;
        }
        if recovery.last == base && held != base.0 {
            tracing::info!(index = base.0, held, "the log restarts after the checkpoint");
        }
        log_damage(&recovery);
        let configs = start.head.configs_with(start.at.index, &recovery.configs);
        let configs = configs.map_err(|(index, error)| StartError::UnreadableConfig {
            index,
            reason: error.to_string(),
        })?;
        databases.iter().try_for_each(|it| it.adopt(&mut start.directory, &origin))?;
        Ok(Loaded { setup, log, archive, recovery, start, origin, databases, io, lineage, configs })
    }
}

impl<S: StateMachine> Loaded<S> {
    pub fn me(&self) -> VoterId {
        VoterId { node: self.setup.node, store: StoreId(self.recovery.identity.store) }
    }

    /// The highest feature level of the state and the log.
    #[cfg(feature = "tokio")]
    pub(crate) fn level(&self) -> u16 {
        self.recovery.configs.iter().map(crate::start::level_of).fold(self.start.level(), u16::max)
    }

    /// Restores the clock's state from the data directory.
    pub fn restore_clock(&self, clock: &Clock, watermarks: &Watermarks) {
        let reader = self.log.reader();
        let log_time_us =
            newest_stamp_us(&reader).unwrap_or(0).max(self.start.state.times().log_time_us);
        clock.restore(watermarks, log_time_us);
    }

    /// Returns the state from which the replica starts. `committed` is the commit index that was stored last.
    pub fn boot(&self, committed: EntryId, random: u128) -> Boot {
        let Self { setup, recovery, .. } = self;
        let vote =
            |vote: wal::Vote| VoterId { node: NodeId(vote.node), store: StoreId(vote.store) };
        let [seed, run_bits] = [random, random >> 96]
            .map(|bits| u64::try_from(bits & u128::from(u64::MAX)).unwrap_or(0));
        Boot {
            me: self.me(),
            genesis: setup.genesis.clone(),
            hard_state: HardState {
                term: Term(recovery.hard_state.term),
                voted_for: recovery.hard_state.voted_for.map(vote),
            },
            bindings: recovery.bindings.iter().map(binding).collect(),
            joined: setup.joined,
            first: Index(recovery.first_index),
            commit: self.start.at.index,
            committed,
            // The directory's open count, and random bits that distinguish two copies of the directory.
            run: u64::from(recovery.epoch) << 32 | run_bits,
            last: EntryId { term: Term(recovery.last.1), index: Index(recovery.last.0) },
            term_runs: recovery
                .term_runs
                .iter()
                .map(|(index, term)| (Index(*index), Term(*term)))
                .collect(),
            configs: self.configs.clone(),
            lineage: self.lineage.clone(),
            faulty: recovery.faulty.clone(),
            ticket: Ticket(0),
            seed,
            level: setup.level,
            timing: setup.timing,
            limits: setup.limits,
        }
    }

    /// Builds the shared parts, and returns them with the log. The archiver first completes any unfinished work for the
    /// checkpoint that the node starts from.
    pub fn share(
        self,
        clock: Arc<Clock>,
        reports: Reports,
        observer: Arc<dyn Observer<S>>,
    ) -> (Shared<S>, Log) {
        let Self { setup, log, archive, start, origin, databases, io, .. } = self;
        let check = setup.check_memory.clone().map(|memory| {
            Arc::new(StateCheck::new(Arc::clone(&io), memory, Arc::clone(&clock), &setup.tuning))
        });
        let history = History::default();
        history.queue().checkpoint_bytes =
            archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.bytes);
        history.queue().databases = databases;
        let urgency = history.queue_start(start.snapshot(), origin, &archive);
        let applier = Applier::new(
            start,
            log.reader(),
            history.clone(),
            Arc::clone(&clock),
            observer,
            &setup.tuning,
        );
        applier.resume_schedule(urgency);
        let store = Store { archive, reader: log.reader() };
        (
            Shared {
                setup,
                applier: Arc::new(applier),
                store,
                history,
                check,
                reports: Arc::new(reports),
                clock,
                io,
            },
            log,
        )
    }
}

fn log_damage(recovery: &Recovery) {
    for wal::Found { path, damage, .. } in &recovery.rebuilt {
        tracing::warn!(path = %path.display(), %damage, "a log file was lost and has been recreated");
    }
    for wal::FaultyRange { first, last, kind, .. } in &recovery.faulty {
        tracing::error!(
            first,
            last,
            ?kind,
            "entries cannot be read: fetching them from the other nodes"
        );
    }
}

/// The newest configuration on the disk, if this node is its only voter.
fn sole_voter_config<S>(
    setup: &Setup,
    recovery: &Recovery,
    start: &Start<S>,
) -> Option<ClusterConfig> {
    // A log that lost its end can be older than the checkpoint.
    let later = recovery.configs.last().filter(|entry| entry.index > start.at.index.0);
    let newest = match later.or_else(|| start.head.configs.last()) {
        // A configuration that cannot be read is reported later.
        Some(entry) => ClusterConfig::decode(&entry.payload).ok()?,
        None => setup.genesis.clone(),
    };
    newest.voters.iter().map(|member| member.node).eq([setup.node]).then_some(newest)
}

/// The timestamp of the newest readable command in the log.
fn newest_stamp_us(log: &wal::Reader) -> Option<u64> {
    let (first, last) = log.bounds();
    let indexes = (first..=last).rev().take(ENTRIES_SEARCHED_MAX);
    let mut entries = indexes.filter_map(|index| log.entry(index).ok().flatten());
    let command = entries.find(|entry| entry.kind == EntryKind::Command)?;
    split_stamp(&command.payload).map(|(stamp_us, _)| stamp_us)
}

const fn binding((node, store): (&u64, &u128)) -> (NodeId, StoreId) {
    (NodeId(*node), StoreId(*store))
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::FileExt};

    use wal::{Entry, EntryKind, Op, RealIo};

    use super::*;
    use crate::testkit::{self, Weights, setup};

    #[test]
    fn the_core_learns_of_damage_that_is_found_after_the_log_has_opened() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = testkit::log(dir.path());
        let entry =
            |index| Entry::new(index, 1, EntryKind::Command, format!("entry {index}").into());
        log.stage(1, Op::Append((1..=3).map(entry).collect()));
        log.write().unwrap();
        log.close().unwrap();
        let disk =
            Disk::open(Arc::new(RealIo::new(dir.path()).unwrap()), Arc::new(setup()), 1).unwrap();
        let path = dir.path().join("seg-00000000000000000001.wal");
        let offset =
            fs::read(&path).unwrap().windows(7).position(|bytes| bytes == b"entry 2").unwrap();
        fs::File::options()
            .write(true)
            .open(path)
            .unwrap()
            .write_all_at(b"?", offset as u64)
            .unwrap();
        disk.log.reader().entry(2).unwrap_err();
        let archive = disk.archive().unwrap();
        let faulty = disk.load(archive, Weights).unwrap().boot(EntryId::default(), 0).faulty;
        assert_eq!(
            faulty.iter().map(|range| (range.first, range.last)).collect::<Vec<_>>(),
            [(2, 2)]
        );
    }
}

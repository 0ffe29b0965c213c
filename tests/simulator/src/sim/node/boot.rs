//! Starts a simulated node with production's startup code, and checks the recovered log against the shadow log.

use std::sync::Arc;

use election::StoreId;
use replicated_log::{
    boot::{Disk, Loaded},
    error::StartError,
    scrub::ScrubPass,
    setup::Setup,
};
use replication::Role;
use wal::{CheckpointId, FaultyKind, Reader, Recovery};

use super::{BootSummary, CLUSTER, Failure, Node, PendingRequests, Process, member};
use crate::sim::{
    duties::Tasks,
    fencing::{FencingState, timeout_ms},
    flips::Machine,
    invariants::{Checkers, Violation},
    peer_table::PeerTable,
    rng::Rng,
    runtime::{Moment, Resync, Runtime},
    shadow_log::{DiskDamage, Image, Mark, UNREADABLE},
    workload::initial_state,
};

impl Node {
    /// Starts the process. Returns `None` if it has no state, and resynchronizes instead.
    pub(in super::super) fn boot(
        &mut self,
        now: &Moment,
        checkers: &Checkers,
        mut rng: Rng,
    ) -> Result<Option<BootSummary>, Failure> {
        assert!(!self.has_process(), "node {} is up", self.id);
        self.incarnation += 1;
        self.peers = PeerTable::default();
        let others = self.seeds.iter().filter(|seed| **seed != self.id);
        let seeds = others.map(|&seed| (seed, member(seed).peer)).collect();
        let (joined, fence_timeout_ms) = (self.was_wiped(), timeout_ms(self.incarnation));
        let setup = Arc::new(Setup {
            check_memory: Some(Arc::clone(&self.memory) as _),
            joined,
            seeds,
            fence_timeout_ms,
            ..self.setup.of_node(self.id, self.build)
        });
        let disk = Disk::open(self.disk.io(), Arc::clone(&setup), rng.next_u128())?;
        let (held, tail) = (disk.recovery.base, disk.recovery.tail);
        let lost = self.check_recovered(&disk.log.reader(), &disk.recovery, checkers)?;
        self.store = Some(StoreId(disk.recovery.identity.store));
        let loaded = match self.load(disk) {
            Err(error) if error.needs_resync() && self.may_find_corruption(false) => {
                let disk = Disk::open(self.disk.io(), Arc::clone(&setup), 0)?;
                self.resync = Some(Resync::start::<Machine>(&setup, (disk, &self.disk), now, rng));
                return Ok(None);
            }
            loaded => loaded?,
        };
        self.check_loaded(&loaded, held, checkers)?;
        let (at, term) = (loaded.start.at.index.0, loaded.recovery.hard_state.term);
        let runtime = Runtime::start(
            loaded,
            (&self.disk, self.watermarks.clone()),
            self.setup.threads,
            now,
            rng,
        );
        self.process = Some(Process {
            scrub: ScrubPass::new(runtime.store(), runtime.shared.history.clone()),
            runtime,
            commit: at,
            folded: at,
            role: Role::Follower,
            term,
            unwritten: Vec::new(),
            lacked_space: false,
            flipped_after: None,
            calls: PendingRequests::default(),
            fencing: FencingState::default(),
            duties: Tasks::default(),
        });
        Ok(Some(BootSummary { lost, tail, at }))
    }

    /// Cuts the power of a copy of the disk, with garbage in its unsynced sectors, and returns whether the node would
    /// refuse to start from it.
    ///
    /// # Panics
    /// If a durable entry cannot be read from the copy, as `node recover` would read it.
    pub(in super::super) fn refuses_garbled_copy(&self, seed: u64) -> bool {
        if self.was_damaged || self.store.is_none() {
            return false;
        }
        let copy = self.disk.fork(seed);
        copy.set_capacity(None);
        copy.set_garbage(true);
        copy.crash();
        let setup = Arc::new(self.setup.of_node(self.id, self.build));
        let disk = Disk::open(copy.io(), setup, 0).expect("a garbled log opens");
        let found = marks(&disk.log.reader()).expect("a garbled log can be read");
        // A truncation that was requested may have reached the disk.
        let both = self.shadow.durable.entries.iter().zip(&self.shadow.requested.entries);
        let kept = both.take_while(|(durable, requested)| durable == requested);
        let purged = usize::try_from(disk.recovery.first_index - 1).expect("a short log");
        for (at, (mark, _)) in kept.skip(purged).enumerate().filter(|(_, it)| *it.0 != UNREADABLE) {
            assert_eq!(
                found.get(at),
                Some(mark),
                "garbage has cost node {} a durable entry",
                self.id
            );
        }
        let archive = disk.archive().expect("garbage does not reach a listed file");
        match disk.load(archive, Machine::from(initial_state())) {
            Err(StartError::Log(wal::Error::Damaged { .. } | wal::Error::Faulty { .. })) => true,
            loaded => {
                loaded.map(|_| false).expect("only its log can keep a garbled node from starting")
            }
        }
    }

    fn load(&mut self, disk: Disk) -> Result<Loaded<Machine>, StartError> {
        let archive = disk.archive()?;
        self.rebased = archive.checkpoints();
        disk.load(archive, Machine::from(initial_state()))
    }

    /// Checks that the recovered log matches the shadow log, and that the node's term and identity are unchanged.
    /// Returns the number of operations that the crash lost.
    fn check_recovered(
        &mut self,
        reader: &Reader,
        recovery: &Recovery,
        checkers: &Checkers,
    ) -> Result<usize, Failure> {
        let node = self.id;
        let (first, last) = reader.bounds();
        // Purged entries are committed, so the checkers know them.
        let mut entries = checkers.marks(first - 1)?;
        self.follow_rebase(recovery, checkers)?;
        self.shadow.purged(&entries);
        entries.extend(marks(reader)?);
        let bindings = recovery.bindings.clone();
        let faulty = reader.faulty();
        let is_end_unknown = faulty.iter().any(|range| range.kind == FaultyKind::EndUnknown);
        let image = Image { entries, is_end_unknown, hard_state: recovery.hard_state, bindings };
        if image.last() != recovery.last.0 || recovery.first_index != first {
            return invariant_failure(format!(
                "node {node} recovered {recovery:?} and reads {first}..={last}"
            ));
        }
        if recovery.hard_state.term < self.promised_term {
            return invariant_failure(format!(
                "the term of node {node} goes back from {} to {} across a restart",
                self.promised_term, recovery.hard_state.term
            ));
        }
        let found = recovery.identity;
        let is_known = self.store.is_none_or(|store| store.0 == found.store);
        if (found.cluster, found.node) != (CLUSTER, node.0) || !is_known {
            return invariant_failure(format!("node {node} finds the log of {found:?}"));
        }
        // The flag is never cleared by a repair, because a read may hit old corruption much later.
        self.was_damaged |= self.damaged_at.is_some();
        if self.was_damaged {
            self.former_disks.push(self.shadow.durable.clone());
        }
        let damage = if self.was_damaged {
            DiskDamage::Damaged
        } else if self.was_garbled {
            DiskDamage::Garbled
        } else {
            DiskDamage::None
        };
        self.shadow
            .restart(image, damage)
            .or_else(|Violation(reason)| invariant_failure(format!("node {node}: {reason}")))
    }

    /// Checks that the log continues the checkpoint. `held` is the log's base before it was loaded.
    fn check_loaded(
        &mut self,
        loaded: &Loaded<Machine>,
        held: (u64, u64),
        checkers: &Checkers,
    ) -> Result<(), Failure> {
        let (Loaded { recovery, archive, start, .. }, node) = (loaded, self.id);
        let index = start.at.index.0;
        checkers.starts(node, index, chat::State::hash(&start.state))?;
        if recovery.base == held {
            self.rebased.clear();
        } else if archive.upto() < index && !self.was_damaged {
            return invariant_failure(format!(
                "node {node} discards its log for the checkpoint at {index}, but its history files end at {}",
                archive.upto()
            ));
        }
        self.follow_rebase(recovery, checkers)?;
        if recovery.first_index > index + 1 || recovery.last.0 < index {
            return invariant_failure(format!(
                "node {node} starts from the checkpoint at {index}, and its log holds {}..={}",
                recovery.first_index, recovery.last.0
            ));
        }
        Ok(())
    }

    /// Resets the shadow log if the last start has emptied the log to continue a checkpoint, even if it failed later.
    fn follow_rebase(&mut self, recovery: &Recovery, checkers: &Checkers) -> Result<(), Failure> {
        let is_base = |id: &CheckpointId| {
            recovery.base == (id.index, id.term) && recovery.last == recovery.base
        };
        if let Some(CheckpointId { index, term, .. }) =
            std::mem::take(&mut self.rebased).into_iter().find(is_base)
        {
            let before = self.shadow.durable.clone();
            let hard_state = match before.hard_state {
                state if state.term < term => wal::HardState { term, voted_for: None },
                state => state,
            };
            self.shadow.reset_to(Image { entries: checkers.marks(index)?, hard_state, ..before });
        }
        Ok(())
    }
}

/// Returns the term and checksum of every entry in a log, with `UNREADABLE` for each faulty one.
pub(super) fn marks(reader: &Reader) -> Result<Vec<Mark>, wal::Error> {
    let (first, last) = reader.bounds();
    let mut marks = Vec::new();
    let mut next = first;
    while next <= last {
        match reader.read(next, last, usize::MAX) {
            Ok(entries) => {
                marks.extend(entries.iter().map(|e| Mark { term: e.term, checksum: e.checksum }));
                if entries.is_empty() {
                    break;
                }
            }
            Err(wal::Error::Faulty { .. }) => marks.push(UNREADABLE),
            Err(error) => return Err(error),
        }
        next = first + u64::try_from(marks.len()).expect("a length fits in `u64`");
    }
    Ok(marks)
}

fn invariant_failure<T>(reason: String) -> Result<T, Failure> {
    Err(Failure::Invariant(Violation(reason)))
}

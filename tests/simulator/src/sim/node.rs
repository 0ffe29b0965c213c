//! A simulated node: its process, and the disk and clocks that survive a restart.

mod boot;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use chat::{AccountId, RequestId};
use election::{Micros, NodeId, StoreId, Term, VoterId};
use replicated_log::{
    ProposeFailure, Submitted,
    error::{CoreError, StartError, StateError},
    scrub::ScrubPass,
    setup::Tuning,
    start::{Levels, Start},
};
use replication::{
    ClusterConfig, Limits, Member, Outcome, Role, SETTINGS_LEVEL, Settings, Timing, Watermarks,
};
use tokio::sync::oneshot::Receiver;
use wal::{Archive, CheckpointId, FaultyRange, Log, Options, Store, TailVerdict};

use self::boot::marks;
use super::{
    clock::Clocks,
    disk::SimDisk,
    duties::Tasks,
    fencing::FencingState,
    flips::Machine,
    invariants::Violation,
    memory::Shortage,
    peer_table::PeerTable,
    rng::Rng,
    runtime::{Resync, Runtime, Threads},
    shadow_log::{Image, Mark, Shadow, UNREADABLE},
    workload::AttemptId,
};

/// The cluster id, which is the same for all seeds.
pub(super) const CLUSTER: u128 = 0x0051_b01d_fa57;
/// The segment size. It is small, so that segments rotate often.
const SEGMENT_BYTES: u64 = 128 * 1024;
/// Large enough for an entry of 22 KiB.
const SMALL_SEGMENT_BYTES: u64 = 72 * 1024;

/// A simulated machine.
#[derive(Debug)]
pub(crate) struct Node {
    pub(super) id: NodeId,
    /// The highest feature level that the node's build supports.
    pub(super) build: u16,
    /// The store id, which is drawn at the first start.
    store: Option<StoreId>,
    pub(super) disk: SimDisk,
    pub(super) clocks: Clocks,
    pub(super) memory: Arc<Shortage>,
    pub(super) shadow: Shadow,
    /// Earlier contents of this node's lost or damaged disks. The commit check needs them, because they counted
    /// towards a quorum at the time.
    former_disks: Vec<Image>,
    /// The checkpoints to which an unfinished start may have rebased the log.
    rebased: Vec<CheckpointId>,
    /// The file `SEEN`.
    pub(super) watermarks: Watermarks,
    /// Whether the node's disk was created after the cluster was initialized.
    was_wiped: bool,
    /// The number of starts so far. Events carry it, so that those of an earlier process can be ignored.
    pub(super) incarnation: u64,
    pub(super) process: Option<Process>,
    /// The process, while it has no state and only fetches one.
    pub(super) resync: Option<Resync<chat::Outcome>>,
    pub(super) peers: PeerTable,
    /// The nodes in its configuration file, which no operator updates.
    seeds: Vec<NodeId>,
    /// The node receives no inputs before this time.
    pub(super) paused_until: Micros,
    /// An injected disk fault, whose error is expected and ends the process.
    pub(super) disk_fault: Option<DiskFault>,
    /// The time of the last injected corruption. Cleared when the node is fully repaired.
    pub(super) damaged_at: Option<Micros>,
    was_damaged: bool,
    /// Whether a crash left garbage on the disk. Cleared when the node is fully repaired.
    pub(super) is_garbled: bool,
    was_garbled: bool,
    /// The disk is slow until this time.
    pub(super) slow_until: Micros,
    /// The highest term in any message that the node has sent. A restart must not find a lower term on disk.
    pub(super) promised_term: u64,
    setup: Setup,
}

/// The startup configuration of a node.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    /// The feature level of a new machine's build.
    build: u16,
    genesis: ClusterConfig,
    pub(super) timing: Timing,
    limits: Limits,
    pub(super) options: Options,
    checkpoint_bytes: u64,
    tuning: Tuning,
    pub(super) threads: Threads,
}

impl Setup {
    /// Draws timing, limits and storage options for a cluster whose machines run this build.
    pub(super) fn draw(build: u16, genesis: &ClusterConfig, rng: &mut Rng) -> Self {
        let (timing, limits) = (draw_timing(rng), draw_limits(rng));
        let threads = Threads {
            queued_ops_max: *rng.pick(&[1, 4, usize::MAX]),
            batch_per_mille: *rng.pick(&[0, 100, 700]),
        };
        Self {
            build,
            genesis: genesis.clone(),
            timing,
            limits,
            options: draw_options(rng),
            checkpoint_bytes: *rng.pick(&[16 << 10, 64 << 10, 48 << 20]),
            tuning: draw_tuning(rng),
            threads,
        }
    }

    /// Returns the parameters of a node with this build.
    pub(super) fn of_node(&self, node: NodeId, level: u16) -> replicated_log::setup::Setup {
        let Self { timing, limits, checkpoint_bytes, tuning, .. } = *self;
        replicated_log::setup::Setup {
            level,
            timing,
            limits,
            log: self.options.clone(),
            checkpoint_bytes,
            tuning,
            // One seed in four has one. Nodes need not agree, so the last of five names another.
            preferred_survivor: timing.jitter.0.is_multiple_of(4).then_some(NodeId(1 + node.0 / 5)),
            ..default_setup(node, &self.genesis)
        }
    }
}

/// A running node, and what its outputs have shown so far.
#[derive(Debug)]
pub(crate) struct Process {
    pub(super) runtime: Runtime<Machine>,
    pub(super) scrub: ScrubPass,
    pub(super) commit: u64,
    pub(super) folded: u64,
    pub(super) role: Role,
    /// The term of the last role change.
    pub(super) term: u64,
    /// The applied checkpoint entries whose checkpoints are not written yet.
    pub(super) unwritten: Vec<u64>,
    /// The disk was too full for one of them.
    pub(super) lacked_space: bool,
    /// The applied index at which its state was first damaged.
    pub(super) flipped_after: Option<u64>,
    pub(super) calls: PendingRequests,
    pub(super) fencing: FencingState,
    pub(super) duties: Tasks,
}

/// An injected disk failure.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum DiskFault {
    /// One call fails.
    Error,
    /// All calls fail until the machine is started again.
    PowerCut,
}

/// A summary of recovery.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BootSummary {
    /// Number of operations lost in the preceding crash.
    pub(super) lost: usize,
    /// The state of the log's tail.
    pub(super) tail: TailVerdict,
    /// The index of the checkpoint that the node started from, or 0.
    pub(super) at: u64,
}

/// The reason why a node fails to start.
#[derive(Debug)]
pub(crate) enum Failure {
    /// Its log cannot be opened.
    Disk(wal::Error),
    /// The recovered state violates an invariant.
    Invariant(Violation),
}

/// The response to a proposal.
pub(crate) type Response = Receiver<Result<Submitted<chat::Outcome>, ProposeFailure>>;

/// Pending client requests.
#[derive(Debug, Default)]
pub(crate) struct PendingRequests {
    pub(super) proposals: Vec<(Proposal, Response)>,
    pub(super) reads: Vec<(PendingRead, Receiver<Option<u64>>)>,
    /// Pending configuration changes.
    pub(super) changes: Vec<((), Receiver<Outcome>)>,
    /// Confirmed reads by read index. Each gets its response once that index is folded.
    pub(super) confirmed: BTreeMap<u64, Vec<PendingRead>>,
    /// The ids of the proposals and reads that the core has responded to.
    pub(super) answered: BTreeSet<u64>,
}

/// A pending client read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    pub(super) key: AttemptId,
    /// The account that reads the lobby.
    pub(super) reader: Option<AccountId>,
    /// The newest index that any node had applied when the read arrived. Another client could have seen it.
    pub(super) visible: u64,
}

/// A pending client write.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// The node's term when it received the request.
    pub(super) term: u64,
    pub(super) key: AttemptId,
    pub(super) request: RequestId,
    pub(super) body: Bytes,
}

impl Node {
    /// Creates the initial nodes of a seed, without starting them.
    pub(super) fn cluster(
        ids: &[NodeId],
        genesis: &ClusterConfig,
        oldest_build: u16,
        rng: &mut Rng,
    ) -> BTreeMap<NodeId, Self> {
        let build = genesis.level - 1 + *rng.pick(&[1, 1, 2]);
        let setup = Setup::draw(build.max(oldest_build), genesis, rng);
        let node = |&id: &NodeId| (id, Self::new(id, setup.clone(), rng));
        let mut nodes: BTreeMap<NodeId, Self> = ids.iter().map(node).collect();
        // A minority of clocks may be arbitrarily wrong, since the median stays correct. With auto-shrinking only
        // three voters may remain, so at most one is wrong.
        let most = if genesis.settings.auto_shrink { 1 } else { usize::MAX };
        let minority = most.min((ids.len() - 1) / 2);
        if minority > 0 && rng.chance(300) {
            let wrong = rng.slot(minority) + 1;
            for node in nodes.values_mut().take(wrong) {
                node.clocks.set_wrong(rng);
            }
        }
        nodes
    }

    fn new(id: NodeId, setup: Setup, rng: &mut Rng) -> Self {
        Self {
            id,
            build: setup.build,
            store: None,
            disk: SimDisk::new(rng.next_u64()),
            clocks: Clocks::new(rng),
            shadow: Shadow::default(),
            former_disks: Vec::new(),
            rebased: Vec::new(),
            memory: Arc::default(),
            watermarks: Watermarks::default(),
            was_wiped: false,
            incarnation: 0,
            process: None,
            resync: None,
            peers: PeerTable::default(),
            seeds: setup.genesis.voters.iter().map(|founder| founder.node).collect(),
            paused_until: Micros(0),
            disk_fault: None,
            damaged_at: None,
            was_damaged: false,
            is_garbled: false,
            was_garbled: false,
            slow_until: Micros(0),
            promised_term: 0,
            setup,
        }
    }

    /// Creates a new machine with the same setup as this one.
    pub(super) fn newcomer(&self, id: NodeId, rng: &mut Rng) -> Self {
        // The server lists all earlier nodes, and the library only the founders.
        let seeds =
            if rng.chance(500) { (1..id.0).map(NodeId).collect() } else { self.seeds.clone() };
        // Like a wiped node, it has no identity in the cluster yet.
        Self { was_wiped: true, seeds, ..Self::new(id, self.setup.clone(), rng) }
    }

    /// Replaces the disk with an empty one.
    pub(super) fn wipe(&mut self, seed: u64) {
        assert!(self.process.is_none(), "node {} is up", self.id);
        self.disk = SimDisk::new(seed);
        self.former_disks.push(std::mem::take(&mut self.shadow).durable);
        (self.rebased, self.watermarks) = (Vec::new(), Watermarks::default());
        self.was_wiped = true;
        self.store = None;
        self.promised_term = 0;
        (self.damaged_at, self.was_damaged) = (None, false);
        (self.is_garbled, self.was_garbled) = (false, false);
    }

    /// Whether the node's original disk has been replaced.
    pub(super) const fn was_wiped(&self) -> bool {
        self.was_wiped
    }

    /// Whether the whole log is readable. Opens a copy of the disk, so the node is unaffected.
    pub(super) fn is_readable(&self) -> bool {
        let copy = self.disk.fork(0);
        let opened = Log::open(copy.io(), self.setup.options.clone());
        opened.is_ok_and(|(log, recovery)| {
            let reader = log.reader();
            recovery.faulty.is_empty()
                && marks(&reader).is_ok_and(|marks| !marks.contains(&UNREADABLE))
                && Archive::open(copy.io(), recovery.identity, &self.setup.options)
                    .is_ok_and(|archive| is_whole(&archive))
        })
    }

    /// Whether the state at this checkpoint could also be built from an older one, or from the start of the log.
    pub(super) fn can_replay(&self, index: u64) -> bool {
        let Some(Store { archive, reader }) = self.process.as_ref().map(|it| it.runtime.store())
        else {
            return false;
        };
        let first = reader.bounds().0;
        let loads = |id: &CheckpointId| {
            id.index < index
                && Start::<Machine>::from_checkpoint(archive, *id, Levels::up_to(u16::MAX)).is_ok()
        };
        let base = archive.checkpoints_before(first).into_iter().find(loads).map(|id| id.index);
        let base = base.or_else(|| (first == 1).then_some(0));
        base.is_some_and(|base| (base + 1..=index).all(|at| reader.entry(at).is_ok()))
    }

    /// Returns the entries that would become unreadable if the lowest bit at this offset flipped.
    pub(super) fn would_lose(&self, name: &str, at: u64) -> Vec<FaultyRange> {
        let copy = self.disk.fork(0);
        copy.corrupt(name, at, 1);
        let opened = Log::open(copy.io(), self.setup.options.clone());
        opened.map_or_else(|_| Vec::new(), |(_, recovery)| recovery.faulty)
    }

    /// Returns the index of the log's first entry, or `None` if recovery reports any damage.
    pub(super) fn first_readable(&self) -> Option<u64> {
        let opened = Log::open(self.disk.fork(0).io(), self.setup.options.clone());
        let (_, recovery) = opened.ok()?;
        recovery.is_whole().then_some(recovery.first_index)
    }

    /// Whether injected faults can explain a checksum failure on this node. Injected corruption always can. Garbage
    /// from a crash counts only if `include_garbage` is set.
    pub(super) const fn may_find_corruption(&self, include_garbage: bool) -> bool {
        self.was_damaged || self.was_garbled && include_garbage
    }

    /// Whether the node may need repair before it can vote.
    pub(super) const fn may_need_repair(&self) -> bool {
        self.damaged_at.is_some() || self.is_garbled
    }

    /// Makes the machine's next crash leave garbage in unsynced sectors.
    pub(super) fn garble(&mut self) {
        (self.is_garbled, self.was_garbled) = (true, true);
        self.disk.set_garbage(true);
    }

    /// Records that corruption was injected at the time `at`.
    pub(super) const fn mark_damaged(&mut self, at: Micros) {
        (self.damaged_at, self.was_damaged) = (Some(at), true);
    }

    /// Whether the disk's calls succeed, regardless of its contents.
    pub(super) fn is_disk_working(&self) -> bool {
        self.disk_fault.is_none() && self.disk.free_bytes().is_none()
    }

    /// Whether this entry is durable here, or was before the disk was lost or damaged.
    pub(super) fn held(&self, index: u64, mark: Mark) -> bool {
        let former_disks = self.former_disks.iter();
        former_disks.chain([&self.shadow.durable]).any(|image| image.at(index) == Some(mark))
    }

    pub(super) const fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// Whether the node has a process, even one that only resynchronizes.
    pub(super) const fn has_process(&self) -> bool {
        self.is_up() || self.resync.is_some()
    }

    /// Returns the identity that the node's peers see.
    pub(super) fn link_identity(&self) -> Option<VoterId> {
        self.resync.as_ref().map(|resync| resync.me).or_else(|| self.identity())
    }

    /// Returns the node id and store id, or `None` before the first start.
    pub(super) fn identity(&self) -> Option<VoterId> {
        Some(VoterId { node: self.id, store: self.store? })
    }

    /// Returns the node's term if it is a leader.
    pub(super) fn leads(&self) -> Option<Term> {
        let process = self.process.as_ref()?;
        (process.role == Role::Leader).then_some(Term(process.term))
    }

    /// Returns the node's current term if it is running.
    pub(super) fn term(&self) -> Option<Term> {
        self.process.as_ref().map(|process| process.runtime.replica().status().term)
    }

    /// Returns the node's timeouts.
    pub(super) const fn timing(&self) -> Timing {
        self.setup.timing
    }

    /// Returns the last folded index, if the node is up.
    pub(super) fn folded(&self) -> Option<u64> {
        self.process.as_ref().map(|process| process.folded)
    }

    /// Returns a one-line summary for a violation report.
    pub(super) fn describe(&self) -> String {
        let Some(process) = &self.process else {
            return format!(
                "node {} {}",
                self.id,
                if self.has_process() { "resynchronizes" } else { "is down" }
            );
        };
        let status = process.runtime.replica().status();
        format!(
            "node {} is {:?} of term {} under {:?}, last {}, durable {}, commit {}, folded {}, \
             bound {}, awaits {:?}, flipped after {:?}, disputed {}",
            self.id,
            status.role,
            status.term,
            status.leader,
            status.last.index,
            status.durable,
            status.commit,
            process.folded,
            status.bound,
            process.runtime.replica().awaited(),
            process.flipped_after,
            process.runtime.shared.history.is_disputed(),
        )
    }
}

/// Whether the whole archive is readable.
fn is_whole(archive: &Archive) -> bool {
    let (mut scrub, mut found) = (archive.scrub(), Vec::new());
    loop {
        match scrub.step(&mut found) {
            Ok(0) => return found.is_empty(),
            Ok(_) => {}
            Err(_) => return false,
        }
    }
}

impl From<wal::Error> for Failure {
    fn from(error: wal::Error) -> Self {
        Self::Disk(error)
    }
}

impl From<StateError> for Failure {
    fn from(error: StateError) -> Self {
        StartError::from(error).into()
    }
}

impl From<StartError> for Failure {
    fn from(error: StartError) -> Self {
        if let StartError::Log(error) | StartError::Core(CoreError::State(StateError::Log(error))) =
            error
        {
            Self::Disk(error)
        } else {
            Self::Invariant(Violation(format!("a node does not start: {error:?}")))
        }
    }
}

impl From<Violation> for Failure {
    fn from(violation: Violation) -> Self {
        Self::Invariant(violation)
    }
}

/// Returns the parameters of a node with production's defaults.
pub(super) fn default_setup(node: NodeId, genesis: &ClusterConfig) -> replicated_log::setup::Setup {
    replicated_log::setup::Setup {
        node,
        cluster: CLUSTER,
        genesis: genesis.clone(),
        genesis_bytes: Bytes::new(),
        joined: false,
        seeds: Vec::new(),
        addresses: Vec::new(),
        level: replication::LINEAGE_LEVEL,
        timing: Timing::default(),
        limits: Limits::default(),
        log: Options::default(),
        checkpoint_bytes: 48 << 20,
        check_memory: Some(Arc::new(())),
        fence_timeout_ms: None,
        preferred_survivor: None,
        restored_level: 0,
        tuning: Tuning::default(),
    }
}

/// Returns the initial configuration for a cluster of these nodes.
pub(super) fn genesis(ids: &[NodeId], settings: Settings) -> ClusterConfig {
    let genesis = ClusterConfig::genesis(ids.iter().copied().map(member).collect(), settings);
    let level = if settings == Settings::default() { genesis.level } else { SETTINGS_LEVEL };
    ClusterConfig { level, ..genesis }
}

pub(super) fn member(node: NodeId) -> Member {
    Member {
        node,
        store: None,
        peer: format!("node-{node}:7410"),
        client: format!("http://node-{node}:7411"),
    }
}

/// Draws an election timeout, and derives all other timeouts from it.
fn draw_timing(rng: &mut Rng) -> Timing {
    let election_us = *rng.pick(&[20_000, 50_000, 150_000]);
    Timing {
        heartbeat: Micros(election_us / 3),
        election_timeout: Micros(election_us),
        slot: Micros(election_us / 4),
        jitter: Micros(rng.within(election_us / 5, election_us)),
        quorum_timeout: Micros(election_us * rng.within(2, 6)),
        append_retry: Micros(rng.within(election_us / 2, election_us * 2)),
        request_timeout: Micros(election_us * 3),
        disk_stall: Micros(election_us * rng.within(3, 20)),
        promote_after: Micros(election_us * rng.within(1, 5)),
    }
}

fn draw_limits(rng: &mut Rng) -> Limits {
    Limits {
        append_bytes_max: *rng.pick(&[1 << 10, 8 << 10, 256 << 10]),
        append_entries_max: *rng.pick(&[1, 4, 1_024]),
        inflight_bytes_max: *rng.pick(&[2 << 10, 4 << 20]),
        inflight_appends_max: *rng.pick(&[1, 2, 1_024]),
        uncommitted_bytes_max: *rng.pick(&[4 << 10, 16 << 20]),
        pending_proposals_max: *rng.pick(&[4, 16_384]),
        tail_bytes_max: *rng.pick(&[1 << 10, 16 << 20]),
        ..Limits::default()
    }
}

fn draw_tuning(rng: &mut Rng) -> Tuning {
    Tuning {
        high_load_entries: *rng.pick(&[1, 200, 200]),
        steady_load_entries: *rng.pick(&[0, 25, 25]),
        inline_entries_max: *rng.pick(&[0, 2, 256]),
        compaction_step_bytes: *rng.pick(&[4 << 10, 32 << 10, 1 << 20]),
        response_timeout: Micros::from_millis(500),
        disk_full_retry: Micros::from_millis(500),
        repair_backoff: (Micros::from_millis(100), Micros::from_millis(1_000)),
        check_backoff: (Micros::from_millis(100), Micros::from_millis(1_000)),
        crash_backoff: Micros::from_millis(10),
        split_interval: Micros::from_millis(200),
        erase_delay_max: Micros::from_millis(*rng.pick(&[10, 300])),
        ..Tuning::default()
    }
}

fn draw_options(rng: &mut Rng) -> Options {
    Options {
        segment_bytes: SEGMENT_BYTES,
        small_segment_bytes: SMALL_SEGMENT_BYTES,
        spare_segments: rng.slot(3),
        entry_bytes_max: 22 * 1024,
        batch_bytes_max: *rng.pick(&[32 * 1024, 4 * 1024 * 1024]),
        tail_cache_bytes: *rng.pick(&[0, 1 << 10, 1 << 20]),
        ..Options::default()
    }
}

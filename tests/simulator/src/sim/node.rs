//! One node: its disk and clocks, which outlive its process, and the process.

mod boot;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use chat::{AccountId, RequestId, State};
use election::{Micros, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{
    ClusterConfig, DiskSpace, Lane, Limits, Member, Message, ProposalId, ReadId, Replica, Role,
    SETTINGS_LEVEL, Settings, Timing,
};
use wal::{Archive, FaultyRange, Log, Options, Reader, Scrub, TailVerdict};

pub(super) use self::boot::boot_record;
use self::boot::marks;
use super::{
    checkpoint_worker::CheckpointWorker,
    clock::Clocks,
    disk::SimDisk,
    fencing::FencingState,
    invariants::Violation,
    rng::Rng,
    shadow::{HOLE, Image, Mark, Shadow},
    workload::Key,
};

/// The cluster of every seed.
pub(super) const CLUSTER: u128 = 0x0051_b01d_fa57;
/// Small, so that segments turn over.
const SEGMENT_BYTES: u64 = 128 * 1024;
/// Large enough for an entry of 22 KiB.
const SMALL_SEGMENT_BYTES: u64 = 72 * 1024;

/// A simulated machine.
#[derive(Debug)]
pub(crate) struct Node {
    pub(super) id: NodeId,
    /// The newest feature level that its build understands.
    pub(super) build: u16,
    /// Drawn at the first start.
    store: Option<StoreId>,
    pub(super) disk: SimDisk,
    pub(super) clocks: Clocks,
    pub(super) shadow: Shadow,
    /// Earlier contents of lost or damaged disks, which counted towards commits at the time.
    ghosts: Vec<Image>,
    /// The log's contents once a pending rebase to a checkpoint completes.
    rebased: Option<Image>,
    /// Its disk is another one than that with which the cluster began.
    was_wiped: bool,
    /// Number of starts.
    pub(super) life: u64,
    pub(super) process: Option<Process>,
    /// The node receives no inputs before this time.
    pub(super) paused_until: Micros,
    /// An injected disk fault, whose error is expected and ends the process.
    pub(super) disk_fault: Option<DiskFault>,
    /// Set from a corruption until the node reports that it is repaired.
    pub(super) damaged_at: Option<Micros>,
    was_damaged: bool,
    /// Set from a crash that left garbage until the node reports that it is repaired.
    pub(super) is_garbled: bool,
    was_garbled: bool,
    /// The disk is slow until this time.
    pub(super) slow_until: Micros,
    /// The highest term that any released message rests on: a restart may not find a lower one.
    pub(super) promised_term: u64,
    setup: Setup,
}

/// The startup configuration of a node.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    /// That of a new machine.
    build: u16,
    genesis: ClusterConfig,
    pub(super) timing: Timing,
    limits: Limits,
    pub(super) options: Options,
}

impl Setup {
    /// Draws timing, limits and storage options for a cluster whose machines run this build.
    pub(super) fn draw(build: u16, genesis: &ClusterConfig, rng: &mut Rng) -> Self {
        let (timing, limits) = (draw_timing(rng), draw_limits(rng));
        Self { build, genesis: genesis.clone(), timing, limits, options: draw_options(rng) }
    }
}

/// The volatile state of a running node.
#[derive(Debug)]
pub(crate) struct Process {
    pub(super) replica: Replica,
    pub(super) log: Log,
    pub(super) reader: Reader,
    pub(super) scrub: Scrub,
    /// The faulty ranges last reported to the core.
    pub(super) known: Vec<FaultyRange>,
    /// The disk space last reported to the core.
    pub(super) disk_space: DiskSpace,
    /// The checkpoint worker.
    pub(super) keeper: CheckpointWorker,
    pub(super) state: State,
    pub(super) commit: u64,
    pub(super) folded: u64,
    pub(super) is_folding: bool,
    pub(super) role: Role,
    /// The term of the last role change.
    pub(super) term: u64,
    pub(super) durable: Ticket,
    /// Operations staged since the last write.
    pub(super) staged: usize,
    /// A write is under way.
    pub(super) is_syncing: bool,
    /// Sends that wait for their ticket.
    pub(super) held: VecDeque<HeldSend>,
    /// The time and sequence number of the only valid wake-up.
    pub(super) wake_at: Option<Micros>,
    pub(super) wakes: u64,
    pub(super) calls: PendingRequests,
    pub(super) proving: FencingState,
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
    /// The checkpoint from which the fold goes on; 0 for none.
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

/// A send that waits for its ticket.
#[derive(Debug)]
pub(crate) struct HeldSend {
    pub(super) to: VoterId,
    pub(super) lane: Lane,
    pub(super) message: Message,
    pub(super) after: Ticket,
}

/// Pending client requests.
#[derive(Debug, Default)]
pub(crate) struct PendingRequests {
    next: u64,
    pub(super) proposals: BTreeMap<ProposalId, Proposal>,
    pub(super) reads: BTreeMap<ReadId, PendingRead>,
    /// Changes that an operator waits for.
    pub(super) changes: BTreeSet<ProposalId>,
    /// Committed at this index, and to be answered once it is folded.
    pub(super) committed: BTreeMap<u64, Vec<Proposal>>,
    /// To be answered once this index is folded.
    pub(super) confirmed: BTreeMap<u64, Vec<PendingRead>>,
    /// Each folded command and its outcome, because a forwarded write may learn its index late.
    pub(super) outcomes: BTreeMap<u64, (bytes::Bytes, chat::Outcome)>,
}

/// A read that a client of this node waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    pub(super) key: Key,
    /// The account that reads the lobby.
    pub(super) reader: Option<AccountId>,
}

/// A write that a client of this node waits for.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// The term in which it came.
    pub(super) term: u64,
    pub(super) key: Key,
    pub(super) request: RequestId,
    pub(super) body: bytes::Bytes,
}

impl Node {
    /// The nodes of a seed, none of them started.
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
            ghosts: Vec::new(),
            rebased: None,
            was_wiped: false,
            life: 0,
            process: None,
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

    /// Another machine for the cluster that this one is of.
    pub(super) fn newcomer(&self, id: NodeId, rng: &mut Rng) -> Self {
        // Like a wiped node, it has no identity in the cluster yet.
        Self { was_wiped: true, ..Self::new(id, self.setup.clone(), rng) }
    }

    /// The disk is lost; the next one is empty.
    pub(super) fn wipe(&mut self, seed: u64) {
        assert!(self.process.is_none(), "node {} is up", self.id);
        self.disk = SimDisk::new(seed);
        self.ghosts.push(std::mem::take(&mut self.shadow).durable);
        self.rebased = None;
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
                && marks(&reader).is_ok_and(|marks| !marks.contains(&HOLE))
                && Archive::open(copy.io(), recovery.identity, &self.setup.options)
                    .is_ok_and(|archive| is_whole(&archive))
        })
    }

    /// Returns the entries that would become unreadable if the lowest bit at this offset flipped.
    pub(super) fn would_lose(&self, name: &str, at: u64) -> Vec<FaultyRange> {
        let copy = self.disk.fork(0);
        copy.corrupt(name, at, 1);
        let opened = Log::open(copy.io(), self.setup.options.clone());
        opened.map_or_else(|_| Vec::new(), |(_, recovery)| recovery.faulty)
    }

    /// The first entry of its log, if all of that can be read.
    pub(super) fn first_readable(&self) -> Option<u64> {
        let opened = Log::open(self.disk.fork(0).io(), self.setup.options.clone());
        let (_, recovery) = opened.ok()?;
        recovery.is_whole().then_some(recovery.first_index)
    }

    /// Whether a checksum failure is expected here. `nothing` means that the failure loses no entry.
    pub(super) const fn may_lack(&self, nothing: bool) -> bool {
        self.was_damaged || self.was_garbled && nothing
    }

    /// Whether the node may need repair before it can vote.
    pub(super) const fn may_need_repair(&self) -> bool {
        self.damaged_at.is_some() || self.is_garbled
    }

    /// The next crash of its machine leaves garbage.
    pub(super) fn garble(&mut self) {
        (self.is_garbled, self.was_garbled) = (true, true);
        self.disk.set_garbage(true);
    }

    /// Its disk is being damaged.
    pub(super) const fn is_damaged_from(&mut self, at: Micros) {
        (self.damaged_at, self.was_damaged) = (Some(at), true);
    }

    /// Whether the disk's calls succeed, regardless of its contents.
    pub(super) fn disk_is_well(&self) -> bool {
        self.disk_fault.is_none() && self.disk.free_bytes().is_none()
    }

    /// Whether this entry is durable here, or was before the disk was lost or damaged.
    pub(super) fn held(&self, index: u64, mark: Mark) -> bool {
        let ghosts = self.ghosts.iter();
        ghosts.chain([&self.shadow.durable]).any(|image| image.at(index) == Some(mark))
    }

    pub(super) const fn is_up(&self) -> bool {
        self.process.is_some()
    }

    /// The node's number and disk; known from its first start on.
    pub(super) fn identity(&self) -> Option<VoterId> {
        Some(VoterId { node: self.id, store: self.store? })
    }

    /// The term that it leads, if it does.
    pub(super) fn leads(&self) -> Option<Term> {
        let process = self.process.as_ref()?;
        (process.role == Role::Leader).then_some(Term(process.term))
    }

    /// The newest term it knows of, if it is up.
    pub(super) fn term(&self) -> Option<Term> {
        self.process.as_ref().map(|process| process.replica.status().term)
    }

    /// Returns the node's timeouts.
    pub(super) const fn timing(&self) -> Timing {
        self.setup.timing
    }

    /// Returns the last folded index, if the node is up.
    pub(super) fn folded(&self) -> Option<u64> {
        self.process.as_ref().map(|process| process.folded)
    }

    /// One line for a report.
    pub(super) fn describe(&self) -> String {
        let Some(process) = &self.process else {
            return format!("node {} is down", self.id);
        };
        let status = process.replica.status();
        format!(
            "node {} is {:?} of term {} under {:?}, last {}, durable {}, commit {}, folded {}, \
             bound {}",
            self.id,
            status.role,
            status.term,
            status.leader,
            status.last.index,
            status.durable,
            status.commit,
            process.folded,
            status.bound,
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

impl From<Violation> for Failure {
    fn from(violation: Violation) -> Self {
        Self::Invariant(violation)
    }
}

impl PendingRequests {
    /// A number for the next proposal or read.
    pub(super) fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }
}

/// The configuration with which a cluster of these begins.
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

/// Everything in proportion to one drawn election time-out.
fn draw_timing(rng: &mut Rng) -> Timing {
    let election_us = *rng.pick(&[20_000, 50_000, 150_000]);
    Timing {
        heartbeat: Micros(election_us / 3),
        election_timeout: Micros(election_us),
        slot: Micros(election_us / 4),
        jitter: Micros(rng.within(election_us / 5, election_us)),
        quorum_silence: Micros(election_us * rng.within(2, 6)),
        append_retry: Micros(rng.within(election_us / 2, election_us * 2)),
        answer: Micros(election_us * 3),
        disk_stall: Micros(election_us * rng.within(3, 20)),
        promote_after: Micros(election_us * rng.within(1, 5)),
    }
}

fn draw_limits(rng: &mut Rng) -> Limits {
    Limits {
        append_bytes_max: *rng.pick(&[1 << 10, 8 << 10, 256 << 10]),
        append_entries_max: *rng.pick(&[1, 4, 1_024]),
        inflight_bytes_max: *rng.pick(&[2 << 10, 4 << 20]),
        inflight_appends_max: *rng.pick(&[1, 2, 16]),
        uncommitted_bytes_max: *rng.pick(&[4 << 10, 16 << 20]),
        pending_proposals_max: *rng.pick(&[4, 16_384]),
        tail_bytes_max: *rng.pick(&[1 << 10, 16 << 20]),
        ..Limits::default()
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

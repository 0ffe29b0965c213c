//! Status reports exchanged between nodes, and the health that is derived from them.
//!
//! No commit depends on a report, but reports do affect availability. A node refuses writes at once while they show
//! that the cluster is down, and stops if its state hash differs from that of a majority (`peers/divergence.rs`).
//! Each report also carries the sender's durable watermark, which the other nodes persist (`node/watermarks.rs`).

pub(crate) mod checksums;
mod codec;
mod core_status;
mod divergence;
pub mod failover;
mod forks;
pub mod health;
pub mod links;
mod overview;
pub mod problems;
mod setup;
pub mod storage;
mod voter_view;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicU64},
};

use election::{Index, Micros, NodeId, StoreId, VoterId};
use replication::{ClusterConfig, DiskSpace, Member, Role, Watermark};
use serde::{Deserialize, Serialize};

pub use self::{
    core_status::CoreStatus,
    divergence::HashComparison,
    forks::{ForkView, ReportedFork},
    overview::{MemberOverview, Overview},
    setup::SetupReport,
    voter_view::{ChangeReport, Votes},
};
use self::{
    divergence::{PeerHashes, compare_hashes, compare_peers},
    failover::FailoverReport,
    health::{ClusterHealth, PeerWait, VoterView},
    links::{Cause, LinksReport},
    setup::LastKnown,
    storage::{CheckReport, ComparisonReport, StorageReport},
};
use crate::{clock::Clock, datadir::level_hold::HoldFile};

/// A node counts as reachable for this long after its last report, plus the slack of the links.
const REACHABLE_FOR: Micros = Micros::from_millis(1_000);
/// A non-member is listed as joining for this long after its last admission request.
const JOINING_FOR: Micros = Micros::from_millis(5_000);

/// The id of a key that the application needs on every node. The log only passes it on.
pub type KeyId = [u8; 8];

/// A node's status report. `peers/codec.rs` has the order of its fields on the wire.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Report {
    pub role: ReportedRole,
    pub term: u64,
    pub leader: Option<u64>,
    pub commit: u64,
    pub applied: u64,
    pub durable: u64,
    pub hash: u64,
    pub version: String,
    pub draining: bool,
    pub level: u16,
    /// The number of unreadable entries in its log.
    pub faulty: u64,
    /// The newest index whose hash all nodes keep as a sample, and the running hash there.
    pub hash_sample: (u64, u64),
    pub extension: ReportExtension,
}

/// The fields that older nodes may not send.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReportExtension {
    pub disk_space: Option<ReportedDiskSpace>,
    pub votes: Option<Votes>,
    /// The voters that the node receives nothing from.
    pub unreachable: Vec<u64>,
    /// Free space above the reserve, in units of 16 MiB.
    pub spare: Option<u64>,
    pub failover: Option<FailoverReport>,
    /// The stores that the node found to have a forked history.
    pub forks: Vec<ReportedFork>,
    pub key_id: Option<KeyId>,
    pub links: Option<LinksReport>,
    pub setup: Option<SetupReport>,
    pub storage: StorageReport,
    pub check: CheckReport,
    /// Always 1. The previous release refuses `set-address` while a member reports less.
    pub runtime_level: u16,
    pub comparison: ComparisonReport,
    pub change: ChangeReport,
    /// The space that an operator must free on the host, because deleting content cannot free any.
    pub bytes_to_free: Option<u64>,
    /// The node installs no checkpoint, because a voter has computed another.
    pub is_disputed: bool,
    /// The peers that have told the node that their disk is an older copy. Each stops after telling one node.
    pub rolled_back: Vec<u64>,
    /// The peers that must confirm the node's disk after a reboot.
    pub wait: Option<PeerWait>,
}

/// The node's free disk space level.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub enum ReportedDiskSpace {
    Enough,
    Low,
    None,
}

/// Values that are sent with a report but change too often to trigger one.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct VolatileStats {
    /// Leader only: the median of the cluster's clocks, in microseconds since 1970.
    pub clock_us: Option<u64>,
    /// The sender's durable watermark.
    pub disk: Option<Watermark>,
    /// The sender's clock, even if it has an unconfirmed gap, in microseconds since 1970.
    pub own_clock_us: Option<u64>,
    /// Only release 0.6.0 sets and reads this.
    pub unverified: Option<(u64, u64)>,
    /// The clock of the sender's host, in microseconds since 1970.
    pub host_us: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub enum ReportedRole {
    #[default]
    Follower,
    Candidate,
    Leader,
    Learner,
}

/// The newest report of every node.
#[derive(Debug)]
pub struct Reports {
    me: NodeId,
    pub(crate) level: u16,
    clock: Arc<Clock>,
    started: Micros,
    nodes: Mutex<BTreeMap<NodeId, PeerRecord>>,
    /// The nodes that requested admission, with their stores and the time of their last request.
    join_requested: Mutex<BTreeMap<NodeId, (StoreId, Micros)>>,
    /// The id of this node's key.
    key_id: Mutex<Option<KeyId>>,
    slack_us: AtomicU64,
    pub hold: HoldFile,
    /// Checksums of the application's settings that should be the same on all nodes.
    checksums: [u32; 3],
}

#[derive(Debug, Default)]
struct PeerRecord {
    voter: Option<VoterId>,
    /// When the current link came up.
    linked: Option<Micros>,
    report: Option<(Report, Micros)>,
    /// When the node reported last, even if the link was lost since.
    last: Option<Micros>,
    known: Option<LastKnown>,
    hashes: PeerHashes,
    /// The result of probing its client port since the link went down.
    probed: Option<Cause>,
    /// The entry that its disk has lost by being an older copy, until it reports that entry again.
    rolled_back: Option<Index>,
    /// The clock of its host at its last report.
    host_us: Option<u64>,
}

impl Report {
    /// Adds the voter information and the voters that this node receives nothing from.
    pub fn with_votes(mut self, votes: Votes, unreachable: Vec<u64>) -> Self {
        (self.extension.votes, self.extension.unreachable) = (Some(votes), unreachable);
        self
    }

    /// Adds the id of the node's key.
    pub const fn with_key_id(mut self, id: Option<KeyId>) -> Self {
        self.extension.key_id = id;
        self
    }

    /// Adds the number of unreadable log entries.
    pub fn with_faulty(self, faulty: u64) -> Self {
        Self { faulty, ..self }
    }
}

impl Reports {
    /// Creates an empty set of reports for a node that supports this feature level.
    pub fn new(me: NodeId, level: u16, clock: Arc<Clock>) -> Self {
        Self {
            me,
            level,
            started: clock.monotonic(),
            clock,
            nodes: Mutex::default(),
            join_requested: Mutex::default(),
            key_id: Mutex::default(),
            slack_us: AtomicU64::new(0),
            hold: HoldFile::default(),
            checksums: [0; 3],
        }
    }

    /// Builds this node's report. `hash_sample` is the newest sampled index with its state hash.
    pub fn report(
        &self,
        view: &CoreStatus,
        durable: Index,
        draining: bool,
        applied_and_hash: (u64, u64),
        hash_sample: (u64, u64),
    ) -> Report {
        let (applied, hash) = applied_and_hash;
        Report {
            role: match view.role {
                Role::Follower => ReportedRole::Follower,
                Role::PreCandidate | Role::Candidate => ReportedRole::Candidate,
                Role::Leader => ReportedRole::Leader,
                Role::Learner => ReportedRole::Learner,
            },
            term: view.term.0,
            leader: view.leader.map(|node| node.0),
            commit: view.commit.0,
            applied,
            durable: durable.0,
            hash,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            level: self.level,
            draining,
            faulty: 0,
            hash_sample,
            extension: ReportExtension {
                disk_space: Some(match view.disk_space {
                    DiskSpace::Enough => ReportedDiskSpace::Enough,
                    DiskSpace::Low => ReportedDiskSpace::Low,
                    DiskSpace::None => ReportedDiskSpace::None,
                }),
                rolled_back: self
                    .nodes()
                    .iter()
                    .filter(|(_, it)| it.rolled_back.is_some())
                    .map(|(node, _)| node.0)
                    .collect(),
                wait: view.awaited.as_ref().map(|awaited| PeerWait {
                    nodes: awaited.nodes.iter().map(|node| node.0).collect(),
                    count: awaited.count,
                }),
                ..ReportExtension::default()
            },
        }
    }

    /// Sets the id of this node's key.
    pub fn set_key_id(&self, id: Option<KeyId>) {
        *self.key_id.lock().unwrap_or_else(PoisonError::into_inner) = id;
    }

    /// The id of a node's key, if it has reported one.
    pub fn key_id(&self, node: NodeId) -> Option<KeyId> {
        if node == self.me {
            return *self.key_id.lock().unwrap_or_else(PoisonError::into_inner);
        }
        self.nodes().get(&node)?.report.as_ref()?.0.extension.key_id
    }

    /// Whether a peer reports another key, or none.
    pub fn disputes_key_id(&self, id: KeyId) -> bool {
        let differs = |(report, _): &(Report, _)| report.extension.key_id != Some(id);
        self.nodes()
            .iter()
            .any(|(node, it)| *node != self.me && it.report.as_ref().is_some_and(differs))
    }

    /// Stores this node's own report.
    pub fn set_own(&self, report: Report) {
        self.nodes().entry(self.me).or_default().report = Some((report, self.clock.monotonic()));
    }

    /// Whether `report` differs from this node's last report.
    pub fn has_changed(&self, report: &Report) -> bool {
        let nodes = self.nodes();
        let last_report = nodes.get(&self.me).and_then(|record| record.report.as_ref());
        last_report.is_none_or(|(last_report, _)| last_report != report)
    }

    /// Records that a peer connected with this identity.
    pub fn connected(&self, voter: VoterId) {
        let mut nodes = self.nodes();
        let record = nodes.entry(voter.node).or_default();
        (record.voter, record.linked) = (Some(voter), Some(self.clock.monotonic()));
    }

    /// Records a lost link. The peer counts as unreachable until it reports again.
    pub fn lost(&self, node: NodeId) {
        if let Some(record) = self.nodes().get_mut(&node) {
            let PeerRecord { last, known, rolled_back, .. } = *record;
            *record = PeerRecord { last, known, rolled_back, ..PeerRecord::default() };
        }
    }

    /// Records that a peer has found its disk to be an older copy. If it stops for that, the disk counts as lost.
    pub fn rolled_back(&self, node: NodeId, held: Index) {
        self.nodes().entry(node).or_default().rolled_back = Some(held);
    }

    /// Stores a peer's report and returns its volatile values. An undecodable report is ignored, since it may come
    /// from a newer version.
    pub fn on_report(&self, node: NodeId, bytes: &[u8]) -> Option<VolatileStats> {
        let (report, volatile) = Report::decode(bytes)?;
        let mut nodes = self.nodes();
        let record = nodes.entry(node).or_default();
        record.hashes.record(&report);
        record.known = Some(LastKnown::of(&report));
        // A node that stops for its rollback can still send reports until then.
        record.rolled_back.take_if(|held| report.durable >= held.0);
        let now = self.clock.monotonic();
        (record.report, record.last) = (Some((report, now)), Some(now));
        record.host_us = volatile.host_us;
        Some(volatile)
    }

    /// The time on the clock of a node's host, if the node has reported it.
    pub fn host_us(&self, node: NodeId) -> Option<u64> {
        if node == self.me {
            return Some(self.clock.host_us());
        }
        let (host_us, reported) = self.nodes().get(&node).and_then(|it| it.host_us.zip(it.last))?;
        Some(host_us.saturating_add(self.age(reported).0))
    }

    /// Compares this node's state hashes up to `applied` with those that `voters` reported.
    pub fn compare_hashes(
        &self,
        applied: u64,
        own: impl Fn(u64) -> Option<u64>,
        voters: &[NodeId],
    ) -> HashComparison {
        let mut nodes = self.nodes();
        nodes.values_mut().for_each(|record| record.hashes.compare(applied, &own));
        let peers = voters.iter().filter(|node| **node != self.me);
        let peers = Vec::from_iter(peers.filter_map(|node| Some(&nodes.get(node)?.hashes)));
        compare_peers(&peers, voters.contains(&self.me), voters.len())
    }

    /// Records a request to bind a store. The sender may not be a member yet.
    pub fn join_requested(&self, id: VoterId) {
        let mut join_requested = self.join_requested.lock().unwrap_or_else(PoisonError::into_inner);
        join_requested.retain(|_, (_, when)| self.age(*when) < JOINING_FOR);
        join_requested.insert(id.node, (id.store, self.clock.monotonic()));
    }

    /// Whether the node reports that it is draining. `None` if it has not reported.
    pub fn is_draining(&self, node: NodeId) -> Option<bool> {
        let nodes = self.nodes();
        let record = nodes.get(&node).and_then(|record| record.report.as_ref());
        record.map(|(report, _)| report.draining)
    }

    /// The peers to report to.
    pub fn connected_peers(&self) -> Vec<VoterId> {
        self.nodes().values().filter_map(|record| record.voter).collect()
    }

    /// Returns the voters' state as far as this node knows.
    pub fn voters(&self, view: &CoreStatus) -> VoterView {
        self.voter_view(&self.nodes(), view)
    }

    /// Returns the cluster's health as far as this node knows.
    pub fn health(&self, view: &CoreStatus) -> ClusterHealth {
        self.voters(view).health()
    }

    fn joiners(&self, config: &ClusterConfig) -> Vec<u64> {
        let join_requested = self.join_requested.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = join_requested.iter().filter(|(_, (_, when))| self.age(*when) < JOINING_FOR);
        let waits = |node: NodeId, store: StoreId| {
            config.member(node).is_none_or(|member| is_other_store(member, store))
        };
        let waiting = recent.filter(|(node, (store, _))| waits(**node, *store));
        waiting.map(|(node, _)| node.0).collect()
    }

    fn is_recent(&self, reported: Micros) -> bool {
        self.age(reported) < REACHABLE_FOR.plus(self.slack())
    }

    /// The time on the clock that the reports are dated with.
    pub fn now(&self) -> Micros {
        self.clock.monotonic()
    }

    fn age(&self, moment: Micros) -> Micros {
        self.clock.monotonic().since(moment)
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerRecord>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the configuration names a different store for this member.
fn is_other_store(member: &Member, store: StoreId) -> bool {
    member.store.is_some_and(|named| named != store)
}

/// Returns the nodes whose last report matches the predicate.
fn reported(nodes: &BTreeMap<NodeId, PeerRecord>, predicate: impl Fn(&Report) -> bool) -> Vec<u64> {
    let is_match =
        |record: &PeerRecord| record.report.as_ref().is_some_and(|(report, _)| predicate(report));
    nodes.iter().filter(|(_, record)| is_match(record)).map(|(node, _)| node.0).collect()
}

#[cfg(test)]
mod tests;

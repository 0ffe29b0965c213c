//! Status reports exchanged between nodes, and the cluster status built from them.
//!
//! Reports are informational: no write or commit depends on them. Each also carries the sender's durable watermark,
//! which the other nodes persist (`driver/watermarks.rs`).

#[path = "../../../bin/node/engine/src/peers/acme.rs"]
pub(crate) mod acme;
#[path = "../../../bin/node/engine/src/peers/backup.rs"]
pub(crate) mod backup;
#[path = "../../../bin/node/engine/src/peers/certificate.rs"]
pub(crate) mod certificate;
#[path = "peers/core_status.rs"]
mod core_status;
#[path = "peers/divergence.rs"]
mod divergence;
#[path = "peers/failover.rs"]
pub(crate) mod failover;
#[path = "peers/forks.rs"]
mod forks;
#[path = "peers/health.rs"]
pub(crate) mod health;
#[path = "../../../bin/node/engine/src/peers/health_summary.rs"]
mod health_summary;
#[path = "peers/links.rs"]
pub(crate) mod links;
#[path = "peers/problems.rs"]
pub(crate) mod problems;
#[path = "peers/setup.rs"]
mod setup;
#[path = "peers/storage.rs"]
pub(crate) mod storage;
#[path = "../../../bin/node/engine/src/peers/view.rs"]
mod view;
#[path = "peers/voter_view.rs"]
mod voter_view;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError, atomic::AtomicU64},
    time::{Duration, Instant},
};

use bytes::Bytes;
use chat::sealed::SealKeyId;
use election::{Index, NodeId, StoreId, Term, VoterId};
use replication::{ClusterConfig, DiskSpace, Member, Role, Watermark};
use serde::{Deserialize, Serialize};

pub use self::{
    core_status::CoreStatus,
    divergence::HashComparison,
    forks::ForkView,
    view::{ClusterView, NodeView},
    voter_view::Votes,
};
use self::{
    divergence::compare_hashes,
    failover::FailoverReport,
    forks::ReportedFork,
    health::ClusterHealth,
    links::{Cause, LinksReport},
    setup::{LastKnown, SetupReport},
    storage::StorageReport,
};
use crate::{datadir::level_hold::HoldFile, feature_level, seal::key_name};

/// Number of recent state hashes that a node keeps for comparison with its peers.
pub(crate) const HASH_SAMPLES_MAX: usize = 32;

/// A node counts as reachable for this long after its last report, plus the slack of the links.
const REACHABLE_FOR: Duration = Duration::from_millis(1_000);
/// A non-member is listed as joining for this long after its last admission request.
const JOINING_FOR: Duration = Duration::from_secs(5);

/// A node's status report.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Report {
    role: ReportedRole,
    term: u64,
    leader: Option<u64>,
    commit: u64,
    applied: u64,
    durable: u64,
    hash: u64,
    version: String,
    draining: bool,
    level: u16,
    /// The number of unreadable entries in its log.
    faulty: u64,
    /// The newest index at which nodes compare their states, and the running hash there.
    hash_sample: (u64, u64),
    /// Fields added since the first release. They are encoded last, so that each version can read the prefix it
    /// knows.
    #[serde(skip)]
    extension: ReportExtension,
}

/// The tail of a report, which older nodes do not send.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct ReportExtension {
    disk_space: Option<ReportedDiskSpace>,
    votes: Option<Votes>,
    /// The voters that the node receives nothing from. Encoded after all fields of earlier releases.
    #[serde(skip)]
    unreachable: Vec<u64>,
    /// Free space above the reserve, in units of [`storage::SPARE_BYTES`]. Encoded after `unreachable`.
    #[serde(skip)]
    spare: Option<u64>,
    /// Sent since release 0.3.0, after `spare`.
    #[serde(skip)]
    failover: Option<FailoverReport>,
    /// The stores that the node found to have a forked history. Encoded after `failover`.
    #[serde(skip)]
    forks: Vec<ReportedFork>,
    /// The id of the node's seal key. Encoded after `forks`.
    #[serde(skip)]
    seal_key: Option<SealKeyId>,
    /// Sent since release 0.4.0, after `seal_key`.
    #[serde(skip)]
    links: Option<LinksReport>,
    /// Encoded after `links`.
    #[serde(skip)]
    setup: Option<SetupReport>,
    /// Sent since release 0.5.0, last.
    #[serde(skip)]
    storage: StorageReport,
}

/// The node's free disk space level.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
enum ReportedDiskSpace {
    Enough,
    Low,
    None,
}

/// Values that are sent with a report but change too often to trigger one.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct VolatileStats {
    /// Leader only: the median of the cluster's clocks, in microseconds since 1970.
    pub(crate) clock_us: Option<u64>,
    /// The sender's durable watermark.
    pub(crate) disk: Option<Watermark>,
    /// The sender's clock, even if it has an unconfirmed gap, in microseconds since 1970.
    pub(crate) own_clock_us: Option<u64>,
}

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
enum ReportedRole {
    Follower,
    Candidate,
    Leader,
    Learner,
}

/// The newest report of every node.
#[derive(Debug)]
pub struct Reports {
    me: NodeId,
    started: Instant,
    nodes: Mutex<BTreeMap<NodeId, PeerRecord>>,
    /// The nodes that requested admission, with their stores and the time of their last request.
    join_requested: Mutex<BTreeMap<NodeId, (StoreId, Instant)>>,
    /// The id of this node's seal key.
    seal_key: Mutex<Option<SealKeyId>>,
    slack_us: AtomicU64,
    pub(crate) hold: HoldFile,
    sections: [u32; 3],
}

#[derive(Debug, Default)]
struct PeerRecord {
    voter: Option<VoterId>,
    /// When the current link came up.
    linked: Option<Instant>,
    report: Option<(Report, Instant)>,
    /// When the node reported last, even if the link was lost since.
    last: Option<Instant>,
    known: Option<LastKnown>,
    /// The state hashes that the node reported, by ascending index.
    hash_samples: VecDeque<(u64, u64)>,
    /// The result of probing its client port since the link went down.
    probed: Option<Cause>,
}

impl Report {
    /// Builds this node's report. `hash_sample` is the newest comparison index with its state hash.
    pub(crate) fn of(
        view: &CoreStatus,
        durable: Index,
        draining: bool,
        applied_and_hash: (u64, u64),
        hash_sample: (u64, u64),
    ) -> Self {
        let (applied, hash) = applied_and_hash;
        Self {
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
            level: feature_level::supported(),
            draining,
            faulty: 0,
            hash_sample,
            extension: ReportExtension {
                disk_space: Some(match view.disk_space {
                    DiskSpace::Enough => ReportedDiskSpace::Enough,
                    DiskSpace::Low => ReportedDiskSpace::Low,
                    DiskSpace::None => ReportedDiskSpace::None,
                }),
                ..ReportExtension::default()
            },
        }
    }

    /// Adds the voter information and the voters that this node receives nothing from.
    pub(crate) fn with_votes(mut self, votes: Votes, unreachable: Vec<u64>) -> Self {
        (self.extension.votes, self.extension.unreachable) = (Some(votes), unreachable);
        self
    }

    /// Adds the id of the node's seal key.
    pub(crate) const fn with_seal_key(mut self, id: Option<SealKeyId>) -> Self {
        self.extension.seal_key = id;
        self
    }

    /// Adds the number of unreadable log entries.
    pub(crate) fn with_faulty(self, faulty: u64) -> Self {
        Self { faulty, ..self }
    }

    /// Encodes the report together with the volatile values.
    pub(crate) fn encode(&self, volatile: VolatileStats) -> Bytes {
        let whole =
            postcard::to_allocvec(&(self, &self.extension, volatile.clock_us)).and_then(|bytes| {
                let bytes = volatile.disk.unwrap_or_default().append_to(bytes);
                let bytes = postcard::to_extend(
                    &(&self.extension.unreachable, self.extension.spare),
                    bytes,
                )?;
                postcard::to_extend(
                    &(
                        &self.extension.failover,
                        volatile.own_clock_us,
                        &self.extension.forks,
                        self.extension.seal_key,
                        &self.extension.links,
                        self.extension.setup,
                        self.extension.storage,
                    ),
                    bytes,
                )
            });
        // Plain numbers and a short text always encode.
        whole.unwrap_or_default().into()
    }

    /// Decodes a peer's report. Older versions send fewer fields, and newer ones may send more.
    fn decode(bytes: &[u8]) -> Option<(Self, VolatileStats)> {
        let (report, rest) = postcard::take_from_bytes::<Self>(bytes).ok()?;
        let Ok(((extension, clock_us), rest)) =
            postcard::take_from_bytes::<(ReportExtension, _)>(rest)
        else {
            return Some((report, VolatileStats::default()));
        };
        let (disk, rest) = Watermark::read_from(rest).unzip();
        let unreachable = rest.and_then(|rest| postcard::take_from_bytes(rest).ok());
        let (unreachable, rest) = unreachable.unwrap_or_default();
        let (spare, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((failover, own_clock_us, forks), rest) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let (seal_key, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (links, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (setup, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (storage, _newer) = postcard::take_from_bytes(rest).unwrap_or_default();
        let extension = ReportExtension {
            unreachable,
            spare,
            failover,
            forks,
            seal_key,
            links,
            setup,
            storage,
            ..extension
        };
        Some((Self { extension, ..report }, VolatileStats { clock_us, disk, own_clock_us }))
    }
}

impl Reports {
    /// Creates an empty set of reports for this node.
    pub fn new(me: NodeId) -> Self {
        let started = Instant::now();
        Self {
            me,
            started,
            nodes: Mutex::default(),
            join_requested: Mutex::default(),
            seal_key: Mutex::default(),
            slack_us: AtomicU64::new(0),
            hold: HoldFile::default(),
            sections: [0; 3],
        }
    }

    /// Sets the id of this node's seal key.
    pub(crate) fn set_seal_key(&self, id: Option<SealKeyId>) {
        *self.seal_key.lock().unwrap_or_else(PoisonError::into_inner) = id;
    }

    /// The id of a node's seal key, if it has reported one.
    pub(crate) fn seal_key(&self, node: NodeId) -> Option<SealKeyId> {
        if node == self.me {
            return *self.seal_key.lock().unwrap_or_else(PoisonError::into_inner);
        }
        self.nodes().get(&node)?.report.as_ref()?.0.extension.seal_key
    }

    /// Whether a peer reports another seal key, or none.
    pub(crate) fn disputes_seal_key(&self, id: SealKeyId) -> bool {
        let differs = |(report, _): &(Report, _)| report.extension.seal_key != Some(id);
        self.nodes()
            .iter()
            .any(|(node, it)| *node != self.me && it.report.as_ref().is_some_and(differs))
    }

    /// Stores this node's own report.
    pub(crate) fn set_own(&self, report: Report) {
        self.nodes().entry(self.me).or_default().report = Some((report, Instant::now()));
    }

    /// Whether `report` differs from this node's last report.
    pub(crate) fn has_changed(&self, report: &Report) -> bool {
        let nodes = self.nodes();
        let last_report = nodes.get(&self.me).and_then(|record| record.report.as_ref());
        last_report.is_none_or(|(last_report, _)| last_report != report)
    }

    /// Records that a peer connected with this identity.
    pub(crate) fn connected(&self, voter: VoterId) {
        let mut nodes = self.nodes();
        let record = nodes.entry(voter.node).or_default();
        (record.voter, record.linked) = (Some(voter), Some(Instant::now()));
    }

    /// Records a lost link. The peer counts as unreachable until it reports again.
    pub(crate) fn lost(&self, node: NodeId) {
        if let Some(record) = self.nodes().get_mut(&node) {
            *record =
                PeerRecord { last: record.last, known: record.known, ..PeerRecord::default() };
        }
    }

    /// Stores a peer's report and returns its volatile values. An undecodable report is ignored, since it may come
    /// from a newer version.
    pub(crate) fn on_report(&self, node: NodeId, bytes: &[u8]) -> Option<VolatileStats> {
        let (report, volatile) = Report::decode(bytes)?;
        let mut nodes = self.nodes();
        let record = nodes.entry(node).or_default();
        if report.hash_sample.0 > 0 && record.hash_samples.back() != Some(&report.hash_sample) {
            record.hash_samples.push_back(report.hash_sample);
            if record.hash_samples.len() > HASH_SAMPLES_MAX {
                record.hash_samples.pop_front();
            }
        }
        record.known = Some(LastKnown::of(&report));
        let now = Instant::now();
        (record.report, record.last) = (Some((report, now)), Some(now));
        Some(volatile)
    }

    /// Compares this node's state hashes with those that `voters` reported.
    pub(crate) fn compare_hashes(&self, own: &[(u64, u64)], voters: &[NodeId]) -> HashComparison {
        let nodes = self.nodes();
        let at = |node: NodeId, index: u64| {
            let hash_samples = &nodes.get(&node)?.hash_samples;
            hash_samples
                .iter()
                .rev()
                .find(|hash_sample| hash_sample.0 == index)
                .map(|hash_sample| hash_sample.1)
        };
        let comparisons = own.iter().rev().map(|&(index, hash)| {
            let reported: Vec<u64> = voters
                .iter()
                .filter_map(|node| if *node == self.me { Some(hash) } else { at(*node, index) })
                .collect();
            compare_hashes(index, hash, &reported, voters.len())
        });
        comparisons.max_by_key(HashComparison::severity).unwrap_or(HashComparison::Agrees)
    }

    /// Records a request to bind a store. The sender may not be a member yet.
    pub(crate) fn join_requested(&self, id: VoterId) {
        let mut join_requested = self.join_requested.lock().unwrap_or_else(PoisonError::into_inner);
        join_requested.retain(|_, (_, when)| when.elapsed() < JOINING_FOR);
        join_requested.insert(id.node, (id.store, Instant::now()));
    }

    /// Whether the node reports that it is draining. `None` if it has not reported.
    pub(crate) fn is_draining(&self, node: NodeId) -> Option<bool> {
        let nodes = self.nodes();
        let record = nodes.get(&node).and_then(|record| record.report.as_ref());
        record.map(|(report, _)| report.draining)
    }

    /// The peers to report to.
    pub(crate) fn connected_peers(&self) -> Vec<VoterId> {
        self.nodes().values().filter_map(|record| record.voter).collect()
    }

    /// Builds the cluster status.
    pub(crate) fn cluster_status(&self, cluster: &str, view: &CoreStatus) -> ClusterView {
        let (level_held, level_awaits) =
            (self.newest_hold().is_held, self.level_awaits(&view.config));
        let nodes = self.nodes();
        let level_of = |member: &Member| Some(nodes.get(&member.node)?.known?.level);
        let recent = |member: &Member| {
            let record = nodes.get(&member.node)?;
            // An empty store that is waiting to replace a lost one is not that member.
            let is_other_store =
                record.voter.is_some_and(|voter| is_other_store(member, voter.store));
            let (report, when) = record.report.as_ref().filter(|_| !is_other_store)?;
            (member.node == self.me || self.is_recent(*when)).then_some(report)
        };
        let members =
            || view.config.voters.iter().chain(&view.config.learners).chain(&view.config.known);
        let commit =
            members().filter_map(recent).map(|report| report.commit).fold(view.commit.0, u64::max);
        let voter_view = self.voter_view(&nodes, view);
        let health = voter_view.health();
        let ClusterHealth { serves, copies, survives, ready_in_s, needs, summary, .. } = health;
        let forks = forks::reported_forks(&nodes, &view.config);
        ClusterView {
            cluster: cluster.to_owned(),
            node: self.me.0,
            leader: view.leader.map(|node| node.0),
            term: view.term.0,
            mode: voter_view.voting.mode_name(),
            level: view.level,
            level_held,
            level_awaits,
            survives,
            ready_in_s,
            serves,
            needs,
            lost_disks: voter_view.lost_disks.clone(),
            needs_recovery: health.needs_recovery,
            copies,
            summary: forks::with_warning(summary, &forks),
            forks,
            nodes: members()
                .map(|member| NodeView {
                    part: membership(&view.config, &voter_view.voting.voters, member),
                    too_old: level_of(member).is_some_and(|level| level < view.level),
                    ..node_view(member, recent(member), view.term, commit)
                })
                .collect(),
            problems: voter_view.problems,
            joiners: self.joiners(&view.config),
            times_stand: None,
            public: None,
            certificate_fault: None,
            public_certificate: None,
            node_certificate_expires: None,
            acme: None,
            sealed_with: None,
            seal_keys: Vec::new(),
            retention_overdue_h: None,
            backup: None,
            page: None,
        }
    }

    /// Returns the cluster's health as far as this node knows.
    pub(super) fn health(&self, view: &CoreStatus) -> ClusterHealth {
        self.voter_view(&self.nodes(), view).health()
    }

    fn joiners(&self, config: &ClusterConfig) -> Vec<u64> {
        let join_requested = self.join_requested.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = join_requested.iter().filter(|(_, (_, when))| when.elapsed() < JOINING_FOR);
        let waits = |node: NodeId, store: StoreId| {
            config.member(node).is_none_or(|member| is_other_store(member, store))
        };
        let waiting = recent.filter(|(node, (store, _))| waits(**node, *store));
        waiting.map(|(node, _)| node.0).collect()
    }

    fn is_recent(&self, reported: Instant) -> bool {
        reported.elapsed() < REACHABLE_FOR + self.slack()
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerRecord>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the configuration names a different store for this member.
fn is_other_store(member: &Member, store: StoreId) -> bool {
    member.store.is_some_and(|named| named != store)
}

/// Builds a member's status, relative to the newest known term and commit index.
fn node_view(member: &Member, report: Option<&Report>, term: Term, commit: u64) -> NodeView {
    let role = match report.map(|report| report.role) {
        None => "absent",
        // A leader of an older term is deposed, though it may not know yet.
        Some(ReportedRole::Leader) if report.is_some_and(|report| report.term == term.0) => {
            "leader"
        }
        Some(ReportedRole::Follower | ReportedRole::Leader) => "follower",
        Some(ReportedRole::Candidate) => "candidate",
        Some(ReportedRole::Learner) => "learner",
    };
    let applied = report.map_or(0, |report| report.applied);
    let failover = report.and_then(|report| report.extension.failover.as_ref());
    let links = report.and_then(|report| report.extension.links.as_ref());
    NodeView {
        id: member.node.0,
        role,
        part: "voter",
        draining: report.is_some_and(|report| report.draining),
        reachable: report.is_some(),
        term: report.map_or(0, |report| report.term),
        commit: report.map_or(0, |report| report.commit),
        applied,
        durable: report.map_or(0, |report| report.durable),
        faulty: report.map_or(0, |report| report.faulty),
        room: report.and_then(|report| report.extension.disk_space).map(|space| match space {
            ReportedDiskSpace::Enough => "enough",
            ReportedDiskSpace::Low => "low",
            ReportedDiskSpace::None => "none",
        }),
        lag: commit.saturating_sub(applied),
        copied_bytes: report.and_then(|report| report.extension.storage.activity.copied_bytes),
        version: report.map_or_else(String::new, |report| report.version.clone()),
        level: report.map_or(0, |report| report.level),
        hash: report.map_or_else(String::new, |report| format!("{:016x}", report.hash)),
        hash_index: applied,
        too_old: false,
        config: report.and_then(|it| it.extension.setup).map(SetupReport::section_checksums),
        disk: member.store.map(|store| format!("{:032x}", store.0)),
        client: member.client.clone(),
        fence: failover.and_then(|failover| failover.fence.clone()),
        clock_gap: failover.and_then(|failover| failover.clock_gap.clone()),
        seal_key: report.and_then(|report| report.extension.seal_key.as_ref()).map(key_name),
        links: links.map(LinksReport::views).unwrap_or_default(),
        fsync_ms: links.and_then(|links| links.fsync_us).map(|us| us as f64 / 1e3),
    }
}

/// Returns the member's kind of membership, given the voters of the newest configuration.
fn membership(config: &ClusterConfig, voters: &[u64], member: &Member) -> &'static str {
    if voters.contains(&member.node.0) {
        "voter"
    } else if config.learners.contains(member) {
        "learner"
    } else {
        "known"
    }
}

/// Returns the nodes whose last report matches the predicate.
fn reported(nodes: &BTreeMap<NodeId, PeerRecord>, predicate: impl Fn(&Report) -> bool) -> Vec<u64> {
    let is_match =
        |record: &PeerRecord| record.report.as_ref().is_some_and(|(report, _)| predicate(report));
    nodes.iter().filter(|(_, record)| is_match(record)).map(|(node, _)| node.0).collect()
}

#[cfg(test)]
#[path = "peers/tests.rs"]
mod tests;

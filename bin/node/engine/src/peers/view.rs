//! The cluster status that clients receive.

use std::collections::BTreeMap;

use replicated_log::{
    CheckpointFailure,
    peers::{ForkView, failover::FenceStatus, links::LinkView, problems::NodeProblem},
};
use serde::Serialize;

use super::{
    acme::AcmeStatus, backup::BackupStatus, certificate::PublicCertificate, findings::NodeFinding,
    offsite::OffsiteStatus,
};
use crate::clock::{ClockGap, FrozenTimestamps};

/// The cluster status as one node sees it: the response of `GET /v1/cluster`.
#[derive(Clone, Debug, Default, Serialize, utoipa::ToSchema)]
pub struct ClusterView {
    /// The cluster's name.
    pub cluster: String,
    /// The responding node's id.
    pub node: u64,
    /// The leader's node id, if known.
    pub leader: Option<u64>,
    /// The newest term known.
    pub term: u64,
    /// The quorum mode: `majority`; `pair`; `armed` (a designated one of two voters may continue alone); `fenced`
    /// (either may, with proof that the other is down); or `solo`.
    pub mode: &'static str,
    /// The feature level that every node is known to support.
    pub level: u16,
    /// An operator keeps the feature level from rising. Absent otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub level_held: bool,
    /// Absent nodes that may hold the feature level, so that it does not rise yet. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub level_awaits: Vec<u64>,
    /// The maximal sets of voters whose simultaneous failure is currently tolerated.
    pub survives: Vec<Vec<u64>>,
    /// Seconds until unresponsive voters are removed and another failure is tolerated. Present only while none is
    /// tolerated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_in_s: Option<u64>,
    /// Whether chat is available: there is a leader with a responsive quorum.
    pub serves: bool,
    /// The minimal sets of nodes that restore chat when started. Empty while chat is available, or while the
    /// running nodes can recover by themselves.
    pub needs: Vec<Vec<u64>>,
    /// Voters that run with an empty or foreign data directory. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_disks: Vec<u64>,
    /// Chat is down and a lost disk is needed to elect a leader: see `holdfast recover`. Absent otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_recovery: bool,
    /// The voters whose wait for their peers keeps chat down. Clients get them in the steps of the outage.
    #[serde(skip)]
    pub waiting: Vec<u64>,
    /// The running node with the most data. Clients get it in the steps of a recovery.
    #[serde(skip)]
    pub best_copy: Option<u64>,
    /// Whether a legal hold is on, during which deleting frees no space.
    #[serde(skip)]
    pub legal_hold: bool,
    /// The minimum number of disks that hold an acknowledged write.
    pub copies: usize,
    /// One sentence on the failures that are tolerated, or on how to restore chat while it is down.
    pub summary: String,
    /// The conditions on any node that need an operator.
    pub findings: Vec<NodeFinding>,
    /// Every node of the configuration.
    pub nodes: Vec<NodeView>,
    /// Nodes that have the cluster's certificate and wait to be admitted.
    pub joiners: Vec<u64>,
    /// The highest id that a member has or had. Absent for guests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub highest_node_id: Option<u64>,
    /// Broken links and stalled disks whose cause is known. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<NodeProblem>,
    /// Members whose history has forked from that of the responding node. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub forks: Vec<ForkView>,
    /// Present while message timestamps are frozen: clocks were wrong, and real time has yet to catch up with log
    /// time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times_stand: Option<FrozenTimestamps>,
    /// The seconds by which retention is overdue by the date, usually after a downtime. Absent while it is on time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expiry_delay_s: Option<u64>,
    /// The seconds by which the date that the responding node would confirm is ahead of `Holdfast-Time`. Absent up to
    /// five minutes in either direction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_difference_s: Option<i64>,
    /// The team's public URL, which resolves to all nodes and is the base of links. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public: Option<String>,
    /// A problem with the responding node's certificate files. If new files are unusable, the previous certificates
    /// stay in use. Absent if there is no problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_fault: Option<String>,
    /// The responding node's public certificate. Absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_certificate: Option<PublicCertificate>,
    /// The expiry of the responding node's own certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_certificate_expires: Option<String>,
    /// The expiry of the cluster CA, in the responding node's copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca_expires: Option<String>,
    /// ACME issuance. Absent unless the responding node has `tls.client = "acme"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub acme: Option<AcmeStatus>,
    /// The id of the seal key that the cluster's secrets are encrypted with. Absent if there are no secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sealed_with: Option<String>,
    /// The ids of all seal keys in use, starting with `sealed_with`. Absent if there are no secrets.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub seal_keys: Vec<String>,
    /// The most hours for which a message has outlived its retention period. Absent below one hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention_overdue_h: Option<u64>,
    /// The responding node's scheduled backups. Absent if it takes none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// The cluster's off-site backups. Absent unless they are on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offsite: Option<OffsiteStatus>,
    /// The build id of the responding node's web client. An open client with another build id is outdated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub page: Option<&'static str>,
    /// A value that changes whenever `GET /v1/cluster/timeline` does. Absent if there are no events.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeline_tag: Option<u32>,
}

impl ClusterView {
    /// Returns only what a client needs to fail over. The rest is the operators' business, and stays empty.
    #[must_use]
    pub fn for_guests(self) -> Self {
        let Self { cluster, node, leader, mode, level, serves, public, page, nodes, .. } = self;
        let nodes = nodes.into_iter().map(
            |NodeView { id, role, part, client, reachable, draining, .. }| NodeView {
                id,
                role,
                part,
                client,
                reachable,
                draining,
                ..NodeView::default()
            },
        );
        Self {
            cluster,
            node,
            leader,
            mode,
            level,
            serves,
            public,
            page,
            nodes: nodes.collect(),
            ..Self::default()
        }
    }
}

/// One node of a [`ClusterView`].
#[derive(Clone, Debug, Default, Serialize, utoipa::ToSchema)]
pub struct NodeView {
    /// The node id.
    pub id: u64,
    /// `leader`, `follower`, `candidate`, `learner` or `absent`.
    pub role: &'static str,
    /// Its membership: `voter`, `learner`, or `known` (rejoins when it returns).
    pub part: &'static str,
    /// Whether it is drained and so does not lead.
    pub draining: bool,
    /// Whether it has reported recently: within a second, or longer on slow links.
    pub reachable: bool,
    /// The newest term it knows.
    pub term: u64,
    /// Its commit index.
    pub commit: u64,
    /// Its applied index.
    pub applied: u64,
    /// The newest index of its log that is fsynced.
    pub durable: u64,
    /// The number of unreadable entries in its log, which it repairs from other nodes.
    pub faulty: u64,
    /// Its free disk space relative to `storage.reserve_bytes`: `enough`; `low` (it does not lead, but accepts
    /// entries from a leader); or `none` (it accepts no new content). Null if unknown.
    pub room: Option<&'static str>,
    /// The space to free on its host, if deleting content cannot free any. Clients get it in a finding.
    #[serde(skip)]
    pub bytes_to_free: Option<u64>,
    /// Present while its checkpoints fail their check. Nothing is lost, but its log grows and erasure waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checkpoint_failure: Option<CheckpointFailure>,
    /// Present while its checkpoint differs from a voter's, and no majority agrees with it. In English.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checkpoint_warning: Option<String>,
    /// The difference between the cluster's commit index and its applied index.
    pub lag: u64,
    /// The bytes that its state transfer has copied so far. Absent unless it is copying a checkpoint and the history
    /// from another node; `applied` does not advance until that is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copied_bytes: Option<u64>,
    /// Its version.
    pub version: String,
    /// The highest feature level that its version supports; 0 while it is absent.
    pub level: u16,
    /// The version that it last ran does not support the cluster's feature level. Absent otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub too_old: bool,
    /// Checksums of the sections of its `node.toml` and of the files that should be the same on all nodes. Absent if
    /// it is unreachable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub config: Option<BTreeMap<String, String>>,
    /// The running hash of its state, in hex, at `hash_index`.
    pub hash: String,
    /// The log index of `hash`.
    pub hash_index: u64,
    /// The random id of its data directory, in hex; null if unknown. With another id it counts as a different
    /// voter, and the old one's votes and acknowledgements no longer apply.
    pub disk: Option<String>,
    /// Its public address.
    pub client: String,
    /// Its peer address. Present only for `holdfast invite`, which signs with the node's key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// The state of its fence command. Absent if it has none or is unreachable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fence: Option<FenceStatus>,
    /// An unconfirmed jump of its clock. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_gap: Option<ClockGap>,
    /// Its host's clock, if it is reachable. Clients get a difference in a finding.
    #[serde(skip)]
    pub host_us: Option<u64>,
    /// The id of its seal key. Absent if it has none or is unreachable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seal_key: Option<String>,
    /// Its links to the other nodes. Absent if it is unreachable, and in WebSocket frames.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkView>,
    /// The median time of its recent fsyncs. Absent in the same cases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fsync_ms: Option<f64>,
}

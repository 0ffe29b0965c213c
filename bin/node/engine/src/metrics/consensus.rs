//! Consensus and the driver: role, term, log, proposals, peers.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use election::NodeId;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family},
    registry::{Registry, Unit},
};
use replicated_log::threads::{Leadership, QueueLengths};
use replication::{Lane, Outcome, PeerStatus, ProposeError, Role, Status};

use super::{IntGauge, SecondsGauge, bytes, count, counter, gauge};

/// Consensus and driver metrics.
#[derive(Clone, Debug)]
pub struct Core {
    roles: Family<RoleLabel, IntGauge>,
    term: IntGauge,
    election_timeout: SecondsGauge,
    commit: IntGauge,
    applied: IntGauge,
    lag: IntGauge,
    durable: IntGauge,
    last: IntGauge,
    elections_started: Counter,
    elections_won: Counter,
    leader_changes: Counter,
    proposals: Family<OutcomeLabel, Counter>,
    proposals_waiting: IntGauge,
    queue_bytes: IntGauge,
    queue_ops: IntGauge,
    messages: Family<LaneLabel, Counter>,
    peers: Peers,
}

#[derive(Clone, Debug, Default)]
struct Peers {
    /// The peers that currently have metric series.
    exported: Arc<Mutex<BTreeSet<u64>>>,
    connected: Family<PeerLabel, IntGauge>,
    round_trip: Family<PeerLabel, SecondsGauge>,
    lag: Family<PeerLabel, IntGauge>,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct RoleLabel {
    role: &'static str,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct OutcomeLabel {
    outcome: &'static str,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct LaneLabel {
    lane: &'static str,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct PeerLabel {
    peer: u64,
}

/// The outcomes that a proposal may have.
const OUTCOMES: [&str; 8] = [
    "committed",
    "no_leader",
    "busy",
    "disk_full",
    "draining",
    "too_large",
    "no_successor",
    "unknown",
];

impl Core {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let roles = Family::default();
        registry.register("role", "1 for this node's current role", roles.clone());
        let proposals: Family<OutcomeLabel, Counter> = Family::default();
        for outcome in OUTCOMES {
            // Initialise every outcome to zero, so that the first rejection shows as an increase.
            drop(proposals.get_or_create(&OutcomeLabel { outcome }));
        }
        let help = "Completed proposals from this node's clients, by outcome";
        registry.register("proposals", help, proposals.clone());
        let election_timeout = SecondsGauge::default();
        let help = "Current election timeout, excluding rank and jitter";
        registry.register_with_unit(
            "election_timeout",
            help,
            Unit::Seconds,
            election_timeout.clone(),
        );
        let messages = Family::default();
        let help = "Messages sent to other nodes, by lane";
        registry.register("peer_messages", help, messages.clone());
        Self {
            roles,
            term: gauge(registry, "term", "The newest term known"),
            election_timeout,
            commit: gauge(registry, "commit_index", "Highest committed log index"),
            applied: gauge(registry, "applied_index", "Highest applied log index"),
            lag: gauge(registry, "applied_lag_entries", "Entries committed but not yet applied"),
            durable: gauge(registry, "durable_index", "Highest log index fsynced on this node"),
            last: gauge(registry, "last_index", "Last log index on this node"),
            elections_started: counter(
                registry,
                "elections_started",
                "Elections started by this node",
            ),
            elections_won: counter(registry, "elections_won", "Elections won by this node"),
            leader_changes: counter(registry, "leader_changes", "Leader changes seen by this node"),
            proposals,
            proposals_waiting: gauge(
                registry,
                "proposals_waiting",
                "Pending proposals from this node's clients",
            ),
            queue_bytes: bytes(registry, "log_queue", "Bytes queued for the WAL writer"),
            queue_ops: gauge(
                registry,
                "log_queue_operations",
                "Operations queued for the WAL writer",
            ),
            messages,
            peers: Peers::register(registry),
        }
    }

    /// Records a change of role or leader.
    pub(crate) fn record_role(&self, before: Leadership, after: Leadership) {
        let became =
            |role: Role| after.role == role && (before.role != role || before.term != after.term);
        if became(Role::Candidate) {
            self.elections_started.inc();
        }
        if became(Role::Leader) {
            self.elections_won.inc();
        }
        if after.leader.is_some() && (after.leader, after.term) != (before.leader, before.term) {
            self.leader_changes.inc();
        }
    }

    /// Records a proposal's outcome.
    pub(crate) fn record_outcomes(&self, outcome: Outcome, count: u64) {
        let outcome = match outcome {
            Outcome::Committed(_) => "committed",
            Outcome::NotAccepted(ProposeError::NoLeader) => "no_leader",
            Outcome::NotAccepted(ProposeError::Busy) => "busy",
            Outcome::NotAccepted(ProposeError::NoSpace) => "disk_full",
            Outcome::NotAccepted(ProposeError::Draining | ProposeError::Stopped) => "draining",
            Outcome::NotAccepted(ProposeError::Outvoted) => "outvoted",
            Outcome::NotAccepted(ProposeError::TooLarge) => "too_large",
            Outcome::NotAccepted(ProposeError::NoSuccessor) => "no_successor",
            Outcome::NotAccepted(
                ProposeError::ConfigPending
                | ProposeError::AlreadyMember
                | ProposeError::NotMember
                | ProposeError::LastVoter
                | ProposeError::Full
                | ProposeError::WouldSplit
                | ProposeError::NoQuorum
                | ProposeError::Unsupported,
            ) => "config_refused",
            Outcome::Unknown => "unknown",
        };
        self.proposals.get_or_create(&OutcomeLabel { outcome }).inc_by(count);
    }

    /// Counts a message that was passed to the transport.
    pub(crate) fn record_sent(&self, lane: Lane) {
        let lane = match lane {
            Lane::Control => "control",
            Lane::Log => "log",
            Lane::Bulk => "bulk",
        };
        self.messages.get_or_create(&LaneLabel { lane }).inc();
    }

    /// Updates the gauges. The driver calls this several times a second.
    pub(crate) fn sample(
        &self,
        status: &Status,
        waiting: QueueLengths,
        round_trip: impl Fn(NodeId) -> Option<Duration>,
    ) {
        for (name, role) in [
            ("follower", &[Role::Follower][..]),
            ("candidate", &[Role::PreCandidate, Role::Candidate]),
            ("leader", &[Role::Leader]),
            ("learner", &[Role::Learner]),
        ] {
            let is_current = u64::from(role.contains(&status.role));
            self.roles.get_or_create(&RoleLabel { role: name }).set(is_current);
        }
        self.term.set(status.term.0);
        let timeout = Duration::from_micros(status.election_timeout.0);
        self.election_timeout.set(timeout.as_secs_f64());
        self.durable.set(status.durable.0);
        self.last.set(status.last.index.0);
        self.queue_bytes.set(count(waiting.queue_bytes));
        self.queue_ops.set(count(waiting.queue_ops));
        self.proposals_waiting.set(count(waiting.proposals));
        for peer in &status.peers {
            let round_trip = round_trip(peer.node).filter(|_| peer.connected);
            self.peers.sample(peer, status.last.index.0, round_trip);
        }
        self.peers.retain(&status.peers);
    }

    /// Updates the applied and commit indexes. Read `applied` first, to avoid reporting a lag that never existed.
    pub(crate) fn set_progress(&self, applied: u64, commit: u64) {
        self.applied.set(applied);
        self.commit.set(commit);
        self.lag.set(commit.saturating_sub(applied));
    }
}

impl Peers {
    fn register(registry: &mut Registry) -> Self {
        let peers = Self::default();
        let help = "1 while the link to the other node is up";
        registry.register("peer_connected", help, peers.connected.clone());
        let help = "Round-trip time to the other node, while the link is up";
        registry.register_with_unit(
            "peer_round_trip",
            help,
            Unit::Seconds,
            peers.round_trip.clone(),
        );
        let help = "Entries by which the other node lags; reported by the leader only";
        registry.register("peer_lag_entries", help, peers.lag.clone());
        peers
    }

    /// Removes the series of former members, whose stale values would otherwise alert forever.
    fn retain(&self, peers: &[PeerStatus]) {
        let members: BTreeSet<u64> = peers.iter().map(|peer| peer.node.0).collect();
        let mut exported = self.exported.lock().unwrap_or_else(PoisonError::into_inner);
        for &peer in exported.difference(&members) {
            let label = PeerLabel { peer };
            self.connected.remove(&label);
            self.round_trip.remove(&label);
            self.lag.remove(&label);
        }
        *exported = members;
    }

    /// Unknown values are removed, because a stale value would look current.
    fn sample(&self, peer: &PeerStatus, last: u64, round_trip: Option<Duration>) {
        let label = PeerLabel { peer: peer.node.0 };
        self.connected.get_or_create(&label).set(u64::from(peer.connected));
        match round_trip {
            Some(span) => drop(self.round_trip.get_or_create(&label).set(span.as_secs_f64())),
            None => drop(self.round_trip.remove(&label)),
        }
        match peer.matched {
            Some(matched) => {
                self.lag.get_or_create(&label).set(last.saturating_sub(matched.0));
            }
            None => drop(self.lag.remove(&label)),
        }
    }
}

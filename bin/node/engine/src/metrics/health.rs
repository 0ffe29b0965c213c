//! Cluster health metrics, as seen by this node.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
};

use prometheus_client::{encoding::EncodeLabelSet, metrics::family::Family, registry::Registry};
use replicated_log::peers::health::ClusterHealth;

use super::{IntGauge, count, gauge};

/// Availability and fault tolerance metrics.
#[derive(Clone, Debug)]
pub struct HealthMetrics {
    serves: IntGauge,
    copies: IntGauge,
    voters: IntGauge,
    target_voters: IntGauge,
    /// Members whose history has forked.
    pub(crate) forks: IntGauge,
    pub(crate) checkpoint_failing: IntGauge,
    tolerated: Family<NodeLabel, IntGauge>,
    /// The nodes that currently have a series.
    exported: Arc<Mutex<BTreeSet<u64>>>,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct NodeLabel {
    node: u64,
}

impl HealthMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let tolerated = Family::default();
        let help = "1 if the cluster currently tolerates the failure of this voter";
        registry.register("loss_survived", help, tolerated.clone());
        Self {
            serves: gauge(registry, "serves", "1 while there is a leader with a responsive quorum"),
            copies: gauge(
                registry,
                "copies",
                "Minimum number of disks that hold an acknowledged write",
            ),
            voters: gauge(registry, "voters", "Current number of voters"),
            target_voters: gauge(registry, "voters_wanted", "Target number of voters"),
            forks: gauge(registry, "forks", "Members whose history has forked from this node's"),
            checkpoint_failing: gauge(
                registry,
                "checkpoint_failing",
                "1 while this node's checkpoints fail their check, so that compaction and erasure wait",
            ),
            tolerated,
            exported: Arc::default(),
        }
    }

    /// Updates the gauges. The driver calls this several times a second.
    pub(crate) fn sample(&self, health: &ClusterHealth, target_voters: u8) {
        self.serves.set(u64::from(health.serves));
        self.copies.set(count(health.copies));
        self.voters.set(count(health.voters.len()));
        self.target_voters.set(u64::from(target_voters));
        for &node in &health.voters {
            let is_tolerated = health.survives.iter().any(|set| set.contains(&node));
            self.tolerated.get_or_create(&NodeLabel { node }).set(u64::from(is_tolerated));
        }
        let voters: BTreeSet<u64> = health.voters.iter().copied().collect();
        let mut exported = self.exported.lock().unwrap_or_else(PoisonError::into_inner);
        for &node in exported.difference(&voters) {
            self.tolerated.remove(&NodeLabel { node });
        }
        *exported = voters;
    }
}

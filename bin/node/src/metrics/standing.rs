//! How the cluster stands, as this node knows it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError},
};

use prometheus_client::{encoding::EncodeLabelSet, metrics::family::Family, registry::Registry};

use super::{Level, count, level};
use crate::peers::standing::Standing;

/// Whether chat is served, and what the cluster would survive.
#[derive(Clone, Debug)]
pub(crate) struct Stands {
    serves: Level,
    copies: Level,
    voters: Level,
    wanted: Level,
    /// Members whose history has forked.
    pub(crate) forks: Level,
    survived: Family<NodeLabel, Level>,
    /// The nodes that have a figure.
    told: Arc<Mutex<BTreeSet<u64>>>,
}

#[derive(Clone, Debug, EncodeLabelSet, Eq, Hash, PartialEq)]
struct NodeLabel {
    node: u64,
}

impl Stands {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let survived = Family::default();
        let help = "1 if the loss of this voter alone is survived now";
        registry.register("loss_survived", help, survived.clone());
        Self {
            serves: level(
                registry,
                "serves",
                "1 while a leader is known whom enough voters answer",
            ),
            copies: level(
                registry,
                "copies",
                "On so many disks an acknowledged write is, at least",
            ),
            voters: level(registry, "voters", "Nodes that vote now"),
            wanted: level(registry, "voters_wanted", "Nodes that vote when all are there"),
            forks: level(
                registry,
                "forks",
                "Members whose disks hold another history than this node",
            ),
            survived,
            told: Arc::default(),
        }
    }

    /// Take the present standing; the driver gives it a few times a second.
    pub(crate) fn sample(&self, standing: &Standing, wanted: u8) {
        self.serves.set(u64::from(standing.serves));
        self.copies.set(count(standing.copies));
        self.voters.set(count(standing.voters.len()));
        self.wanted.set(u64::from(wanted));
        for &node in &standing.voters {
            let is_survived = standing.survives.iter().any(|set| set.contains(&node));
            self.survived.get_or_create(&NodeLabel { node }).set(u64::from(is_survived));
        }
        let voters: BTreeSet<u64> = standing.voters.iter().copied().collect();
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        for &node in told.difference(&voters) {
            self.survived.remove(&NodeLabel { node });
        }
        *told = voters;
    }
}

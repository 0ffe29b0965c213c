//! The part of a report that the operator controls: the hold of the feature level, and the application's settings
//! that should be the same on all nodes.

use election::NodeId;
use replication::ClusterConfig;
use serde::{Deserialize, Serialize};

use super::{Report, Reports};
use crate::datadir::level_hold::{Hold, HoldFile};

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub struct SetupReport {
    /// The hold that the node has stored.
    hold: Hold,
    /// Checksums of three groups of settings.
    pub checksums: [u32; 3],
}

/// The part of a peer's last report that still counts when its link is lost.
#[derive(Clone, Copy, Debug)]
pub(super) struct LastKnown {
    pub(super) level: u16,
    hold: Hold,
}

impl LastKnown {
    pub(super) fn of(report: &Report) -> Self {
        let hold = report.extension.setup.map(|setup| setup.hold).unwrap_or_default();
        Self { level: report.level, hold }
    }
}

impl Report {
    pub fn with_setup(mut self, reports: &Reports) -> Self {
        self.extension.runtime_level = 1;
        self.extension.setup =
            Some(SetupReport { hold: reports.hold.stored(), checksums: reports.checksums });
        self
    }
}

impl Reports {
    /// Adds the hold that the data directory has, and the checksums of the application's settings.
    #[must_use]
    pub fn with_setup(self, hold: HoldFile, checksums: [u32; 3]) -> Self {
        Self { hold, checksums, ..self }
    }

    /// The newest hold that this node has heard of.
    pub fn newest_hold(&self) -> Hold {
        let nodes = self.nodes();
        nodes.values().filter_map(|it| Some(it.known?.hold)).fold(self.hold.stored(), Hold::max)
    }

    /// A reachable peer that supports holds, and has yet to store this one.
    pub fn lacks_hold(&self, hold: Hold) -> Option<NodeId> {
        self.nodes().iter().find_map(|(node, record)| {
            let (report, when) = record.report.as_ref()?;
            (self.is_recent(*when) && report.extension.setup?.hold < hold).then_some(*node)
        })
    }

    /// The members that may have a hold that nobody else knows of, because they have not reported since this node
    /// started. An upgrade waits for them, unless the operator has released it. A new cluster is at level 1.
    pub fn level_awaits(&self, config: &ClusterConfig) -> Vec<u64> {
        let agreed = config.level.max(self.hold.stored().released_to);
        if config.level <= 1 || agreed >= self.level {
            return Vec::new();
        }
        let nodes = self.nodes();
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let peers = members.map(|member| member.node).filter(|node| *node != self.me);
        peers
            .filter(|node| nodes.get(node).is_none_or(|it| it.known.is_none()))
            .map(|node| node.0)
            .collect()
    }
}

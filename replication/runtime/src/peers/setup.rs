//! The part of a report that the operator controls: the hold of the feature level, and the sections of `node.toml`
//! that should be the same on all nodes.

use std::collections::{BTreeMap, BTreeSet};

use election::NodeId;
use replication::ClusterConfig;
use serde::{Deserialize, Serialize};

use super::{Report, Reports};
use crate::{
    config::{Config, Sso},
    datadir::level_hold::{Hold, HoldFile},
    feature_level,
};

const SECTIONS: [&str; 3] = ["sso", "outbound", "push"];

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub(super) struct SetupReport {
    /// The hold that the node has stored.
    hold: Hold,
    /// A checksum of each of [`SECTIONS`].
    sections: [u32; 3],
}

impl SetupReport {
    pub(super) fn section_checksums(self) -> BTreeMap<&'static str, String> {
        SECTIONS.into_iter().zip(self.sections.map(|sum| format!("{sum:08x}"))).collect()
    }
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
    pub(crate) fn with_setup(mut self, reports: &Reports) -> Self {
        self.extension.setup =
            Some(SetupReport { hold: reports.hold.stored(), sections: reports.sections });
        self
    }
}

impl Reports {
    /// Creates the reports of a node, with the hold that its data directory has.
    #[must_use]
    pub fn of_node(config: &Config) -> Self {
        let hold = HoldFile::open(&config.node.data_dir);
        Self { hold, sections: checksums(config), ..Self::new(config.node.id) }
    }

    /// The newest hold that this node has heard of.
    pub(crate) fn newest_hold(&self) -> Hold {
        let nodes = self.nodes();
        nodes.values().filter_map(|it| Some(it.known?.hold)).fold(self.hold.stored(), Hold::max)
    }

    /// A reachable peer that supports holds, and has yet to store this one.
    pub(crate) fn lacks_hold(&self, hold: Hold) -> Option<NodeId> {
        self.nodes().iter().find_map(|(node, record)| {
            let (report, when) = record.report.as_ref()?;
            (self.is_recent(*when) && report.extension.setup?.hold < hold).then_some(*node)
        })
    }

    /// The members that may have a hold that nobody else knows of, because they have not reported since this node
    /// started. An upgrade waits for them, unless the operator has released it. A new cluster is at level 1.
    pub(crate) fn level_awaits(&self, config: &ClusterConfig) -> Vec<u64> {
        let agreed = config.level.max(self.hold.stored().released_to);
        if config.level <= 1 || agreed >= feature_level::supported() {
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

/// Leaves out the order of lists, and the paths and proxy addresses, which may differ between hosts.
fn checksums(Config { sso, outbound, push, .. }: &Config) -> [u32; 3] {
    let sso = sso.iter().flat_map(|Sso { client, required_group, .. }| {
        [&client.issuer, &client.client_id, &client.groups_claim]
            .into_iter()
            .chain(&client.scopes)
            .chain(&client.trusted_audiences)
            .chain(required_group)
    });
    let networks = outbound.allowed_networks.iter().map(ToString::to_string);
    let options = format!("{} {}", outbound.proxy.is_some(), outbound.ca_file.is_some());
    let sections: [BTreeSet<String>; 3] = [
        sso.cloned().collect(),
        networks.chain(outbound.allowed_hosts.iter().cloned()).chain([options]).collect(),
        push.hosts.iter().cloned().chain([push.delay.as_millis().to_string()]).collect(),
    ];
    sections.map(|values| crc32fast::hash(Vec::from_iter(values).join("\n").as_bytes()))
}

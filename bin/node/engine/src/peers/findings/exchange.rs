//! The packets in which each node broadcasts its own findings and checksums. They are JSON, so that later releases can
//! add codes and fields.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::NodeFinding;
use crate::peers::offsite::Shipping;

/// The time between a node's packets. Each is complete, so any may be lost.
pub const INTERVAL: Duration = Duration::from_secs(5);
/// A node that goes back to an older release stays reachable, but sends no more packets.
pub(super) const VALID_FOR: Duration = Duration::from_mins(1);
/// The findings in one packet. The admins' route has all.
pub(super) const FINDINGS_MAX: usize = 32;
/// The first byte of a packet, with which no other broadcast begins.
const MARKER: u8 = 0x7d;

/// The part of the cluster status that only one node knows.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct HostReport {
    pub(crate) node: u64,
    pub(crate) findings: Vec<NodeFinding>,
    /// The id of the key of the checksums.
    pub(crate) seal_key: Option<String>,
    pub(crate) checksums: BTreeMap<String, String>,
    /// Only the leader has this.
    pub(crate) shipping: Option<Shipping>,
}

/// The newest report of each node.
#[derive(Debug, Default)]
pub(crate) struct HostReports {
    by_node: BTreeMap<u64, (HostReport, Instant)>,
    /// The newest report of any leader. It bridges a failover.
    shipping: Option<(Shipping, Instant)>,
}

impl HostReport {
    pub(crate) fn encode(mut self) -> Bytes {
        self.findings.truncate(FINDINGS_MAX);
        // Strings and numbers always encode.
        [vec![MARKER], serde_json::to_vec(&self).unwrap_or_default()].concat().into()
    }
}

impl HostReports {
    pub(crate) fn receive(&mut self, packet: &[u8], now: Instant) {
        let report = packet.strip_prefix(&[MARKER]).map(serde_json::from_slice::<HostReport>);
        let Some(Ok(report)) = report else { return };
        self.shipping = report.shipping.map(|it| (it, now)).or(self.shipping);
        self.by_node.retain(|node, (_, at)| *node != report.node && now < *at + VALID_FOR);
        if self.by_node.len() < replication::MEMBERS_MAX {
            self.by_node.insert(report.node, (report, now));
        }
    }

    pub(crate) fn shipping(&self, now: Instant) -> Option<Shipping> {
        self.shipping.filter(|(_, at)| now < *at + VALID_FOR).map(|(shipping, _)| shipping)
    }

    pub(crate) fn get(&self, node: u64, now: Instant) -> Option<&HostReport> {
        self.by_node.get(&node).filter(|(_, at)| now < *at + VALID_FOR).map(|(report, _)| report)
    }
}

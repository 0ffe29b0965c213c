//! The levels of the runtime's own features. Applications own the feature levels, so these have a separate counter.
//!
//! Each node reports the highest level that it supports, and a feature is refused while a member is known to be below
//! it. That is enough for a feature that changes no format: a member that is away can still read the log. A feature
//! that does change a format must also store its level in a configuration before its first use.

use replication::ClusterConfig;

use super::Reports;

/// The level that adds [`Change::set_address`](replication::Change::set_address). Releases up to 0.5.0 have level 0.
pub const ADDRESSES_LEVEL: u16 = 1;
/// The level of this build.
pub(super) const SUPPORTED: u16 = ADDRESSES_LEVEL;

impl Reports {
    /// The lowest runtime level that a member has reported, even if it is down now.
    pub fn runtime_level(&self, config: &ClusterConfig) -> u16 {
        let nodes = self.nodes();
        let members = nodes.iter().filter(|(node, _)| config.member(**node).is_some());
        members.filter_map(|(_, it)| Some(it.known?.runtime_level)).fold(SUPPORTED, u16::min)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use election::NodeId;
    use replication::Settings;

    use super::*;
    use crate::{
        clock::Clock,
        member,
        peers::{Report, VolatileStats},
    };

    #[test]
    fn an_older_member_holds_the_level_until_it_is_upgraded_or_removed() {
        let reports = Reports::new(NodeId(1), 7, Arc::new(Clock::start()));
        let level = |size| {
            let members = (1..=size).map(|node| member(node, "host:1")).collect();
            reports.runtime_level(&ClusterConfig::genesis(members, Settings::default()))
        };
        let receive =
            |report: Report| reports.on_report(NodeId(2), &report.encode(VolatileStats::default()));
        receive(Report::default());
        reports.lost(NodeId(2));
        assert_eq!([level(2), level(1)], [0, SUPPORTED]);
        receive(Report::default().with_setup(&reports));
        assert_eq!(level(2), SUPPORTED);
    }
}

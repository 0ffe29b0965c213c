//! Compares the checksum of one of this node's checkpoints with those that the voters report.
//!
//! While there is a sole voter, all members count as voters here. It may be the wrong node, so its word alone must
//! neither end its own dispute nor outvote the learners, which would then never be promoted.

use replication::ClusterConfig;

use super::{HashComparison, PeerRecord, REACHABLE_FOR, Reports, compare_hashes};

/// The result of a comparison.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Tally {
    pub(crate) agreement: Agreement,
    /// The voters that have yet to report this checkpoint can still make a majority for it.
    pub(crate) awaits_majority: bool,
}

/// The voters' view of one of this node's checkpoints.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Agreement {
    /// No voter contradicts it, but too few report it.
    Unknown,
    /// The cluster has no other member.
    SingleNode,
    /// A majority of the voters has the same checksum, and at least one of them is another node.
    Confirmed,
    /// A voter has another checksum, and none has a majority.
    Split,
    /// A majority of the voters has another checksum.
    Outvoted,
}

impl PeerRecord {
    fn checksums(&self) -> &[(u64, u32)] {
        self.report.as_ref().map_or(&[], |(report, _)| &report.extension.comparison.checksums)
    }
}

impl Reports {
    pub(crate) fn tally(&self, index: u64, own: u32, config: &ClusterConfig) -> Tally {
        let others = config.learners.iter().chain(&config.known);
        let voters = config.voters.iter().chain(others.filter(|_| config.voters.len() == 1));
        let voters = Vec::from_iter(voters.map(|member| member.node));
        if voters == [self.me] {
            return Tally { agreement: Agreement::SingleNode, awaits_majority: false };
        }
        let (nodes, absent) = (self.nodes(), PeerRecord::default());
        // A node applies its log before its peers have had the time to connect.
        let is_starting = self.age(self.started) < REACHABLE_FOR;
        let (mut reported, mut awaited) = (Vec::new(), 0);
        for node in &voters {
            let record = nodes.get(node).unwrap_or(&absent);
            if *node == self.me {
                reported.push(u64::from(own));
            } else if let Some((_, checksum)) = record.checksums().iter().find(|it| it.0 == index) {
                reported.push(u64::from(*checksum));
            } else if record.voter.is_some() || is_starting {
                awaited += usize::from(record.checksums().iter().all(|it| it.0 < index));
            }
        }
        let same = reported.iter().filter(|checksum| **checksum == u64::from(own)).count();
        let is_majority = |count: usize| count * 2 > voters.len();
        let agreement = match compare_hashes(index, own.into(), &reported, voters.len()) {
            HashComparison::Agrees if is_majority(same) => Agreement::Confirmed,
            HashComparison::Agrees => Agreement::Unknown,
            HashComparison::Split { .. } => Agreement::Split,
            HashComparison::Diverged { .. } => Agreement::Outvoted,
        };
        Tally { agreement, awaits_majority: !is_majority(same) && is_majority(same + awaited) }
    }
}

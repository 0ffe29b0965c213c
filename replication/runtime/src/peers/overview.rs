//! A consistent copy of everything that the reports say about the cluster.

use election::Micros;
use replication::Member;

use super::{CoreStatus, ForkView, Report, Reports, forks, health::VoterView, is_other_store};

/// The cluster as one node sees it.
#[derive(Clone, Debug)]
pub struct Overview {
    pub voters: VoterView,
    /// The voters, learners and known nodes, in that order.
    pub members: Vec<MemberOverview>,
    pub forks: Vec<ForkView>,
    /// The nodes that wait to be admitted.
    pub joiners: Vec<u64>,
}

#[derive(Clone, Debug)]
pub struct MemberOverview {
    pub member: Member,
    /// Its report, if that is recent.
    pub report: Option<Report>,
    /// The feature level that it supported when it last reported.
    pub level: Option<u16>,
    /// When its last report arrived. `None` for this node itself.
    pub reported_at: Option<Micros>,
}

impl Reports {
    pub fn overview(&self, view: &CoreStatus) -> Overview {
        let (nodes, config) = (self.nodes(), &view.config);
        let recent = |member: &Member| {
            let record = nodes.get(&member.node)?;
            // An empty store that is waiting to replace a lost one is not that member.
            let is_other_store =
                record.voter.is_some_and(|voter| is_other_store(member, voter.store));
            let (report, when) = record.report.as_ref().filter(|_| !is_other_store)?;
            (member.node == self.me || self.is_recent(*when)).then(|| report.clone())
        };
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let members = members.map(|member| MemberOverview {
            member: member.clone(),
            report: recent(member),
            level: nodes.get(&member.node).and_then(|record| Some(record.known?.level)),
            reported_at: nodes.get(&member.node).and_then(|record| record.last),
        });
        Overview {
            voters: self.voter_view(&nodes, view),
            members: members.collect(),
            forks: forks::reported_forks(&nodes, config),
            joiners: self.joiners(config),
        }
    }
}

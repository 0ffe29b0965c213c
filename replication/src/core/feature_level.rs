//! The feature level that every node in the cluster is known to support.
//!
//! Invariants:
//! - the level is stored in the configurations and never decreases along the log;
//! - a leader raises it only when every voter and learner of the active configuration has reported, in this term,
//!   that it supports the new level;
//! - a build that does not support a configuration's level halts without changing anything, whether it finds the
//!   configuration at startup or receives it from a leader.

use super::Core;
use crate::{ClusterConfig, Effects, Halt, Now};

impl Core {
    /// The level of the newest committed configuration, which every later leader's log contains.
    pub(crate) fn level(&self) -> u16 {
        self.committed_config().map_or(0, |(_, config)| config.level)
    }

    /// The highest level to which this node agrees to rise.
    pub(crate) fn advertised_level(&self) -> u16 {
        if self.is_level_held {
            self.log.config().level.max(self.level_floor.min(self.supported_level))
        } else {
            self.supported_level
        }
    }

    /// The first level among these configurations that this build does not support.
    pub(crate) fn unsupported_level<'a>(
        &self,
        mut configs: impl Iterator<Item = &'a ClusterConfig>,
    ) -> Option<u16> {
        configs.find(|config| config.level > self.supported_level).map(|config| config.level)
    }

    /// Halts at startup if the log contains an unsupported feature level.
    pub(crate) fn halt_if_too_old(&mut self, effects: &mut Effects) -> bool {
        let beyond = self.unsupported_level(self.log.configs().map(|(_, config)| config));
        if let Some(level) = beyond {
            self.halt(Halt::TooOld { level }, effects);
        }
        beyond.is_some()
    }

    /// Raises the level to the highest that all members support. Runs on the leader.
    pub(crate) fn raise_level(&mut self, now: Now, effects: &mut Effects) {
        let Some(lead) = &self.lead else { return };
        let config = self.log.config();
        if self.advertised_level() <= config.level
            || !config.has_all_store_ids()
            || !self.may_append_config()
        {
            return;
        }
        let members = config.voters.iter().chain(&config.learners);
        let others = members.filter(|member| member.node != self.me.node);
        let reported =
            others.map(|member| lead.peers.get(&member.node).map_or(0, |peer| peer.level));
        let level = reported.fold(self.advertised_level(), u16::min);
        if level > config.level {
            let predecessor = self.log.config_index();
            let raised = ClusterConfig { level, predecessor, ..config.clone() };
            self.append_config(now, &raised, effects);
        }
    }
}

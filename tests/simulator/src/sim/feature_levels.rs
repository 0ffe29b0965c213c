//! Mixed-version clusters: nodes restart with a newer or older build.
//!
//! Invariants:
//! - the feature level is raised only after every other member has reported, in the leader's term, that it supports
//!   the new level;
//! - no build accepts a level above its own.

use std::collections::{BTreeMap, BTreeSet};

use chat::limits::{LEVEL_15, NEWEST_LEVEL};
use election::{EntryId, Index, NodeId, Term, VoterId};
use replication::{ClusterConfig, LINEAGE_LEVEL};

use super::{
    event_loop::World,
    invariants::{Checked, violated},
};

/// Returns the lowest feature level that a seed's initial builds may have. Half of the seeds start like a new cluster.
/// The others may upgrade, some from history files of the old layout. Every build compares lineages, as real ones do.
pub(super) const fn oldest_build(seed: u64) -> u16 {
    match seed % 8 {
        0..=2 => LINEAGE_LEVEL,
        7 => LEVEL_15 - 1,
        _ => NEWEST_LEVEL,
    }
}

/// The levels that nodes reported, and the configurations already checked.
#[derive(Debug)]
pub(crate) struct Levels {
    /// The feature level of the newest build.
    newest: u16,
    reported: BTreeMap<(VoterId, u64), u16>,
    checked: BTreeSet<(u64, u64)>,
}

impl Levels {
    pub(super) const fn new(oldest_build: u16) -> Self {
        let newest = match oldest_build {
            LINEAGE_LEVEL => LINEAGE_LEVEL + 2,
            NEWEST_LEVEL => NEWEST_LEVEL,
            _ => LEVEL_15,
        };
        Self { newest, reported: BTreeMap::new(), checked: BTreeSet::new() }
    }

    /// Records the level that a node reports to the leader of `term`.
    pub(crate) fn record_report(&mut self, by: VoterId, term: u64, level: u16) {
        let reported = self.reported.entry((by, term)).or_default();
        *reported = level.max(*reported);
    }

    /// Checks that every other member has reported support for the level that `leader` raises the cluster to.
    fn raised(&self, leader: NodeId, at: EntryId, before: u16, config: &ClusterConfig) -> Checked {
        let EntryId { index: Index(index), term: Term(term) } = at;
        let others = config.voters.iter().chain(&config.learners);
        let unsupported = others.filter(|member| member.node != leader).find(|member| {
            let id = member.store.map(|store| VoterId { node: member.node, store });
            let reported = id.and_then(|id| self.reported.get(&(id, term)));
            reported.is_none_or(|reported| *reported < config.level)
        });
        match unsupported {
            Some(member) => violated(format!(
                "levels: {leader} raises {before} to {} at {index} of term {term}, and node {} has not \
                 reported support for it",
                config.level, member.node
            )),
            None => Ok(()),
        }
    }
}

impl World {
    /// Randomly upgrades or downgrades the build of a node that is about to start. The scenario of duties has one build.
    pub(super) fn choose_build(&mut self, id: NodeId) {
        if self.pushes.is_some() {
            return;
        }
        let newest = self.levels.newest;
        // Seeds with the old layout upgrade whenever a node with history files restarts.
        let has_history =
            || self.nodes[&id].disk.names().iter().any(|it| it.starts_with("history-"));
        let is_newer = if newest == LEVEL_15 {
            has_history()
        } else {
            self.rng.chance(self.mix.upgrade_per_mille)
        };
        let is_older = !self.is_healed && self.rng.chance(self.mix.downgrade_per_mille);
        // The duties are those of this release, which do nothing below its floor.
        let oldest = if self.duties.is_some() { machine::FLOOR_LEVEL } else { LINEAGE_LEVEL };
        let build = &mut self.node_mut(id).build;
        if is_newer {
            *build = newest.min(*build + 1);
        } else if is_older {
            *build = oldest.max(*build - 1);
        }
    }

    /// Checks the feature level of a configuration that a node appends. The change itself is checked only at the
    /// first append, which is the leader's.
    pub(super) fn check_config(
        &mut self,
        id: NodeId,
        at: EntryId,
        config: &ClusterConfig,
    ) -> Checked {
        let node = &self.nodes[&id];
        if config.level > node.build {
            return violated(format!(
                "levels: node {id} accepts level {}, but its build supports only {}",
                config.level, node.build
            ));
        }
        if !self.levels.checked.insert((at.index.0, at.term.0)) {
            return Ok(());
        }
        let before = self.checkers.active_config(&node.shadow.requested).clone();
        self.count_change(&before, config);
        self.count_successor(id, &before, config);
        self.maybe_isolate(id, self.mix.isolate_per_mille[1]);
        if config.level < before.level {
            return violated(format!("levels: {} falls to {}", before.level, config.level));
        }
        if config.level > before.level {
            self.levels.raised(id, at, before.level, config)?;
            self.trace.count("the feature level was raised");
            let mut builds = self.nodes.values().map(|node| node.build);
            if builds.any(|build| build > config.level) {
                self.trace.count("the feature level was raised among mixed builds");
            }
        }
        Ok(())
    }

    /// Handles a node that halts because the cluster's feature level is too new for its build. It restarts with a
    /// build that supports the level.
    pub(super) fn too_old(&mut self, id: NodeId, level: u16) -> Checked {
        let node = self.node_mut(id);
        if level <= node.build {
            return violated(format!(
                "node {id} supports level {}, but halts at level {level}",
                node.build
            ));
        }
        node.build = level;
        self.trace.count("a build that was too old stopped");
        self.crash(id);
        Ok(())
    }
}

//! Learners: they receive the log, count for nothing, and become voters when they keep up.
//!
//! What always holds: a learner is promoted only when it is linked and has reached, again and again for
//! `Timing::promote_after`, what was committed one election timeout before at the latest; a learner that falls
//! behind starts anew (trap 25), and so does one whose log lacks something, or may: as a voter it would give no vote
//! and only raise what the others need. One learner is promoted at a time, and its own log names it a voter by then,
//! so it knows that it may vote. Only where a lone voter is to stop is it enough that the learner has caught up
//! (`super::handover`): without it nobody would serve at all.

use election::{Index, Micros, NodeId};

use super::Core;
use crate::{ClusterConfig, Effects, Mode, Now};

/// How a learner fares, in rounds (Raft thesis §4.2.1): each is over when the learner holds what was
/// committed when it began.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CatchingUp {
    /// What the learner has to hold, and since when.
    pub(super) goal: Option<(Index, Micros)>,
    /// Since when the learner has kept up.
    pub(crate) steady_since: Option<Micros>,
}

impl CatchingUp {
    /// Look at the learner: it holds `matched`, `commit` is committed, and a round may take `span`.
    fn look(&mut self, now: Micros, (matched, commit): (Index, Index), span: Micros) {
        if let Some((goal, since)) = self.goal {
            if now.since(since) > span {
                self.steady_since = None;
            } else if matched < goal {
                return;
            } else {
                self.steady_since.get_or_insert(now);
            }
        }
        self.goal = Some((commit, now));
    }
}

impl Core {
    /// At each heartbeat: how do the learners fare?
    pub(crate) fn look_at_learners(&mut self, now: Now) {
        // Before its first own commit a leader does not know what is committed, and every learner would seem to
        // hold it.
        if !self.has_committed_own() {
            return;
        }
        let learners = &self.log.config().learners;
        let learners: Vec<NodeId> = learners.iter().map(|member| member.node).collect();
        for node in learners {
            let connected = self.is_connected(node);
            let (commit, span) = (self.commit, self.timing.election_timeout);
            let Some(lead) = &mut self.lead else { return };
            let Some(progress) = lead.peers.get_mut(&node) else { continue };
            // A learner that lacks entries reports itself as draining, like one that is to lead no more.
            let may_lead = progress.fitness.is_none_or(|fitness| !fitness.draining);
            if connected && may_lead {
                progress.catching_up.look(now.monotonic, (progress.matched, commit), span);
            } else {
                progress.catching_up = CatchingUp::default();
            }
        }
    }

    /// Make a voter of the learner that has kept up for long enough, if one is wanted.
    pub(crate) fn promote_if_ready(&mut self, now: Now, effects: &mut Effects) {
        let config = self.log.config();
        let wanted = config.voters.len() < usize::from(config.target_size);
        if config.learners.is_empty() || !wanted || !self.may_append_config() {
            return;
        }
        let heir = if self.leaving { self.heir(now) } else { None };
        let Some(node) = heir.or_else(|| self.ready_learner(now.monotonic)) else { return };
        let mut next = ClusterConfig { predecessor: self.log.config_index(), ..config.clone() };
        match config.mode {
            // Three voters may follow on a plain pair only, and a plain pair bears no loss: so it is made at the
            // last moment.
            Mode::Armed { .. } | Mode::Fenced => next.mode = Mode::Pair,
            // A plain pair never follows on one voter: the newcomer's loss would stop a server that was fine
            // alone.
            Mode::Solo if config.settings.auto_shrink => {
                next.promote(node);
                let is_fenced = self.readied(now, node) == Some(Mode::Fenced);
                let armed = Mode::Armed { survivor: self.me.node };
                next.mode = if is_fenced { Mode::Fenced } else { armed };
            }
            Mode::Majority | Mode::Pair | Mode::Solo => next.promote(node),
        }
        if self.refusal(now.monotonic, &next).is_none() {
            self.append_config(now, &next, effects);
        }
    }

    fn ready_learner(&self, now: Micros) -> Option<NodeId> {
        let peers = &self.lead.as_ref()?.peers;
        let at = self.log.config_index();
        let holds = |node: &NodeId| peers.get(node).is_some_and(|peer| peer.matched >= at);
        self.learners_that_keep_up(now).find(holds)
    }

    /// The learners that could become voters as soon as they hold the configuration in force.
    pub(super) fn learners_that_keep_up(&self, now: Micros) -> impl Iterator<Item = NodeId> + '_ {
        let keeps_up = move |node: &NodeId| {
            let peer = self.lead.as_ref().and_then(|lead| lead.peers.get(node));
            let since = peer.and_then(|peer| peer.catching_up.steady_since);
            since.is_some_and(|since| now.since(since) >= self.timing.promote_after)
        };
        let named = self.log.config().learners.iter().filter(|member| member.store.is_some());
        named.map(|member| member.node).filter(keeps_up)
    }
}

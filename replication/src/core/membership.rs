//! Membership changes, requested by an operator at any node and decided by the leader.
//!
//! Invariants:
//! - a leader appends a configuration only when the active one and an entry of its own term are committed, so at
//!   most one change is in progress (traps 20, 24);
//! - a configuration is active from when it is appended until it is truncated (trap 22);
//! - a configuration changes at most one voter, and all its quorums intersect those of its predecessor. This is
//!   checked over all subsets on creation, and again on every node that appends it (trap 21);
//! - a leader never removes or replaces itself: it transfers leadership, and its successor makes the change;
//! - changes are idempotent: a repeated one appends a no-op instead.

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId, VoterId};
use wal::EntryKind;

use super::{Core, electorate, forward::Origin, proposal::reply};
use crate::{
    Change, ClusterConfig, Effects, Message, Mode, Now, Outcome, ProposalId, ProposeError,
    SETTINGS_LEVEL,
};

impl Core {
    /// Handles a membership change requested at this node.
    pub(crate) fn reconfigure(
        &mut self,
        now: Now,
        id: ProposalId,
        change: Change,
        effects: &mut Effects,
    ) {
        if self.proposals.len() >= self.limits.pending_proposals_max {
            return reply(id, Outcome::NotAccepted(ProposeError::Busy), effects);
        }
        if self.lead.is_some() {
            match self.append_change(now, change, effects) {
                Ok(at) => self.proposals.record_append(at, id, effects),
                Err(error) => reply(id, Outcome::NotAccepted(error), effects),
            }
        } else if let Some(leader) = self.reachable_leader() {
            let request_id = self.next_request_id();
            self.proposals.record_request(now.monotonic, request_id, id, 0);
            let message = Message::Reconfigure { id: request_id, change };
            self.send(leader, message, self.tickets.hard_state, effects);
        } else {
            reply(id, Outcome::NotAccepted(ProposeError::NoLeader), effects);
        }
    }

    /// Handles a membership change forwarded by another node.
    pub(crate) fn on_reconfigure(
        &mut self,
        now: Now,
        from: Origin,
        change: Change,
        effects: &mut Effects,
    ) {
        if !self.forwards_seen.is_new(from.node, from.request_id) {
            return;
        }
        let outcome = self.append_change(now, change, effects);
        let message = Message::Forwarded { id: from.request_id, outcome };
        self.send(from.node, message, self.tickets.hard_state, effects);
    }

    /// Appends a change to the log, or returns the reason for rejecting it.
    fn append_change(
        &mut self,
        now: Now,
        change: Change,
        effects: &mut Effects,
    ) -> Result<EntryId, ProposeError> {
        let lead = self.lead.as_ref().ok_or(ProposeError::NoLeader)?;
        if self.shutting_down || lead.leader_transfer.is_some() {
            return Err(ProposeError::Draining);
        }
        if let Change::Transfer(to) = change {
            return self.transfer(now, to, effects);
        }
        let settings = change.settings_after(self.log.config().settings);
        if settings.is_some() && self.level() < SETTINGS_LEVEL {
            return Err(ProposeError::Unsupported);
        }
        if self.is_done(&change) {
            // An earlier entry made the change, and this no-op commits after it.
            return Ok(self.append_own(now, EntryKind::NoOp, Bytes::new(), effects));
        }
        if self.admits_former_store(&change) {
            return Err(ProposeError::AlreadyMember);
        }
        let next = self.log.config().changed(self.log.config_index(), change)?;
        if !next.voters.iter().any(|member| member.node == self.me.node) {
            // A leader does not remove itself: its successor makes the change.
            self.transfer(now, None, effects)?;
            return Err(ProposeError::Draining);
        }
        if !self.may_append_config() {
            return Err(ProposeError::ConfigPending);
        }
        let next = self.with_stores(next).ok_or(ProposeError::ConfigPending)?;
        if let Some(pair) = self.to_disarm(&next) {
            // First revoke the right to become sole voter, in a configuration of its own.
            self.stay_disarmed(now);
            return Err(self.config_error(now.monotonic, &pair).unwrap_or_else(|| {
                self.append_config(now, &pair, effects);
                ProposeError::ConfigPending
            }));
        }
        match self.config_error(now.monotonic, &next) {
            Some(error) => Err(error),
            None => Ok(self.append_config(now, &next, effects)),
        }
    }

    /// Whether `change` names a store that an earlier configuration had. A removed identity never returns.
    fn admits_former_store(&self, change: &Change) -> bool {
        let Change::Add(new) = change else { return false };
        let id = new.store.map(|store| VoterId { node: new.node, store });
        id.is_some_and(|id| self.was_named_before(self.log.config_index(), id))
    }

    /// Whether `change` has already been applied. The operator may repeat a request.
    fn is_done(&self, change: &Change) -> bool {
        let member = |node: NodeId| self.log.config().member(node);
        let settings = self.log.config().settings;
        if let Some(after) = change.settings_after(settings) {
            return after == settings;
        }
        match change {
            Change::Add(wanted) => member(wanted.node).is_some_and(|known| {
                let has_addresses = (&known.peer, &known.client) == (&wanted.peer, &wanted.client);
                let names_store = wanted.store.is_some() && !change.sets_address();
                (has_addresses || change.replaced_stores().is_some())
                    && (!names_store || known.store == wanted.store)
            }),
            Change::Remove(node) => {
                let mut configs = self.log.configs();
                member(*node).is_none() && configs.any(|(_, config)| config.member(*node).is_some())
            }
            Change::Replace(node, lost) => {
                let mut learners = self.log.config().learners.iter();
                let waits = learners.any(|known| known.node == *node && known.store.is_none());
                let has = member(*node).and_then(|known| known.store);
                waits || has.zip(*lost).is_some_and(|(has, lost)| has != lost)
            }
            Change::Transfer(_) | Change::Set(_) => false,
        }
    }

    /// The reason why `next` cannot follow the active configuration, if any. Their quorums must intersect, and a
    /// commit quorum of `next` must be responding.
    pub(super) fn config_error(&self, now: Micros, next: &ClusterConfig) -> Option<ProposeError> {
        let Ok(next) = electorate(next) else { return Some(ProposeError::WouldSplit) };
        if !self.electorate.may_become(&next) {
            return Some(ProposeError::WouldSplit);
        }
        let peers = &self.lead.as_ref()?.peers;
        let is_responding = |node: NodeId| {
            let last_response = peers.get(&node).and_then(|peer| peer.last_response);
            let silence = self.timing.quorum_timeout;
            node == self.me.node
                || last_response.is_some_and(|last_response| now.since(last_response) < silence)
        };
        (!next.commits(is_responding)).then_some(ProposeError::NoQuorum)
    }

    /// Whether the preconditions of a configuration change hold (trap 20): the active configuration and an entry of
    /// the current term are committed.
    pub(crate) fn may_reconfigure(&self) -> bool {
        self.log.config_index() <= self.commit && self.has_committed_own()
    }

    pub(crate) fn previous_voters(&self) -> Option<Vec<NodeId>> {
        (self.log.config_index() > self.commit).then(|| {
            let (_, previous) = self.log.config_at(self.log.config().predecessor);
            previous.voters.iter().map(|member| member.node).collect()
        })
    }

    /// Whether a configuration may be appended now. It would delay a leadership transfer, and a leader that is not
    /// a voter leaves changes to its successor.
    pub(super) fn may_append_config(&self) -> bool {
        let is_transferring = self.lead.as_ref().is_some_and(|lead| lead.leader_transfer.is_some());
        self.may_reconfigure() && !is_transferring && self.is_self_voter()
    }

    /// Appends a configuration, which takes effect immediately.
    pub(super) fn append_config(
        &mut self,
        now: Now,
        config: &ClusterConfig,
        effects: &mut Effects,
    ) -> EntryId {
        assert!(
            self.may_reconfigure(),
            "one change at a time, and only after a commit in this term"
        );
        assert!(config.level >= self.log.config().level, "the feature level never decreases");
        self.append_in_new_epoch(now, config, effects)
    }

    fn append_in_new_epoch(
        &mut self,
        now: Now,
        config: &ClusterConfig,
        effects: &mut Effects,
    ) -> EntryId {
        let removed = config.known.iter().find(|member| self.electorate.contains(member.node));
        self.removal = removed.map(|member| self.removal_reason(now, member.node)).or(self.removal);
        let config = ClusterConfig { epoch: self.new_epoch(now, config.level), ..config.clone() };
        self.append_own(now, EntryKind::Config, config.encode().into(), effects)
    }

    /// Appends the sole-voter configuration. The usual preconditions do not apply, because the other voter can no
    /// longer commit: every quorum of an armed pair contains the survivor, and in a fenced pair the other voter is
    /// down.
    pub(super) fn append_solo(&mut self, now: Now, config: &ClusterConfig, effects: &mut Effects) {
        let is_me = config.voters.iter().map(|member| member.node).eq([self.me.node]);
        assert!(is_me && config.mode == Mode::Solo, "a leader can only make itself the sole voter");
        self.append_in_new_epoch(now, config, effects);
    }

    /// Whether these configurations form a valid chain from the one active at `before`. Each must name its
    /// predecessor (trap 24) and every voter's store, have quorums that intersect its predecessor's (trap 21), and
    /// not lower the feature level.
    pub(super) fn may_follow(&self, before: Index, configs: &[(Index, ClusterConfig)]) -> bool {
        let (mut index, mut old) = self.log.config_at(before);
        configs.iter().all(|(at, new)| {
            let met = match (electorate(old), electorate(new)) {
                (Ok(old), Ok(new)) => old.may_become(&new),
                (Err(_), _) | (_, Err(_)) => false,
            };
            let follows = new.predecessor == index && new.level >= old.level;
            let follows = follows && new.has_all_store_ids() && met;
            (index, old) = (*at, new);
            follows
        })
    }
}

//! Node identities: their membership status, and which messages are accepted from them.
//!
//! Invariants:
//! - an identity is a node id plus a store id: the same node id with another store is a different identity (trap
//!   18);
//! - votes and acknowledgements count only from an identity in the active configuration;
//! - messages from a leader or candidate are also accepted from an unknown identity, which may be in a
//!   configuration that has not arrived yet, but never from one that a committed configuration removed (trap 23);
//! - a node grants votes if the active configuration names its full identity, and campaigns if it names it as a
//!   voter (trap 26). A learner campaigns only when it receives a vote request and has the newer log, which may be
//!   the only electable one.

use election::{Index, Micros, NodeId, VoterId};

use super::{Core, Link};
use crate::{ClusterConfig, Effect, Effects, Member, Message, Now};

/// The membership status of an identity, according to the local log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum MemberStatus {
    /// It is in the active configuration.
    Member,
    /// No configuration in this log names it.
    Unknown,
    /// A committed configuration removed it.
    Removed,
}

impl Core {
    pub(crate) fn member_status(&self, id: VoterId) -> MemberStatus {
        let (index, active) = (self.log.config_index(), self.log.config());
        if self.config_names(index, active, id) {
            return MemberStatus::Member;
        }
        let Some(&(committed, ref config)) = self.committed_config() else {
            return MemberStatus::Unknown;
        };
        let gone =
            !self.config_names(committed, config, id) && self.was_named_before(committed, id);
        if gone { MemberStatus::Removed } else { MemberStatus::Unknown }
    }

    /// Whether a configuration before `index` names this identity. A local binding counts as being named by the
    /// genesis, unless the next configuration records a store for that node id. In that case the recorded store is
    /// the one that the majority bound.
    pub(crate) fn was_named_before(&self, index: Index, id: VoterId) -> bool {
        let store_in = |config: &ClusterConfig| config.member(id.node)?.store;
        let mut earlier = self.log.configs().take_while(|(at, _)| *at < index);
        if earlier.any(|(_, config)| store_in(config) == Some(id.store)) {
            return true;
        }
        let next = self.log.configs().nth(1);
        let was_reported = next.is_none_or(|(_, config)| store_in(config).is_none());
        was_reported && index > Index(0) && self.binding.store_of(id.node) == Some(id.store)
    }

    pub(super) fn config_names(&self, index: Index, config: &ClusterConfig, id: VoterId) -> bool {
        config.member(id.node).is_some_and(|member| self.member_matches(index, member, id))
    }

    /// Whether this member of the configuration at `index` is that identity. Later configurations contain store
    /// ids. The genesis has none, and matches only stores that this node has bound. Otherwise a lagging node could
    /// count a store whose node id was already taken. A node that joined later counts no votes, so it accepts any
    /// store under the genesis.
    fn member_matches(&self, index: Index, member: &Member, id: VoterId) -> bool {
        let bound = self.binding.store_of(id.node).filter(|_| index == Index(0));
        match member.store.or(bound) {
            Some(store) => store == id.store,
            None => index == Index(0) && !self.binding.may_be_bound(),
        }
    }

    /// The newest configuration that is known to be committed.
    pub(crate) fn committed_config(&self) -> Option<&(Index, ClusterConfig)> {
        self.log.configs().rev().find(|(index, _)| *index <= self.commit)
    }

    /// Whether the active configuration names this store. The genesis does once a majority has bound it.
    pub(crate) fn is_self_named(&self) -> bool {
        let member = self.log.config().member(self.me.node);
        member.is_some_and(|member| self.is_me(member))
    }

    /// Whether the active configuration names this store as a voter.
    pub(crate) fn is_self_voter(&self) -> bool {
        let mut voters = self.log.config().voters.iter();
        voters.any(|member| member.node == self.me.node && self.is_me(member))
    }

    /// Whether this node participates without a vote. Its node id may be that of a voter with another store.
    pub(crate) fn is_learner(&self) -> bool {
        let config = self.log.config();
        let voter = config.voters.iter().find(|member| member.node == self.me.node);
        let may_be_bound = voter.is_some_and(|member| member.store.is_none());
        let may_be_bound = may_be_bound && self.binding.may_be_bound();
        !self.is_self_voter() && (self.binding.is_joining() || !may_be_bound)
    }

    fn is_me(&self, member: &Member) -> bool {
        match member.store {
            Some(store) => store == self.me.store,
            None => self.log.config_index() == Index(0) && self.binding.is_bound(),
        }
    }

    /// Whether to process this message from this sender. A removed sender is notified.
    pub(crate) fn accepts_message(
        &mut self,
        now: Now,
        from: VoterId,
        message: &Message,
        effects: &mut Effects,
    ) -> bool {
        let is_valid = from.node != self.me.node && message.is_plausible();
        if !is_valid || !self.note_contact(from, effects) {
            return false;
        }
        if let Message::Removed { .. } = message {
            return true;
        }
        match self.member_status(from) {
            MemberStatus::Removed => {
                self.send_removed(from, effects);
                return false;
            }
            MemberStatus::Unknown if !message.is_accepted_from_unknown() => return false,
            MemberStatus::Unknown | MemberStatus::Member => {}
        }
        if message.is_about_binding() {
            return true;
        }
        if !self.can_handle(message) {
            return false;
        }
        self.note_identity(now, from);
        true
    }

    /// Whether this node's state allows it to handle the message. A genesis voter handles nothing until it is
    /// bound, and a node outside the configuration accepts a leader's messages. A node votes if its log names it,
    /// even as a learner. It may have been promoted without knowing it, and a majority may need its vote (Raft
    /// thesis §4.2.2).
    fn can_handle(&self, message: &Message) -> bool {
        if matches!(message, Message::Election(reported) if !reported.is_response()) {
            return self.is_self_named() && self.awaited().is_none();
        }
        let elsewhere = self.log.config().member(self.me.node).is_none();
        self.binding.is_bound() || self.is_self_named() || self.binding.is_joining() || elsewhere
    }

    /// Records a new link, and notifies the peer if it was removed. Returns whether it is a member.
    pub(crate) fn register_link(&mut self, now: Now, id: VoterId, effects: &mut Effects) -> bool {
        if id.node == self.me.node {
            return false;
        }
        self.links.insert(id.node, Link::new(now, id));
        match self.member_status(id) {
            MemberStatus::Member => true,
            MemberStatus::Unknown => false,
            MemberStatus::Removed => {
                self.send_removed(id, effects);
                false
            }
        }
    }

    /// Notifies removed nodes that are still connected. This repeats until they disconnect, because messages can be
    /// lost and a leaderless learner sends no requests.
    pub(crate) fn notify_removed_peers(&self, effects: &mut Effects) {
        for link in self.links.values().filter(|link| link.up) {
            if self.member_status(link.id) == MemberStatus::Removed {
                self.send_removed(link.id, effects);
            }
        }
    }

    fn send_removed(&self, to: VoterId, effects: &mut Effects) {
        let committed = self.log.id_at_least(self.commit);
        self.send_to(to, Message::Removed { committed }, self.tickets.issued, effects);
    }

    /// Records a message from this identity, which now owns the link for its node id.
    fn note_identity(&mut self, now: Now, id: VoterId) {
        let link = self.links.entry(id.node).or_insert_with(|| Link::new(now, id));
        if link.id != id {
            *link = Link::new(now, id);
        }
        link.last_message = now.monotonic;
    }

    /// The time of the last contact with the node, or else of this node's start. Followers send nothing to each
    /// other, so a new leader counts from the start of its leadership, except for the previous leader.
    pub(crate) fn last_contact(&self, node: NodeId) -> Micros {
        let last_message = self.last_message(node).unwrap_or(self.started_at);
        let leads_since = self.lead.as_ref().filter(|_| self.previous_leader != Some(node));
        leads_since.map_or(last_message, |lead| last_message.max(lead.since))
    }

    /// The time of the node's last message, or of its link coming up.
    pub(crate) fn last_message(&self, node: NodeId) -> Option<Micros> {
        self.links.get(&node).map(|link| link.last_message)
    }

    pub(crate) fn linked_since(&self, node: NodeId) -> Option<Micros> {
        self.links.get(&node).filter(|link| link.up).map(|link| link.since)
    }

    /// Whether the node announced its shutdown.
    pub(crate) fn announced_shutdown(&self, node: NodeId) -> bool {
        self.links.get(&node).is_some_and(|link| link.announced_shutdown)
    }

    /// The full identity of a member or the leader, if known.
    pub(crate) fn identity(&self, node: NodeId) -> Option<VoterId> {
        let leads = self.leader_store.filter(|_| self.leader == Some(node));
        let store = leads.or_else(|| {
            let named = self.log.config().member(node)?.store;
            let genesis = self.log.config_index() == Index(0);
            let linked = self.links.get(&node).map(|link| link.id.store);
            named.or_else(|| self.binding.store_of(node).or(linked).filter(|_| genesis))
        });
        store.map(|store| VoterId { node, store })
    }

    pub(crate) fn is_connected(&self, node: NodeId) -> bool {
        let link = self.links.get(&node).filter(|link| link.up);
        link.is_some_and(|link| self.identity(node) == Some(link.id))
    }

    /// Sends a message to any identity once `after` is durable.
    pub(crate) fn send_to(
        &self,
        to: VoterId,
        message: Message,
        after: election::Ticket,
        effects: &mut Effects,
    ) {
        if self.is_muted(to.node) || !self.trusts(to) {
            return;
        }
        effects.push(Effect::Send { to, lane: message.lane(), message, after });
    }
}

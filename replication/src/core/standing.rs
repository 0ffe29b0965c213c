//! Identities: what the log says about one, and which messages may be taken from it.
//!
//! What always holds:
//! - an identity is a number and a disk: the same number with another disk is somebody else
//!   (trap 18);
//! - what counts, a vote or an acknowledged append, is taken only from an identity that the
//!   configuration in force names;
//! - what a leader or a candidate says is taken also from a stranger, who may be in a configuration
//!   that this node has yet to learn of, and never from one that a committed configuration struck out
//!   (trap 23);
//! - a node grants votes when the configuration in force names it, stands when that makes it a voter,
//!   and both under its whole identity (trap 26). A learner stands only when it is asked for a
//!   vote and has the newer log: its log may be the only one with which anybody is elected.

use election::{Index, Micros, NodeId, VoterId};

use super::{Core, Link};
use crate::{ClusterConfig, Effect, Effects, Member, Message, Now};

/// What an identity is to this node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Standing {
    /// The configuration in force names it.
    Member,
    /// No configuration in this log names it.
    Stranger,
    /// A committed configuration names it no longer.
    StruckOut,
}

impl Core {
    pub(crate) fn standing(&self, id: VoterId) -> Standing {
        let (index, in_force) = (self.log.config_index(), self.log.config());
        if self.names(index, in_force, id) {
            return Standing::Member;
        }
        let Some(&(committed, ref config)) = self.committed_config() else {
            return Standing::Stranger;
        };
        let gone = !self.names(committed, config, id) && self.was_named_before(committed, id);
        if gone { Standing::StruckOut } else { Standing::Stranger }
    }

    /// Does any configuration in this log below `index` name this identity? The genesis names it by a binding,
    /// unless the next configuration says that another disk had the number: then the majority bound that disk.
    pub(crate) fn was_named_before(&self, index: Index, id: VoterId) -> bool {
        let store_in = |config: &ClusterConfig| config.member(id.node)?.store;
        let mut earlier = self.log.configs().take_while(|(at, _)| *at < index);
        if earlier.any(|(_, config)| store_in(config) == Some(id.store)) {
            return true;
        }
        let next = self.log.configs().nth(1);
        let was_told = next.is_none_or(|(_, config)| store_in(config).is_none());
        was_told && index > Index(0) && self.binding.store_of(id.node) == Some(id.store)
    }

    pub(super) fn names(&self, index: Index, config: &ClusterConfig, id: VoterId) -> bool {
        config.member(id.node).is_some_and(|member| self.is(index, member, id))
    }

    /// Is this member of the configuration at `index` that identity? Later configurations name disks; the genesis
    /// names only those that were bound here. Otherwise a node that is late would count a disk that came when the
    /// number had another one already. A node that counts nobody may listen to any.
    fn is(&self, index: Index, member: &Member, id: VoterId) -> bool {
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

    /// Does the configuration in force name this very disk? In the genesis it does so once a
    /// majority has bound it.
    pub(crate) fn am_named(&self) -> bool {
        let member = self.log.config().member(self.me.node);
        member.is_some_and(|member| self.is_me(member))
    }

    /// Does the configuration in force name this disk as a voter?
    pub(crate) fn am_voter(&self) -> bool {
        let mut voters = self.log.config().voters.iter();
        voters.any(|member| member.node == self.me.node && self.is_me(member))
    }

    /// Does this node take part without a vote? Its number may be a voter's, with another disk.
    pub(crate) fn only_learns(&self) -> bool {
        let config = self.log.config();
        let voter = config.voters.iter().find(|member| member.node == self.me.node);
        let may_be_bound = voter.is_some_and(|member| member.store.is_none());
        let may_be_bound = may_be_bound && self.binding.may_be_bound();
        !self.am_voter() && (self.binding.is_joining() || !may_be_bound)
    }

    fn is_me(&self, member: &Member) -> bool {
        match member.store {
            Some(store) => store == self.me.store,
            None => self.log.config_index() == Index(0) && self.binding.is_bound(),
        }
    }

    /// Is there anything to be done about this message from there? A sender that was struck out is told so.
    pub(crate) fn admits(
        &mut self,
        now: Now,
        from: VoterId,
        message: &Message,
        effects: &mut Effects,
    ) -> bool {
        let is_sound = from.node != self.me.node && message.is_plausible();
        if !is_sound || !self.hears(from, effects) {
            return false;
        }
        if let Message::Removed { .. } = message {
            return true;
        }
        match self.standing(from) {
            Standing::StruckOut => {
                self.tell_removed(from, effects);
                return false;
            }
            Standing::Stranger if !message.is_for_strangers() => return false,
            Standing::Stranger | Standing::Member => {}
        }
        if message.is_about_binding() {
            return true;
        }
        if !self.takes(message) {
            return false;
        }
        self.note_identity(now, from);
        true
    }

    /// Does this node take part in what the message is about? A genesis voter takes part in nothing before it is
    /// bound; a node that is in no configuration takes what a leader sends. A node votes when its log names it, be
    /// it as a learner: a voter whose log does not say so yet may be the one that a majority lacks (Raft thesis
    /// 4.2.2), and its log names it before it can become one.
    fn takes(&self, message: &Message) -> bool {
        if matches!(message, Message::Election(said) if !said.is_answer()) {
            return self.am_named();
        }
        let elsewhere = self.log.config().member(self.me.node).is_none();
        self.binding.is_bound() || self.am_named() || self.binding.is_joining() || elsewhere
    }

    /// A link reaches this identity. If it was struck out, it is told at once.
    pub(crate) fn meet(&mut self, now: Now, id: VoterId, effects: &mut Effects) -> bool {
        if id.node == self.me.node {
            return false;
        }
        self.links.insert(id.node, Link::new(now, id));
        match self.standing(id) {
            Standing::Member => true,
            Standing::Stranger => false,
            Standing::StruckOut => {
                self.tell_removed(id, effects);
                false
            }
        }
    }

    /// Tell nodes that were struck out and are still linked, again and again until they go: a message can get
    /// lost, and a learner that nobody leads asks nothing.
    pub(crate) fn tell_struck_out(&self, effects: &mut Effects) {
        for link in self.links.values().filter(|link| link.up) {
            if self.standing(link.id) == Standing::StruckOut {
                self.tell_removed(link.id, effects);
            }
        }
    }

    fn tell_removed(&self, to: VoterId, effects: &mut Effects) {
        let committed = self.log.id_at_least(self.commit);
        self.send_to(to, Message::Removed { committed }, self.tickets.issued, effects);
    }

    /// A message of this identity came, so the number stands for it on the link.
    fn note_identity(&mut self, now: Now, id: VoterId) {
        let link = self.links.entry(id.node).or_insert_with(|| Link::new(now, id));
        if link.id != id {
            *link = Link::new(now, id);
        }
        link.heard = now.monotonic;
    }

    /// When this node last heard the other one, or began to listen. Only a leader is heard all the time: any other
    /// node counts as heard when this one began to lead.
    pub(crate) fn heard(&self, node: NodeId) -> Micros {
        let heard = self.spoke(node).unwrap_or(self.began);
        let leads_since = self.lead.as_ref().filter(|_| self.led_by != Some(node));
        leads_since.map_or(heard, |lead| heard.max(lead.since))
    }

    /// When the last message of that node came, or its link.
    pub(crate) fn spoke(&self, node: NodeId) -> Option<Micros> {
        self.links.get(&node).map(|link| link.heard)
    }

    pub(crate) fn linked_since(&self, node: NodeId) -> Option<Micros> {
        self.links.get(&node).filter(|link| link.up).map(|link| link.since)
    }

    /// Did the node say that it goes?
    pub(crate) fn said_goodbye(&self, node: NodeId) -> bool {
        self.links.get(&node).is_some_and(|link| link.left)
    }

    /// The whole identity of a member, or of the leader, if it is known yet.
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

    /// Send to a stranger or a member, once `after` is durable.
    pub(crate) fn send_to(
        &self,
        to: VoterId,
        message: Message,
        after: election::Ticket,
        effects: &mut Effects,
    ) {
        if self.is_silent_to(to.node) || !self.trusts(to) {
            return;
        }
        effects.push(Effect::Send { to, lane: message.lane(), message, after });
    }
}

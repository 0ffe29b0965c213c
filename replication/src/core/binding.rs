//! Binding of node ids to store ids, for genesis voters and for nodes that join later.
//!
//! A new node generates a random store id at its first start. A genesis voter asks the other voters to bind that
//! store to its node id, until a majority of *the others* has done so durably. Any two such majorities intersect,
//! and each voter keeps the first binding. So if two data directories share a node id (a copy, or a wiped disk), at
//! most one ever votes. The other is notified and halts.
//!
//! After the genesis, the log defines the bindings. A node that is added, or returns with a replacement disk, also
//! sends `Bind`. The leader writes its store id into the configuration, and the node receives `Named`. Genesis
//! bindings no longer apply. If the node id still belongs to another store, the new node waits. It is halted only
//! if that other store is running. A change can also name the store in advance, and then no other is admitted.
//!
//! Invariants:
//! - a genesis voter responds only to `Bind` until it is bound;
//! - a confirmed binding is durable and never changes;
//! - a removed identity is never added again;
//! - after the genesis, every voter in a configuration has a store id;
//! - a data directory that joined later takes no part in genesis bindings. It knows only the genesis, so several
//!   such directories could otherwise bind each other and start a second history under the same node ids.

use std::collections::{BTreeMap, BTreeSet};

use election::{EntryId, Index, Micros, NodeId, StoreId, VoterId};

use super::Core;
use crate::{ClusterConfig, Effect, Effects, Halt, Member, Message, Now};

#[derive(Debug)]
pub(crate) struct Binding {
    /// The persisted genesis bindings, including this node's once it is bound.
    known: BTreeMap<NodeId, StoreId>,
    /// The voters that have confirmed this node's own binding.
    confirmed: BTreeSet<NodeId>,
    bound: bool,
    /// Whether this data directory joined after the genesis.
    joined: bool,
    /// The newest configuration that, according to a peer, names this store. It may not be in the local log yet.
    named_at: Option<EntryId>,
    request_at: Micros,
}

impl Binding {
    pub(crate) fn new(me: VoterId, known: BTreeMap<NodeId, StoreId>, joined: bool) -> Self {
        let bound = known.get(&me.node) == Some(&me.store);
        let confirmed = BTreeSet::new();
        Self { known, confirmed, bound, joined, named_at: None, request_at: Micros(0) }
    }

    /// Whether a majority of the genesis voters has bound this store.
    pub(crate) const fn is_bound(&self) -> bool {
        self.bound
    }

    /// Whether a peer reported that a configuration names this store.
    pub(crate) const fn is_joining(&self) -> bool {
        self.named_at.is_some()
    }

    /// Whether this store is eligible for a genesis binding.
    pub(crate) const fn may_be_bound(&self) -> bool {
        !self.joined
    }

    pub(crate) fn store_of(&self, node: NodeId) -> Option<StoreId> {
        self.known.get(&node).copied()
    }
}

impl Core {
    pub(crate) fn binding_deadline(&self) -> Option<Micros> {
        self.needs_binding().then_some(self.binding.request_at)
    }

    /// At startup, halts if this node id is bound to another store, or binds it if there are no other voters.
    pub(crate) fn start_binding(&mut self, now: Now, effects: &mut Effects) {
        let remembered = self.binding.store_of(self.me.node);
        match remembered.filter(|store| *store != self.me.store) {
            Some(store) => {
                self.halt(Halt::BoundElsewhere { by: self.me.node, bound: store }, effects);
            }
            None => self.bind_if_confirmed(now, effects),
        }
    }

    /// Whether this node sends `Bind` requests. A learner does too: it never campaigns, so it has no other way to
    /// learn that it was removed while offline.
    fn needs_binding(&self) -> bool {
        !self.is_self_voter() || self.is_unknown()
    }

    /// Whether some genesis voter has not bound this store yet, and so does not count it.
    pub(crate) fn is_unknown(&self) -> bool {
        let voters = self.electorate.voters();
        let lacks_store_id =
            |member: &Member| member.node == self.me.node && member.store.is_none();
        self.log.config_index() == Index(0)
            && self.log.config().voters.iter().any(lacks_store_id)
            && self.binding.confirmed.len() + 1 < voters.len()
    }

    /// Resends `Bind` to every node that has not confirmed. The local configuration may be so old that all current
    /// members are guests.
    pub(crate) fn request_binding_if_due(&mut self, now: Now, effects: &mut Effects) {
        if !self.needs_binding() || now.monotonic < self.binding.request_at {
            return;
        }
        self.binding.request_at = now.monotonic.plus(self.timing.election_timeout);
        let voters = self.electorate.voters().iter().filter_map(|voter| self.identity(*voter));
        let linked = self.links.values().filter(|link| link.up).map(|link| link.id);
        let targets: BTreeSet<VoterId> = voters.chain(linked).chain(self.guests()).collect();
        for id in targets {
            if id.node != self.me.node && !self.binding.confirmed.contains(&id.node) {
                self.request_binding(id, effects);
            }
        }
    }

    pub(crate) fn request_binding(&self, of: VoterId, effects: &mut Effects) {
        let message = Message::Bind { joined: self.binding.joined };
        self.send_to(of, message, self.tickets.issued, effects);
    }

    /// Handles a node's request to bind its store.
    pub(crate) fn on_bind(&mut self, now: Now, from: VoterId, joined: bool, effects: &mut Effects) {
        let response = if self.log.config_index() == Index(0) {
            self.bind(now, from, joined, effects)
        } else {
            self.confirm_joiner(now, from, joined, effects)
        };
        if let Some(message) = response {
            self.send_to(from, message, self.tickets.issued, effects);
        }
    }

    /// Handles `Bind` under the genesis, where the first binding is permanent. Nodes that joined later take no
    /// part.
    fn bind(
        &mut self,
        now: Now,
        from: VoterId,
        joined: bool,
        effects: &mut Effects,
    ) -> Option<Message> {
        if !self.electorate.contains(self.me.node) || self.binding.joined {
            return None;
        }
        let member = self.log.config().member(from.node)?;
        let store = match member.store.or_else(|| self.binding.store_of(from.node)) {
            // Only a leader that knows the commit index reports a conflict: the genesis may be outdated, and the
            // node id may belong to another store by now.
            Some(store) if store != from.store && !self.reports_conflict(now, from, joined) => {
                return None;
            }
            Some(store) if store != from.store => store,
            Some(_) | None if joined => return None,
            Some(_) | None => {
                if self.binding.known.insert(from.node, from.store).is_none() {
                    let op = wal::Op::Bind { node: from.node.0, store: from.store.0 };
                    self.persist(now, op, effects);
                }
                from.store
            }
        };
        Some(Message::Bound { node: from.node, store })
    }

    /// Handles `Bind` after the genesis, using the active configuration. Any member can confirm a store. Only a
    /// leader that knows the commit index reports a conflict, because other nodes may lag.
    fn confirm_joiner(
        &mut self,
        now: Now,
        from: VoterId,
        joined: bool,
        effects: &mut Effects,
    ) -> Option<Message> {
        self.record_joiner_store(now, from, effects);
        // A node that is not a member, or has no store id yet, waits.
        let store = self.log.config().member(from.node)?.store?;
        if store == from.store {
            let at = self.log.id_at_least(self.log.config_index());
            return Some(Message::Named { store, at });
        }
        let is_conflict_reported = self.reports_conflict(now, from, joined);
        is_conflict_reported.then_some(Message::Bound { node: from.node, store })
    }

    /// Whether to report that the requester's node id belongs to another store. Only a leader that knows the commit
    /// index does. For a joining node, the other store must also be running. A dead store is about to be replaced,
    /// and a late report would halt its replacement.
    fn reports_conflict(&mut self, now: Now, requester: VoterId, joined: bool) -> bool {
        if !self.may_reconfigure() {
            return false;
        }
        let peers = self.lead.as_mut().map(|lead| &mut lead.peers);
        let holder = peers.and_then(|peers| peers.get_mut(&requester.node));
        !joined
            || holder
                .is_some_and(|holder| holder.has_conflicting_store(now.monotonic, requester.store))
    }

    /// Handles a voter's report of the store that it has bound to a node id.
    pub(crate) fn on_bound(
        &mut self,
        now: Now,
        from: VoterId,
        bound: VoterId,
        effects: &mut Effects,
    ) {
        let VoterId { node, store } = bound;
        let is_other = store != self.me.store;
        if self.binding.is_joining() || node != self.me.node || is_other && self.is_self_named() {
            return;
        }
        if is_other {
            return self.halt(Halt::BoundElsewhere { by: from.node, bound: store }, effects);
        }
        if self.electorate.contains(from.node) && !self.binding.joined {
            self.binding.confirmed.insert(from.node);
            self.bind_if_confirmed(now, effects);
        }
    }

    /// Records that a configuration names this store, so the leader's messages are accepted from now on. The local
    /// log still decides whether this node votes and campaigns (trap 26).
    pub(crate) fn on_named(&mut self, store: StoreId, at: EntryId) {
        if store == self.me.store && at.index > Index(0) {
            self.binding.named_at = self.binding.named_at.max(Some(at));
        }
    }

    /// Handles a report that this node was not a member as of `committed`. Halts unless a configuration after
    /// `committed` names this node. Earlier configurations are obsolete.
    pub(crate) fn on_removed(&mut self, committed: EntryId, effects: &mut Effects) {
        let mine = self.log.id_at_least(self.log.config_index());
        if Some(committed) > self.binding.named_at && committed >= mine {
            self.halt(Halt::Removed, effects);
        }
    }

    fn bind_if_confirmed(&mut self, now: Now, effects: &mut Effects) {
        let me = self.me;
        let in_genesis = self.log.config_index() == Index(0) && self.electorate.contains(me.node);
        let others = self.electorate.voters().iter().filter(|voter| **voter != me.node).count();
        let needed = if others == 0 { 0 } else { others / 2 + 1 };
        if self.binding.joined || !in_genesis || self.is_self_named() {
            return;
        }
        if self.binding.confirmed.len() < needed {
            return;
        }
        self.binding.bound = true;
        self.binding.known.insert(me.node, me.store);
        self.persist(now, wal::Op::Bind { node: me.node.0, store: me.store.0 }, effects);
    }

    /// Writes the voters' store ids into the configuration once each has acknowledged an append, which only a bound
    /// node does.
    pub(crate) fn record_voter_stores(&mut self, now: Now, effects: &mut Effects) {
        let config = self.log.config();
        if config.has_all_store_ids() || !self.may_append_config() {
            return;
        }
        let filled = ClusterConfig { predecessor: self.log.config_index(), ..config.clone() };
        if let Some(filled) = self.with_stores(filled) {
            self.append_config(now, &filled, effects);
        }
    }

    /// Writes a learner's store id into the configuration. The first store that requests the node id gets it.
    fn record_joiner_store(&mut self, now: Now, from: VoterId, effects: &mut Effects) {
        let waits = |m: &Member| m.node == from.node && m.store.is_none();
        let config = self.log.config();
        let was_removed = self.was_named_before(self.log.config_index(), from);
        if !config.learners.iter().any(waits) || was_removed || !self.may_append_config() {
            return;
        }
        let mut named = ClusterConfig { predecessor: self.log.config_index(), ..config.clone() };
        for learner in named.learners.iter_mut().filter(|learner| waits(learner)) {
            learner.store = Some(from.store);
        }
        self.append_config(now, &named, effects);
    }

    /// Fills in every voter's store id. Returns `None` if one is unknown.
    pub(super) fn with_stores(&self, mut config: ClusterConfig) -> Option<ClusterConfig> {
        for member in config.voters.iter_mut().filter(|member| member.store.is_none()) {
            member.store = Some(self.acked_store_of(member.node)?);
        }
        Some(config)
    }

    fn acked_store_of(&self, node: NodeId) -> Option<StoreId> {
        if node == self.me.node {
            return Some(self.me.store);
        }
        self.lead.as_ref()?.peers.get(&node)?.acked_store
    }

    pub(crate) fn halt(&mut self, reason: Halt, effects: &mut Effects) {
        self.halted = true;
        self.report_halt(&reason, effects);
        effects.push(Effect::Halt(reason));
    }
}

//! The Raft core: log matching, commit, reads, proposals and membership. The `election` crate chooses the leader
//! and notifies the core.
//!
//! Invariants:
//! - tickets are contiguous, and a message waits for a ticket that covers everything it promises;
//! - nothing at or below `commit` is ever truncated;
//! - only the leader of a term creates entries of that term.

use std::collections::BTreeMap;

use bytes::BytesMut;
use election::{
    Electorate, EntryId, HardState, Index, Micros, NodeId, Random, StoreId, Term, Ticket, VoterId,
};

use crate::{
    Boot, ClusterConfig, Committed, DiskSpace, Effect, Effects, Limits, Member, Message, Now,
    PeerStatus, RemovalReason, ReserveFilter, Role, Status, Timing,
    core::{
        binding::Binding, disk_rollback::RollbackState, fork::Forks, leader::Leader,
        leaderless_recovery::RecoveryState, log::Log, proposal::Proposals,
        read_queue::ReadRequests, repair::Repair, shrink::RejoinHistory, solo::SoloState,
        ticket::Tickets,
    },
};

mod backoff;
mod binding;
mod commit;
mod disk_check;
mod disk_rollback;
mod feature_level;
mod fence_schedule;
pub(crate) mod follower;
pub(crate) mod fork;
pub(crate) mod forward;
mod identity;
pub(crate) mod leader;
mod leader_transfer;
mod leaderless_recovery;
mod learner;
mod log;
mod membership;
mod placement;
mod progress;
mod proposal;
mod read_index;
mod read_queue;
pub(crate) mod repair;
mod responsiveness;
mod shrink;
mod solo;
mod solo_consent;
mod ticket;
mod timers;
pub(crate) mod timestamp;

#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) me: VoterId,
    /// The newest feature level that this build understands.
    supported_level: u16,
    pub(crate) is_level_held: bool,
    /// The level to which the cluster rises even while it is held.
    pub(crate) level_floor: u16,
    pub(crate) timing: Timing,
    /// The time for which a working link may deliver nothing. Every wait for a peer allows for it.
    pub(crate) slack: Micros,
    limits: Limits,
    pub(crate) log: Log,
    pub(crate) tickets: Tickets,
    pub(crate) commit: Index,
    /// The commit index last published to the fold (Raft's state machine apply).
    published_commit: Index,
    /// The local log matches that of the current leader up to this index.
    verified: Index,
    pub(crate) role: Role,
    pub(crate) term: Term,
    pub(crate) leader: Option<NodeId>,
    /// The leader's store id, once a message from it has arrived.
    pub(crate) leader_store: Option<StoreId>,
    /// The term of the last role change.
    role_term: Term,
    /// Leader state, while this node leads.
    pub(crate) lead: Option<Leader>,
    pub(crate) electorate: Electorate,
    /// Whether the election still has to receive the latest electorate.
    pub(crate) electorate_changed: bool,
    pub(crate) binding: Binding,
    links: BTreeMap<NodeId, Link>,
    pub(crate) proposals: Proposals,
    /// Responses to forwarded proposals, sent together with the corresponding appends.
    responses: Vec<(NodeId, Message)>,
    /// The latest local append. While it is the last effect of this batch, new local entries are added to it.
    pub(crate) open_append: Option<OpenAppend>,
    /// The memory for the payloads of the next commands.
    payloads: BytesMut,
    read_requests: ReadRequests,
    repair: Repair,
    recovery: RecoveryState,
    rollback: RollbackState,
    /// `None` once the disk is known to be no older copy.
    unchecked: Option<disk_check::DiskCheck>,
    pub(crate) forks: Forks,
    pub(crate) solo: SoloState,
    rejoins: RejoinHistory,
    removal: Option<RemovalReason>,
    /// The term for which an operator chose this node as leader.
    chosen_for: Term,
    /// The leader that this node followed last.
    previous_leader: Option<NodeId>,
    /// The start time of this process.
    started_at: Micros,
    /// Recent request ids of forwarded proposals from each peer, for deduplication.
    forwards_seen: forward::SeenForwards,
    /// The last request id issued. Ids start at a random number, so a response to an earlier process matches no
    /// request of this one.
    last_request_id: u64,
    fetches: u64,
    pub(crate) disk_space: DiskSpace,
    /// Selects the commands that are accepted although the disk is short of space.
    pub(crate) reserve_filter: Option<ReserveFilter>,
    /// Whether a graceful shutdown is in progress.
    pub(crate) shutting_down: bool,
    /// The time at which this node began waiting to be removed before shutdown; `None` if it need not wait.
    pub(crate) shutdown_wait_since: Option<Micros>,
    /// Whether this node is drained: it must not lead until it restarts.
    pub(crate) draining: bool,
    /// See [`Replica::set_outvoted`](crate::Replica::set_outvoted).
    pub(crate) is_outvoted: bool,
    /// See [`Replica::prefer_survivor`](crate::Replica::prefer_survivor).
    pub(crate) preferred_survivor: Option<NodeId>,
    pub(crate) halted: bool,
}

/// A local append in the current batch that can take more entries.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenAppend {
    entries: usize,
    bytes: usize,
}

impl OpenAppend {
    fn new(first: &wal::Entry) -> Self {
        Self { entries: 1, bytes: log::size_bytes(first) }
    }

    /// Counts one more entry if it fits within the limits. Returns whether it did.
    fn try_add(&mut self, entry: &wal::Entry, limits: &Limits) -> bool {
        let (entries, bytes) = (self.entries + 1, self.bytes + log::size_bytes(entry));
        let fits = entries <= limits.append_entries_max && bytes <= limits.append_bytes_max;
        if fits {
            *self = Self { entries, bytes };
        }
        fits
    }
}

/// The state of the link to a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Link {
    id: VoterId,
    up: bool,
    /// Whether the peer announced its shutdown when it closed the link.
    announced_shutdown: bool,
    since: Micros,
    last_message: Micros,
}

impl Link {
    const fn new(now: Now, id: VoterId) -> Self {
        Self {
            id,
            up: true,
            announced_shutdown: false,
            since: now.monotonic,
            last_message: now.monotonic,
        }
    }
}

impl Core {
    pub(crate) fn new(now: Now, boot: Boot) -> Self {
        boot.limits.check();
        let Boot { me, genesis, hard_state, bindings, first, last, commit, term_runs, .. } = boot;
        assert!(
            first <= commit.next() && commit <= last.index,
            "the commit index must lie within the log"
        );
        let mut configs = vec![(Index(0), genesis)];
        configs.extend(boot.configs);
        let log = Log::new(first, last, term_runs, configs, boot.limits.tail_bytes_max)
            .with_faulty(boot.faulty, hard_state.term)
            .with_lineage(boot.lineage, commit);
        let electorate = electorate(log.config());
        let last_request_id = Random::new(boot.seed).next() >> 1;
        Self {
            me,
            supported_level: boot.level,
            is_level_held: false,
            level_floor: 0,
            timing: boot.timing,
            slack: Micros(0),
            limits: boot.limits,
            tickets: Tickets::new(boot.ticket),
            commit,
            published_commit: commit,
            verified: commit,
            role: Role::Follower,
            term: hard_state.term,
            leader: None,
            leader_store: None,
            role_term: hard_state.term,
            lead: None,
            electorate: electorate.expect("a configuration that was written was checked before"),
            electorate_changed: false,
            binding: Binding::new(me, bindings, boot.joined),
            log,
            links: BTreeMap::new(),
            proposals: Proposals::default(),
            responses: Vec::new(),
            open_append: None,
            payloads: BytesMut::new(),
            read_requests: ReadRequests::default(),
            repair: Repair::default(),
            recovery: RecoveryState::new(last_request_id),
            rollback: RollbackState::new(now, boot.run, boot.committed),
            unchecked: None,
            forks: Forks::new(u128::from(boot.seed) << 64),
            solo: SoloState::default(),
            rejoins: RejoinHistory::default(),
            removal: None,
            chosen_for: Term(0),
            previous_leader: None,
            started_at: now.monotonic,
            forwards_seen: forward::SeenForwards::default(),
            last_request_id,
            fetches: 0,
            disk_space: DiskSpace::Enough,
            reserve_filter: None,
            shutting_down: false,
            shutdown_wait_since: None,
            draining: false,
            is_outvoted: false,
            preferred_survivor: None,
            halted: false,
        }
    }

    /// Runs the work that follows each batch of inputs, and sends the resulting messages.
    pub(crate) fn flush(&mut self, now: Now, effects: &mut Effects) {
        // The report goes first: the peer may need it before it accepts anything else.
        self.report_lineage(now, effects);
        for (to, response) in std::mem::take(&mut self.responses) {
            // The response names an index and term that no other entry can have, so only the term must be durable
            // first. The entry may commit before it is on the local disk.
            self.send(to, response, self.tickets.hard_state, effects);
        }
        if self.lead.is_some() {
            self.transfer_if_needed(now);
            self.go_solo_if_allowed(now, effects);
            self.record_voter_stores(now, effects);
            self.promote_if_ready(now, effects);
            self.raise_level(now, effects);
            self.resize(now, effects);
            self.start_round_if_wanted(now, effects);
            self.send_appends(now, effects);
            self.send_timeout_now_if_ready(now, effects);
        } else {
            self.request_read_index(now, effects);
        }
        self.request_repair(now, effects);
        self.request_fencing(now, effects);
        self.request_consent(now, effects);
        self.finish_shutdown_wait(now, effects);
    }

    /// Persists the term and vote for the election.
    pub(crate) fn persist_hard_state(
        &mut self,
        now: Now,
        hard_state: HardState,
        effects: &mut Effects,
    ) {
        assert!(hard_state.term >= self.term, "the term never decreases");
        self.term = hard_state.term;
        let vote = |id: VoterId| wal::Vote { node: id.node.0, store: id.store.0 };
        let voted_for = hard_state.voted_for.map(vote);
        let op = wal::Op::HardState(wal::HardState { term: hard_state.term.0, voted_for });
        self.tickets.hard_state = self.persist(now, op, effects);
    }

    /// Applies a role change from the election.
    pub(crate) fn set_role(
        &mut self,
        now: Now,
        role: Role,
        leader: Option<NodeId>,
        effects: &mut Effects,
    ) {
        if self.term != self.role_term || leader.is_some() && leader != self.previous_leader {
            // A term has one leader whose log only grows, so matched entries still match. After a fork, a term can
            // have two leaders.
            self.verified = self.commit;
        }
        if (self.term, leader) != (self.role_term, self.leader) {
            let expires_at = now.monotonic.plus(self.timing.quorum_timeout);
            self.proposals.leader_lost(expires_at, effects);
            self.read_requests.fail(effects);
            self.leader_store = None;
        }
        self.previous_leader =
            leader.filter(|leader| *leader != self.me.node).or(self.previous_leader);
        (self.role, self.role_term, self.leader) = (role, self.term, leader);
        effects.push(Effect::Role { role, term: self.term, leader });
        if role != Role::Leader {
            self.stop_leading(effects);
        } else if self.lead.is_none() {
            self.start_leading(now, effects);
        }
    }

    /// Records that the log on disk now starts after `base`.
    pub(crate) fn purged(&mut self, base: EntryId) {
        assert!(base.index <= self.commit, "only committed entries are purged");
        self.log.purge(base);
    }

    /// Records that everything up to `ticket` is durable. Returns whether that includes the latest hard state.
    pub(crate) fn durable(&mut self, now: Now, ticket: Ticket, effects: &mut Effects) -> bool {
        self.tickets.durable_up_to(ticket, now.monotonic);
        self.log.durable_up_to(self.tickets.durable);
        self.advance_commit(effects);
        self.tickets.hard_state <= self.tickets.durable
    }

    /// The current leader, unless the link to it is known to be down.
    fn reachable_leader(&self) -> Option<NodeId> {
        let leader = self.leader.filter(|leader| *leader != self.me.node)?;
        self.links.get(&leader).is_none_or(|link| link.up).then_some(leader)
    }

    pub(crate) fn link_up(&mut self, now: Now, id: VoterId, effects: &mut Effects) {
        self.forwards_seen.link_up(id.node);
        let is_member = self.register_link(now, id, effects);
        if (!self.is_self_named() || self.is_unknown()) && id.node != self.me.node {
            self.request_binding(id, effects);
        }
        if !is_member {
            return;
        }
        if let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&id.node)) {
            progress.restart();
            // A peer that needed a state transfer may be back with a checkpoint that is newer than the start of the
            // log. It would accept the entries in between, so the search for its position starts at the end.
            if progress.next <= self.log.first() && progress.matched.next() < self.log.first() {
                progress.probe(self.log.last().index.next());
            }
        }
        if self.leader == Some(id.node) {
            self.proposals.responses_lost(effects);
            self.read_requests.lost();
        }
    }

    /// Handles a lost link. `announced_shutdown` is set if the peer announced its shutdown.
    pub(crate) fn link_lost(
        &mut self,
        peer: NodeId,
        announced_shutdown: bool,
        effects: &mut Effects,
    ) {
        if let Some(link) = self.links.get_mut(&peer) {
            (link.up, link.announced_shutdown) = (false, announced_shutdown);
        }
        if self.log.config().member(peer).is_none() {
            self.links.remove(&peer);
        }
        if self.leader == Some(peer) {
            self.proposals.responses_lost(effects);
            self.read_requests.fail(effects);
        }
    }

    pub(crate) fn status(&self, now: Micros) -> Status {
        let config = self.log.config();
        let peer = |member: &Member| {
            let progress = self.lead.as_ref().and_then(|lead| lead.peers.get(&member.node));
            PeerStatus {
                node: member.node,
                voter: self.electorate.contains(member.node),
                store: self.identity(member.node).map(|id| id.store),
                connected: self.is_connected(member.node),
                matched: progress.map(|progress| progress.matched),
                last_response: progress.and_then(|progress| progress.last_response),
                caught_up_since: progress.and_then(|progress| progress.catching_up.steady_since),
                has_solo_right: progress.is_some_and(|progress| {
                    progress.fence_state.has_solo_right(self.log.config_index())
                }),
            }
        };
        let members = config.voters.iter().chain(&config.learners);
        let others = members.filter(|member| member.node != self.me.node);
        Status {
            me: self.me,
            role: self.role,
            term: self.term,
            leader: self.leader,
            commit: self.commit,
            last: self.log.last(),
            durable: self.log.durable(),
            faulty: self.log.faulty().list(),
            unrecoverable: self.unrecoverable(),
            discarded_from: self.discarded_from(),
            config: config.clone(),
            config_index: self.log.config_index(),
            level: self.level(),
            bound: self.is_self_named(),
            has_solo_right: self.solo_right().is_some(),
            draining: self.shutting_down || self.draining,
            election_timeout: self.timing.election_timeout,
            stalled: self.tickets.is_stalled(now, self.timing.disk_stall),
            removal: self.removal,
            peers: others.map(peer).collect(),
        }
    }

    /// The committed history up to the last entry that the fold may apply.
    pub(crate) fn committed(&self) -> Committed {
        let index = self.published_commit;
        let configs = self.log.configs().filter(|(at, _)| (Index(1)..=index).contains(at));
        let epoch = self.log.epoch(index).map(|span| span.up_to(index));
        Committed { index, epoch, configs: configs.cloned().collect() }
    }

    pub(crate) fn last(&self) -> EntryId {
        self.log.last()
    }

    fn persist(&mut self, now: Now, op: wal::Op, effects: &mut Effects) -> Ticket {
        let ticket = self.tickets.issue(now.monotonic);
        effects.push(Effect::Persist { ticket, op });
        ticket
    }

    /// Sends a message once `after` is durable. Drops it if the receiver's store id is unknown.
    pub(crate) fn send(&self, to: NodeId, message: Message, after: Ticket, effects: &mut Effects) {
        if let Some(to) = self.identity(to) {
            self.send_to(to, message, after, effects);
        }
    }

    fn next_request_id(&mut self) -> u64 {
        self.last_request_id += 1;
        self.last_request_id
    }

    /// Applies a change of the active configuration.
    fn config_changed(&mut self, effects: &mut Effects) {
        let config = self.log.config();
        self.electorate = electorate(config).expect("configurations are checked before an append");
        self.electorate_changed = true;
        effects.push(Effect::Config(config.clone()));
        self.revoke_solo_right();
        self.sync_progress();
    }
}

/// The quorums of a configuration.
pub(crate) fn electorate(
    config: &ClusterConfig,
) -> Result<Electorate, election::InvalidElectorate> {
    Electorate::new(config.mode, config.voters.iter().map(|member| member.node).collect())
}

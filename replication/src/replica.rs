//! The replica: `election` and the Raft core combined into one state machine.
//!
//! It is the only consensus interface of the driver and the simulator. The driver writes `Effect::Persist` in
//! ticket order, holds an effect with `after` until `Durable`, and ends the process on an I/O error. Everything
//! else is determined by the inputs: there is no clock, randomness, file, socket, thread or hash order.

use election::{Election, Micros, NodeId, VoterId};

use crate::{
    Awaited, BatchInput, Boot, Committed, CommittedBatch, Effect, Effects, Fork, Input, LinkEvent,
    Message, Now, Role, Status, Watermark, Watermarks,
    core::{Core, fork::TrustChange},
};

mod dispatch;

/// The consensus state machine of one node.
#[derive(Debug)]
pub struct Replica {
    core: Core,
    election: Election,
    started: bool,
    /// Whether this node may campaign, as last reported to the election.
    electable: bool,
    skip_check_quorum: bool,
    /// The time of the last batch of inputs.
    last_run: Micros,
}

impl Replica {
    /// Creates a replica from the persistent state. The first [`Replica::deadline`] is immediate, and the first
    /// wake produces the initial effects.
    ///
    /// # Panics
    /// If `boot` is inconsistent. The caller validates it first.
    #[must_use]
    pub fn new(now: Now, boot: Boot) -> Self {
        let (me, hard_state, seed) = (boot.me, boot.hard_state, boot.seed);
        let timing = election::Timing {
            election_timeout: boot.timing.election_timeout,
            slot: boot.timing.slot,
            jitter: boot.timing.jitter,
            quorum_timeout: boot.timing.quorum_timeout,
        };
        let core = Core::new(now, boot);
        let election = Election::new(me, hard_state, core.electorate.clone(), timing, seed);
        let last_run = now.monotonic;
        Self {
            core,
            election,
            started: false,
            electable: false,
            skip_check_quorum: false,
            last_run,
        }
    }

    /// Handles one input, and appends the resulting effects to `effects`.
    ///
    /// Does nothing after [`Effect::Halt`].
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Effects) {
        self.handle_all(now, [input], effects);
    }

    /// Handles a batch of inputs in order. Messages are sent once, after the last input, and consecutive proposals
    /// share one log operation. The result is equivalent to single inputs, with fewer sends and writes.
    ///
    /// Does nothing after [`Effect::Halt`].
    pub fn handle_all(
        &mut self,
        now: Now,
        inputs: impl IntoIterator<Item = Input>,
        effects: &mut Effects,
    ) {
        self.run(now, inputs.into_iter().map(BatchInput::One), effects);
        for (at, batch) in self.core.proposals.commits.drain(..).rev() {
            effects.splice(at..at, batch.replies());
        }
    }

    /// Like [`handle_all`](Self::handle_all), but takes proposals in batches. It returns the committed ones in batches
    /// too, so only the others get an [`Effect::Reply`]. Execute the effects first.
    #[must_use]
    pub fn handle_batches(
        &mut self,
        now: Now,
        inputs: impl IntoIterator<Item = BatchInput>,
        effects: &mut Effects,
    ) -> Vec<CommittedBatch> {
        self.run(now, inputs.into_iter(), effects);
        self.core.proposals.commits.drain(..).map(|(_, batch)| batch).collect()
    }

    fn run(&mut self, now: Now, inputs: impl Iterator<Item = BatchInput>, effects: &mut Effects) {
        self.detect_pause(now);
        if !self.started && !self.core.halted {
            self.start(now, effects);
        }
        self.core.open_append = None;
        for input in inputs {
            if self.core.halted {
                return;
            }
            self.sync_election(now, effects);
            match input {
                BatchInput::One(input) => self.handle_input(now, input, effects),
                BatchInput::Proposals { first, bodies } => {
                    self.core.propose(now, first, bodies, effects);
                }
            }
        }
        if !self.core.halted {
            self.core.halt_if_forked(now, effects);
        }
        if self.core.halted {
            return;
        }
        self.run_recovery(now, effects);
        self.core.flush(now, effects);
        if self.core.must_step_down(now) {
            self.elect(now, election::Input::StepDown, effects);
        }
        self.sync_election(now, effects);
    }

    /// Sets the commands that are still accepted while [`Input::Space`] reports too little space. At first there are
    /// none. The caller limits their number, and passes `None` before the disk is completely full.
    pub const fn set_reserve_filter(&mut self, filter: Option<crate::ReserveFilter>) {
        self.core.reserve_filter = filter;
    }

    /// Lets the cluster rise to this feature level even under [`Input::HoldLevel`]. A cluster that is made from
    /// existing data starts at level 1, and needs the level of that data.
    pub const fn set_level_floor(&mut self, level: u16) {
        self.core.level_floor = level;
    }

    /// Names the node that continues alone if it is one of the last two voters. Any survivor is safe, so the nodes need
    /// not agree on it.
    pub const fn prefer_survivor(&mut self, node: Option<NodeId>) {
        self.core.preferred_survivor = node;
    }

    /// Keeps this node out of elections that need no majority of the members, until such a majority has confirmed that
    /// its disk is no older copy. Call this before the first input.
    pub fn check_disk(&mut self, stored: &Watermarks) {
        self.core.begin_disk_check(stored);
    }

    /// The peers that this node waits for, if it does.
    #[must_use]
    pub fn awaited(&self) -> Option<Awaited> {
        self.core.awaited()
    }

    /// Ends that wait with the next input. Returns false if there is none.
    pub fn continue_alone(&mut self) -> bool {
        self.core.waive_disk_check()
    }

    /// The [`watermark`](Self::watermark) of a disk that is known to be current. Keep it apart from the disk, and forget
    /// it at a reboot.
    #[must_use]
    pub fn checked_watermark(&self) -> Option<Watermark> {
        self.core.checked_watermark()
    }

    /// Drains this node while its state differs from a majority's, independently of [`Input::Drain`]. Returns whether
    /// that has changed, and so takes effect with the next input.
    pub const fn set_outvoted(&mut self, is_outvoted: bool) -> bool {
        std::mem::replace(&mut self.core.is_outvoted, is_outvoted) != is_outvoted
    }

    /// The latest time at which to wake the replica, on the monotonic clock; `u64::MAX` means never.
    #[must_use]
    pub fn deadline(&self) -> Micros {
        if self.core.halted {
            Micros(u64::MAX)
        } else if self.started {
            self.core.deadline().min(self.election.deadline())
        } else {
            Micros(0)
        }
    }

    /// A snapshot of the replica's state.
    #[must_use]
    pub fn status(&self) -> Status {
        self.core.status(self.last_run)
    }

    /// This store's durable watermark, for its peers and its own next start.
    #[must_use]
    pub fn watermark(&self) -> Watermark {
        self.core.watermark()
    }

    /// Whether this peer's history was found to agree with the local one. The driver accepts reports, checkpoints
    /// and repairs only from such a peer.
    #[must_use]
    pub fn trusts(&self, peer: VoterId) -> bool {
        self.core.trusts(peer)
    }

    /// The peers that were found to have another history.
    #[must_use]
    pub fn forks(&self) -> Vec<(VoterId, Fork)> {
        self.core.forks()
    }

    /// The committed history, against which a state transfer checks the checkpoint that it receives.
    #[must_use]
    pub fn committed(&self) -> Committed {
        self.core.committed()
    }

    /// The voters before the active configuration, until that is known to be committed.
    #[must_use]
    pub fn previous_voters(&self) -> Option<Vec<NodeId>> {
        self.core.previous_voters()
    }

    /// Whether this node leads a pair, and is about to append a configuration that both voters must commit.
    #[must_use]
    pub fn plans_pair_change(&self, now: Now) -> bool {
        self.core.plans_pair_change(now)
    }

    /// The committed feature level. A command that needs a higher one must not be proposed at any node.
    #[must_use]
    pub fn level(&self) -> u16 {
        self.core.level()
    }

    /// The leader's timestamp: the median of the voters' clocks, in microseconds since 1970. `None` on other nodes.
    #[must_use]
    pub fn clock_us(&self, now: Now) -> Option<u64> {
        self.core.lead.as_ref().and_then(|_| self.core.reliable_median(now))
    }

    /// The timestamp that the leader would give an entry now, even if few voters respond. `None` on other nodes.
    #[must_use]
    pub fn timestamp_us(&self, now: Now) -> Option<u64> {
        self.core.lead.as_ref().and_then(|_| self.core.timestamp(now)).map(|it| it.us)
    }

    /// Whether a configuration names this store, even one that is not in the local log yet.
    #[must_use]
    pub fn is_named(&self) -> bool {
        self.core.is_self_named() || self.core.binding.is_joining()
    }

    /// Detects that this process ran much later than its deadline: it was stopped, swapped out or migrated.
    fn detect_pause(&mut self, now: Now) {
        let last_run = std::mem::replace(&mut self.last_run, now.monotonic);
        let threshold = self.core.pause_threshold();
        if self.started && now.monotonic.since(last_run) > threshold {
            let overdue = now.monotonic.since(self.deadline().max(last_run));
            if overdue > threshold {
                self.core.note_pause(now, overdue);
            }
        }
    }

    fn start(&mut self, now: Now, effects: &mut Effects) {
        self.started = true;
        if self.core.halt_if_too_old(effects) {
            return;
        }
        effects.push(Effect::Config(self.core.log.config().clone()));
        self.core.start_binding(now, effects);
        self.core.restore_commit_hint(now, effects);
        self.announce_role(now, effects);
    }

    fn handle_input(&mut self, now: Now, input: Input, effects: &mut Effects) {
        match input {
            Input::Wake => {
                self.elect(now, election::Input::Wake, effects);
                self.core.wake(now, effects);
            }
            Input::Message { from, message } => self.receive(now, from, message, effects),
            Input::Propose { id, body } => self.core.propose(now, id, [body], effects),
            Input::Reconfigure { id, change } => self.core.reconfigure(now, id, change, effects),
            Input::Read { id } => self.core.read(id, effects),
            Input::Durable(ticket) => {
                if self.core.durable(now, ticket, effects) {
                    self.elect(now, election::Input::HardStateDurable, effects);
                }
            }
            Input::Fetched { fetch, entries } => {
                self.core.on_fetched(now, fetch, entries, effects);
            }
            Input::Damaged { ranges } => self.core.damaged(now, &ranges),
            Input::Purged { base } => self.core.purged(base),
            Input::Checkpoint => self.core.checkpoint(now, effects),
            Input::Link { peer: _, event: LinkEvent::Up(id) } if self.core.compares() => {
                self.core.start_comparison(id);
            }
            Input::Link { peer: _, event: LinkEvent::Up(id) } => {
                self.core.link_up(now, id, effects);
            }
            Input::Link { peer, event: LinkEvent::Lost } => {
                self.core.end_comparison(peer);
                self.link_lost(now, peer, effects);
            }
            Input::ForkedCheckpoint { from, fork } => {
                self.core.on_forked_checkpoint(from, fork, effects);
                self.update_trust(now, from, effects);
            }
            Input::Entropy(bits) => self.core.forks.entropy = bits,
            Input::Link { peer, event: LinkEvent::SteppedDown } => {
                self.core.end_comparison(peer);
                self.core.link_lost(peer, true, effects);
                self.elect(now, election::Input::SteppedDown(peer), effects);
            }
            Input::Space(disk_space) => self.core.disk_space = disk_space,
            Input::Shutdown => self.core.begin_shutdown(now),
            Input::Drain { node, undo } => self.core.drain(now, node, undo, effects),
            Input::FenceMethods(fence_methods) => self.core.set_fence_methods(fence_methods),
            Input::FenceTimeout { peer, timeout } => self.core.set_fence_timeout(peer, timeout),
            Input::Fenced(node) => self.core.on_peer_fenced(node),
            Input::FenceFailed(node) => self.core.on_fence_failed(now, node, effects),
            Input::HoldLevel(is_held) => self.core.is_level_held = is_held,
            Input::QuorumRtts(rtts) => self.core.check_placement(now, &rtts),
            Input::Latency(latency) => {
                self.core.slack = latency.slack();
                self.elect(now, election::Input::Latency(latency), effects);
                let timing = *self.election.timing();
                self.core.timing.election_timeout = timing.election_timeout;
                self.core.timing.quorum_timeout = timing.quorum_timeout;
            }
        }
    }

    fn link_lost(&mut self, now: Now, peer: NodeId, effects: &mut Effects) {
        self.core.link_lost(peer, false, effects);
        self.elect(now, election::Input::LinkLost(peer), effects);
    }

    /// Passes a message through fork detection before handling it.
    fn receive(&mut self, now: Now, from: VoterId, message: Message, effects: &mut Effects) {
        if from.node == self.core.me.node {
            return;
        }
        if let Message::Lineage(report) = message {
            self.core.on_lineage_report(now, from, report);
            self.core.halt_if_founded_elsewhere(from, report.commit, effects);
        } else if let Some(message) = self.core.filter_message(from, message) {
            return self.dispatch(now, from, message, effects);
        }
        self.update_trust(now, from, effects);
    }

    /// For the rest of the replica, a link is up only while the two histories agree.
    fn update_trust(&mut self, now: Now, peer: VoterId, effects: &mut Effects) {
        if self.core.halted {
            return;
        }
        match self.core.trust_change(peer) {
            Some(TrustChange::Opened { is_linked, buffered }) => {
                if is_linked {
                    self.core.link_up(now, peer, effects);
                }
                for message in buffered {
                    if !self.core.halted {
                        self.sync_election(now, effects);
                        self.receive(now, peer, message, effects);
                    }
                }
            }
            Some(TrustChange::Closed) => self.link_lost(now, peer.node, effects),
            None => {}
        }
    }

    /// Runs leaderless recovery, adopting a newer term if it needs one.
    fn run_recovery(&mut self, now: Now, effects: &mut Effects) {
        let has_leader = self.election.has_live_leader(now.monotonic);
        if let Some(term) = self.core.run_recovery(now, has_leader, effects) {
            self.elect(now, election::Input::TermSeen(term), effects);
            self.core.run_recovery(now, has_leader, effects);
        }
    }

    /// Passes an input to the election, and applies its effects.
    fn elect(&mut self, now: Now, input: election::Input, effects: &mut Effects) {
        let mut decided = Vec::new();
        let last = election::Input::Last(self.core.last());
        let possible_last = election::Input::PossibleLast(self.core.log.possible_last());
        self.election.handle(now.monotonic, last, &mut decided);
        self.election.handle(now.monotonic, possible_last, &mut decided);
        let before = self.core.tickets.issued;
        let requester =
            if let election::Input::Message { from, .. } = &input { Some(*from) } else { None };
        self.election.handle(now.monotonic, input, &mut decided);
        for effect in decided {
            match effect {
                election::Effect::Persist(hard_state) => {
                    self.core.persist_hard_state(now, hard_state, effects);
                }
                election::Effect::Send { to, message } => {
                    // A candidate requests votes while its own is being written. The log that it advertises is
                    // durable, and it does not lead until its own vote is.
                    let is_vote_request = matches!(message, election::Message::Vote { .. });
                    let after = if is_vote_request { before } else { self.core.tickets.issued };
                    let message = Message::Election(message);
                    // A response goes to the requesting candidate, which may not be in the configuration yet.
                    match requester
                        .filter(|requester| requester.node == to && message.is_vote_response())
                    {
                        Some(requester) => self.core.send_to(requester, message, after, effects),
                        None => self.core.send(to, message, after, effects),
                    }
                }
                election::Effect::Role { role, term, leader } => {
                    assert_eq!(
                        term, self.core.term,
                        "the term is persisted before the role changes"
                    );
                    self.core.set_role(now, self.role(role), leader, effects);
                }
            }
        }
    }

    /// Updates the election's electorate, and whether this node may campaign. It may not if it is unbound or
    /// draining, or has a damaged log (trap 13) or a stalled disk (trap 32).
    fn sync_election(&mut self, now: Now, effects: &mut Effects) {
        if self.core.electorate_changed {
            self.core.electorate_changed = false;
            let electorate = self.core.effective_electorate();
            self.elect(now, election::Input::Electorate(electorate), effects);
        }
        let skip_check_quorum = self.core.skips_check_quorum();
        if skip_check_quorum != self.skip_check_quorum {
            self.skip_check_quorum = skip_check_quorum;
            self.elect(now, election::Input::SkipCheckQuorum(skip_check_quorum), effects);
        }
        self.announce_role(now, effects);
        let fitness = self.core.fitness(now);
        self.core.finish_disk_check();
        let is_in_startup_wait = self.core.is_in_startup_wait(now) || self.core.awaited().is_some();
        // A vote takes several writes. If a stall ended the candidacy, a slow disk would end every one.
        let awaits_own_vote = self.election.role() == election::Role::Candidate
            && self.core.tickets.durable < self.core.tickets.hard_state;
        let electable = self.core.is_self_named()
            && !fitness.draining
            && (!fitness.stalled || awaits_own_vote)
            && !is_in_startup_wait;
        let electable = electable && !self.core.yields_to_fork(now);
        if electable != self.electable {
            self.electable = electable;
            self.elect(now, election::Input::Electable(electable), effects);
        }
    }

    /// Reports a change between follower and learner caused by a configuration.
    fn announce_role(&mut self, now: Now, effects: &mut Effects) {
        let role = self.role(self.election.role());
        if role != self.core.role {
            self.core.set_role(now, role, self.election.leader(), effects);
        }
    }

    fn role(&self, role: election::Role) -> Role {
        match role {
            election::Role::Follower if self.core.is_learner() => Role::Learner,
            election::Role::Follower => Role::Follower,
            election::Role::PreCandidate => Role::PreCandidate,
            election::Role::Candidate => Role::Candidate,
            election::Role::Leader => Role::Leader,
        }
    }
}

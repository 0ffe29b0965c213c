//! Leader side of log replication: appends entries, and sends appends and heartbeats.
//!
//! Invariants: all entries of this term were created here. Appends are sent without waiting for the local fsync,
//! and the local copy counts towards a quorum only after it (trap 10).

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId, Term, VoterId};
use wal::{Entry, EntryKind};

use super::{
    Core, OpenAppend,
    leader_transfer::LeaderTransfer,
    log::{id, size_bytes},
    progress::{Progress, ProgressState},
    read_queue::Rounds,
};
use crate::{
    ClusterConfig, Effect, Effects, EpochId, FetchId, Fitness, Limits, Member, Message, NO_ROUND,
    Now,
};

#[derive(Debug)]
pub(crate) struct Leader {
    pub(crate) peers: BTreeMap<NodeId, Progress>,
    pub(crate) heartbeat_at: Micros,
    /// Heartbeat rounds of this term so far.
    pub(crate) round: u64,
    /// The first entry of this term.
    pub(crate) first_own: Index,
    /// The index and size of each uncommitted entry of this term.
    pub(crate) uncommitted: VecDeque<(Index, usize)>,
    pub(crate) uncommitted_bytes: usize,
    pub(crate) rounds: Rounds,
    pub(crate) leader_transfer: Option<LeaderTransfer>,
    /// No automatic leadership transfer starts before this time.
    pub(crate) transfer_paused_until: Micros,
    /// A pair is not armed or fenced before this time.
    pub(crate) disarmed_until: Micros,
    /// The configuration index and time of the last check whether to resize the cluster.
    pub(crate) last_resize_check: (Index, Micros),
    /// The time at which the pending removal of a voter was decided.
    pub(crate) removal_since: Option<Micros>,
    /// The time at which this node became leader.
    pub(crate) since: Micros,
    /// The time since which another voter has been much closer to a majority.
    pub(crate) misplaced_since: Option<Micros>,
    /// The last checkpoint entry that this leader appended.
    pub(crate) checkpoint: Index,
}

impl Leader {
    pub(crate) fn deadline(&self) -> Micros {
        let leader_transfer = self
            .leader_transfer
            .as_ref()
            .map_or(Micros(u64::MAX), |leader_transfer| leader_transfer.until);
        self.heartbeat_at.min(leader_transfer)
    }
}

/// The fields of a heartbeat response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeartbeatReply {
    pub(crate) round: u64,
    pub(crate) wall: Micros,
    pub(crate) fitness: Fitness,
    pub(crate) level: u16,
}

/// The fields of a follower's rejection of an append: see [`Message::Conflict`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Conflict {
    pub(crate) refused: EntryId,
    pub(crate) hint: EntryId,
}

impl Core {
    /// Becomes leader. Appends a no-op, since older entries commit only with one of the current term (Raft §5.4.2),
    /// and sends a heartbeat.
    pub(crate) fn start_leading(&mut self, now: Now, effects: &mut Effects) {
        let next = self.log.last().index.next();
        self.lead = Some(Leader {
            peers: BTreeMap::new(),
            heartbeat_at: now.monotonic,
            round: 0,
            first_own: next,
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
            rounds: Rounds::default(),
            leader_transfer: None,
            transfer_paused_until: now.monotonic,
            disarmed_until: now.monotonic,
            last_resize_check: (Index(u64::MAX), now.monotonic),
            removal_since: None,
            since: now.monotonic,
            misplaced_since: None,
            checkpoint: Index(0),
        });
        self.sync_progress();
        let epoch = self.new_epoch(now, self.log.config().level);
        self.append_own(
            now,
            EntryKind::NoOp,
            epoch.map_or_else(Bytes::new, EpochId::payload),
            effects,
        );
        self.heartbeat_if_due(now, effects);
    }

    pub(crate) fn stop_leading(&mut self, effects: &mut Effects) {
        if let Some(lead) = self.lead.take() {
            for reader in lead.rounds.into_readers() {
                self.complete_read(reader, None, effects);
            }
        }
    }

    /// Syncs the progress table with the active configuration. A node's progress is reset if its store id changed.
    pub(crate) fn sync_progress(&mut self) {
        let Some(lead) = &mut self.lead else { return };
        let config = self.log.config();
        let next = self.log.last().index.next();
        let members = config.voters.iter().chain(&config.learners);
        let others = members.filter(|member| member.node != self.me.node);
        let mut peers = std::mem::take(&mut lead.peers);
        let track = |member: &Member| {
            let known = peers.remove(&member.node).filter(|known| known.is_of(member.store));
            let mut progress = known.unwrap_or_else(|| Progress::new(next));
            progress.store = member.store;
            (member.node, progress)
        };
        lead.peers = others.map(track).collect();
    }

    /// Appends an entry of the current term.
    pub(crate) fn append_own(
        &mut self,
        now: Now,
        kind: EntryKind,
        payload: Bytes,
        effects: &mut Effects,
    ) -> EntryId {
        let index = self.log.last().index.next();
        let entry = Entry::new(index.0, self.term.0, kind, payload);
        let entry_id = id(&entry);
        let lead = self.lead.as_mut().expect("only a leader creates entries");
        lead.uncommitted.push_back((index, size_bytes(&entry)));
        lead.uncommitted_bytes += size_bytes(&entry);
        if kind == EntryKind::Command && self.extend_append(&entry, effects) {
            return entry_id;
        }
        let open = OpenAppend::new(&entry);
        let config = (kind == EntryKind::Config)
            .then(|| ClusterConfig::decode(&entry.payload).expect("it was encoded just now"));
        self.append(now, vec![entry], config.into_iter().map(|c| (index, c)).collect(), effects);
        self.open_append = (kind == EntryKind::Command).then_some(open);
        entry_id
    }

    /// Adds an entry to the previous append, if that is the last effect of this batch and the entry fits.
    fn extend_append(&mut self, entry: &Entry, effects: &mut Effects) -> bool {
        let Some(open) = &mut self.open_append else { return false };
        let issued = self.tickets.issued;
        let Some(Effect::Persist { ticket, op: wal::Op::Append(entries) }) = effects.last_mut()
        else {
            return false;
        };
        if *ticket != issued || !open.try_add(entry, &self.limits) {
            return false;
        }
        entries.push(entry.clone());
        self.log.append(issued, [entry.clone()], Vec::new());
        true
    }

    /// Appends to the local log.
    pub(super) fn append(
        &mut self,
        now: Now,
        entries: Vec<Entry>,
        configs: Vec<(Index, ClusterConfig)>,
        effects: &mut Effects,
    ) {
        let changed = !configs.is_empty();
        assert!(
            self.may_follow(self.log.last().index, &configs),
            "each configuration must be a valid successor of the previous one"
        );
        let ticket = self.persist(now, wal::Op::Append(entries.clone()), effects);
        self.log.append(ticket, entries, configs);
        if changed {
            self.config_changed(effects);
        }
    }

    pub(crate) fn heartbeat_if_due(&mut self, now: Now, effects: &mut Effects) {
        let Some(lead) = &self.lead else { return };
        if now.monotonic < lead.heartbeat_at {
            return;
        }
        self.start_round(now, effects);
    }

    /// Sends a heartbeat to every peer, which also confirms pending reads. Dropped appends are detected here too,
    /// because under heavy read load no timed heartbeat ever fires.
    pub(super) fn start_round(&mut self, now: Now, effects: &mut Effects) {
        let may_read = self.has_committed_own();
        let Some(lead) = &mut self.lead else { return };
        lead.heartbeat_at = now.monotonic.plus(self.timing.heartbeat);
        lead.round += 1;
        if may_read {
            lead.rounds.start(lead.round, self.commit);
        }
        let last = self.log.last().index;
        for progress in lead.peers.values_mut() {
            progress.expect_up_to(now.monotonic, last);
        }
        let (round, peers) = (lead.round, lead.peers.keys().copied().collect::<Vec<_>>());
        for node in peers {
            self.heartbeat(node, round, effects);
            self.check_for_dropped_appends(now, node, effects);
        }
        self.notify_removed_peers(effects);
        self.send_shrink_updates(now, effects);
        self.update_learners(now);
        self.confirm_reads(effects);
    }

    /// Sends an empty append after those that are overdue. If they are only slow, it changes nothing. If the peer
    /// dropped one, its response shows that, and the entries are sent again.
    fn check_for_dropped_appends(&mut self, now: Now, to: NodeId, effects: &mut Effects) {
        let span = self.timing.append_retry.plus(self.slack);
        let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&to)) else {
            return;
        };
        if !progress.start_check(now.monotonic, span) {
            return;
        }
        match self.log.id_of(Index(progress.next.0 - 1)) {
            Some(previous) => self.emit_append(to, previous, Vec::new(), effects),
            None => progress.restart(),
        }
    }

    /// Sends a heartbeat. Its commit index is capped at the peer's match index (trap 37).
    fn heartbeat(&mut self, to: NodeId, round: u64, effects: &mut Effects) {
        let Some(lead) = &mut self.lead else { return };
        let Some(progress) = lead.peers.get_mut(&to) else { return };
        let commit = self.commit.min(progress.matched);
        progress.sent_commit = progress.sent_commit.max(commit);
        let matched = progress.matched;
        let message = Message::Heartbeat { term: self.term, commit, round, matched };
        self.send(to, message, self.tickets.hard_state, effects);
    }

    pub(crate) fn on_heartbeat_response(
        &mut self,
        now: Now,
        from: VoterId,
        reply: HeartbeatReply,
        effects: &mut Effects,
    ) {
        let HeartbeatReply { round, wall, fitness, level } = reply;
        let Some(lead) = &mut self.lead else { return };
        let Some(progress) = lead.peers.get_mut(&from.node) else { return };
        if round > lead.round {
            return;
        }
        progress.acked_round = progress.acked_round.max(round);
        progress.last_response = Some(now.monotonic);
        progress.wall_offset = Some(super::timestamp::offset(wall, now.monotonic));
        progress.fitness = Some(fitness);
        progress.level = level;
        self.confirm_reads(effects);
    }

    pub(crate) fn on_appended(
        &mut self,
        now: Now,
        from: VoterId,
        matched: Index,
        effects: &mut Effects,
    ) {
        let last = self.log.last().index;
        let Some(lead) = &mut self.lead else { return };
        let Some(progress) = lead.peers.get_mut(&from.node) else { return };
        if matched > last || *progress.acked_store.get_or_insert(from.store) != from.store {
            return;
        }
        progress.last_response = Some(now.monotonic);
        progress.appended(now.monotonic, matched);
        self.advance_commit(effects);
    }

    /// Handles a rejected append, ignoring stale responses. If even the first entry of the log was rejected, the
    /// peer needs a checkpoint.
    pub(crate) fn on_conflict(
        &mut self,
        now: Now,
        from: VoterId,
        conflict: Conflict,
        effects: &mut Effects,
    ) {
        let Conflict { refused, hint } = conflict;
        let match_point = self.log.last_not_above(hint).index;
        let first = self.log.first();
        let Some(lead) = &mut self.lead else { return };
        let Some(progress) = lead.peers.get_mut(&from.node) else { return };
        progress.last_response = Some(now.monotonic);
        let expected = match progress.state {
            ProgressState::Probe { .. } => refused.index.0 == progress.next.0 - 1,
            ProgressState::Stream => refused.index < progress.next,
        };
        if !expected || refused.index <= progress.matched {
            return;
        }
        if refused.index.next() > first {
            return progress.probe(match_point.next().min(refused.index));
        }
        progress.pause(now.monotonic);
        self.send_behind(from.node, effects);
    }

    /// Notifies a peer that it needs a state transfer.
    pub(super) fn send_behind(&self, to: NodeId, effects: &mut Effects) {
        if let Some(base) = self.log.id_of(Index(self.log.first().0 - 1)) {
            let message = Message::Behind { term: self.term, base };
            self.send(to, message, self.tickets.hard_state, effects);
        }
    }

    /// Appends a checkpoint entry, at which every node takes a checkpoint, unless one is already pending.
    pub(crate) fn checkpoint(&mut self, now: Now, effects: &mut Effects) {
        let committed_own = self.has_committed_own();
        let is_free =
            |lead: &Leader| lead.checkpoint <= self.commit && lead.leader_transfer.is_none();
        if committed_own && self.lead.as_ref().is_some_and(is_free) {
            let entry_id = self.append_own(now, EntryKind::Checkpoint, Bytes::new(), effects);
            if let Some(lead) = &mut self.lead {
                lead.checkpoint = entry_id.index;
            }
        }
    }

    /// Fills every open window, and sends the commit index to idle peers.
    pub(crate) fn send_appends(&mut self, now: Now, effects: &mut Effects) {
        let Some(lead) = &self.lead else { return };
        let peers: Vec<NodeId> = lead.peers.keys().copied().collect();
        for node in peers {
            while self.send_append(now, node, effects) {}
            let Some(progress) = self.lead.as_ref().and_then(|lead| lead.peers.get(&node)) else {
                continue;
            };
            if progress.is_idle() && progress.sent_commit < self.commit.min(progress.matched) {
                self.heartbeat(node, NO_ROUND, effects);
            }
        }
    }

    /// Sends one append if there is something to send and the window is open.
    fn send_append(&mut self, now: Now, to: NodeId, effects: &mut Effects) -> bool {
        let first = self.log.first();
        let Some(lead) = &mut self.lead else { return false };
        let Some(progress) = lead.peers.get_mut(&to) else { return false };
        if progress.next < first {
            // The entries that the peer needs may be purged. Probe at the start of the log.
            progress.probe(first);
        }
        let next = progress.next;
        let nothing_new = next > self.log.last().index;
        if !progress.is_open(&self.limits)
            || progress.fetch.is_some()
            || (nothing_new && progress.state == ProgressState::Stream)
        {
            return false;
        }
        let recent = self.log.recent(next).map(|recent| {
            let fits = fitting(recent.clone(), &self.limits);
            recent.take(fits).cloned().collect()
        });
        match recent {
            Some(entries) => self.send_entries(now, to, entries, effects),
            None if nothing_new => self.send_entries(now, to, Vec::new(), effects),
            None => {
                self.fetch(to, next, effects);
                false
            }
        }
    }

    /// Requests older entries from disk for one peer. Replication to the others continues.
    fn fetch(&mut self, to: NodeId, first: Index, effects: &mut Effects) {
        self.fetches += 1;
        let fetch = FetchId(self.fetches);
        let last = Index(self.log.recent_first().0 - 1);
        let bytes_max = u32::try_from(self.limits.append_bytes_max).unwrap_or(u32::MAX);
        if let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&to)) {
            progress.fetch = Some(fetch);
            effects.push(Effect::Fetch { fetch, first, last, bytes_max });
        }
    }

    pub(crate) fn on_fetched(
        &mut self,
        now: Now,
        fetch: FetchId,
        mut entries: Vec<Entry>,
        effects: &mut Effects,
    ) {
        if self.on_fetched_for_repair(fetch, &mut entries, effects) {
            return;
        }
        let Some(lead) = &mut self.lead else { return };
        let requester = lead.peers.iter_mut().find(|(_, progress)| progress.fetch == Some(fetch));
        let Some((node, progress)) = requester else { return };
        let (node, next) = (*node, progress.next);
        progress.fetch = None;
        let fits = fitting(entries.iter(), &self.limits);
        entries.truncate(fits);
        let expected = (next.0..)
            .zip(&entries)
            .all(|(index, entry)| entry.index == index && self.log.holds(id(entry)));
        if expected && !entries.is_empty() {
            self.send_entries(now, node, entries, effects);
        } else {
            progress.pause(now.monotonic);
        }
    }

    fn send_entries(
        &mut self,
        now: Now,
        to: NodeId,
        entries: Vec<Entry>,
        effects: &mut Effects,
    ) -> bool {
        let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&to)) else {
            return false;
        };
        let Some(previous) = self.log.id_of(Index(progress.next.0 - 1)) else { return false };
        let bytes = entries.iter().map(size_bytes).sum();
        let last = entries.last().map_or(previous.index, |entry| Index(entry.index));
        progress.sent(now.monotonic, last, bytes);
        progress.sent_commit = progress.sent_commit.max(self.commit.min(last));
        self.emit_append(to, previous, entries, effects);
        true
    }

    fn emit_append(
        &self,
        to: NodeId,
        previous: EntryId,
        entries: Vec<Entry>,
        effects: &mut Effects,
    ) {
        let epoch = self.epoch_for(to, previous.index).map(|span| span.up_to(previous.index));
        let message =
            Message::Append { term: self.term, previous, commit: self.commit, entries, epoch };
        self.send(to, message, self.tickets.hard_state, effects);
    }

    pub(crate) fn has_committed_own(&self) -> bool {
        self.lead.as_ref().is_some_and(|lead| self.commit >= lead.first_own)
            && self.log.term_of(self.commit) == Some(self.term)
            && self.term > Term(0)
    }
}

/// The number of these entries that fit in one append. The first always fits.
pub(super) fn fitting<'a>(entries: impl Iterator<Item = &'a Entry>, limits: &Limits) -> usize {
    let mut bytes = 0;
    let fits = |(nth, entry): &(usize, &Entry)| {
        bytes += size_bytes(entry);
        *nth == 0 || bytes <= limits.append_bytes_max
    };
    entries.take(limits.append_entries_max).enumerate().take_while(fits).count()
}

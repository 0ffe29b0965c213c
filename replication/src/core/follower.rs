//! Follower side of log replication.
//!
//! Invariants:
//! - entries are truncated only where they conflict with the leader's, and never at or below the commit index, so a
//!   stale or duplicate append changes nothing (trap 36);
//! - entries are durable before they are acknowledged;
//! - the commit index follows the leader's only as far as the two logs are known to match (trap 37).

use election::{EntryId, Index, Term, Ticket, VoterId};
use wal::{Entry, EntryKind};

use super::{Core, electorate, log::id, repair::EntryMatch};
use crate::{
    ClusterConfig, DiskSpace, Effect, Effects, EpochSpan, Halt, Message, NO_ROUND, Now, STAMP_BYTES,
};

/// The fields of a heartbeat from the current leader.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heartbeat {
    pub(crate) commit: Index,
    pub(crate) round: u64,
    /// The leader's match index for this node.
    pub(crate) matched: Index,
}

/// The fields of an append from the current leader.
#[derive(Debug)]
pub(crate) struct Append {
    /// The entry before the first of `entries`.
    pub(crate) previous: EntryId,
    pub(crate) commit: Index,
    pub(crate) entries: Vec<Entry>,
}

impl Core {
    pub(crate) fn on_heartbeat(
        &mut self,
        now: Now,
        from: VoterId,
        heartbeat: Heartbeat,
        effects: &mut Effects,
    ) {
        let Heartbeat { commit, round, matched } = heartbeat;
        self.check_match_index(now, from, matched, effects);
        if round != NO_ROUND {
            self.respond_to_heartbeat(now, from, round, effects);
            self.report_fence_state(from, effects);
        }
        self.set_commit(commit.min(self.verified), effects);
    }

    /// Responds to a heartbeat. This includes one from an older term, whose leader thereby learns the new term
    /// (trap 29), and one from a leader that is not in the local configuration yet.
    pub(crate) fn respond_to_heartbeat(
        &self,
        now: Now,
        to: VoterId,
        round: u64,
        effects: &mut Effects,
    ) {
        let fitness = self.fitness(now);
        let (term, wall, level) = (self.term, now.wall, self.advertised_level());
        let message = Message::HeartbeatResponse { term, round, wall, fitness, level };
        self.send_to(to, message, self.tickets.hard_state, effects);
    }

    pub(crate) fn refuse_append(
        &self,
        to: VoterId,
        refused: EntryId,
        hint: EntryId,
        effects: &mut Effects,
    ) {
        let message = Message::Conflict { term: self.term, refused, hint };
        self.send_to(to, message, self.tickets.issued, effects);
    }

    /// Handles an append from the current leader (Raft's `AppendEntries`).
    pub(crate) fn on_append(
        &mut self,
        now: Now,
        from: VoterId,
        append: Append,
        effects: &mut Effects,
    ) {
        let Append { previous, commit, entries } = append;
        let Some(configs) = self.check(previous, &entries) else { return };
        if let Some(level) = self.unsupported_level(configs.iter().map(|(_, config)| config)) {
            return self.halt(Halt::TooOld { level }, effects);
        }
        let mut remote = std::iter::once(previous).chain(entries.iter().map(id));
        let contradicts =
            |remote: &EntryId| remote.index <= self.commit && self.log.contradicts(*remote);
        if let Some(conflict) = remote.find(contradicts) {
            return self.halt_diverged(from, conflict.index, effects);
        }
        if previous.index > self.commit && !self.log.holds(previous) {
            let hint = self.log.last_not_above(previous);
            return self.refuse_append(from, previous, hint, effects);
        }
        self.verified = self.verified.max(previous.index);
        let (mut end, mut new_entries) =
            self.repair_from_append(now, previous.index, entries, effects);
        if let Some(first_refused) = new_entries.iter().position(|entry| !self.has_space_for(entry))
        {
            new_entries.truncate(first_refused);
            let Some(last) = new_entries.last() else { return };
            end = Index(last.index);
        }
        if let Some(first) = new_entries.first().map(|entry| Index(entry.index)) {
            let taken = first..=end;
            let configs: Vec<(Index, ClusterConfig)> =
                configs.into_iter().filter(|(index, _)| taken.contains(index)).collect();
            if !self.may_follow(Index(first.0 - 1), &configs) {
                return;
            }
            if first <= self.log.last().index {
                self.truncate_after(now, Index(first.0 - 1), effects);
            }
            self.append(now, new_entries, configs, effects);
        }
        self.verified = self.verified.max(end);
        let matched = end.min(self.log.readable_from(self.commit));
        let message = Message::Appended { term: self.term, matched };
        self.send_to(from, message, self.acknowledge_after(), effects);
        self.set_commit(commit.min(self.verified), effects);
        self.settle_end_if_proven(now, effects);
    }

    /// A full disk rejects ordinary commands. It accepts a new leader's first entry, which is small, occurs once per
    /// term, and is what reads wait for. It also accepts the commands and checkpoints that free space.
    fn has_space_for(&self, entry: &Entry) -> bool {
        self.disk_space != DiskSpace::None
            || entry.kind != EntryKind::Command
            || entry.payload.get(STAMP_BYTES..).is_some_and(|body| self.may_use_reserve(body))
    }

    /// Drops this node's uncommitted entries if they were written in a different epoch than the leader's entries at
    /// those indexes. Log matching would miss that, because two epochs can reuse the same indexes and terms.
    pub(crate) fn drop_foreign_tail(
        &mut self,
        now: Now,
        epoch: EpochSpan,
        append: &Append,
        effects: &mut Effects,
    ) {
        let Append { previous, ref entries, .. } = *append;
        let conflict = self.log.append_conflict(epoch, entries);
        let Some(conflict) = conflict.filter(|conflict| *conflict > self.commit) else { return };
        // After a fork, this may be the second leader of this term, and the entries were verified only against the
        // first.
        self.verified = self.verified.min(self.commit);
        let mut remote = std::iter::once(previous).chain(entries.iter().map(id));
        // Where the terms differ too, ordinary log matching truncates.
        if remote
            .find(|remote| remote.index >= conflict)
            .is_some_and(|remote| self.log.holds(remote))
        {
            self.truncate_after(now, Index(conflict.0 - 1), effects);
        }
    }

    /// Handles a report that the leader has purged its log up to `base`, and that this node lacks that entry or
    /// cannot read earlier ones.
    pub(crate) fn on_behind(&self, from: VoterId, base: EntryId, effects: &mut Effects) {
        let lacks = base.index > self.commit && !self.log.holds(base);
        let lost = self.log.faulty().list().first().is_some_and(|lost| lost.first <= base.index.0);
        if lacks || lost {
            effects.push(Effect::Transfer { from });
        }
    }

    /// Repairs lost entries from the leader's append. Returns the index of the last accepted entry, and the entries
    /// that still have to be appended.
    fn repair_from_append(
        &mut self,
        now: Now,
        previous: Index,
        mut entries: Vec<Entry>,
        effects: &mut Effects,
    ) -> (Index, Vec<Entry>) {
        if previous == self.log.last().index && self.verified == previous && self.log.is_intact() {
            return (entries.last().map_or(previous, |entry| Index(entry.index)), entries);
        }
        let (verified, has_space) = (self.verified, self.disk_space != DiskSpace::None);
        let fits: Vec<EntryMatch> =
            entries.iter().map(|entry| self.log.fit(entry, verified, has_space)).collect();
        let is_here = |fit: &&EntryMatch| matches!(fit, EntryMatch::Held | EntryMatch::Repairs);
        let here = fits.iter().take_while(is_here).count();
        let is_unverified = fits.get(here) == Some(&EntryMatch::Unverified);
        let mut new_entries = entries.split_off(here);
        if is_unverified {
            new_entries.clear();
        }
        let end = entries.last().map_or(previous, |entry| Index(entry.index));
        let end = new_entries.last().map_or(end, |entry| Index(entry.index));
        for (entry, _) in
            entries.into_iter().zip(fits).filter(|(_, fit)| *fit == EntryMatch::Repairs)
        {
            self.repair_one(now, entry, effects);
        }
        (end, new_entries)
    }

    /// The ticket that an acknowledgement waits for. It is the latest one, so it also covers earlier appends.
    fn acknowledge_after(&self) -> Ticket {
        self.tickets.issued
    }

    /// Validates an append: the entries must be contiguous and intact, with non-decreasing terms up to the leader's
    /// and valid configurations. Returns the configurations.
    fn check(&self, previous: EntryId, entries: &[Entry]) -> Option<Vec<(Index, ClusterConfig)>> {
        let is_previous_valid = previous.index > Index(0) || previous == EntryId::default();
        if !is_previous_valid || previous.term > self.term {
            return None;
        }
        let mut configs = Vec::new();
        let mut before = previous;
        for entry in entries {
            let at = id(entry);
            let follows = Some(at.index.0) == before.index.0.checked_add(1)
                && at.term >= before.term
                && (Term(1)..=self.term).contains(&at.term);
            if !follows || !entry.is_intact() {
                return None;
            }
            if entry.kind == EntryKind::Config {
                let config = ClusterConfig::decode(&entry.payload).ok()?;
                electorate(&config).ok()?;
                configs.push((at.index, config));
            }
            before = at;
        }
        Some(configs)
    }

    /// Truncates the entries after `index`, which conflict with the leader's log.
    pub(super) fn truncate_after(&mut self, now: Now, index: Index, effects: &mut Effects) {
        assert!(index >= self.commit, "committed entries are never truncated");
        self.persist(now, wal::Op::TruncateAfter(index.0), effects);
        self.verified = self.verified.min(index);
        let reconfigured = self.log.truncate_after(index);
        self.proposals.truncated(index, effects);
        if reconfigured {
            self.config_changed(effects);
        }
    }
}

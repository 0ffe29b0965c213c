//! The wait after a reboot, until the peers have confirmed that this disk is no older copy.
//!
//! Once the voter set has shrunk, an election needs fewer than a majority of the members. A disk that was restored from
//! that time could then form a quorum without anyone who knows better, and overrule the intact disks.
//!
//! Invariants:
//! - in such a configuration, an unchecked node neither campaigns nor votes, and concludes no leaderless recovery;
//! - a disk is checked once a majority of the members, counting itself, have sent their watermarks of it, or once it has
//!   committed an entry of a leader that has sent one. A watermark that shows a rollback counts too, because
//!   `super::disk_rollback` then keeps the node from leading until it is repaired;
//! - it is also checked if it still has everything that it recorded earlier in this boot, or if an operator says so.

use std::collections::BTreeSet;

use election::{Index, Mode, VoterId};

use super::Core;
use crate::{Awaited, DISKS_MAX, Member, Watermark, Watermarks};

/// The progress of the check.
#[derive(Debug)]
pub(super) struct DiskCheck {
    /// The disks that this one had met before it was started.
    met: BTreeSet<VoterId>,
    /// The peers that have sent their watermark of this disk.
    witnesses: BTreeSet<VoterId>,
}

impl Core {
    /// Begins the check, unless the disk has everything that it recorded during this boot of its host.
    pub(crate) fn begin_disk_check(&mut self, stored: &Watermarks) {
        let is_current =
            stored.own.is_some_and(|own| !self.is_older_than(own) && self.has(own.held));
        let met = stored.disks().map(|(disk, _)| disk).collect();
        self.unchecked = (!is_current).then(|| DiskCheck { met, witnesses: BTreeSet::new() });
    }

    /// Ends the check on an operator's word. Returns whether the node was waiting.
    pub(crate) fn waive_disk_check(&mut self) -> bool {
        let was_waiting = self.awaited().is_some();
        self.unchecked.take_if(|_| was_waiting).is_some()
    }

    pub(super) fn note_witness(&mut self, peer: VoterId) {
        if let Some(check) = self.unchecked.as_mut().filter(|it| it.witnesses.len() < DISKS_MAX) {
            check.witnesses.insert(peer);
        }
    }

    /// Ends the check if the peers have confirmed the disk.
    pub(crate) fn finish_disk_check(&mut self) {
        let Some(check) = &self.unchecked else { return };
        let has_caught_up = check.witnesses.iter().any(|peer| self.leader == Some(peer.node))
            && self.log.term_of(self.commit) == Some(self.term);
        if has_caught_up || self.lead.is_some() || self.missing_witnesses(check).0.count == 0 {
            self.unchecked = None;
        }
    }

    /// The peers for which this node waits before it takes part in an election.
    pub(crate) fn awaited(&self) -> Option<Awaited> {
        let (awaited, majority) = self.missing_witnesses(self.unchecked.as_ref()?);
        let config = self.log.config();
        let quorum = match config.mode {
            Mode::Solo | Mode::Armed { .. } => 1,
            Mode::Pair | Mode::Fenced => 2,
            Mode::Majority => config.voters.len() / 2 + 1,
        };
        // Its peers are away too often for it to wait for them.
        let is_preferred = self.preferred_survivor == Some(self.me.node);
        (awaited.count > 0 && quorum < majority && !is_preferred).then_some(awaited)
    }

    /// Whether this node waits for the peer, whose watermark has not arrived.
    pub(super) fn awaits_greeting(&self, peer: VoterId) -> bool {
        self.unchecked.as_ref().is_some_and(|check| !check.witnesses.contains(&peer))
            && self.awaited().is_some_and(|awaited| awaited.nodes.contains(&peer.node))
    }

    /// The watermark to record for a restart within this boot, if the disk is known to be current. A single node never
    /// waits, so it needs none.
    pub(crate) fn checked_watermark(&self) -> Option<Watermark> {
        let is_current = self.unchecked.is_none() && !self.log.faulty().is_end_in_doubt();
        (is_current && !self.log.config().is_single_node()).then(|| self.watermark())
    }

    /// Returns the witnesses that a majority of the members still needs, and the size of that majority.
    fn missing_witnesses(&self, check: &DiskCheck) -> (Awaited, usize) {
        let (index, config) = (self.log.config_index(), self.log.config());
        let is_witness = |member: &&Member| {
            let mut witnesses = check.witnesses.iter();
            witnesses.any(|id| id.node == member.node && self.config_names(index, config, *id))
        };
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let (present, absent): (Vec<_>, Vec<_>) =
            members.filter(|member| member.node != self.me.node).partition(is_witness);
        let absent = absent.into_iter().filter(|member| self.has_run(check, member));
        let mut nodes = Vec::from_iter(absent.map(|member| member.node));
        nodes.sort_unstable();
        let peers_needed = (present.len() + nodes.len()).div_ceil(2);
        (Awaited { nodes, count: peers_needed.saturating_sub(present.len()) }, peers_needed + 1)
    }

    /// A learner that has never run has seen nothing, even if its invitation has named its disk. The genesis names none.
    fn has_run(&self, check: &DiskCheck, member: &Member) -> bool {
        let Some(store) = member.store else { return self.log.config_index() == Index(0) };
        let mut voters = self.log.configs().rev().flat_map(|(_, config)| &config.voters);
        check.met.contains(&VoterId { node: member.node, store })
            || voters.any(|voter| voter.store == Some(store))
    }
}

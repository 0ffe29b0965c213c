//! Leadership transfer: on request, at shutdown, when the disk is stalled or full, or when the leader is not a
//! voter or is far from the others (Raft thesis §3.10; traps 32 and 34).
//!
//! The leader stops accepting proposals, waits until a successor has its whole log, sends it `TimeoutNow`, and
//! keeps leading until it sees the new term. Its entries are committed by then, or the successor commits them. A
//! transfer fails after an election timeout. The leader then accepts proposals again, or steps down if it cannot
//! continue.
//!
//! A sole voter that shuts down has no successor, but may have a *standby*: a learner that keeps up. The standby is
//! first promoted as usual (`super::learner`), and then takes over as one of two voters.

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId};
use wal::EntryKind;

use super::Core;
use crate::{DiskSpace, Effects, Fitness, Message, Mode, Now, ProposeError};

/// The minimum time as leader before a leader transfers because its disk is full. It keeps leadership from circling
/// among nodes whose disks fill up in turn.
const COOL_DOWN: Micros = Micros::from_millis(10_000);

/// The delay after a failed transfer before the next automatic one, so that clients are served in between.
const TRANSFER_RETRY_DELAY: Micros = Micros::from_millis(1_000);

/// The maximum time that a sole voter waits at shutdown for its standby's promotion.
const STANDBY_TIMEOUT: Micros = Micros::from_millis(1_000);

#[derive(Debug)]
pub(crate) struct LeaderTransfer {
    pub(crate) reason: TransferReason,
    /// The requested successor; `None` selects the best one.
    to: Option<NodeId>,
    /// The deadline of the transfer.
    pub(crate) until: Micros,
    timeout_now_sent: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum TransferReason {
    /// An operator requested another leader.
    Requested,
    /// An operator drained this node.
    Drain,
    /// The process is shutting down.
    Shutdown,
    /// The disk is stalled.
    Stall,
    /// The disk is full.
    Full,
    /// The log has unreadable entries.
    Damage,
    /// This node is a learner, and leads only because no voter had its log.
    NotVoter,
    /// Another voter is much closer to a majority.
    Placement,
}

impl TransferReason {
    /// Whether the leader must step down even without a successor.
    const fn is_final(self) -> bool {
        match self {
            Self::Shutdown | Self::Stall | Self::Damage => true,
            Self::Requested | Self::Drain | Self::Full | Self::NotVoter | Self::Placement => false,
        }
    }
}

impl Core {
    /// Starts a graceful shutdown.
    pub(crate) fn begin_shutdown(&mut self, now: Now) {
        self.shutting_down = true;
        self.shutdown_wait_since.get_or_insert(now.monotonic);
        if !self.waits_for_standby(now) {
            self.start_transfer(now, TransferReason::Shutdown, None);
        }
    }

    /// Whether this node is or just was the sole voter, and another node will soon be an up-to-date voter.
    pub(super) fn waits_for_standby(&self, now: Now) -> bool {
        let is_late =
            |since: Micros| now.monotonic.since(since) >= self.with_round_trips(STANDBY_TIMEOUT);
        if !self.shutting_down || self.shutdown_wait_since.is_none_or(is_late) {
            return false;
        }
        let (_, before) = self.log.config_at(self.log.config().predecessor);
        let is_new = before.mode == Mode::Solo && self.log.config_index() > self.commit;
        self.standby(now).is_some() || is_new && self.lead.is_some() || self.may_have_standby()
    }

    /// Whether a removed node has reconnected to the sole voter, and may catch up soon.
    fn may_have_standby(&self) -> bool {
        let config = self.log.config();
        let returning = config.known.iter().chain(&config.learners).map(|member| member.node);
        let may_be = self.lead.is_some() && self.is_only_voter() && config.settings.auto_shrink;
        may_be && returning.into_iter().any(|node| self.is_connected(node))
    }

    /// A learner that could replace the sole voter: it keeps up and is fit to lead.
    pub(super) fn standby(&self, now: Now) -> Option<NodeId> {
        let config = self.log.config();
        // Without `auto_shrink` the cluster would become a pair, which stops when this node does.
        let may_be = self.is_only_voter() && config.settings.auto_shrink;
        let peers = &self.lead.as_ref().filter(|_| may_be)?.peers;
        let is_ready = |node: &NodeId| {
            let Some(peer) = peers.get(node) else { return false };
            let keeps_up = peer.matched >= self.commit || peer.catching_up.steady_since.is_some();
            let may_lead = |fit: Fitness| fit.has_space && !fit.stalled && !fit.draining;
            keeps_up && peer.fitness.is_some_and(may_lead) && self.is_responsive(now, *node)
        };
        let is_wanted = config.voters.len() < usize::from(config.target_size);
        let named = config.learners.iter().filter(|member| is_wanted && member.store.is_some());
        named.map(|member| member.node).find(is_ready)
    }

    /// Starts a requested transfer to `to`, or to the best successor. Returns a no-op entry that represents the
    /// request: once it commits, the transfer is in progress.
    pub(crate) fn transfer(
        &mut self,
        now: Now,
        to: Option<NodeId>,
        effects: &mut Effects,
    ) -> Result<EntryId, ProposeError> {
        let lead = self.lead.as_ref().ok_or(ProposeError::NoLeader)?;
        if lead.leader_transfer.is_some() {
            return Err(ProposeError::Draining);
        }
        // The requested leader may be this node.
        if to == Some(self.me.node) {
            self.chosen_for = self.term;
        } else {
            self.best_successor(now, TransferReason::Requested, to, Index(0))
                .ok_or(ProposeError::NoSuccessor)?;
            self.start_transfer(now, TransferReason::Requested, to);
        }
        Ok(self.append_own(now, EntryKind::NoOp, Bytes::new(), effects))
    }

    /// Drains `node` so that it no longer leads, or undoes that.
    pub(crate) fn drain(&mut self, now: Now, node: NodeId, undo: bool, effects: &mut Effects) {
        if node != self.me.node {
            return self.send(node, Message::Drain { undo }, self.tickets.hard_state, effects);
        }
        self.draining = !undo;
        if let Some(lead) = self.lead.as_mut().filter(|_| undo) {
            // Once `TimeoutNow` is sent, the transfer cannot be cancelled.
            lead.leader_transfer.take_if(|transfer| {
                transfer.reason == TransferReason::Drain && !transfer.timeout_now_sent
            });
        }
        self.transfer_if_needed(now);
    }

    pub(super) const fn is_drained(&self) -> bool {
        self.draining || self.is_outvoted
    }

    /// This node's fitness to lead, sent with every heartbeat response.
    pub(crate) fn fitness(&self, now: Now) -> Fitness {
        Fitness {
            has_space: self.disk_space == DiskSpace::Enough,
            stalled: self.is_stalled(now),
            draining: self.shutting_down || self.is_drained() || self.is_damaged(),
        }
    }

    /// Whether the disk has completed no write for `disk_stall`.
    pub(crate) fn is_stalled(&self, now: Now) -> bool {
        self.tickets.is_stalled(now.monotonic, self.timing.disk_stall)
    }

    /// Starts an automatic transfer if one is needed, and ends one that timed out.
    pub(crate) fn transfer_if_needed(&mut self, now: Now) {
        let Some(lead) = &mut self.lead else { return };
        if let Some(transfer) =
            lead.leader_transfer.take_if(|transfer| transfer.until <= now.monotonic)
        {
            if transfer.reason.is_final() {
                // Keep the transfer, so that `must_step_down` makes the leader step down.
                lead.leader_transfer = Some(transfer);
                return;
            }
            lead.transfer_paused_until = now.monotonic.plus(TRANSFER_RETRY_DELAY);
        }
        if lead.leader_transfer.is_some() {
            return;
        }
        let may_retry = now.monotonic >= lead.transfer_paused_until;
        let cooled_down = now.monotonic.since(lead.since) >= COOL_DOWN;
        if self.is_stalled(now) {
            self.start_transfer(now, TransferReason::Stall, None);
        } else if self.is_damaged() {
            self.start_transfer(now, TransferReason::Damage, None);
        } else if self.shutting_down && !self.waits_for_standby(now) {
            self.start_transfer(now, TransferReason::Shutdown, None);
        } else if self.is_drained() && may_retry {
            self.transfer_if_successor(now, TransferReason::Drain);
        } else if !self.is_self_voter() && may_retry {
            self.transfer_if_successor(now, TransferReason::NotVoter);
        } else if self.disk_space != DiskSpace::Enough && may_retry && cooled_down {
            self.transfer_if_successor(now, TransferReason::Full);
        }
    }

    /// Sends `TimeoutNow` as soon as a successor is ready.
    pub(crate) fn send_timeout_now_if_ready(&mut self, now: Now, effects: &mut Effects) {
        let Some(transfer) = self.lead.as_ref().and_then(|lead| lead.leader_transfer.as_ref())
        else {
            return;
        };
        if transfer.timeout_now_sent {
            return;
        }
        let Some(node) =
            self.best_successor(now, transfer.reason, transfer.to, self.log.last().index)
        else {
            return;
        };
        if let Some(transfer) = self.lead.as_mut().and_then(|lead| lead.leader_transfer.as_mut()) {
            transfer.timeout_now_sent = true;
        }
        // The message depends on no log write, so a leader with a stalled disk can send it.
        let message = Message::TimeoutNow { term: self.term };
        self.send(node, message, self.tickets.hard_state, effects);
    }

    /// Whether the leader must step down without a successor.
    pub(crate) fn must_step_down(&self, now: Now) -> bool {
        let Some(transfer) = self.lead.as_ref().and_then(|lead| lead.leader_transfer.as_ref())
        else {
            return false;
        };
        let done = self.is_only_voter()
            && transfer.reason == TransferReason::Shutdown
            && self.commit == self.log.last().index;
        done || (transfer.reason.is_final() && now.monotonic >= transfer.until)
    }

    fn transfer_if_successor(&mut self, now: Now, reason: TransferReason) {
        if self.best_successor(now, reason, None, Index(0)).is_some() {
            self.start_transfer(now, reason, None);
        }
    }

    pub(super) fn start_transfer(&mut self, now: Now, reason: TransferReason, to: Option<NodeId>) {
        let until = now.monotonic.plus(self.timing.election_timeout).plus(self.slack);
        let Some(lead) = &mut self.lead else { return };
        let timeout_now_sent =
            lead.leader_transfer.as_ref().is_some_and(|transfer| transfer.timeout_now_sent);
        lead.leader_transfer = Some(LeaderTransfer { reason, to, until, timeout_now_sent });
    }

    /// The best eligible successor that has the log up to `index`. Prefers free disk space, then the highest match
    /// index, then the latest response.
    fn best_successor(
        &self,
        now: Now,
        reason: TransferReason,
        to: Option<NodeId>,
        index: Index,
    ) -> Option<NodeId> {
        let silence = self.timing.quorum_timeout;
        let peers = self.lead.as_ref()?.peers.iter().filter_map(|(node, peer)| {
            let (fitness, last_response) = (peer.fitness?, peer.last_response?);
            let may_lead = self.electorate.contains(*node)
                && to.is_none_or(|to| to == *node)
                && peer.matched >= index
                && self.is_connected(*node)
                && now.monotonic.since(last_response) < silence
                && !fitness.stalled
                && !fitness.draining
                && (fitness.has_space || reason != TransferReason::Full);
            may_lead.then_some(((fitness.has_space, peer.matched, last_response), *node))
        });
        peers.max_by_key(|(score, _)| *score).map(|(_, node)| node)
    }
}

//! Continuing as sole voter. This is allowed for the survivor of an armed pair, the leader of a committed pair, and
//! either voter of a fenced pair that has proof that the other is down.
//!
//! Either voter of a fenced pair may continue, so a voter's own log cannot show whether the other already did.
//! Invariants:
//! - the right to become sole voter belongs to a process, not a store. It starts when the leader confirms that this
//!   exact configuration is active and committed, and ends with the process or the configuration. A voter that was
//!   down while the other continued has no such right, even if its log ends the same way;
//! - the right is used only with proof that the other voter was down at some time after the proof was requested;
//! - a message from the other voter cancels the proof. No messages are exchanged with it between the proof and the
//!   fsync of the new configuration, and none are sent to it while a fence command runs. Otherwise it could regain
//!   its right in the meantime.

use std::collections::BTreeMap;

use election::{Electorate, Index, NodeId, VoterId};

use super::{
    Core, fence_schedule::FenceSchedule, identity::MemberStatus, solo_consent::SoloConsent,
};
use crate::{Effect, Effects, FenceMethod, Mode, Now};

#[derive(Debug, Default)]
pub(crate) struct SoloState {
    fence_methods: BTreeMap<NodeId, FenceMethod>,
    /// The index of the fenced configuration under which this process may become sole voter; 0 if none.
    solo_right: Index,
    pub(super) request: Option<FenceRequest>,
    pub(super) schedule: FenceSchedule,
    pub(super) consent: SoloConsent,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct FenceRequest {
    pub(super) node: NodeId,
    /// The fencing method; `None` if the other voter consented instead, because its disk has stalled.
    pub(super) by: Option<FenceMethod>,
    pub(super) is_down: bool,
}

impl Core {
    /// The other voter, if this node is one of exactly two.
    pub(crate) fn other_voter(&self) -> Option<NodeId> {
        let [one, two] = *self.electorate.voters() else { return None };
        let other = if one == self.me.node { two } else { one };
        self.is_self_voter().then_some(other)
    }

    pub(crate) fn is_fenced(&self) -> bool {
        self.electorate.mode() == Mode::Fenced
    }

    /// Whether check-quorum is off, so that the leader stays while the other voter is unresponsive. The other voter
    /// cannot be elected without it.
    pub(crate) fn skips_check_quorum(&self) -> bool {
        let config = self.log.config();
        config.settings.auto_shrink && matches!(config.mode, Mode::Pair | Mode::Fenced)
    }

    /// Records which nodes this one can fence, and by which method.
    pub(crate) fn set_fence_methods(&mut self, fence_methods: Vec<(NodeId, FenceMethod)>) {
        self.solo.fence_methods = fence_methods.into_iter().take(crate::MEMBERS_MAX).collect();
    }

    pub(crate) fn fenceable_nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.solo.fence_methods.keys().copied()
    }

    /// The index of the active fenced configuration, if this process may become sole voter under it.
    pub(crate) fn solo_right(&self) -> Option<Index> {
        let at = self.log.config_index();
        let has_right = self.solo.solo_right == at && !self.solo.consent.is_given(at);
        (self.is_fenced() && at > Index(0) && has_right).then_some(at)
    }

    /// Revokes the right when the configuration changes. Consent received under the old configuration expires too,
    /// unless this is the change it was given for.
    pub(crate) fn revoke_solo_right(&mut self) {
        self.solo.solo_right = self.solo_right().unwrap_or_default();
        let is_sole_voter = self.is_only_voter();
        self.solo.request.take_if(|request| request.by.is_none() && !is_sole_voter);
    }

    /// Handles the leader's confirmation that the configuration at `at` is active and committed.
    pub(crate) fn on_fenced(&mut self, at: Index) {
        if self.verified >= at && self.log.config_index() == at && self.is_fenced() {
            self.solo.solo_right = at;
        }
    }

    /// Grants the leader its right once the configuration commits. The other voter cannot have continued alone,
    /// because it would have needed proof that this node is down.
    pub(crate) fn grant_solo_right(&mut self) {
        if self.is_fenced() && self.may_reconfigure() {
            self.solo.solo_right = self.log.config_index();
        }
    }

    /// The electorate for elections. A voter with both right and proof can elect itself.
    pub(crate) fn effective_electorate(&self) -> Electorate {
        let is_sole_voter =
            self.solo_right().is_some() && self.solo.request.is_some_and(|request| request.is_down);
        if is_sole_voter {
            return Electorate::new(Mode::Solo, vec![self.me.node])
                .expect("one voter is a valid solo electorate");
        }
        self.electorate.clone()
    }

    /// Whether messages to this node must be suppressed because it is fenced or being fenced.
    pub(crate) fn is_muted(&self, node: NodeId) -> bool {
        let is_kept = |request: FenceRequest| {
            request.node == node && (request.is_down || request.by == Some(FenceMethod::Command))
        };
        self.solo.request.is_some_and(is_kept)
    }

    /// Notes a message from a peer, and returns whether to process it. The message is dropped while the sole-voter
    /// configuration is not yet durable, or if the sender has given its consent (`super::solo_consent`).
    pub(crate) fn note_contact(&mut self, from: VoterId, effects: &mut Effects) -> bool {
        let Some(request) = self.solo.request.filter(|request| request.node == from.node) else {
            return true;
        };
        // A node that runs with another disk is not the voter, so its messages must not cancel the proof.
        if !self.is_fenced()
            || request.by.is_none()
            || self.member_status(from) != MemberStatus::Member
        {
            return false;
        }
        self.set_fence_request(None, effects);
        true
    }

    /// Handles proof that the node is down, which lets this node elect itself.
    pub(crate) fn on_peer_fenced(&mut self, node: NodeId) {
        let request =
            self.solo.request.as_mut().filter(|request| request.node == node && !request.is_down);
        if let Some(request) = request {
            request.is_down = true;
            self.electorate_changed = true;
        }
    }

    /// Handles a failed fence command.
    pub(crate) fn on_fence_failed(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        if self.solo.request.is_some_and(|request| request.node == node && !request.is_down) {
            self.note_fence_failure(now, node);
            self.set_fence_request(None, effects);
        }
    }

    /// Requests fencing of an unresponsive voter, and cancels the request when it is no longer needed.
    pub(crate) fn request_fencing(&mut self, now: Now, effects: &mut Effects) {
        self.update_fence_schedule(now);
        let wanted = self.fence_target(now);
        if wanted.map(|(node, _)| node) != self.solo.request.map(|request| request.node) {
            self.set_fence_request(wanted, effects);
        }
    }

    fn set_fence_request(
        &mut self,
        target: Option<(NodeId, Option<FenceMethod>)>,
        effects: &mut Effects,
    ) {
        self.electorate_changed |= self.solo.request.is_some_and(|request| request.is_down);
        self.solo.request = target.map(|(node, by)| FenceRequest { node, by, is_down: false });
        effects.push(Effect::Fence(target.map(|(node, _)| node)));
    }

    fn fence_target(&self, now: Now) -> Option<(NodeId, Option<FenceMethod>)> {
        if let Some(request) =
            self.solo.request.filter(|request| request.is_down && !self.is_fenced())
        {
            // Keep the peer fenced until the sole-voter configuration is committed.
            let is_done = self.log.config_index() <= self.commit;
            return (!is_done).then_some((request.node, request.by));
        }
        self.solo_right()?;
        let other = self.other_voter()?;
        if self.solo.request.is_some_and(|request| request.by.is_none()) {
            return self.may_take_over(now).then_some((other, None));
        }
        let by = *self.solo.fence_methods.get(&other)?;
        let silence = now.monotonic.since(self.last_contact(other));
        let is_wanted = match by {
            FenceMethod::Lock => silence >= self.timing.election_timeout,
            FenceMethod::Command => {
                silence >= self.log.config().settings.solo_after
                    && !self.announced_shutdown(other)
                    && (self.solo.request.is_some() || self.may_start_fence(now, other))
            }
        };
        (is_wanted && self.is_fit_for_solo(now)).then_some((other, Some(by)))
    }

    /// Whether this node is healthy enough to serve as sole voter.
    pub(crate) fn is_fit_for_solo(&self, now: Now) -> bool {
        !self.is_damaged() && !self.is_stalled(now) && !self.shutting_down
    }

    /// Makes the leader the sole voter, if that is needed and allowed.
    pub(crate) fn go_solo_if_allowed(&mut self, now: Now, effects: &mut Effects) {
        let Some(other) = self.other_voter().filter(|_| self.lead.is_some()) else { return };
        let config = self.log.config();
        let is_gone = self.unresponsive_for(now, other) >= config.settings.solo_after;
        let may = match config.mode {
            Mode::Armed { survivor } => survivor == self.me.node && is_gone,
            Mode::Fenced => {
                self.solo_right().is_some()
                    && self.solo.request.is_some_and(|request| request.is_down)
            }
            // Only the leader of a committed pair may do so, since the other voter needs both votes to be elected.
            // A new cluster must first record its voters' store ids.
            Mode::Pair => {
                let is_ready = config.has_all_store_ids() && self.may_append_config();
                // The preferred survivor may only be cut off from this node, and could then not serve with a third.
                config.settings.auto_shrink
                    && is_gone
                    && is_ready
                    && self.preferred_survivor != Some(other)
            }
            Mode::Majority | Mode::Solo => false,
        };
        if may && self.is_fit_for_solo(now) {
            let next = config.without(self.log.config_index(), other);
            self.append_solo(now, &next, effects);
            self.record_rejoins(now);
        }
    }
}

//! A voter goes on alone: the survivor of an armed pair, the leader of a committed pair, and whoever of a
//! fenced pair has proof that the other one is off.
//!
//! Either voter of a fenced pair may go on, so the log cannot say which one did. What always holds:
//! - the right to go on alone is a process's, never a disk's: it begins when the leader says that this very
//!   configuration is in force with it and committed, and ends with the process or the configuration. A voter that
//!   was off while the other one went on has no right, though its log may end in the same way;
//! - the right is used only with proof that the other one is off, or was after it was asked about;
//! - a word from the other one makes the proof void. From the proof until the step is durable nothing is said
//!   to it or taken from it, and while a command runs that may switch it off, nothing is said to it either:
//!   else it could get its right back in between.

use std::collections::BTreeMap;

use election::{Electorate, Index, NodeId, VoterId};

use super::{Core, fence::FenceSchedule, standing::Standing, word::Word};
use crate::{Effect, Effects, Mode, Now, Proof};

#[derive(Debug, Default)]
pub(crate) struct Alone {
    proves: BTreeMap<NodeId, Proof>,
    /// The fenced configuration under which this process may go on alone; 0 is none.
    right: Index,
    pub(super) asked: Option<Asked>,
    pub(super) schedule: FenceSchedule,
    pub(super) word: Word,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Asked {
    pub(super) node: NodeId,
    /// How the other voter is proved off; none when its own word is the proof, that it makes nothing durable.
    pub(super) by: Option<Proof>,
    pub(super) is_off: bool,
}

impl Core {
    /// The other one of two voters, if this node is one of the two.
    pub(crate) fn other_voter(&self) -> Option<NodeId> {
        let [one, two] = *self.electorate.voters() else { return None };
        let other = if one == self.me.node { two } else { one };
        self.am_voter().then_some(other)
    }

    pub(crate) fn is_fenced(&self) -> bool {
        self.electorate.mode() == Mode::Fenced
    }

    /// Does this node lead on while the other voter is silent? Nobody can be elected without this node then.
    pub(crate) fn is_patient(&self) -> bool {
        let config = self.log.config();
        config.settings.auto_shrink && matches!(config.mode, Mode::Pair | Mode::Fenced)
    }

    /// Remember which nodes this one could prove to be off, and how.
    pub(crate) fn set_proves(&mut self, proves: Vec<(NodeId, Proof)>) {
        self.alone.proves = proves.into_iter().take(crate::MEMBERS_MAX).collect();
    }

    pub(crate) fn proves(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.alone.proves.keys().copied()
    }

    /// The fenced configuration under which this process may go on alone, if that is in force.
    pub(crate) fn right(&self) -> Option<Index> {
        let at = self.log.config_index();
        let has_right = self.alone.right == at && !self.alone.word.is_given(at);
        (self.is_fenced() && at > Index(0) && has_right).then_some(at)
    }

    /// Another configuration is in force: the right under the one before is gone for good. So is a word that was
    /// given under it, unless this is the very step that the word was given for.
    pub(crate) fn end_right(&mut self) {
        self.alone.right = self.right().unwrap_or_default();
        let is_alone = self.is_only_voter();
        self.alone.asked.take_if(|asked| asked.by.is_none() && !is_alone);
    }

    /// The leader of this term says that the configuration at `at` is in force with it and committed.
    pub(crate) fn on_fenced(&mut self, at: Index) {
        if self.verified >= at && self.log.config_index() == at && self.is_fenced() {
            self.alone.right = at;
        }
    }

    /// The leader's right begins with the commit: if the other voter had gone on without this one, it would have
    /// had proof that this one is off.
    pub(crate) fn keep_right(&mut self) {
        if self.is_fenced() && self.may_reconfigure() {
            self.alone.right = self.log.config_index();
        }
    }

    /// The quorums that elect a leader now: a lone voter with right and proof needs nobody else, whatever the pair
    /// would need.
    pub(crate) fn electing(&self) -> Electorate {
        let is_alone = self.right().is_some() && self.alone.asked.is_some_and(|asked| asked.is_off);
        if is_alone {
            return Electorate::new(Mode::Solo, vec![self.me.node]).expect("one voter is solo");
        }
        self.electorate.clone()
    }

    /// Must this node tell the other one nothing, and leave unread what that one says?
    pub(crate) fn is_silent_to(&self, node: NodeId) -> bool {
        let is_kept =
            |asked: Asked| asked.node == node && (asked.is_off || asked.by == Some(Proof::Command));
        self.alone.asked.is_some_and(is_kept)
    }

    /// Something came from a peer. Says whether the message may be taken: not between the step to one voter and
    /// its fsync, nor from a node that lives and makes nothing durable.
    pub(crate) fn hears(&mut self, from: VoterId, effects: &mut Effects) -> bool {
        let Some(asked) = self.alone.asked.filter(|asked| asked.node == from.node) else {
            return true;
        };
        // A node that runs with another disk is not the voter, so its messages must not cancel the proof.
        if !self.is_fenced() || asked.by.is_none() || self.standing(from) != Standing::Member {
            return false;
        }
        self.ask_about(None, effects);
        true
    }

    /// The node asked about is off: this one elects itself.
    pub(crate) fn on_off(&mut self, node: NodeId) {
        let asked = self.alone.asked.as_mut().filter(|asked| asked.node == node && !asked.is_off);
        if let Some(asked) = asked {
            asked.is_off = true;
            self.electorate_changed = true;
        }
    }

    /// The command proves nothing.
    pub(crate) fn on_unproven(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        if self.alone.asked.is_some_and(|asked| asked.node == node && !asked.is_off) {
            self.note_fence_failure(now, node);
            self.ask_about(None, effects);
        }
    }

    /// Ask whether the other one is off when it is silent, and stop asking when it no longer matters.
    pub(crate) fn ask_for_proof(&mut self, now: Now, effects: &mut Effects) {
        self.update_fence_schedule(now);
        let wanted = self.to_prove(now);
        if wanted.map(|(node, _)| node) != self.alone.asked.map(|asked| asked.node) {
            self.ask_about(wanted, effects);
        }
    }

    fn ask_about(&mut self, whom: Option<(NodeId, Option<Proof>)>, effects: &mut Effects) {
        self.electorate_changed |= self.alone.asked.is_some_and(|asked| asked.is_off);
        self.alone.asked = whom.map(|(node, by)| Asked { node, by, is_off: false });
        effects.push(Effect::Prove(whom.map(|(node, _)| node)));
    }

    fn to_prove(&self, now: Now) -> Option<(NodeId, Option<Proof>)> {
        if let Some(asked) = self.alone.asked.filter(|asked| asked.is_off && !self.is_fenced()) {
            // The proof is held until the step is durable.
            let is_done = self.log.config_index() <= self.commit;
            return (!is_done).then_some((asked.node, asked.by));
        }
        self.right()?;
        let other = self.other_voter()?;
        if self.alone.asked.is_some_and(|asked| asked.by.is_none()) {
            return self.may_relieve(now).then_some((other, None));
        }
        let by = *self.alone.proves.get(&other)?;
        let silence = now.monotonic.since(self.heard(other));
        let is_wanted = match by {
            Proof::Lock => silence >= self.timing.election_timeout,
            Proof::Command => {
                silence >= self.log.config().settings.solo_after
                    && !self.said_goodbye(other)
                    && (self.alone.asked.is_some() || self.may_start_fence(now, other))
            }
        };
        (is_wanted && self.is_fit_alone(now)).then_some((other, Some(by)))
    }

    /// Could this node serve without any other?
    pub(crate) fn is_fit_alone(&self, now: Now) -> bool {
        !self.is_damaged() && !self.is_stalled(now) && !self.leaving
    }

    /// At the leader: go on without the other voter, if that is allowed.
    pub(crate) fn go_alone_if_may(&mut self, now: Now, effects: &mut Effects) {
        let Some(other) = self.other_voter().filter(|_| self.lead.is_some()) else { return };
        let config = self.log.config();
        let is_gone = self.absence(now, other) >= config.settings.solo_after;
        let may = match config.mode {
            Mode::Armed { survivor } => survivor == self.me.node && is_gone,
            Mode::Fenced => {
                self.right().is_some() && self.alone.asked.is_some_and(|asked| asked.is_off)
            }
            // Only the leader of a committed pair may: the other one could be elected only by both.
            // A new cluster first has to record the disks of its voters.
            Mode::Pair => {
                let is_ready = config.names_all_voters() && self.may_append_config();
                config.settings.auto_shrink && is_gone && is_ready
            }
            Mode::Majority | Mode::Solo => false,
        };
        if may && self.is_fit_alone(now) {
            let next = config.without(self.log.config_index(), other);
            self.append_alone(now, &next, effects);
            self.note_known(now);
        }
    }
}

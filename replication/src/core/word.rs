//! Lets one voter of a fenced pair go on alone when the other's disk is stalled or full. Every commit needs both,
//! and since the stalled voter's process lives, no lock and no command can prove it off.
//!
//! So the healthy voter asks the stalled one to give up its right to go on alone. The answer, its "word", serves
//! as the proof. What always holds; without any one of these rules there are two leaders (`cargo model --naive`):
//! - a voter that gave its word has no right under that configuration until it restarts, whatever is committed
//!   and whatever a leader says;
//! - the word counts only in the configuration that it was given in, and only from the process that gave it: a
//!   new link delivers nothing from an earlier process;
//! - from the word until the step to one voter is durable, the healthy voter neither sends to the stalled one nor
//!   accepts anything from it.

use election::{Index, Micros, NodeId, Ticket, VoterId};

use super::{Core, alone::Asked};
use crate::{Effects, Message, Now, Room, Survival};

#[derive(Debug, Default)]
pub(crate) struct Word {
    /// The configuration under which this process gave up its right; 0 is none.
    given: Index,
    /// The configuration under which the other voter was asked to give up its right, while that matters; 0 is
    /// none.
    asked: Index,
    ask_again_at: Micros,
}

impl Word {
    pub(super) fn is_given(&self, at: Index) -> bool {
        self.given == at
    }
}

impl Core {
    /// Ask the other voter for its word, for as long as nothing can be committed with it.
    pub(crate) fn ask_for_word(&mut self, now: Now, effects: &mut Effects) {
        let missed = self.missed(now);
        self.alone.word.asked = missed.map_or(Index(0), |(_, at)| at);
        let Some((other, at)) = missed else { return };
        if now.monotonic >= self.alone.word.ask_again_at {
            self.alone.word.ask_again_at = now.monotonic.plus(self.timing.election_timeout);
            self.send(other, Message::Survival(Survival::GiveUp { at }), Ticket(0), effects);
        }
    }

    /// The other one of a fenced pair, when this one could go on and only the other is missing; and where that
    /// configuration stands.
    fn missed(&self, now: Now) -> Option<(NodeId, Index)> {
        let at = self.right()?;
        let other = self.other_voter()?;
        let is_missing = if self.lead.is_some() {
            self.absence(now, other) >= self.log.config().settings.solo_after
        } else {
            now.monotonic.since(self.heard(other)) >= self.timing.election_timeout
        };
        (is_missing && self.may_relieve(now)).then_some((other, at))
    }

    /// Could this node serve in the place of a voter that makes nothing durable?
    pub(super) fn may_relieve(&self, now: Now) -> bool {
        self.is_fit_alone(now) && !self.draining && self.room != Room::None
    }

    /// The other voter asks this one to give up its right. The answer rests on nothing that this disk would have
    /// to hold.
    pub(crate) fn on_give_up(&mut self, now: Now, from: VoterId, at: Index, effects: &mut Effects) {
        let makes_nothing_durable = self.is_stalled(now) || self.room == Room::None;
        let is_in_force = self.is_fenced() && self.log.config_index() == at;
        if makes_nothing_durable && is_in_force && self.other_voter() == Some(from.node) {
            self.alone.word.given = at;
            let said = Survival::GaveUp { at };
            self.send_to(from, Message::Survival(said), Ticket(0), effects);
        }
    }

    /// The other voter gave its word: this one goes on alone.
    pub(crate) fn on_gave_up(&mut self, now: Now, from: NodeId, at: Index) {
        let is_awaited = at == self.alone.word.asked && self.right() == Some(at);
        if is_awaited && self.other_voter() == Some(from) && self.may_relieve(now) {
            self.alone.asked = Some(Asked { node: from, by: None, is_off: true });
            self.electorate_changed = true;
        }
    }
}

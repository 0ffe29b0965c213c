//! Damage that was found when the log was opened, and is not yet recorded in the log itself.
//!
//! What always holds (F20): until a segment start lists the damage durably, the manifest and the vote file keep
//! all that they knew, nothing is written to a segment that is damaged or in doubt, and the next opening finds
//! the same damage. Once it is listed, the log is the record of it, and the two files are brought up to date.

use super::Log;
use crate::{
    Error,
    format::{codec::len_u64, manifest::SET_ASIDE, vote::VoteState},
};

/// Damage that was found, and what is to be done once the log lists it.
#[derive(Debug)]
pub(super) struct Unlisted {
    /// The newest batch that manifest or vote file knew to be durable.
    pub(super) ledger_seq: u64,
    /// Unused segments that hold something, or that cannot be opened.
    pub(super) set_aside: Vec<u64>,
}

impl Log {
    pub(super) fn store_vote(&mut self) -> Result<(), Error> {
        self.voted = VoteState {
            identity: self.manifest.identity,
            hard_state: self.written.hard_state,
            durable_seq: self.ledger_seq(),
            bindings: len_u64(self.written.bindings.len()),
            epoch: self.manifest.epoch,
            purged_seq: self.manifest.anchor.seq,
        };
        self.vote_file.store(&*self.io, &self.voted)
    }

    /// The newest batch that manifest and vote file are to call durable. Until the damage is listed they say what
    /// they knew: of a suspect batch they must not know more.
    pub(super) fn ledger_seq(&self) -> u64 {
        self.unlisted.as_ref().map_or(self.durable_seq, |unlisted| unlisted.ledger_seq)
    }

    /// A segment start now lists all that is faulty: the log itself tells of the damage, and the two files need no
    /// longer.
    pub(super) fn list_damage(&mut self) -> Result<(), Error> {
        let Some(Unlisted { set_aside, .. }) = self.unlisted.take() else { return Ok(()) };
        for listed in &mut self.manifest.segments {
            if set_aside.contains(&listed.id) {
                listed.first_seq = SET_ASIDE;
            }
        }
        self.manifest.durable_seq = self.durable_seq;
        self.manifest.is_rebuilt = false;
        self.manifest_file.store(&*self.io, &self.manifest)?;
        self.store_vote()
    }
}

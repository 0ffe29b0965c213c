//! The `VOTE` file: a second copy of the term and vote.
//!
//! Invariant: it is written after the log durably holds the same state and before that is acknowledged, so a log
//! that is older than this file has lost its tail.
//!
//! Votes and bindings cannot be repaired from peers (F17). The file also stores the epoch, written before that
//! epoch's first batch, so it can replace the manifest when recovery classifies the tail.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use crate::{
    HardState, Identity, Vote,
    disk::io::Io,
    error::{Damage, Error},
    format::{
        cursor::Cursor,
        slot_file::{Kind, Slots},
    },
};

pub(crate) const VOTE: Kind =
    Kind { name: "VOTE", magic: *b"HFWALVOT", slot_bytes: 4 * 1024, major_max: 1 };

/// The contents of `VOTE`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct VoteState {
    pub(crate) identity: Identity,
    pub(crate) hard_state: HardState,
    /// The newest batch known to be durable when this was written.
    pub(crate) durable_seq: u64,
    /// Number of bindings in the log at that time.
    pub(crate) bindings: u64,
    /// The epoch: at most the manifest's, and at least that of any batch.
    pub(crate) epoch: u32,
    /// The last purged batch. Never later than the manifest's, and written before any file is removed.
    pub(crate) purged_seq: u64,
}

/// The open file.
#[derive(Debug)]
pub(crate) struct VoteFile {
    slots: Slots,
}

impl VoteFile {
    pub(crate) fn create(io: &dyn Io, state: &VoteState) -> Result<(), Error> {
        Slots::create(io, VOTE, &encode(state))
    }

    /// Opens the file, and returns it with its contents or the reason why they are unusable.
    pub(crate) fn open(io: &dyn Io) -> Result<(Self, Result<VoteState, Damage>), Error> {
        let (slots, body) = Slots::open(io, VOTE)?;
        let contents = body.and_then(|body| decode(&body).ok_or(Damage::Contents));
        Ok((Self { slots }, contents))
    }

    pub(crate) fn store(&mut self, io: &dyn Io, state: &VoteState) -> Result<(), Error> {
        self.slots.store(io, &encode(state))
    }
}

/// Identity in a slot file: cluster 16, node 8, store 16.
pub(crate) fn encode_identity(identity: &Identity, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&identity.cluster.to_le_bytes());
    bytes.extend_from_slice(&identity.node.to_le_bytes());
    bytes.extend_from_slice(&identity.store.to_le_bytes());
}

pub(crate) fn decode_identity(cursor: &mut Cursor<'_>) -> Option<Identity> {
    let cluster = cursor.u128()?;
    let node = cursor.u64()?;
    let store = cursor.u128()?;
    Some(Identity { cluster, node, store })
}

fn encode(state: &VoteState) -> Vec<u8> {
    let vote = state.hard_state.voted_for;
    let mut bytes = Vec::with_capacity(112);
    encode_identity(&state.identity, &mut bytes);
    bytes.extend_from_slice(&state.hard_state.term.to_le_bytes());
    bytes.extend_from_slice(&u64::from(vote.is_some()).to_le_bytes());
    bytes.extend_from_slice(&vote.map_or(0, |vote| vote.node).to_le_bytes());
    bytes.extend_from_slice(&vote.map_or(0, |vote| vote.store).to_le_bytes());
    bytes.extend_from_slice(&state.durable_seq.to_le_bytes());
    bytes.extend_from_slice(&state.bindings.to_le_bytes());
    bytes.extend_from_slice(&state.epoch.to_le_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&state.purged_seq.to_le_bytes());
    bytes
}

pub(crate) fn decode(body: &[u8]) -> Option<VoteState> {
    let mut cursor = Cursor::new(body);
    let identity = decode_identity(&mut cursor)?;
    let term = cursor.u64()?;
    let has_voted = cursor.u64()?;
    let (node, store) = cursor.u64().zip(cursor.u128())?;
    let (durable_seq, bindings) = cursor.u64().zip(cursor.u64())?;
    let epoch = cursor.u32()?;
    cursor.u32()?;
    let purged_seq = cursor.u64()?;
    let voted_for = (has_voted != 0).then_some(Vote { node, store });
    let hard_state = HardState { term, voted_for };
    Some(VoteState { identity, hard_state, durable_seq, bindings, epoch, purged_seq })
}

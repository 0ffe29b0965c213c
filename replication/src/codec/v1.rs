//! Wire format 1, encoded with postcard. Frozen: never reorder, remove or change anything here. A message that
//! older nodes can do without is a new variant at the end; any other change needs a new format.

mod change;
mod hello;
mod transfer;

use bytes::Bytes;
use election::{EntryId, Index, Message as ElectionMessage, Micros, NodeId, StoreId, Term};
use serde::{Deserialize, Serialize};
use wal::EntryKind;

use self::{
    change::{ChangeV1, ForwardedV1},
    hello::HelloV1,
    transfer::{TransferRequestV1, TransferResponseV1},
};
use super::{
    WHAT,
    blob::{Blob, List},
    check_bounds,
};
use crate::{
    DecodeError, EpochSpan, Fitness, Message,
    lineage::{EpochSpanV1, LineageReportV1},
    shrink_message::ShrinkMessageV1,
    watermarks::WatermarkV1,
};

/// Decodes a packet that must fill `body` exactly.
pub(super) fn decode(body: &Bytes) -> Result<super::Packet, DecodeError> {
    let malformed = |source| DecodeError::Malformed { what: WHAT, source };
    let (wire, rest) = postcard::take_from_bytes::<Packet<'_>>(body).map_err(malformed)?;
    if !rest.is_empty() {
        return Err(DecodeError::Trailing { what: "packet", bytes: rest.len() });
    }
    // A value that is not canonical (a padded varint) is longer than its shortest encoding.
    if postcard::serialized_size(&wire) != Ok(body.len()) {
        return Err(DecodeError::NotCanonical { what: WHAT });
    }
    let packet = wire.decode_with(body)?;
    check_bounds(&packet)?;
    Ok(packet)
}

#[derive(Deserialize, Serialize)]
pub(super) enum Packet<'a> {
    Hello(HelloV1),
    #[serde(borrow)]
    Core(MessageV1<'a>),
    Report(Blob<'a>),
    GenesisRequest,
    Genesis(Blob<'a>),
    TransferRequest(TransferRequestV1),
    TransferResponse(TransferResponseV1<'a>),
    Presence(Blob<'a>),
}

#[derive(Clone, Copy, Deserialize, Serialize)]
pub(super) struct IdV1 {
    term: u64,
    index: u64,
}

#[derive(Deserialize, Serialize)]
pub(super) struct EntryV1<'a> {
    index: u64,
    term: u64,
    kind: u8,
    checksum: [u8; 4],
    #[serde(borrow)]
    payload: Blob<'a>,
}

#[derive(Deserialize, Serialize)]
pub(super) enum MessageV1<'a> {
    PreVote {
        term: u64,
        last: IdV1,
    },
    PreVoteResponse {
        term: u64,
        granted: bool,
    },
    Vote {
        term: u64,
        last: IdV1,
        transfer: bool,
    },
    VoteResponse {
        term: u64,
        granted: bool,
    },
    Heartbeat {
        term: u64,
        commit: u64,
        round: u64,
        matched: u64,
    },
    HeartbeatResponse {
        term: u64,
        round: u64,
        wall: u64,
        fitness: FitnessV1,
        level: u16,
    },
    #[serde(borrow)]
    Append(AppendV1<'a>),
    Appended {
        term: u64,
        matched: u64,
    },
    Conflict {
        term: u64,
        refused: IdV1,
        hint: IdV1,
    },
    Forward {
        id: u64,
        body: Blob<'a>,
    },
    Forwarded {
        id: u64,
        outcome: ForwardedV1,
    },
    Read {
        id: u64,
    },
    ReadResponse {
        id: u64,
        index: Option<u64>,
    },
    TimeoutNow {
        term: u64,
    },
    Bind {
        joined: bool,
    },
    Bound {
        node: u64,
        store: [u8; 16],
    },
    Drain {
        undo: bool,
    },
    Reconfigure {
        id: u64,
        change: ChangeV1,
    },
    Named {
        store: [u8; 16],
        at: IdV1,
    },
    Removed {
        committed: IdV1,
    },
    Regressed {
        term: u64,
        matched: u64,
        end: u64,
    },
    RepairRequest(RepairRequestV1),
    RepairResponse {
        id: u64,
        term: u64,
        end: Option<u64>,
        holds: bool,
        first: u64,
        #[serde(borrow)]
        entries: List<EntryV1<'a>>,
    },
    RecoveryRequest {
        id: u64,
        term: u64,
    },
    RecoveryResponse {
        id: u64,
        term: u64,
        has_leader: bool,
        readable: IdV1,
        held: IdV1,
        config_index: u64,
        config: Blob<'a>,
    },
    Behind {
        term: u64,
        base: IdV1,
    },
    Watermark(WatermarkV1),
    RolledBack(IdV1),
    Shrink(ShrinkMessageV1),
    Lineage(LineageReportV1),
    AppendInEpoch(AppendV1<'a>, EpochSpanV1),
    RepairRequestInEpoch(RepairRequestV1, EpochSpanV1),
    ForwardBatch {
        id: u64,
        #[serde(borrow)]
        bodies: List<Blob<'a>>,
    },
    ForwardedBatch {
        id: u64,
        at: IdV1,
        count: u16,
    },
}

#[derive(Deserialize, Serialize)]
pub(super) struct AppendV1<'a> {
    term: u64,
    previous: IdV1,
    commit: u64,
    #[serde(borrow)]
    entries: List<EntryV1<'a>>,
}

impl AppendV1<'_> {
    fn decode_with(self, epoch: Option<EpochSpan>, body: &Bytes) -> Result<Message, DecodeError> {
        let (previous, commit) = (EntryId::from(self.previous), Index(self.commit));
        let entries = decode_entries(self.entries, previous.index, body)?;
        Ok(Message::Append { term: Term(self.term), previous, commit, entries, epoch })
    }
}

#[derive(Deserialize, Serialize)]
pub(super) struct RepairRequestV1 {
    id: u64,
    first: u64,
    last: u64,
    anchor: IdV1,
}

impl RepairRequestV1 {
    fn decode_with(self, epoch: Option<EpochSpan>) -> Message {
        let (first, last) = (Index(self.first), Index(self.last));
        Message::RepairRequest { id: self.id, first, last, anchor: self.anchor.into(), epoch }
    }
}

#[derive(Deserialize, Serialize)]
pub(super) struct FitnessV1 {
    has_space: bool,
    stalled: bool,
    draining: bool,
}

impl<'a> From<&'a super::Packet> for Packet<'a> {
    fn from(packet: &'a super::Packet) -> Self {
        match packet {
            super::Packet::Hello(hello) => Self::Hello(hello.into()),
            super::Packet::Core(message) => Self::Core(message.into()),
            super::Packet::Report(bytes) => Self::Report(Blob(bytes)),
            super::Packet::Presence(bytes) => Self::Presence(Blob(bytes)),
            super::Packet::GenesisRequest => Self::GenesisRequest,
            super::Packet::Genesis(bytes) => Self::Genesis(Blob(bytes)),
            super::Packet::TransferRequest(request) => Self::TransferRequest((*request).into()),
            super::Packet::TransferResponse(response) => Self::TransferResponse(response.into()),
        }
    }
}

impl Packet<'_> {
    /// Converts to a packet whose byte strings share the memory of `body`.
    fn decode_with(self, body: &Bytes) -> Result<super::Packet, DecodeError> {
        Ok(match self {
            Self::Hello(hello) => super::Packet::Hello(hello.into()),
            Self::Core(message) => super::Packet::Core(message.decode_with(body)?),
            Self::Report(bytes) => super::Packet::Report(body.slice_ref(bytes.0)),
            Self::Presence(bytes) => super::Packet::Presence(body.slice_ref(bytes.0)),
            Self::GenesisRequest => super::Packet::GenesisRequest,
            Self::Genesis(bytes) => super::Packet::Genesis(body.slice_ref(bytes.0)),
            Self::TransferRequest(request) => super::Packet::TransferRequest(request.into()),
            Self::TransferResponse(response) => {
                super::Packet::TransferResponse(response.decode_with(body)?)
            }
        })
    }
}

impl From<ElectionMessage> for MessageV1<'_> {
    fn from(inner: ElectionMessage) -> Self {
        match inner {
            ElectionMessage::PreVote { term, last } => {
                Self::PreVote { term: term.0, last: last.into() }
            }
            ElectionMessage::PreVoteResponse { term, granted } => {
                Self::PreVoteResponse { term: term.0, granted }
            }
            ElectionMessage::Vote { term, last, transfer } => {
                Self::Vote { term: term.0, last: last.into(), transfer }
            }
            ElectionMessage::VoteResponse { term, granted } => {
                Self::VoteResponse { term: term.0, granted }
            }
        }
    }
}

impl<'a> From<&'a Message> for MessageV1<'a> {
    #[expect(clippy::too_many_lines, reason = "one arm per message")]
    fn from(message: &'a Message) -> Self {
        match *message {
            Message::Election(inner) => inner.into(),
            Message::Heartbeat { term, commit, round, matched } => {
                Self::Heartbeat { term: term.0, commit: commit.0, round, matched: matched.0 }
            }
            Message::HeartbeatResponse { term, round, wall, fitness, level } => {
                let (wall, fitness) = (wall.0, fitness.into());
                Self::HeartbeatResponse { term: term.0, round, wall, fitness, level }
            }
            Message::Append { term, previous, commit, ref entries, epoch } => {
                let entries = List(entries.iter().map(EntryV1::from).collect());
                let (previous, commit) = (previous.into(), commit.0);
                let append = AppendV1 { term: term.0, previous, commit, entries };
                match epoch {
                    Some(epoch) => Self::AppendInEpoch(append, epoch.into()),
                    None => Self::Append(append),
                }
            }
            Message::Appended { term, matched } => {
                Self::Appended { term: term.0, matched: matched.0 }
            }
            Message::Conflict { term, refused, hint } => {
                Self::Conflict { term: term.0, refused: refused.into(), hint: hint.into() }
            }
            Message::Behind { term, base } => Self::Behind { term: term.0, base: base.into() },
            Message::Forward { id, ref body } => Self::Forward { id, body: Blob(body) },
            Message::ForwardBatch { id, ref bodies } => Self::ForwardBatch {
                id,
                bodies: List(bodies.iter().map(|body| Blob(body)).collect()),
            },
            Message::ForwardedBatch { id, at, count } => {
                Self::ForwardedBatch { id, at: at.into(), count }
            }
            Message::Reconfigure { id, ref change } => {
                Self::Reconfigure { id, change: change.into() }
            }
            Message::Forwarded { id, outcome } => Self::Forwarded { id, outcome: outcome.into() },
            Message::Read { id } => Self::Read { id },
            Message::ReadResponse { id, index } => {
                Self::ReadResponse { id, index: index.map(|index| index.0) }
            }
            Message::TimeoutNow { term } => Self::TimeoutNow { term: term.0 },
            Message::Drain { undo } => Self::Drain { undo },
            Message::Bind { joined } => Self::Bind { joined },
            Message::Bound { node, store } => {
                Self::Bound { node: node.0, store: store.0.to_be_bytes() }
            }
            Message::Named { store, at } => {
                Self::Named { store: store.0.to_be_bytes(), at: at.into() }
            }
            Message::Removed { committed } => Self::Removed { committed: committed.into() },
            Message::Watermark(seen) => Self::Watermark(seen.into()),
            Message::RolledBack { held } => Self::RolledBack(held.into()),
            Message::Shrink(ref inner) => Self::Shrink(inner.into()),
            Message::Regressed { term, matched, end } => {
                Self::Regressed { term: term.0, matched: matched.0, end: end.0 }
            }
            Message::Lineage(report) => Self::Lineage(report.into()),
            Message::RepairRequest { id, first, last, anchor, epoch } => {
                let repair_request =
                    RepairRequestV1 { id, first: first.0, last: last.0, anchor: anchor.into() };
                match epoch {
                    Some(epoch) => Self::RepairRequestInEpoch(repair_request, epoch.into()),
                    None => Self::RepairRequest(repair_request),
                }
            }
            Message::RepairResponse { id, term, end, holds, first, ref entries } => {
                let entries = List(entries.iter().map(EntryV1::from).collect());
                let (end, first) = (end.map(|end| end.0), first.0);
                Self::RepairResponse { id, term: term.0, end, holds, first, entries }
            }
            Message::RecoveryRequest { id, term } => Self::RecoveryRequest { id, term: term.0 },
            Message::RecoveryResponse {
                id,
                term,
                has_leader,
                readable,
                held,
                config_index,
                ref config,
            } => {
                let (term, config_index) = (term.0, config_index.0);
                let (readable, held, config) = (readable.into(), held.into(), Blob(config));
                Self::RecoveryResponse {
                    id,
                    term,
                    has_leader,
                    readable,
                    held,
                    config_index,
                    config,
                }
            }
        }
    }
}

const fn store_id(bytes: [u8; 16]) -> StoreId {
    StoreId(u128::from_be_bytes(bytes))
}

impl MessageV1<'_> {
    #[expect(clippy::too_many_lines, reason = "one arm per message")]
    fn decode_with(self, body: &Bytes) -> Result<Message, DecodeError> {
        Ok(match self {
            Self::PreVote { term, last } => {
                ElectionMessage::PreVote { term: Term(term), last: last.into() }.into()
            }
            Self::PreVoteResponse { term, granted } => {
                ElectionMessage::PreVoteResponse { term: Term(term), granted }.into()
            }
            Self::Vote { term, last, transfer } => {
                ElectionMessage::Vote { term: Term(term), last: last.into(), transfer }.into()
            }
            Self::VoteResponse { term, granted } => {
                ElectionMessage::VoteResponse { term: Term(term), granted }.into()
            }
            Self::Heartbeat { term, commit, round, matched } => {
                let (commit, matched) = (Index(commit), Index(matched));
                Message::Heartbeat { term: Term(term), commit, round, matched }
            }
            Self::HeartbeatResponse { term, round, wall, fitness, level } => {
                let (wall, fitness) = (Micros(wall), fitness.into());
                Message::HeartbeatResponse { term: Term(term), round, wall, fitness, level }
            }
            Self::Append(append) => append.decode_with(None, body)?,
            Self::AppendInEpoch(append, epoch) => append.decode_with(Some(epoch.into()), body)?,
            Self::Appended { term, matched } => {
                Message::Appended { term: Term(term), matched: Index(matched) }
            }
            Self::Conflict { term, refused, hint } => {
                Message::Conflict { term: Term(term), refused: refused.into(), hint: hint.into() }
            }
            Self::Forward { id, body: bytes } => {
                Message::Forward { id, body: body.slice_ref(bytes.0) }
            }
            Self::Forwarded { id, outcome } => Message::Forwarded { id, outcome: outcome.into() },
            Self::ForwardBatch { id, bodies } => {
                let bodies = bodies.0.iter().map(|bytes| body.slice_ref(bytes.0)).collect();
                Message::ForwardBatch { id, bodies }
            }
            Self::ForwardedBatch { id, at, count } => {
                Message::ForwardedBatch { id, at: at.into(), count }
            }
            Self::Read { id } => Message::Read { id },
            Self::ReadResponse { id, index } => {
                Message::ReadResponse { id, index: index.map(Index) }
            }
            Self::TimeoutNow { term } => Message::TimeoutNow { term: Term(term) },
            Self::Drain { undo } => Message::Drain { undo },
            Self::Bind { joined } => Message::Bind { joined },
            Self::Bound { node, store } => {
                Message::Bound { node: NodeId(node), store: store_id(store) }
            }
            Self::Reconfigure { id, change } => Message::Reconfigure { id, change: change.into() },
            Self::Named { store, at } => Message::Named { store: store_id(store), at: at.into() },
            Self::Removed { committed } => Message::Removed { committed: committed.into() },
            Self::Watermark(seen) => Message::Watermark(seen.into()),
            Self::RolledBack(held) => Message::RolledBack { held: held.into() },
            Self::Shrink(inner) => Message::Shrink(inner.into()),
            Self::Regressed { term, matched, end } => {
                Message::Regressed { term: Term(term), matched: Index(matched), end: Index(end) }
            }
            Self::Lineage(report) => Message::Lineage(report.into()),
            Self::RepairRequest(repair_request) => repair_request.decode_with(None),
            Self::RepairRequestInEpoch(repair_request, epoch) => {
                repair_request.decode_with(Some(epoch.into()))
            }
            Self::RepairResponse { id, term, end, holds, first, entries } => {
                let before = first.checked_sub(1).map(Index);
                let before = before.ok_or(DecodeError::Invalid { what: "an index" })?;
                let (first, entries) = (before.next(), decode_entries(entries, before, body)?);
                Message::RepairResponse {
                    id,
                    term: Term(term),
                    end: end.map(Index),
                    holds,
                    first,
                    entries,
                }
            }
            Self::RecoveryRequest { id, term } => Message::RecoveryRequest { id, term: Term(term) },
            Self::RecoveryResponse {
                id,
                term,
                has_leader,
                readable,
                held,
                config_index,
                config,
            } => {
                let (term, config_index, held) = (Term(term), Index(config_index), held.into());
                let (readable, config) = (readable.into(), body.slice_ref(config.0));
                Message::RecoveryResponse {
                    id,
                    term,
                    has_leader,
                    readable,
                    held,
                    config_index,
                    config,
                }
            }
            Self::Behind { term, base } => Message::Behind { term: Term(term), base: base.into() },
        })
    }
}

/// Decodes the entries after `previous`, which must be contiguous, intact and of a known kind.
fn decode_entries(
    entries: List<EntryV1<'_>>,
    previous: Index,
    body: &Bytes,
) -> Result<Vec<wal::Entry>, DecodeError> {
    let mut index = previous.0;
    let mut decoded = Vec::with_capacity(entries.0.len());
    for entry in entries.0 {
        let dense = index.checked_add(1).filter(|next| *next == entry.index);
        index = dense.ok_or(DecodeError::Invalid { what: "the index of an entry" })?;
        decoded.push(decode_entry(entry, body)?);
    }
    Ok(decoded)
}

fn decode_entry(entry: EntryV1<'_>, body: &Bytes) -> Result<wal::Entry, DecodeError> {
    let kind = EntryKind::from_u8(entry.kind)
        .ok_or(DecodeError::Invalid { what: "the kind of an entry" })?;
    let entry = wal::Entry {
        index: entry.index,
        term: entry.term,
        kind,
        checksum: u32::from_le_bytes(entry.checksum),
        payload: body.slice_ref(entry.payload.0),
    };
    if entry.is_intact() { Ok(entry) } else { Err(DecodeError::Damaged { index: entry.index }) }
}

impl<'a> From<&'a wal::Entry> for EntryV1<'a> {
    fn from(entry: &'a wal::Entry) -> Self {
        Self {
            index: entry.index,
            term: entry.term,
            kind: entry.kind as u8,
            checksum: entry.checksum.to_le_bytes(),
            payload: Blob(&entry.payload),
        }
    }
}

impl From<Fitness> for FitnessV1 {
    fn from(Fitness { has_space, stalled, draining }: Fitness) -> Self {
        Self { has_space, stalled, draining }
    }
}

impl From<FitnessV1> for Fitness {
    fn from(FitnessV1 { has_space, stalled, draining }: FitnessV1) -> Self {
        Self { has_space, stalled, draining }
    }
}

impl From<EntryId> for IdV1 {
    fn from(id: EntryId) -> Self {
        Self { term: id.term.0, index: id.index.0 }
    }
}

impl From<IdV1> for EntryId {
    fn from(id: IdV1) -> Self {
        Self { term: Term(id.term), index: Index(id.index) }
    }
}

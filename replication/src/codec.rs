//! The wire format of packets between nodes.
//!
//! ```text
//! frame = length u32 LE | 0x48 | format u8 | postcard of the packet in that format
//!         `-- counts all that follows
//! ```
//! Decoding never panics, and never allocates more than a small multiple of the frame size. A frame holds exactly
//! one packet in canonical encoding, and its entries are contiguous and have valid checksums. A released format is
//! frozen: a change needs a new format, and `codec/v1.rs` stays.
#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use bytes::{Buf, Bytes, BytesMut};
use election::VoterId;

use crate::{
    ADDRESS_BYTES_MAX, CONFIG_BYTES_MAX, Change, DecodeError, Message, STAMP_BYTES,
    TransferRequest, TransferResponse,
};

mod blob;
mod v1;

/// The maximum size of the entries in one append, each counted as its payload plus [`ENTRY_OVERHEAD_BYTES`].
pub const APPEND_BYTES_MAX: usize = 1024 * 1024;

/// The maximum number of entries in one append.
pub const APPEND_ENTRIES_MAX: usize = 8192;

/// An upper bound on the encoded size of an entry, excluding its payload.
pub const ENTRY_OVERHEAD_BYTES: usize = 32;

/// The maximum payload size: an entry of this size fills an append.
pub const PAYLOAD_BYTES_MAX: usize = APPEND_BYTES_MAX - ENTRY_OVERHEAD_BYTES;

/// The maximum size of a command body, which is the payload without the leader's timestamp.
pub const BODY_BYTES_MAX: usize = PAYLOAD_BYTES_MAX - STAMP_BYTES;

/// The maximum number of commands in one [`Message::ForwardBatch`].
pub const FORWARD_BATCH_MAX: usize = 1024;

/// The maximum size of a driver report.
pub const REPORT_BYTES_MAX: usize = 4 * 1024;

/// The maximum size of a presence packet.
pub const PRESENCE_BYTES_MAX: usize = 768 * 1024;

/// The maximum size of the genesis.
pub const GENESIS_BYTES_MAX: usize = 32 * 1024;

/// The maximum size of a frame, excluding the length prefix.
pub const FRAME_BYTES_MAX: usize = APPEND_BYTES_MAX + 256;

/// The format that this build writes, and the newest that it can read.
pub const FORMAT: u8 = 1;

const MAGIC: u8 = 0x48;
const LENGTH_BYTES: usize = 4;
const HEADER_BYTES: usize = 2;
/// Buffer capacity for the fixed part of any packet.
const SMALL_BYTES: usize = 128;
const WHAT: &str = "frame";

/// A packet between two nodes.
#[derive(Clone, Debug, PartialEq)]
pub enum Packet {
    /// The first packet of a connection, in both directions.
    Hello(Hello),
    /// A consensus message.
    Core(Message),
    /// A small status report from the sender's driver, opaque to this crate.
    Report(Bytes),
    /// A joining node's request for the genesis.
    GenesisRequest,
    /// The response to [`Packet::GenesisRequest`], opaque to this crate.
    Genesis(Bytes),
    /// A request for state transfer or history repair.
    TransferRequest(TransferRequest),
    /// The response to [`Packet::TransferRequest`].
    TransferResponse(TransferResponse),
    /// Presence and typing of the sender's users, opaque to this crate.
    Presence(Bytes),
}

/// The sender's identity and protocol versions. Its encoding is the same in all formats.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Hello {
    /// The oldest protocol version that the sender speaks.
    pub version_min: u16,
    /// The newest protocol version that the sender speaks.
    pub version_max: u16,
    /// The sender's cluster.
    pub cluster: u128,
    /// The sender.
    pub from: VoterId,
    /// Identifies the sender's process. It increases with each restart, and differs between copies of a data
    /// directory.
    pub epoch: u64,
}

/// A packet exceeds a size limit, which is a bug in the sender.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{what}: {found} exceeds the frame limit of {max}")]
pub struct TooLarge {
    /// The quantity that is limited.
    pub what: &'static str,
    /// The actual value.
    pub found: usize,
    /// The limit.
    pub max: usize,
}

/// Encodes a packet as a frame, including the length prefix.
///
/// # Errors
/// If the packet exceeds a size limit.
#[expect(
    clippy::missing_panics_doc,
    reason = "panics only if this module's limits are inconsistent"
)]
pub fn encode(packet: &Packet) -> Result<Bytes, TooLarge> {
    let bytes = check_bounds(packet)?;
    let wire = v1::Packet::from(packet);
    let mut frame = Vec::with_capacity(bytes.saturating_add(SMALL_BYTES));
    frame.extend_from_slice(&[0, 0, 0, 0, MAGIC, FORMAT]);
    let mut frame = postcard::serialize_with_flavor(&wire, frame)
        .expect("plain structs always encode into memory");
    let found = frame.len().saturating_sub(LENGTH_BYTES);
    assert!(found <= FRAME_BYTES_MAX, "the limits on the parts keep the frame within its limit");
    let length = u32::try_from(found).expect("a frame is far shorter than 4 GiB");
    let (prefix, _) = frame.split_first_chunk_mut().expect("the frame starts with its length");
    *prefix = length.to_le_bytes();
    Ok(frame.into())
}

/// Removes the next frame, including its length prefix, from the stream. Returns `None` if it is incomplete. The
/// length is validated before any allocation.
///
/// # Errors
/// If the length is invalid.
pub fn split(stream: &mut BytesMut) -> Result<Option<Bytes>, DecodeError> {
    let Some(prefix) = stream.first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
    let total = body_bytes(*prefix)?.saturating_add(LENGTH_BYTES);
    if stream.len() < total {
        // Reserve the whole frame at once. The length was validated above.
        stream.reserve(total.saturating_sub(stream.len()));
        return Ok(None);
    }
    Ok(Some(stream.split_to(total).freeze()))
}

/// Decodes a frame, including its length prefix. Payloads share the frame's memory.
///
/// # Errors
/// Unless the frame is exactly one packet within the size limits, with intact entries.
pub fn decode(mut frame: Bytes) -> Result<Packet, DecodeError> {
    let short = DecodeError::truncated(WHAT);
    let Some(prefix) = frame.first_chunk::<LENGTH_BYTES>() else { return Err(short) };
    let length = body_bytes(*prefix)?;
    frame.advance(LENGTH_BYTES);
    if frame.len() < length {
        return Err(short);
    }
    if frame.len() > length {
        let bytes = frame.len().saturating_sub(length);
        return Err(DecodeError::Trailing { what: WHAT, bytes });
    }
    let Some(&[magic, format]) = frame.first_chunk::<HEADER_BYTES>() else { return Err(short) };
    if magic != MAGIC {
        return Err(DecodeError::Invalid { what: "the first byte of a frame" });
    }
    match format {
        0 => Err(DecodeError::Invalid { what: "the format of a frame" }),
        FORMAT => v1::decode(&frame.split_off(HEADER_BYTES)),
        found => Err(DecodeError::Newer { what: WHAT, found, known: FORMAT }),
    }
}

/// Parses and validates the length prefix.
fn body_bytes(prefix: [u8; LENGTH_BYTES]) -> Result<usize, DecodeError> {
    let found = usize::try_from(u32::from_le_bytes(prefix)).unwrap_or(usize::MAX);
    if found > FRAME_BYTES_MAX {
        return Err(DecodeError::TooLarge { what: "frame bytes", found, max: FRAME_BYTES_MAX });
    }
    if found <= HEADER_BYTES {
        return Err(DecodeError::Invalid { what: "the length of a frame" });
    }
    Ok(found)
}

/// Checks a packet's size limits, for both encoding and decoding. Returns an upper bound on the size of its
/// variable part.
fn check_bounds(packet: &Packet) -> Result<usize, TooLarge> {
    let within = |what, found, max| {
        if found > max { Err(TooLarge { what, found, max }) } else { Ok(found) }
    };
    match packet {
        Packet::Report(bytes) => within("report bytes", bytes.len(), REPORT_BYTES_MAX),
        Packet::Presence(bytes) => within("presence bytes", bytes.len(), PRESENCE_BYTES_MAX),
        Packet::Genesis(bytes) => within("genesis bytes", bytes.len(), GENESIS_BYTES_MAX),
        Packet::Core(Message::Forward { body, .. }) => {
            within("body bytes", body.len(), BODY_BYTES_MAX)
        }
        Packet::Core(Message::ForwardBatch { bodies, .. }) => {
            within("bodies", bodies.len(), FORWARD_BATCH_MAX)?;
            within("batch bytes", bytes_of(bodies.iter()), APPEND_BYTES_MAX)
        }
        Packet::Core(Message::ForwardedBatch { count, .. }) => {
            within("proposals", usize::from(*count), FORWARD_BATCH_MAX).map(|_| 0)
        }
        Packet::Core(Message::Reconfigure { change: Change::Add(member), .. }) => {
            let peer = within("address bytes", member.peer.len(), ADDRESS_BYTES_MAX)?;
            let client = within("address bytes", member.client.len(), ADDRESS_BYTES_MAX)?;
            Ok(peer.saturating_add(client))
        }
        Packet::Core(Message::RecoveryResponse { config, .. }) => {
            within("config bytes", config.len(), CONFIG_BYTES_MAX)
        }
        Packet::TransferResponse(TransferResponse::Chunk { bytes, .. }) => {
            within("chunk bytes", bytes.len(), APPEND_BYTES_MAX)
        }
        Packet::Core(Message::Append { entries, .. } | Message::RepairResponse { entries, .. })
        | Packet::TransferResponse(TransferResponse::History { entries, .. }) => {
            within("entries", entries.len(), APPEND_ENTRIES_MAX)?;
            let bytes = bytes_of(entries.iter().map(|entry| &entry.payload));
            within("append bytes", bytes, APPEND_BYTES_MAX)
        }
        Packet::Core(_)
        | Packet::Hello(_)
        | Packet::GenesisRequest
        | Packet::TransferRequest(_)
        | Packet::TransferResponse(TransferResponse::Checkpoint(_)) => Ok(0),
    }
}

/// An upper bound on the encoded size of a list of entries or commands.
fn bytes_of<'a>(payloads: impl Iterator<Item = &'a Bytes>) -> usize {
    let add = |sum: usize, payload: &Bytes| sum.saturating_add(payload.len());
    payloads.fold(0, |sum, payload| add(sum, payload).saturating_add(ENTRY_OVERHEAD_BYTES))
}

impl From<TooLarge> for DecodeError {
    fn from(TooLarge { what, found, max }: TooLarge) -> Self {
        Self::TooLarge { what, found, max }
    }
}

#[cfg(test)]
mod tests;

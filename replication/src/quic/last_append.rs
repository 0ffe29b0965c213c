//! Encodes an append once, although the leader sends it to every follower.

use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use wal::Entry;

use crate::{
    Message,
    codec::{self, Packet, TooLarge},
};

/// The append that was encoded last: its fields without the entries, its entries, and its frame.
#[derive(Debug, Default)]
pub(super) struct LastAppend(Mutex<Option<(Packet, Vec<Entry>, Bytes)>>);

impl LastAppend {
    /// Like [`codec::encode`], but returns the same memory for a repeated append.
    pub(super) fn encode(&self, packet: Packet) -> Result<Bytes, TooLarge> {
        let Packet::Core(Message::Append { term, previous, commit, ref entries, epoch }) = packet
        else {
            return codec::encode(&packet);
        };
        let head =
            Packet::Core(Message::Append { term, previous, commit, entries: Vec::new(), epoch });
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((last_head, last_entries, frame)) = &*last
            && *last_head == head
            && last_entries.iter().map(identity).eq(entries.iter().map(identity))
        {
            return Ok(frame.clone());
        }
        let frame = codec::encode(&packet)?;
        if let Packet::Core(Message::Append { entries, .. }) = packet {
            *last = Some((head, entries, frame.clone()));
        }
        Ok(frame)
    }
}

/// Compares entries without reading their payloads. The kept entries own theirs, so an address is not reused.
fn identity(entry: &Entry) -> impl PartialEq {
    (entry.index, entry.term, entry.kind, entry.checksum, entry.payload.as_ptr_range())
}

#[cfg(test)]
mod tests {
    use election::{EntryId, Index, Term};
    use wal::EntryKind;

    use super::*;

    #[test]
    fn only_an_identical_append_shares_the_frame() {
        let entry = |index, payload: &str| {
            Entry::new(index, 1, EntryKind::Command, payload.to_owned().into())
        };
        let append = |commit, entries: &[Entry]| {
            let (previous, entries) = (EntryId::default(), entries.to_vec());
            let (term, commit) = (Term(1), Index(commit));
            Packet::Core(Message::Append { term, previous, commit, entries, epoch: None })
        };
        let (last, entries) = (LastAppend::default(), [entry(1, "a"), entry(2, "b")]);
        let others = [append(1, &entries), append(0, &entries[..1]), append(0, &[entry(1, "c")])];
        for other in others {
            let frames = [(); 2].map(|()| last.encode(append(0, &entries)).unwrap());
            assert_eq!(frames[0].as_ptr(), frames[1].as_ptr());
            assert_eq!(last.encode(other.clone()), codec::encode(&other));
        }
    }
}

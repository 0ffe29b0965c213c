//! The checkpoint header, which precedes the state and holds every configuration so far and the lineage.
//!
//! ```text
//! | length u32 LE | format u8 | postcard of the configurations | format 2: postcard of the epochs | the state ...
//!                 `------------------------------ `length` bytes --------------------------------'
//! ```
//!
//! A header without epoch ids is written in format 1, so checkpoints stay identical during a rolling upgrade.
//!
//! A purged log no longer holds these configurations, but they define the current members and the removed stores.

use bytes::{Bytes, BytesMut};
use election::{EntryId, Index};
use serde::{Deserialize, Serialize};
use wal::{Entry, EntryKind, Log, Recovery};

use crate::{ClusterConfig, DecodeError, EpochId, Lineage};

/// The name of this structure in error messages.
const WHAT: &str = "the head of a checkpoint";
/// The newest format. Older formats always remain readable.
const FORMAT: u8 = 2;
const LENGTH_BYTES: usize = 4;
/// Bytes read at once.
const READ_BYTES: usize = 1 << 20;

/// The header of a checkpoint (Raft's snapshot).
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct CheckpointHeader {
    /// Every configuration entry up to the checkpoint's index, ascending.
    pub configs: Vec<Entry>,
    /// The epochs up to the checkpoint's index.
    pub lineage: Lineage,
}

/// Frozen: any change needs a new format.
#[derive(Deserialize, Serialize)]
struct ConfigV1<'a> {
    index: u64,
    term: u64,
    #[serde(borrow)]
    payload: &'a [u8],
}

impl CheckpointHeader {
    /// Updates the header with the next committed entry.
    pub fn record(&mut self, entry: &Entry) {
        self.lineage.record(entry);
        if entry.kind == EntryKind::Config {
            self.configs.push(entry.clone());
        }
    }

    /// Makes `log` continue the checkpoint at `at`, and returns it with the lineage of both. If the log lacks the
    /// checkpoint's entry or belongs to another history, it is emptied and restarts after that entry.
    ///
    /// # Errors
    /// An I/O failure. Entries that are found damaged are added to [`Recovery::faulty`].
    pub fn continue_log(
        &self,
        log: Log,
        recovery: Recovery,
        at: EntryId,
    ) -> Result<(Log, Recovery, Lineage), wal::Error> {
        let base = (at.index.0, at.term.0);
        let (log, mut recovery) = log.follow(recovery, base)?;
        let newest = self.lineage.span(at.index).map(|span| (span.first.0, span.id));
        let (first, id) = newest.unwrap_or((0, EpochId::GENESIS));
        let reader = log.reader();
        let term_starts = recovery.term_runs.iter().map(|(index, _)| *index);
        let mut candidates = recovery.configs.clone();
        for index in term_starts.filter(|index| *index > first).chain([first]) {
            if index >= recovery.first_index {
                match reader.entry(index) {
                    Err(wal::Error::Faulty { .. }) => recovery.faulty = reader.faulty(),
                    entry => candidates.extend(entry?),
                }
            }
        }
        let mut shared = candidates.iter().filter(|entry| (first..=base.0).contains(&entry.index));
        if shared.any(|entry| EpochId::of(entry) != (entry.index == first).then_some(id)) {
            let (log, recovery) = log.rebase(recovery, base)?;
            return Ok((log, recovery, self.lineage.clone()));
        }
        let mut lineage = self.lineage.clone();
        for entry in candidates.iter().filter(|entry| entry.index > base.0) {
            lineage.record(entry);
        }
        Ok((log, recovery, lineage))
    }

    /// Encodes the header.
    ///
    /// # Panics
    /// If the configurations exceed 4 GiB.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let config = |entry| {
            let Entry { index, term, payload, .. }: &Entry = entry;
            ConfigV1 { index: *index, term: *term, payload }
        };
        let configs: Vec<_> = self.configs.iter().map(config).collect();
        let bytes = if self.lineage == Lineage::default() {
            postcard::serialize_with_flavor(&configs, vec![0, 0, 0, 0, 1])
        } else {
            postcard::serialize_with_flavor(
                &(configs, self.lineage.to_wire()),
                vec![0, 0, 0, 0, FORMAT],
            )
        };
        let mut bytes = bytes.expect("plain structs always encode into memory");
        let length = u32::try_from(bytes.len() - LENGTH_BYTES).expect("configurations are small");
        bytes[..LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
        bytes
    }

    /// Returns the configurations in this header up to `at`, followed by the later ones in `log`.
    ///
    /// # Errors
    /// The index of a configuration that this version cannot decode.
    pub fn configs_with(
        &self,
        at: Index,
        log: &[Entry],
    ) -> Result<Vec<(Index, ClusterConfig)>, (u64, DecodeError)> {
        let before = self.configs.iter().filter(|entry| entry.index <= at.0);
        let after = log.iter().filter(|entry| entry.index > at.0);
        let decoded = before.chain(after).map(|entry| {
            let config = ClusterConfig::decode(&entry.payload);
            config.map(|config| (Index(entry.index), config)).map_err(|error| (entry.index, error))
        });
        decoded.collect()
    }

    /// Reads the header through `read`, which returns bytes from an offset, or none at the end of the file. Returns
    /// the header and the offset of the state, or a decode error ([`DecodeError::Newer`] if a newer version wrote
    /// it).
    ///
    /// # Errors
    /// Any error from `read`.
    pub fn read<E>(
        read: impl Fn(u64, usize) -> Result<Bytes, E>,
    ) -> Result<Result<(Self, u64), DecodeError>, E> {
        let mut bytes = BytesMut::new();
        for chunk in read_chunks(read, 0) {
            bytes.extend_from_slice(&chunk?);
            let Some(length) = bytes.first_chunk::<LENGTH_BYTES>() else { continue };
            let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
            let end = length.saturating_add(LENGTH_BYTES);
            if let Some(head) = bytes.get(LENGTH_BYTES..end) {
                return Ok(Self::decode(head).map(|head| (head, end as u64)));
            }
        }
        Ok(Err(DecodeError::truncated(WHAT)))
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let malformed = |source| DecodeError::Malformed { what: WHAT, source };
        let (configs, lineage): (Vec<ConfigV1<'_>>, _) = match bytes.split_first() {
            None => return Err(DecodeError::truncated(WHAT)),
            Some((0, _)) => {
                return Err(DecodeError::Invalid { what: "the format of a checkpoint" });
            }
            Some((1, body)) => (postcard::from_bytes(body).map_err(malformed)?, Lineage::default()),
            Some((2, body)) => {
                let (configs, epochs) = postcard::from_bytes(body).map_err(malformed)?;
                let invalid = DecodeError::Invalid { what: "the lineage of a checkpoint" };
                (configs, Lineage::from_wire(epochs).ok_or(invalid)?)
            }
            Some((&found, _)) => {
                return Err(DecodeError::Newer { what: WHAT, found, known: FORMAT });
            }
        };
        let entry = |ConfigV1 { index, term, payload }| {
            Entry::new(index, term, EntryKind::Config, Bytes::copy_from_slice(payload))
        };
        Ok(Self { configs: configs.into_iter().map(entry).collect(), lineage })
    }
}

/// Iterates over the chunks that `read` returns, starting at `offset`.
pub fn read_chunks<E>(
    read: impl Fn(u64, usize) -> Result<Bytes, E>,
    mut offset: u64,
) -> impl Iterator<Item = Result<Bytes, E>> {
    std::iter::from_fn(move || match read(offset, READ_BYTES) {
        Ok(chunk) if chunk.is_empty() => None,
        read => {
            offset += read.as_ref().map_or(0, Bytes::len) as u64;
            Some(read)
        }
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn header_round_trips_at_any_chunk_size() {
        let config = |index| Entry::new(index, 2, EntryKind::Config, Bytes::from_static(b"who"));
        let head_of = |entries: &[Entry]| {
            let mut head = CheckpointHeader::default();
            entries.iter().for_each(|entry| head.record(entry));
            head
        };
        let epoch = Entry::new(5, 2, EntryKind::NoOp, EpochId(0xab).payload());
        let with_epoch = [config(1), epoch];
        for entries in
            [vec![], vec![config(1)], (1..=40).map(config).collect(), with_epoch.to_vec()]
        {
            let head = head_of(&entries);
            let bytes = Bytes::from([&head.encode()[..], b"state"].concat());
            for bytes_max in [1, 7, 1000] {
                let read = |offset: u64, _: usize| {
                    let rest = bytes.slice(usize::try_from(offset).unwrap()..);
                    Ok::<_, !>(rest.slice(..rest.len().min(bytes_max)))
                };
                let Ok(found) = CheckpointHeader::read(read);
                let (found, state_at) = found.unwrap();
                assert_eq!(found, head);
                let state: Vec<u8> =
                    read_chunks(read, state_at).flat_map(|chunk| chunk.unwrap().to_vec()).collect();
                assert_eq!(state, b"state");
            }
        }
        assert_eq!(head_of(&[config(1)]).encode(), b"\x08\0\0\0\x01\x01\x01\x02\x03who");
        let epochs = [&[2, 0][..], &[0; 16], &[5], &[0; 15], &[0xab]].concat();
        let expected = [&b"\x2b\0\0\0\x02\x01\x01\x02\x03who"[..], &epochs].concat();
        assert_eq!(head_of(&with_epoch).encode(), expected);
    }

    #[test]
    fn invalid_headers_are_rejected() {
        let read_all = |bytes: &'static [u8]| {
            let read = |offset: u64, _: usize| {
                let from = usize::try_from(offset).unwrap().min(bytes.len());
                Ok::<_, !>(Bytes::from_static(&bytes[from..]))
            };
            let Ok(found) = CheckpointHeader::read(read);
            found
        };
        for bytes in [&b""[..], b"\x01", b"\x01\0\0\0", b"\0\0\0\0", b"\x02\0\0\0\x01\xff"] {
            assert_matches!(read_all(bytes), Err(DecodeError::Malformed { .. }), "{bytes:?}");
        }
        assert_matches!(read_all(b"\x02\0\0\0\0\0"), Err(DecodeError::Invalid { .. }));
        let newer = read_all(b"\x03\0\0\0\x03??the state").unwrap_err().to_string();
        assert!(
            newer.ends_with("has format 3, newer than 2, the newest known here: upgrade this node")
        );
    }
}

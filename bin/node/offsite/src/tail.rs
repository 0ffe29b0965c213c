//! Tails: the objects that hold consecutive log entries.
//!
//! ```text
//! | HFLOGTAIL | HMAC, 32 bytes | length u32 | header, JSON | the entries as a piece, encrypted with age |
//! ```
//!
//! The HMAC covers all that follows it, and is checked before that is parsed. Nodes can decrypt nothing, so the header
//! is outside the encryption.

#![warn(clippy::indexing_slicing)]

use std::{collections::BTreeSet, fmt, str::FromStr};

use bytes::Bytes;
use replicated_log::backup::piece_entries;
use replication::EpochId;
use ring::hmac;
use serde::{Deserialize, Serialize};
use wal::Entry;

use crate::{
    Error, Id, RecoveryKey, SeriesKey, Store,
    index::{canonical, decode_versioned, serialized_as_text},
};

const VERSION: u32 = 1;
const MAGIC: &[u8] = b"HFLOGTAIL";
const HMAC_BYTES: usize = 32;
/// The size of a tail's object.
pub(crate) const TAIL_BYTES_MAX: usize = 16 << 20;

/// A position in one history. Two logs with the same mark are equal up to it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Mark {
    /// The index of an entry.
    pub entry: u64,
    /// The epoch that covers it.
    pub epoch: Id,
    /// Its checksum. A leader that is restored with its memory forks within an epoch.
    pub checksum: u32,
}

/// The name of a tail. Names are ordered by their last entry.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct TailName {
    /// The index of its last entry.
    pub last: u64,
    /// The index of its first entry.
    pub first: u64,
    /// The time of its last command, in seconds since 1970.
    pub time_s: u64,
    /// It tells apart the tails of two writers.
    pub id: Id,
}

/// The part of a tail that nodes can read.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct TailHeader {
    /// The version of this format.
    pub version: u32,
    /// Its own name, so that it cannot be passed off as another.
    pub name: TailName,
    /// The entry before its first one.
    pub before: Mark,
    /// Its last entry.
    pub after: Mark,
    /// The state's hash after that entry, if the writer has seen it.
    pub hash: Option<u64>,
}

/// An authentic tail.
#[derive(Debug)]
pub struct Tail {
    /// Its header.
    pub header: TailHeader,
    ciphertext: Bytes,
}

impl Mark {
    /// The mark of an entry in this epoch.
    #[must_use]
    pub const fn of(entry: &Entry, epoch: EpochId) -> Self {
        Self { entry: entry.index, epoch: Id(epoch.0.to_be_bytes()), checksum: entry.checksum }
    }

    /// The mark of the next entry.
    #[must_use]
    pub fn next(self, entry: &Entry) -> Self {
        let epoch = EpochId(u128::from_be_bytes(self.epoch.0));
        Self::of(entry, EpochId::of(entry).unwrap_or(epoch))
    }
}

impl Tail {
    /// Encrypts a piece with the entries after `before`. Returns the new tail's name and file.
    #[must_use]
    pub fn encode(
        [before, after]: [Mark; 2],
        hash: Option<u64>,
        time_s: u64,
        piece: &[u8],
        key: &SeriesKey,
    ) -> (TailName, Bytes) {
        let name =
            TailName { last: after.entry, first: before.entry + 1, time_s, id: Id::random() };
        let header = TailHeader { version: VERSION, name, before, after, hash };
        (name, Self::sign(&header.body(&key.encrypt(piece)), key))
    }

    /// Returns the file for all that follows the HMAC.
    #[must_use]
    pub fn sign(body: &[u8], key: &SeriesKey) -> Bytes {
        [MAGIC, hmac::sign(&key.tail_mac(), body).as_ref(), body].concat().into()
    }

    /// Parses the file of a tail. Returns `None` unless it is the authentic one of this name.
    ///
    /// # Errors
    /// It is authentic, but has a later format.
    pub fn decode(file: &Bytes, name: TailName, key: &SeriesKey) -> Result<Option<Self>, Error> {
        let authentic = || {
            let (tag, body) = file.strip_prefix(MAGIC)?.split_at_checked(HMAC_BYTES)?;
            hmac::verify(&key.tail_mac(), body, tag).ok()?;
            let (length, rest) = body.split_first_chunk()?;
            rest.split_at_checked(u32::from_le_bytes(*length).try_into().ok()?)
        };
        let Some((header, ciphertext)) = authentic() else { return Ok(None) };
        let is_named = |it: &TailHeader| {
            it.name == name && (it.before.entry, it.after.entry) == (name.first - 1, name.last)
        };
        let header = decode_versioned(header, VERSION)?.filter(is_named);
        Ok(header.map(|header| Self { header, ciphertext: file.slice_ref(ciphertext) }))
    }

    /// Decrypts the entries. Returns `None` unless they are exactly those of the header.
    #[must_use]
    pub fn entries(&self, key: &RecoveryKey) -> Option<Vec<Entry>> {
        let entries = piece_entries(&key.decrypt(&self.ciphertext)?.into())?;
        let last = entries.iter().try_fold(self.header.before, |mark, entry| {
            (mark.entry.checked_add(1) == Some(entry.index)).then(|| mark.next(entry))
        });
        (last == Some(self.header.after)).then_some(entries)
    }
}

impl TailHeader {
    /// All of a tail's file that follows the HMAC.
    #[must_use]
    pub fn body(&self, ciphertext: &[u8]) -> Vec<u8> {
        let json = serde_json::to_vec(self).unwrap_or_default();
        let length = u32::try_from(json.len()).unwrap_or(u32::MAX);
        [&length.to_le_bytes()[..], &json, ciphertext].concat()
    }
}

impl TailName {
    pub(crate) fn key(self, key: &SeriesKey) -> String {
        format!("{}/tail/{self}.tail", key.series())
    }

    /// Lists the tails of a series. A name proves nothing about its object.
    pub(crate) fn list(store: &dyn Store, key: &SeriesKey) -> Result<BTreeSet<Self>, Error> {
        let listed = store.list(&format!("{}/tail/", key.series()))?.objects.into_iter();
        Ok(listed.filter_map(|it| it.name.strip_suffix(".tail")?.parse().ok()).collect())
    }

    /// The last of the tails that continue after `entry` without a gap.
    pub(crate) fn reach(names: &BTreeSet<Self>, entry: u64) -> Option<Self> {
        let later = names.iter().filter(|it| it.last > entry);
        later.fold(None, |reach: Option<Self>, it| {
            if it.first - 1 <= reach.map_or(entry, |it| it.last) { Some(*it) } else { reach }
        })
    }
}

impl FromStr for TailName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let mut parts = text.split('-');
            let mut number = || parts.next()?.parse().ok();
            let (first, last, time_s) = (number()?, number()?, number()?);
            let name = Self { last, first, time_s, id: parts.next()?.parse().ok()? };
            (1..=last).contains(&first).then_some(name)
        };
        canonical(text, parse())
    }
}

impl fmt::Display for TailName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012}-{:012}-{}-{}", self.first, self.last, self.time_s, self.id)
    }
}

serialized_as_text!(TailName);

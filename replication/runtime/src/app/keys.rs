//! The keys of `call_once`, with their replies.
//!
//! The table is one buffer of records, oldest first, so that a checkpoint copies it and does not encode it:
//!
//! ```text
//! | key 16 | command 8 | expiry u64 | length u32 | reply | ...
//! ```

use std::{fmt, iter};

use hashbrown::HashTable;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{App, sessions::Refusal};

/// A key as it is in a request. It brings its limits, so that versions with other limits still apply it alike.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Key {
    digest: [u8; 16],
    command: [u8; 8],
    lifetime_us: u64,
    table_bytes_max: u64,
}

impl Key {
    pub(super) fn new<A: App>(key: &[u8], command: &[u8]) -> Self {
        Self {
            digest: digest(key),
            command: digest(command),
            lifetime_us: u64::try_from(A::KEY_LIFETIME.as_micros()).unwrap_or(u64::MAX),
            table_bytes_max: A::KEY_BYTES_MAX,
        }
    }
}

fn digest<const N: usize>(bytes: &[u8]) -> [u8; N] {
    *Sha256::digest(bytes).first_chunk().expect("no digest here is longer than SHA-256")
}

/// A digest is already uniform, so the index needs no hasher and no random seed.
const fn hash(digest: &[u8; 16]) -> u64 {
    (u128::from_le_bytes(*digest) >> 64) as u64
}

fn add(index: &mut HashTable<(u64, usize)>, digest: &[u8; 16], offset: usize) {
    index.insert_unique(hash(digest), (hash(digest), offset), |it| it.0);
}

struct Record<'a> {
    digest: &'a [u8; 16],
    command: &'a [u8; 8],
    expires_us: u64,
    reply: &'a [u8],
    /// The size of the whole record.
    size: usize,
}

impl<'a> Record<'a> {
    fn first_of(bytes: &'a [u8]) -> Option<Self> {
        let (digest, rest) = bytes.split_first_chunk()?;
        let (command, rest) = rest.split_first_chunk()?;
        let (expires_us, rest) = rest.split_first_chunk()?;
        let (length, rest) = rest.split_first_chunk()?;
        let (reply, rest) = rest.split_at_checked(u32::from_le_bytes(*length).try_into().ok()?)?;
        let (expires_us, size) = (u64::from_le_bytes(*expires_us), bytes.len() - rest.len());
        Some(Self { digest, command, expires_us, reply, size })
    }

    /// Returns each whole record with its offset.
    fn all(bytes: &'a [u8]) -> impl Iterator<Item = (usize, Self)> {
        let at = |offset| Some((offset, Self::first_of(&bytes[offset..])?));
        iter::successors(at(0), move |(offset, record)| at(offset + record.size))
    }
}

#[derive(Default)]
pub(super) struct Keys {
    buffer: Vec<u8>,
    /// The offset of the oldest record that has not expired.
    start: usize,
    /// The bytes that were removed from the front of the buffer.
    removed: usize,
    /// The hash and the offset of each record, counting those bytes. Most copies of the table are only written or
    /// compared, so this is built at its first use.
    index: Option<HashTable<(u64, usize)>>,
}

impl Keys {
    /// Returns `None` unless the bytes are whole records.
    pub(super) fn load(bytes: &[u8]) -> Option<Self> {
        let size: usize = Record::all(bytes).map(|(_, record)| record.size).sum();
        (size == bytes.len()).then(|| Self { buffer: bytes.to_vec(), ..Self::default() })
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// Returns the reply for a known key, or `None` for a new one that fits.
    pub(super) fn find(&mut self, key: &Key) -> Result<Option<&[u8]>, Refusal> {
        let (bytes, first) = (&self.buffer[self.start..], self.removed + self.start);
        let index = self.index.get_or_insert_with(|| {
            let mut index = HashTable::new();
            Record::all(bytes).for_each(|(offset, it)| add(&mut index, it.digest, first + offset));
            index
        });
        let same_hash = index.iter_hash(hash(&key.digest)).filter(|it| it.0 == hash(&key.digest));
        let mut records =
            same_hash.filter_map(|(_, offset)| Record::first_of(&bytes[offset - first..]));
        match records.find(|record| *record.digest == key.digest) {
            Some(record) if *record.command == key.command => Ok(Some(record.reply)),
            Some(_) => Err(Refusal::KeyReused),
            None if bytes.len() as u64 >= key.table_bytes_max => Err(Refusal::KeysFull),
            None => Ok(None),
        }
    }

    pub(super) fn insert(&mut self, key: &Key, reply: &[u8], time_us: u64) {
        if let Some(index) = &mut self.index {
            add(index, &key.digest, self.removed + self.buffer.len());
        }
        let expires_us = time_us.saturating_add(key.lifetime_us).to_le_bytes();
        let length = u32::try_from(reply.len()).expect("a reply has a limit").to_le_bytes();
        for part in [&key.digest[..], &key.command, &expires_us, &length, reply] {
            self.buffer.extend_from_slice(part);
        }
    }

    pub(super) fn expire(&mut self, time_us: u64) {
        while let Some(record) = Record::first_of(&self.buffer[self.start..])
            && record.expires_us < time_us
        {
            let entry = (hash(record.digest), self.removed + self.start);
            if let Some(index) = &mut self.index
                && let Ok(found) = index.find_entry(entry.0, |it| *it == entry)
            {
                found.remove();
            }
            self.start += record.size;
        }
        if self.start > self.buffer.len() / 2 {
            self.buffer.drain(..self.start);
            (self.removed, self.start) = (self.removed + self.start, 0);
        }
    }
}

impl Clone for Keys {
    fn clone(&self) -> Self {
        Self { buffer: self.bytes().to_vec(), ..Self::default() }
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").field("bytes", &self.bytes().len()).finish_non_exhaustive()
    }
}

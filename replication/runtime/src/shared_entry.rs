//! The body of an entry that several commands share.
//!
//! ```text
//! | MARKER | length u16 | command | length u16 | command | ... |
//! ```
//!
//! Invariants:
//! - an entry is unpacked only if it follows the first configuration whose level shares. Every member then runs a version
//!   that refuses a command with the marker, so no command can pass for an entry;
//! - a body that is not exactly this format, with 2 to [`COMMANDS_MAX`] commands, is one plain command.

use bytes::{BufMut as _, Bytes, BytesMut};
use replication::STAMP_BYTES;
use wal::{Entry, EntryKind};

use crate::{StateMachine, start::level_of};

/// Random bytes, which are no text in UTF-8.
pub const MARKER: [u8; 16] = *b"\xf7\x9c\x3e\xd1\x05\xb8\x6a\xe2\x4f\x93\xc7\x1d\xa0\x58\xee\x26";
/// The commands of one entry. They are applied under one lock.
pub const COMMANDS_MAX: usize = 256;
const LENGTH_BYTES: usize = 2;

/// The commands of an entry, in order.
#[derive(Clone, Debug)]
pub struct Commands<'a> {
    rest: &'a [u8],
    left: usize,
}

impl<'a> Commands<'a> {
    /// Returns `None` if the body is a plain command.
    #[must_use]
    pub fn of(body: &'a [u8]) -> Option<Self> {
        let all = body.strip_prefix(&MARKER)?;
        let (mut rest, mut count) = (all, 0);
        while !rest.is_empty() && count < COMMANDS_MAX {
            (rest, count) = (split(rest)?.1, count + 1);
        }
        (rest.is_empty() && count > 1).then_some(Self { rest: all, left: count })
    }
}

impl<'a> Iterator for Commands<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (command, rest) = split(self.rest)?;
        (self.rest, self.left) = (rest, self.left - 1);
        Some(command)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Commands<'_> {}

fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_le_bytes(*length).into())
}

/// Returns how many of these commands fit into one body of at most `bytes_max`, and that body. Returns `None` unless
/// that is more than one, because a lone command stays as it is.
pub fn pack<'a>(
    commands: impl Iterator<Item = &'a [u8]> + Clone,
    bytes_max: usize,
) -> Option<(usize, Bytes)> {
    let (mut count, mut bytes) = (0, MARKER.len());
    for command in commands.clone().take(COMMANDS_MAX) {
        let more = bytes + LENGTH_BYTES + command.len();
        if more > bytes_max.min(u16::MAX.into()) {
            break;
        }
        (count, bytes) = (count + 1, more);
    }
    if count < 2 {
        return None;
    }
    let mut body = BytesMut::with_capacity(bytes);
    body.put_slice(&MARKER);
    for command in commands.take(count) {
        body.put_u16_le(u16::try_from(command.len()).ok()?);
        body.put_slice(command);
    }
    Some((count, body.freeze()))
}

/// The part of a log whose entries may be shared.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Sharing {
    /// The index after which it begins, or `u64::MAX` while it has not.
    after: u64,
}

impl Sharing {
    /// No entry is shared.
    pub const NONE: Self = Self { after: u64::MAX };
    /// Any entry may be shared.
    pub(crate) const ALL: Self = Self { after: 0 };

    /// For the log with these configuration entries, in a cluster that has begun at `first_level`.
    pub(crate) fn of<S: StateMachine>(first_level: u16, configs: &[Entry]) -> Self {
        let mut sharing = if S::shares_entries(first_level) { Self::ALL } else { Self::NONE };
        configs.iter().for_each(|entry| sharing.record::<S>(entry));
        sharing
    }

    /// Follows the next committed entry.
    pub(crate) fn record<S: StateMachine>(&mut self, entry: &Entry) {
        if entry.kind == EntryKind::Config
            && !self.has_begun()
            && S::shares_entries(level_of(entry))
        {
            self.after = entry.index;
        }
    }

    pub(crate) const fn has_begun(self) -> bool {
        self.after < u64::MAX
    }

    /// Returns the timestamp and the commands of an entry, or `None` if it is not shared.
    #[inline]
    pub(crate) fn unpack(self, entry: &Entry) -> Option<(u64, Commands<'_>)> {
        (entry.index > self.after && entry.kind == EntryKind::Command).then_some(())?;
        let (stamp, body) = entry.payload.split_first_chunk::<STAMP_BYTES>()?;
        Some((u64::from_le_bytes(*stamp), Commands::of(body)?))
    }

    /// The number of commands in an entry. One that is no command counts as one.
    pub(crate) fn count(self, entry: &Entry) -> usize {
        self.unpack(entry).map_or(1, |(_, commands)| commands.len())
    }

    /// Returns the entries as if each command had its own, with the same index.
    pub(crate) fn split(self, entries: &[Entry]) -> Vec<Entry> {
        let mut single = Vec::with_capacity(entries.len());
        for entry in entries {
            let Some((time_us, commands)) = self.unpack(entry) else {
                single.push(entry.clone());
                continue;
            };
            let mut payloads =
                BytesMut::with_capacity(entry.payload.len() + commands.len() * STAMP_BYTES);
            single.extend(commands.map(|command| {
                payloads.put_u64_le(time_us);
                payloads.put_slice(command);
                Entry::new(entry.index, entry.term, EntryKind::Command, payloads.split().freeze())
            }));
        }
        single
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packed(commands: &[&[u8]], bytes_max: usize) -> Option<(usize, Bytes)> {
        pack(commands.iter().copied(), bytes_max)
    }

    #[test]
    fn the_format_is_frozen() {
        let (count, body) = packed(&[b"ab", b"", b"c"], 100).unwrap();
        assert_eq!((count, &body[16..]), (3, &b"\x02\0ab\0\0\x01\0c"[..]));
        assert_eq!(crc32fast::hash(&body[..16]), 0xe128_d845);
        assert!(Commands::of(&body).unwrap().eq([&b"ab"[..], b"", b"c"]));
    }

    #[test]
    fn an_entry_is_full_at_its_bytes_or_its_commands() {
        let count = |commands: &[&[u8]], bytes_max| packed(commands, bytes_max).map(|it| it.0);
        assert_eq!(
            [21, 22, 25].map(|bytes| count(&[b"a", b"b", b"c"], bytes)),
            [None, Some(2), Some(3)]
        );
        assert_eq!(count(&[b"a", &[0; 1 << 16], b"c"], usize::MAX), None);
        let (count, full) = packed(&[&[][..]; COMMANDS_MAX + 1], usize::MAX).unwrap();
        assert_eq!((count, Commands::of(&full).unwrap().len()), (COMMANDS_MAX, COMMANDS_MAX));
        assert!(Commands::of(&[&full[..], b"\0\0"].concat()).is_none());
    }

    #[test]
    fn a_body_that_does_not_parse_is_plain() {
        for rest in [&b""[..], b"\x01\0a", b"\0\0\x02\0a", b"\0\0\0\0\0"] {
            assert!(Commands::of(&[&MARKER[..], rest].concat()).is_none(), "{rest:?}");
        }
    }
}

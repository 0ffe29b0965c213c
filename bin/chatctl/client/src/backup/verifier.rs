//! Streaming backup verification. The format is documented in the node's `backup.rs`.

use sha2::{Digest, Sha256};

const START: &[u8] = b"HFBACKUP\x01\0\0\0";
const RECORD_HEAD_BYTES: usize = 9;
const RECORD_BYTES_MAX: usize = 1 << 20;
const HEAD: u8 = 1;
const ENTRY: u8 = 3;
const END: u8 = 4;

/// Summary of a complete backup.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct BackupSummary {
    /// The last entry of the log that is in the backup.
    pub index: u64,
    /// Log time of that entry, in Unix microseconds.
    pub time_us: u64,
    /// Number of message bodies.
    pub entries: u64,
    /// Size in bytes.
    pub bytes: u64,
    /// The trailing SHA-256 digest.
    pub digest: [u8; 32],
}

/// Verifies a backup incrementally.
#[derive(Debug)]
pub struct BackupVerifier {
    digest: Sha256,
    bytes: u64,
    entries: u64,
    /// Buffer for the header or record being parsed.
    buffer: Vec<u8>,
    next: Expected,
    head: Option<[u64; 4]>,
}

/// Parser state: the next expected input.
#[derive(Clone, Copy, Debug)]
enum Expected {
    Start,
    Record,
    /// A record body to parse: its type and length.
    Body(u8, usize),
    /// Bytes to skip.
    Skip(usize),
    End([u8; 32]),
}

impl Default for BackupVerifier {
    fn default() -> Self {
        let (digest, buffer) = (Sha256::new(), Vec::new());
        Self { digest, bytes: 0, entries: 0, buffer, next: Expected::Start, head: None }
    }
}

impl BackupVerifier {
    /// Returns the number of message bodies received, and the total once it is known.
    #[must_use]
    pub fn progress(&self) -> (u64, Option<u64>) {
        (self.entries, self.head.map(|[.., entries]| entries))
    }

    /// Returns the number of bytes received.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Consumes the next chunk.
    ///
    /// # Errors
    /// Fails if the data is corrupt or not in a supported backup format.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), String> {
        match self.push_to_end(bytes)? {
            [] => Ok(()),
            _ => Err("unexpected data after the end of the backup".to_owned()),
        }
    }

    /// Consumes the next chunk up to the backup's end, and returns the bytes after that.
    ///
    /// # Errors
    /// As [`push`](Self::push).
    pub fn push_to_end<'a>(&mut self, mut bytes: &'a [u8]) -> Result<&'a [u8], String> {
        while !bytes.is_empty() {
            let needed = match self.next {
                Expected::Start => START.len(),
                Expected::Record => RECORD_HEAD_BYTES,
                Expected::Body(_, length) => length,
                Expected::Skip(left) => {
                    let (passed, rest) = bytes.split_at(left.min(bytes.len()));
                    self.digest.update(passed);
                    self.bytes += passed.len() as u64;
                    bytes = rest;
                    self.next = skip_or_next_record(left - passed.len());
                    continue;
                }
                Expected::End(_) => break,
            };
            let (taken, rest) = bytes.split_at((needed - self.buffer.len()).min(bytes.len()));
            self.buffer.extend_from_slice(taken);
            self.bytes += taken.len() as u64;
            bytes = rest;
            if self.buffer.len() == needed {
                let buffer = std::mem::take(&mut self.buffer);
                self.next = self.read(&buffer)?;
            }
        }
        Ok(bytes)
    }

    /// Parses a complete header or record body and returns the next state.
    fn read(&mut self, buffer: &[u8]) -> Result<Expected, String> {
        match self.next {
            Expected::Start if buffer != START => {
                return Err("not a backup, or written by a newer version".to_owned());
            }
            Expected::Record => {
                let length = buffer.first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
                let length = usize::try_from(length).unwrap_or(usize::MAX);
                let kind = buffer.last().copied().unwrap_or(0);
                if length > RECORD_BYTES_MAX {
                    return Err(format!("invalid record length at byte {}", self.bytes));
                }
                self.entries += u64::from(kind == ENTRY);
                if kind == END && length == 32 {
                    return Ok(Expected::Body(END, length));
                }
                self.digest.update(buffer);
                let is_head = kind == HEAD && length > 0;
                return Ok(if is_head {
                    Expected::Body(HEAD, length)
                } else {
                    skip_or_next_record(length)
                });
            }
            Expected::Body(END, _) => {
                let digest: [u8; 32] = self.digest.clone().finalize().into();
                let matches = digest[..] == *buffer;
                return matches
                    .then_some(Expected::End(digest))
                    .ok_or_else(|| "checksum mismatch".to_owned());
            }
            Expected::Body(..) => {
                let (numbers, _) = buffer.as_chunks::<8>();
                let head = numbers.first_chunk::<4>();
                self.head = head.map(|numbers| numbers.map(u64::from_le_bytes));
            }
            Expected::Start | Expected::Skip(_) | Expected::End(_) => {}
        }
        self.digest.update(buffer);
        Ok(Expected::Record)
    }

    /// Finishes verification after the last chunk.
    ///
    /// # Errors
    /// Fails if the backup is incomplete.
    pub fn end(self) -> Result<BackupSummary, String> {
        match (self.next, self.head) {
            (Expected::End(digest), Some([index, _, time_us, entries]))
                if entries == self.entries =>
            {
                Ok(BackupSummary { index, time_us, entries, bytes: self.bytes, digest })
            }
            _ => Err(format!("truncated at byte {}", self.bytes)),
        }
    }
}

const fn skip_or_next_record(left: usize) -> Expected {
    if left == 0 { Expected::Record } else { Expected::Skip(left) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A backup as a node writes it.
    fn golden() -> Vec<u8> {
        let hex = include_str!("../../../../node/engine/testdata/backup-v1.hex");
        hex::decode(String::from_iter(hex.split_whitespace())).unwrap()
    }

    fn verify(bytes: &[u8], chunk_bytes: usize) -> Result<BackupSummary, String> {
        let mut verifier = BackupVerifier::default();
        bytes.chunks(chunk_bytes).try_for_each(|chunk| verifier.push(chunk))?;
        verifier.end()
    }

    #[test]
    fn verifies_a_backup_in_chunks_of_any_size() {
        let bytes = golden();
        for chunk_bytes in [1, 7, 50, usize::MAX] {
            let summary = verify(&bytes, chunk_bytes).unwrap();
            assert_eq!((summary.index, summary.entries), (9, 2));
            assert_eq!(summary.bytes, bytes.len() as u64);
            assert_eq!(summary.digest[..], bytes[bytes.len() - 32..]);
        }
    }

    #[test]
    fn detects_truncation_and_corruption() {
        let bytes = golden();
        for at in 0..bytes.len() {
            assert!(verify(&bytes[..at], 64).is_err(), "truncated at {at}");
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            // The last record's checksum is not verified: the digest in that record covers more.
            let is_unchecked = (bytes.len() - 37..bytes.len() - 33).contains(&at);
            assert_eq!(verify(&changed, 64).is_err(), !is_unchecked, "changed at {at}");
        }
        verify(&[&bytes[..], b"x"].concat(), 64).unwrap_err();
    }
}

//! Repair of corrupt checkpoints and history files from another node.
//!
//! Invariant: data is accepted only if its checksum matches.

use election::Index;
use wal::{Archive, CHUNK_BYTES, IndexSet, RottenPart};

use crate::{TransferRequest, TransferResponse};

/// Lost entries at most this far apart are requested together.
const GAP_MAX: u64 = 64;

/// The repair of a corrupt part of the archive, one request to another node at a time. Entries that the other node
/// lacks are skipped: they were erased, or are lost there too. Repaired entries stay in memory until a compaction.
#[derive(Debug)]
pub struct ArchiveRepair {
    next: Option<TransferRequest>,
    repaired: usize,
}

impl ArchiveRepair {
    /// Starts the repair of a part.
    #[must_use]
    pub fn new(part: RottenPart) -> Self {
        let next = match part {
            RottenPart::Chunk { id, offset } => Some(TransferRequest::Chunk { id, offset }),
            RottenPart::Entries { first, last } => {
                history_request(Index(first.saturating_sub(1)), Index(last))
            }
        };
        Self { next, repaired: 0 }
    }

    /// Returns the request to send, or `None` once the repair has ended.
    #[must_use]
    pub const fn next_request(&self) -> Option<TransferRequest> {
        self.next
    }

    /// Stores the response to the last request.
    ///
    /// # Errors
    /// If the disk cannot be written.
    pub fn take(
        &mut self,
        archive: &Archive,
        response: TransferResponse,
    ) -> Result<(), wal::Error> {
        match (self.next.take(), response) {
            (
                Some(TransferRequest::Chunk { id, offset }),
                TransferResponse::Chunk { bytes, .. },
            ) => {
                let chunk = bytes.get(..CHUNK_BYTES).unwrap_or(&bytes);
                self.repaired = usize::from(archive.put_back_chunk(&id, offset, chunk)?);
            }
            (
                Some(TransferRequest::History { after, upto: last }),
                TransferResponse::History { upto, entries, .. },
            ) if upto > after => {
                for entry in entries {
                    if !archive.put_back(entry) {
                        return Ok(());
                    }
                    self.repaired = self.repaired.saturating_add(1);
                }
                self.next = history_request(upto, last);
            }
            _ => {}
        }
        Ok(())
    }

    /// The number of chunks or entries repaired so far.
    #[must_use]
    pub const fn repaired(&self) -> usize {
        self.repaired
    }
}

fn history_request(after: Index, upto: Index) -> Option<TransferRequest> {
    (after < upto).then_some(TransferRequest::History { after, upto })
}

/// Groups nearby lost entries into inclusive ranges, each of which is one request.
#[must_use]
pub fn repair_ranges(lost: &IndexSet) -> Vec<(u64, u64)> {
    let mut repair_ranges: Vec<(u64, u64)> = Vec::new();
    for index in lost.range(0, u64::MAX) {
        match repair_ranges.last_mut() {
            Some((_, last)) if index - *last <= GAP_MAX => *last = index,
            _ => repair_ranges.push((index, index)),
        }
    }
    repair_ranges
}

//! Predicts the next requests of a state transfer, so that several can be in flight on a long link.
//!
//! A request for history names a range, and its response ends when a frame is full. The receiver knows which entries
//! are live, but not their sizes, so it estimates the ranges that fill a frame. If a response ends early, the rest of
//! its range is requested again.

use election::Index;
use wal::{Entry, IndexSet};

use super::{StagedTransfer, Transfer, TransferRequest};
use crate::codec::{APPEND_BYTES_MAX, APPEND_ENTRIES_MAX, ENTRY_OVERHEAD_BYTES};

/// The requests of one transfer that are in flight. Their responses fit the bulk lane of every release.
pub const TRANSFER_WINDOW: usize = 3;

/// The estimated sizes of entries in a response.
#[derive(Clone, Copy, Debug)]
pub(super) struct EntrySizes {
    small: usize,
    bulk: usize,
}

impl EntrySizes {
    pub(super) const GUESS: Self = Self { small: 256, bulk: 64 << 10 };

    /// Estimates high, because a response that ends early costs a round trip: a small entry as a quarter more than
    /// their mean, and a bulk entry as the largest.
    pub(super) fn learn(&mut self, live: &IndexSet, entries: &[Entry]) {
        let sizes = |is_bulk| {
            let matching = entries.iter().filter(move |it| live.is_bulk(it.index) == is_bulk);
            matching.map(|entry| entry.payload.len() + ENTRY_OVERHEAD_BYTES)
        };
        // Dead entries take room too, but the estimate counts only live ones.
        let count = entries.iter().filter(|it| live.contains(it.index) && !live.is_bulk(it.index));
        if let Some(mean) = sizes(false).sum::<usize>().checked_div(count.count()) {
            self.small = mean + mean / 4;
        }
        self.bulk = sizes(true).max().map_or(self.bulk, |largest| largest.max(self.bulk / 2));
    }

    /// The end of a range that begins after `after` and fills about one response. That is a live entry, because a
    /// response ends at its last entry.
    fn range_end(self, live: &IndexSet, after: u64, upto: u64) -> u64 {
        let (mut bytes, mut last) = (0, after);
        for (count, index) in live.range(after.saturating_add(1), upto).enumerate() {
            bytes += if live.is_bulk(index) { self.bulk } else { self.small };
            if count > 0 && (bytes > APPEND_BYTES_MAX || count == APPEND_ENTRIES_MAX) {
                return last;
            }
            last = index;
        }
        upto
    }
}

impl Transfer {
    /// Narrows the request of [`Transfer::next_step`] to what one response holds, so that others can follow it.
    #[must_use]
    pub fn first_part(&self, request: TransferRequest) -> TransferRequest {
        let TransferRequest::History { after, .. } = request else { return request };
        self.history_after(after).unwrap_or(request)
    }

    /// The request that will probably be needed after this one.
    #[must_use]
    pub fn request_after(&self, request: TransferRequest) -> Option<TransferRequest> {
        match request {
            TransferRequest::Checkpoint => None,
            TransferRequest::Chunk { id, offset } => {
                let offset = offset.saturating_add(APPEND_BYTES_MAX as u64);
                (offset < id.bytes).then_some(TransferRequest::Chunk { id, offset })
            }
            TransferRequest::History { upto, .. } => self.history_after(upto),
        }
    }

    /// `None` at the end, and while local entries are still being compared.
    fn history_after(&self, after: Index) -> Option<TransferRequest> {
        let StagedTransfer { id, scanned, .. } = self.staged_transfer.as_ref()?;
        let (live, _) = scanned.as_ref().filter(|(_, check)| check.next().is_none())?;
        let upto = Index(self.sizes.range_end(live, after.0, id.index));
        (after < upto).then_some(TransferRequest::History { after, upto })
    }
}

impl TransferRequest {
    /// Compares the request that is needed now with the first that is in flight. Returns `None` if that one is useless,
    /// and otherwise the request for what lies before it, if anything does.
    #[must_use]
    pub fn gap_before(self, sent: Self) -> Option<Option<Self>> {
        match (self, sent) {
            (Self::History { after, upto: end }, Self::History { after: upto, .. }) => {
                let gap = (after < upto).then_some(Self::History { after, upto });
                (after..end).contains(&upto).then_some(gap)
            }
            _ => (self == sent).then_some(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_fills_one_response_and_ends_at_a_live_entry() {
        let live = IndexSet::default().with_bulk((1..100).map(|number| number * 10).collect());
        assert_eq!(EntrySizes::GUESS.range_end(&live, 0, 5_000), 160);
        assert_eq!(EntrySizes::GUESS.range_end(&live, 900, 5_000), 5_000);
        let tiny = EntrySizes { small: 1, bulk: 1 };
        assert_eq!(tiny.range_end(&(1..20_000).collect(), 0, 20_000), APPEND_ENTRIES_MAX as u64);
    }

    #[test]
    fn the_rest_of_a_short_response_is_requested_before_the_next_range() {
        let range =
            |after, upto| TransferRequest::History { after: Index(after), upto: Index(upto) };
        assert_eq!(range(20, 99).gap_before(range(20, 40)), Some(None));
        assert_eq!(range(17, 99).gap_before(range(20, 40)), Some(Some(range(17, 20))));
        assert_eq!(range(21, 99).gap_before(range(20, 40)), None);
        assert_eq!(TransferRequest::Checkpoint.gap_before(range(20, 40)), None);
    }
}

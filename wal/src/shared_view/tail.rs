//! The tail cache: the newest entries, which are kept as whole appends.
//!
//! Invariant: the indexes are contiguous, and no append is empty.

use std::collections::VecDeque;

use super::Entries;
use crate::{Entry, format::cursor::to_usize, reader::fetch::entry_bytes};

#[derive(Debug)]
struct Append {
    entries: Entries,
    /// The sequence number in the queue of the append's last entry.
    number: u64,
    /// The size of the whole append, which stays in memory as long as any part does.
    bytes: usize,
}

impl Append {
    /// The number of entries up to `index`.
    fn count_up_to(&self, index: u64) -> usize {
        let count = index.saturating_sub(self.entries[0].index - 1);
        to_usize(count.min(self.entries.len() as u64))
    }
}

#[derive(Debug, Default)]
pub(super) struct Tail {
    appends: VecDeque<Append>,
    bytes: usize,
}

impl Tail {
    /// The index of the oldest entry, or `u64::MAX` if there is none.
    pub(super) fn first(&self) -> u64 {
        self.appends.front().map_or(u64::MAX, |append| append.entries[0].index)
    }

    pub(super) fn push(&mut self, entries: Entries, number: u64) {
        let bytes = entries.iter().map(entry_bytes).sum();
        self.bytes += bytes;
        self.appends.push_back(Append { entries, number, bytes });
    }

    pub(super) fn after(&self, index: u64) -> impl Iterator<Item = &Entry> {
        let start = self.appends.partition_point(|it| it.count_up_to(index) == it.entries.len());
        self.appends.range(start..).flat_map(move |it| &it.entries[it.count_up_to(index)..])
    }

    pub(super) fn truncate_after(&mut self, index: u64) {
        while let Some(append) = self.appends.pop_back_if(|it| it.count_up_to(index) == 0) {
            self.bytes -= append.bytes;
        }
        if let Some(last) = self.appends.back_mut() {
            last.entries = last.entries.slice(0..last.count_up_to(index));
        }
    }

    pub(super) fn purge(&mut self, base: u64) {
        let is_purged = |it: &mut Append| it.count_up_to(base) == it.entries.len();
        while let Some(append) = self.appends.pop_front_if(is_purged) {
            self.bytes -= append.bytes;
        }
        if let Some(first) = self.appends.front_mut() {
            first.entries = first.entries.slice(first.count_up_to(base)..first.entries.len());
        }
    }

    /// Shrinks to `bytes_max`, as far as the appends are among the `written` records.
    pub(super) fn evict(&mut self, bytes_max: usize, written: u64) {
        while self.bytes > bytes_max
            && let Some(append) = self.appends.pop_front_if(|it| it.number <= written)
        {
            self.bytes -= append.bytes;
            if self.appends.is_empty() {
                self.keep_end_of(&append, bytes_max);
            }
        }
    }

    /// Keeps the newest entries of an append that is larger than the cache. A new list frees the others.
    fn keep_end_of(&mut self, Append { entries, number, .. }: &Append, bytes_max: usize) {
        let mut bytes = 0;
        let last_evicted = entries.iter().rposition(|entry| {
            bytes += entry_bytes(entry);
            bytes > bytes_max
        });
        let kept = &entries[last_evicted.map_or(0, |at| at + 1)..];
        if !kept.is_empty() {
            self.push(kept.to_vec().into(), *number);
        }
    }
}

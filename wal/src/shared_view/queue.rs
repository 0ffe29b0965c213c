//! The operations that wait to be written. An append stays whole, unless it does not fit in a batch.

use std::collections::VecDeque;

use super::Entries;
use crate::{
    EntryKind,
    format::batch::{Record, frame_bytes},
};

/// A queued operation.
#[derive(Debug)]
pub(crate) struct Pending {
    /// The ticket that is complete once this is written, or 0 for none.
    pub(crate) ticket: u64,
    pub(crate) content: Content,
}

/// The frames that an operation writes.
#[derive(Debug)]
pub(crate) enum Content {
    Nothing,
    /// Any record but an appended entry.
    Record(Record),
    /// At least one entry.
    Entries(Entries),
}

/// The size of a part of the queue.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Size {
    pub(crate) bytes: usize,
    /// Each entry counts, and each other operation.
    pub(crate) count: usize,
    checkpoints: usize,
}

impl Size {
    const fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes + other.bytes,
            count: self.count + other.count,
            checkpoints: self.checkpoints + other.checkpoints,
        }
    }
}

impl Content {
    /// The sizes of the parts that cannot be split.
    fn parts(&self) -> impl Iterator<Item = Size> {
        let (other, entries) = match self {
            Self::Nothing => (Some(0), &[][..]),
            Self::Record(record) => (Some(record.frame_bytes()), &[][..]),
            Self::Entries(entries) => (None, &entries[..]),
        };
        let entries = entries.iter().map(|entry| Size {
            bytes: frame_bytes(entry.payload.len()),
            count: 1,
            checkpoints: usize::from(entry.kind == EntryKind::Checkpoint),
        });
        entries.chain(other.map(|bytes| Size { bytes, count: 1, checkpoints: 0 }))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Queue {
    pending: VecDeque<Pending>,
    size: Size,
}

impl Queue {
    pub(super) const fn size(&self) -> Size {
        self.size
    }

    pub(super) fn push(&mut self, ticket: u64, content: Content) {
        self.size = content.parts().fold(self.size, Size::plus);
        self.pending.push_back(Pending { ticket, content });
    }

    pub(super) fn repairs(&self) -> usize {
        let is_repair = |it: &&Pending| matches!(it.content, Content::Record(Record::Repaired(_)));
        self.pending.iter().filter(is_repair).count()
    }

    /// Moves the next batch to `taken`, which must be empty, and returns its count. Stops at the byte or count limit
    /// or after a checkpoint, but takes at least one part. If that does not fit in `free_bytes`, returns its size as
    /// the error.
    pub(crate) fn take(
        &mut self,
        free_bytes: usize,
        bytes_max: usize,
        count_max: usize,
        taken: &mut VecDeque<Pending>,
    ) -> Result<usize, usize> {
        let fits = |size: Size| size.count <= count_max && size.bytes <= bytes_max.min(free_bytes);
        if fits(self.size) && self.size.checkpoints == 0 {
            std::mem::swap(&mut self.pending, taken);
            return Ok(std::mem::take(&mut self.size).count);
        }
        let mut parts = self.pending.iter().flat_map(|pending| pending.content.parts());
        let mut batch = parts.next().unwrap_or_default();
        if batch.bytes > free_bytes {
            return Err(batch.bytes);
        }
        for part in parts {
            if batch.checkpoints > 0 || !fits(batch.plus(part)) {
                break;
            }
            batch = batch.plus(part);
        }
        self.split_to(batch, taken);
        Ok(batch.count)
    }

    fn split_to(&mut self, batch: Size, taken: &mut VecDeque<Pending>) {
        self.size.bytes -= batch.bytes;
        self.size.count -= batch.count;
        self.size.checkpoints -= batch.checkpoints;
        let mut left = batch.count;
        while left > 0 {
            left -= match &mut self.pending[0].content {
                Content::Entries(entries) if entries.len() > left => {
                    let content = Content::Entries(entries.slice(0..left));
                    *entries = entries.slice(left..entries.len());
                    return taken.push_back(Pending { ticket: 0, content });
                }
                Content::Entries(entries) => entries.len(),
                Content::Nothing | Content::Record(_) => 1,
            };
            taken.extend(self.pending.pop_front());
        }
    }
}

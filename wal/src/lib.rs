//! A write-ahead log (WAL) on one disk. Start with [`Journal`].
//!
#![doc = include_str!("../README.md")]

mod entry;
mod error;
mod faulty;
mod op;
mod options;

mod journal;
mod log;
mod reader;
mod recovery;
mod shared_view;
mod writer;

mod archive;
mod store;

mod inspect;
mod scrub;

mod disk;
mod format;

pub use archive::{
    Archive, ArchiveScrub, CHUNK_BYTES, CheckpointId, CheckpointWriter, Compaction, Corruption,
    IndexSet, RetainFilter, RottenPart, Snapshot, Staging, UnlistedCheckpoint,
};
pub use disk::{
    io::{File, Io, Lock, RealIo},
    layer::{FileLayer, IoLayer},
    overlay::{OVERLAY_BYTES_MAX, Overlay},
};
pub use entry::{Entry, EntryKind, EntryRef};
pub use error::{Damage, Error};
pub use faulty::{FAULTY_RANGES_MAX, Faulty, FaultyKind, FaultyRange, RepairError};
pub use format::{footer_check::FooterState, segment::FORMAT_MAJOR as FORMAT_VERSION};
pub use inspect::{
    ArchiveView, Inspection, SegmentState, SegmentView, SlotFile, SlotState, inspect, verify,
};
pub use journal::{Journal, JournalError, Ticket};
pub use log::{BINDINGS_MAX, Log, spares::set_break_even_for_test};
pub use op::{HardState, Identity, Op, Vote};
pub use options::{Options, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN};
pub use reader::{Reader, Stats};
pub use recovery::{Found, Recovery, TailVerdict};
pub use scrub::{FINDINGS_MAX, Finding, Scrub, ScrubStep};
pub use store::Store;
pub use writer::{Busy, NotAppended, OnDurable, Purger, Writer};

#[cfg(test)]
mod tests;

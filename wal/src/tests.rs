//! Tests of the whole engine on a real directory; those that need a crashing disk are in the `tests`
//! package.

mod archive;
mod bad_disk;
mod batch_codec;
mod blocking_append;
mod compaction;
mod direct_io;
mod engine;
mod footers;
mod inspect;
mod lanes;
mod purge;
#[cfg(target_os = "linux")] // It reads `/proc`.
mod read_budget;
mod rebase;
mod scan;
mod scrub;
mod seal_footer;
mod snapshot;
mod staging;
mod sync_hook;
mod tickets;
mod unreadable;
mod versions;
mod writer_thread;

use std::{path::Path, sync::Arc};

use bytes::Bytes;

use crate::{Entry, EntryKind, File, Identity, Io, Log, Op, Options, RealIo, Recovery};

pub(crate) const IDENTITY: Identity = Identity { cluster: 7, node: 2, store: 0xfeed };

pub(crate) fn io(dir: &Path) -> Arc<dyn Io> {
    Arc::new(Unpadded(RealIo::new(dir).unwrap()))
}

/// Hides the disk's sector size, so that the offsets which tests expect are the same on every machine.
#[derive(Debug)]
struct Unpadded<T>(T);

impl crate::IoLayer for Unpadded<RealIo> {
    fn below(&self) -> &dyn Io {
        &self.0
    }

    fn file(&self, _name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(Unpadded(below))
    }
}

impl crate::FileLayer for Unpadded<Box<dyn File>> {
    fn below(&self) -> &dyn File {
        &*self.0
    }

    fn sector_bytes(&self) -> Option<usize> {
        None
    }
}

fn small() -> Options {
    Options {
        segment_bytes: 64 * 1024,
        small_segment_bytes: 64 * 1024,
        spare_segments: 1,
        entry_bytes_max: 16 * 1024,
        batch_bytes_max: 8 * 1024,
        queue_bytes_max: 16 * 1024,
        tail_cache_bytes: 4 * 1024,
    }
}

fn fresh(dir: &Path, options: &Options) -> (Log, Recovery) {
    let io = io(dir);
    Log::create(&io, IDENTITY, options).unwrap();
    Log::open(io, options.clone()).unwrap()
}

fn reopen(dir: &Path, options: &Options) -> (Log, Recovery) {
    Log::open(io(dir), options.clone()).unwrap()
}

/// An entry whose payload can be distinguished from every other's.
fn entry(index: u64, term: u64, len: usize) -> Entry {
    let first = index * 31 + term * 7;
    let payload: Vec<u8> = (first..).map(|n| n.to_le_bytes()[0]).take(len).collect();
    Entry::new(index, term, EntryKind::Command, Bytes::from(payload))
}

fn entries(indexes: std::ops::RangeInclusive<u64>, term: u64, len: usize) -> Vec<Entry> {
    indexes.map(|index| entry(index, term, len)).collect()
}

fn append(indexes: std::ops::RangeInclusive<u64>, term: u64, len: usize) -> Op {
    Op::Append(entries(indexes, term, len))
}

//! The log on ext4 on a loop device with logical sectors of 4,096 bytes.

use std::{fs, path::Path, sync::Arc};

use tests::{kill9::IDENTITY, small_disk::SmallDisk};
use wal::{Entry, EntryKind, Io, Log, Op, Options, RealIo, TailVerdict};

const SECTOR_BYTES: usize = 4096;
const SEGMENT: &str = "seg-00000000000000000001.wal";

fn entry(index: u64) -> Entry {
    let len = usize::try_from(index).unwrap() * 300;
    Entry::new(index, 1, EntryKind::Command, vec![7; len].into())
}

/// Runs `write`, and checks that it changes no sector of the segment that already held data.
fn assert_no_rewrite(segment: &Path, write: impl FnOnce()) {
    let before = fs::read(segment).unwrap();
    write();
    let after = fs::read(segment).unwrap();
    assert!(before != after, "the write goes to this segment");
    let sectors = before.chunks(SECTOR_BYTES).zip(after.chunks(SECTOR_BYTES));
    for (number, (old, new)) in sectors.enumerate() {
        assert!(old == new || old == [0; SECTOR_BYTES], "sector {number} was rewritten");
    }
}

/// F13: the log learns the sector size from the kernel.
#[test]
fn appends_are_direct_and_rewrite_no_sector() {
    let disk = SmallDisk::mount_4kn(32 << 20);
    let dir = disk.path().join("log");
    let options = Options { spare_segments: 0, ..Options::default() };
    let io: Arc<dyn Io> = Arc::new(RealIo::new(&dir).unwrap());
    Log::create(&io, IDENTITY, &options).unwrap();
    let (mut log, _) = Log::open(Arc::clone(&io), options.clone()).unwrap();
    for index in 1..=40 {
        assert_no_rewrite(&dir.join(SEGMENT), || {
            log.stage(index, Op::Append(vec![entry(index)]));
            log.write().unwrap();
            log.sync().unwrap();
        });
    }
    assert!(log.writes_directly());
    assert_no_rewrite(&dir.join(SEGMENT), || log.close().unwrap());

    let (log, recovery) = Log::open(io, options).unwrap();
    assert_eq!(recovery.tail, TailVerdict::Stopped);
    let entries = log.reader().read(1, u64::MAX, usize::MAX).unwrap();
    assert!(entries.into_iter().eq((1..=40).map(entry)));
}

//! Golden archive files. `wal_golden` checks that the code still writes them.

use std::sync::Arc;

use simulator::{crash::checksums::fix_checksums, sim::disk::SimDisk};
use wal::{
    Archive, CheckpointId, Entry, EntryKind, Error, IndexSet, Log, Op, Options, RetainFilter,
};

use crate::wal_golden::{IDENTITY, golden};

fn entry(index: u64) -> Entry {
    // Entry 3 is long enough to fill a block. Its zeros keep the golden file small.
    let payload = if index == 3 { vec![0; 5000] } else { format!("message {index}").into_bytes() };
    Entry::new(index, 2, EntryKind::Command, payload.into())
}

fn live() -> Arc<IndexSet> {
    Arc::new([1, 3, 4, 6, 8, 13, 14].into_iter().collect())
}

fn staged() -> CheckpointId {
    CheckpointId { index: 15, term: 2, bytes: 2000, checksum: 7 }
}

/// Returns an archive with two checkpoints, history files up to the older one, and a partly transferred third
/// checkpoint.
pub(crate) fn archived() -> SimDisk {
    let (disk, elsewhere) = (SimDisk::new(1), SimDisk::new(2));
    Log::create(&elsewhere.io(), IDENTITY, &Options::default()).unwrap();
    let (mut log, _) = Log::open(elsewhere.io(), Options::default()).unwrap();
    log.stage(1, Op::Append((1..=10).map(entry).collect()));
    log.write().unwrap();
    let archive = Archive::open(disk.io(), IDENTITY, &Options::default()).unwrap();
    for index in [7, 10] {
        let mut writer = archive.begin_checkpoint(index, 2).unwrap();
        writer.write(format!("the state at {index}").as_bytes()).unwrap();
        writer.finish().unwrap();
    }
    let filter = RetainFilter { live: live(), live_at: 10, upto: 7, erases: false };
    let mut compaction = archive.compact(&log.reader(), filter);
    while compaction.step(1000).unwrap() {}
    let mut staging = archive.stage(staged()).unwrap();
    staging.write_checkpoint(b"a part").unwrap();
    assert!(staging.copy(&live(), &log.reader(), 10, 1000).unwrap());
    staging.add(&live(), vec![entry(13)], 13).unwrap();
    staging.settle().unwrap();
    drop((staging, archive));
    disk.crash();
    disk
}

/// Returns the archive of [`archived`] after its upgrade to version 2: a mixed file, files of both lanes, a list file
/// and staged files.
pub(crate) fn upgraded() -> SimDisk {
    let disk = golden("archive");
    let archive = Archive::open(disk.io(), IDENTITY, &Options::default()).unwrap();
    let live = IndexSet::clone(&live()).with_bulk([3, 14, 17, 19].into_iter().collect());
    let mut staging = archive.stage(CheckpointId { index: 20, ..staged() }).unwrap();
    for index in [14, 17, 19] {
        staging.add(&live, vec![entry(index)], index).unwrap();
        staging.settle().unwrap();
    }
    drop((staging, archive));
    disk.crash();
    disk
}

/// The golden bytes of version 2 decode to the original data.
#[test]
fn the_golden_upgraded_archive_decodes_to_the_original_data() {
    let disk = golden("archive-2");
    assert!(disk.names().iter().any(|name| name.starts_with("list-")));
    let archive = Archive::open(disk.io(), IDENTITY, &Options::default()).unwrap();
    assert!(archive.has_mixed_files());
    assert_eq!(archive.entries(0, 99, usize::MAX).unwrap(), [1, 3, 4, 6].map(entry));
    let staging = archive.stage(CheckpointId { index: 20, ..staged() }).unwrap();
    assert_eq!(staging.history_upto(), 19);
    for index in [8, 13, 14, 17, 19] {
        assert_eq!(staging.entry(index).unwrap(), Some(entry(index)));
    }
}

/// The golden bytes of format v1 decode to the original data.
#[test]
fn the_golden_archive_decodes_to_the_original_data() {
    let disk = golden("archive");
    let archive = Archive::open(disk.io(), IDENTITY, &Options::default()).unwrap();
    let checkpoints = archive.checkpoints();
    assert_eq!(checkpoints.iter().map(|id| id.index).collect::<Vec<_>>(), [10, 7]);
    for id in checkpoints {
        let state = archive.read_checkpoint(&id, 0, 99).unwrap().unwrap();
        assert_eq!(state, format!("the state at {}", id.index));
    }
    assert_eq!((archive.upto(), archive.live_at()), (7, 10));
    assert_eq!(archive.entries(0, 99, usize::MAX).unwrap(), [1, 3, 4, 6].map(entry));
    assert_eq!(archive.stage(staged()).unwrap().history_upto(), 13);
}

/// A newer version of each file is rejected with a version error.
#[test]
fn a_golden_archive_of_a_later_version_is_refused() {
    // Skip the last file: it is a history file of the unfinished transfer, which is opened only when the transfer
    // completes.
    for name in golden("archive").names().into_iter().filter(|name| !name.ends_with("5.wal")) {
        let disk = golden("archive");
        let file = disk.io().open(&name).unwrap();
        let slots = if name == "ARCHIVE" { 2 } else { 1 };
        let newest: u16 = if name == "ARCHIVE" { 2 } else { 1 };
        for slot in 0..slots {
            let mut bytes = vec![0; if slots == 2 { 65_536 } else { 64 }];
            file.read_at(&mut bytes, slot * 65_536).unwrap();
            bytes[8..10].copy_from_slice(&(newest + 1).to_le_bytes());
            fix_checksums(&name, &[], slot * 65_536, &mut bytes);
            if slots == 1 {
                let crc = crc32fast::hash(&bytes[..60]);
                bytes[60..].copy_from_slice(&crc.to_le_bytes());
            }
            file.write_at(&bytes, slot * 65_536).unwrap();
        }
        // Staged files are opened when the transfer resumes.
        let opened = Archive::open(disk.io(), IDENTITY, &Options::default());
        let error = opened.and_then(|archive| archive.stage(staged())).unwrap_err();
        let Error::Version { found, supported, .. } = error else { panic!("{name}: {error}") };
        assert_eq!((found, supported), (newest + 1, newest), "{name}");
        assert!(error.to_string().contains(&name), "{error}");
    }
}

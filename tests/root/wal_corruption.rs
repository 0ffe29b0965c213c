//! Corruption hidden by the page cache, made by editing the image file of a mounted ext4.
//!
//! Skipped only where mounting is not allowed. A run leaves a marker that CI checks.

use std::{
    assert_matches,
    fs::{self, File},
    os::unix::fs::FileExt,
    path::Path,
    sync::Arc,
};

use tests::{kill9::IDENTITY, small_disk::SmallDisk};
use wal::{Entry, EntryKind, Error, Io, Log, Op, Options, RealIo, Scrub};

const DISK_BYTES: u64 = 32 << 20;
const ENTRIES: u64 = 400;
const PAYLOAD_BYTES: usize = 8_000;

fn options() -> Options {
    Options {
        segment_bytes: 1 << 20,
        small_segment_bytes: 1 << 20,
        entry_bytes_max: 8 << 10,
        tail_cache_bytes: 0,
        ..Options::default()
    }
}

/// Returns an entry in which every 32-byte block is unique, so that it can be found in the disk image.
fn entry(index: u64) -> Entry {
    let numbers = (0_u64..).flat_map(|n| [index, n, !index, !n]);
    let payload: Vec<u8> = numbers.flat_map(u64::to_le_bytes).take(PAYLOAD_BYTES).collect();
    Entry::new(index, 1, EntryKind::Command, payload.into())
}

/// A log of several sealed segments.
fn log(dir: &Path) -> Log {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir).unwrap());
    Log::create(&io, IDENTITY, &options()).unwrap();
    let (mut log, _) = Log::open(io, options()).unwrap();
    for index in 1..=ENTRIES {
        log.stage(index, Op::Append(vec![entry(index)]));
        log.write().unwrap();
        log.sync().unwrap();
        log.upkeep().unwrap();
    }
    log
}

/// Returns the offset in the disk image of the middle of an entry's payload.
fn offset_of(image: &Path, index: u64) -> u64 {
    let payload = entry(index).payload;
    let wanted = &payload[PAYLOAD_BYTES / 2..][..32];
    let bytes = fs::read(image).unwrap();
    let mut found = bytes.windows(wanted.len()).step_by(8).enumerate();
    let (at, _) = found.find(|(_, window)| window == &wanted).unwrap();
    assert_eq!(found.find(|(_, window)| window == &wanted), None, "the payload occurs only once");
    at as u64 * 8
}

/// F19: reads of a corrupted segment still succeed from the page cache, but the scrub bypasses the cache and finds
/// the corruption.
#[test]
fn scrub_finds_corruption_hidden_by_the_cache() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let log = log(&disk.path().join("log"));
    let reader = log.reader();
    let entries = reader.read(1, ENTRIES, usize::MAX).unwrap();
    assert!(entries.iter().cloned().eq((1..=ENTRIES).map(entry)));

    let index = ENTRIES / 3;
    let position = offset_of(&disk.image(), index);
    let medium = File::options().read(true).write(true).open(disk.image()).unwrap();
    let mut byte = [0];
    medium.read_exact_at(&mut byte, position).unwrap();
    medium.write_all_at(&[byte[0] ^ 4], position).unwrap();
    assert_eq!(reader.entry(index).unwrap(), Some(entry(index)), "the cache still has it");

    let mut scrub = Scrub::new(&reader);
    let mut found = Vec::new();
    loop {
        let step = scrub.step(1 << 20);
        assert!(!step.is_cached, "ext4 supports direct reads");
        found.extend(step.findings);
        if step.is_pass_over {
            break;
        }
    }
    let [found] = &found[..] else { panic!("{found:?}") };
    assert_eq!(found.entries, Some((index, index)), "{found}");
    assert_matches!(reader.entry(index), Err(Error::Faulty { .. }));
    assert_eq!(reader.entry(index + 1).unwrap(), Some(entry(index + 1)));
    drop(entries);
}

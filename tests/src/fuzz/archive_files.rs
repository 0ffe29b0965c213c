//! Fuzzes the archive. An input modifies a real archive, optionally fixing checksums; it is then opened, read,
//! scrubbed and compacted.
//!
//! Invariants:
//! - opening returns an archive or an error that names a file;
//! - every returned entry has the right index and checksum;
//! - no more is read into memory than the files contain.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use wal::{Archive, Entry, EntryKind, Error, IndexSet, Log, Op, Options, RetainFilter};

use super::{
    Target,
    wal_files::{Input, modify_file},
};
use crate::{
    crash::{IDENTITY, checksums, small},
    sim::disk::SimDisk,
};

pub(super) const TARGET: Target = Target {
    name: "archive_files",
    run: |input| run(input),
    seeds,
    allocation_max: |_| 4 << 20,
    rounds: 4_000,
};

/// Maximum number of file modifications per input.
const CHANGES_MAX: usize = 12;
const LAST: u64 = 60;
/// Maximum number of parts to scrub.
const PARTS_MAX: usize = 200;

fn run(input: &[u8]) -> bool {
    let mut input = Input(input);
    let is_upgraded = input.0.len() % 2 == 1;
    let disk = base_disk(is_upgraded).fork(1);
    // Modify only the archive's files, not those of the log.
    let names = disk.names().into_iter();
    let is_archive =
        |name: &String| ["ARCH", "chec", "hist", "list"].iter().any(|a| name.starts_with(a));
    let names: Vec<String> = names.filter(is_archive).collect();
    for _ in 0..CHANGES_MAX {
        if input.0.is_empty() {
            break;
        }
        let fixes_checksums = input.byte().is_multiple_of(2);
        // A modification fails if its file was deleted or is too short, and is then skipped.
        drop(modify_file(&disk, &names, &mut input));
        if fixes_checksums {
            names.iter().for_each(|name| drop(rewrite_checksums(&disk, name)));
        }
    }
    check(&disk, is_upgraded)
}

/// Returns the disk that inputs modify. It has a log and an archive with two checkpoints, history files and an
/// unfinished state transfer, in either version.
fn base_disk(is_upgraded: bool) -> &'static SimDisk {
    static BASE_DISKS: [OnceLock<SimDisk>; 2] = [const { OnceLock::new() }; 2];
    let build = || build_disk(is_upgraded).expect("no I/O fault is injected");
    BASE_DISKS[usize::from(is_upgraded)].get_or_init(build)
}

fn build_disk(is_upgraded: bool) -> Result<SimDisk, Error> {
    let disk = SimDisk::new(1);
    let log = open_log(&disk)?;
    let archive = Archive::open(disk.io(), IDENTITY, &options())?;
    for index in [20, 50] {
        let mut writer = archive.begin_checkpoint(index, 1)?;
        writer.write(&[7; 3000])?;
        let id = writer.finish()?;
        compact(&archive, &log, id.index, is_upgraded && index > 20)?;
    }
    let mut staging =
        archive.stage(wal::CheckpointId { index: 90, term: 1, bytes: 9, checksum: 1 })?;
    staging.write_checkpoint(b"12345678")?;
    staging.add(&live(is_upgraded), (51..=70).map(entry).collect(), 70)?;
    staging.settle()?;
    drop((staging, archive, log));
    disk.crash();
    Ok(disk)
}

fn options() -> Options {
    Options { spare_segments: 0, ..small() }
}

fn open_log(disk: &SimDisk) -> Result<Log, Error> {
    let io = disk.io();
    Log::create(&io, IDENTITY, &options())?;
    let (mut log, _) = Log::open(io, options())?;
    log.stage(1, Op::Append((1..=LAST).map(entry).collect()));
    log.write()?;
    log.sync()?;
    Ok(log)
}

fn entry(index: u64) -> Entry {
    let len = usize::try_from(index * 97 % 900).expect("the value is small");
    Entry::new(index, 1, EntryKind::Command, vec![index.to_le_bytes()[0]; len].into())
}

fn live(has_marks: bool) -> Arc<IndexSet> {
    let live: IndexSet = (1..100).filter(|index| index % 7 > 0).collect();
    let bulk = live.range(0, 100).filter(|index| index % 3 == 0).collect();
    Arc::new(if has_marks { live.with_bulk(bulk) } else { live })
}

fn compact(archive: &Archive, log: &Log, upto: u64, has_marks: bool) -> Result<(), Error> {
    let filter = RetainFilter { live: live(has_marks), live_at: upto, upto, erases: true };
    let mut compaction = archive.compact(&log.reader(), filter);
    while compaction.step(4000)? {}
    Ok(())
}

/// Recomputes every checksum of a history file, at the offsets that the archive records.
fn rewrite_checksums(disk: &SimDisk, name: &str) -> io::Result<()> {
    let Some(number) = name.strip_circumfix("history-", ".wal") else {
        return Ok(());
    };
    let number: u64 = number.parse().unwrap_or(0);
    // An item has the file's number, its last index, its number of entries and the end of its frames.
    let mut numbers = Vec::new();
    for list in disk.names().iter().filter(|it| *it == "ARCHIVE" || it.starts_with("list-")) {
        let mut page = vec![0; 4096];
        disk.io().open(list)?.read_at(&mut page, 0)?;
        numbers.extend(page.as_chunks().0.iter().copied().map(u64::from_le_bytes));
    }
    let is_item = |item: &&[u64]| item[0] == number && (4096..item[4]).contains(&item[3]);
    let Some(&[_, _, _, frames_end, _]) = numbers.windows(5).find(is_item) else { return Ok(()) };
    let file = disk.io().open(name)?;
    let mut bytes = vec![0; usize::try_from(file.len()?).unwrap_or(0)];
    file.read_at(&mut bytes, 0)?;
    let frames_end = usize::try_from(frames_end).unwrap_or(usize::MAX);
    checksums::history(&mut bytes, &IDENTITY, number, frames_end);
    file.write_at(&bytes, 0)?;
    file.sync_data()
}

/// Opens and uses the archive. Returns whether it opened.
fn check(disk: &SimDisk, has_marks: bool) -> bool {
    let archive = match Archive::open(disk.io(), IDENTITY, &options()) {
        Ok(archive) => archive,
        Err(Error::Damaged { .. } | Error::Version { .. } | Error::Io { .. }) => return false,
        Err(error) => panic!("{error:?}"),
    };
    for index in 1..=100 {
        match archive.entry(index) {
            Ok(Some(found)) => assert!(found.index == index && found.is_intact(), "{index}"),
            Ok(None) | Err(Error::Rotten { .. } | Error::Version { .. }) => {}
            Err(error) => panic!("{index}: {error:?}"),
        }
    }
    let (mut after, mut found) = (0, Vec::new());
    while let Ok(some) = archive.entries(after, u64::MAX, 4000)
        && let Some(last) = some.last()
    {
        assert!(last.index > after, "{} after {after}", last.index);
        after = last.index;
    }
    for id in archive.checkpoints() {
        drop(archive.read_checkpoint(&id, 0, usize::MAX));
    }
    let mut scrub = archive.scrub();
    for _ in 0..PARTS_MAX {
        match scrub.step(&mut found) {
            Ok(0) | Err(Error::Version { .. }) => break,
            read => drop(read.expect("the disk does not fail")),
        }
    }
    // The log was not modified, so compaction can read from it.
    if let Ok((log, _)) = Log::open(disk.io(), options()) {
        drop(compact(&archive, &log, LAST, has_marks));
    }
    true
}

/// Returns seed inputs that apply each kind of modification to each file.
fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![Vec::new()];
    for file in 0..8 {
        for kind in 0..9 {
            for sector in [0, 1, 8, 9] {
                let seed = vec![sector, kind, file, sector, 0, 40, 0, 1, 1, 0, 0, 0];
                // The length selects the version.
                seeds.extend([seed[..11].to_vec(), seed]);
            }
        }
    }
    seeds
}

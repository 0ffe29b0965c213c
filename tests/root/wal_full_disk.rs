//! Full-disk tests on a small dedicated ext4 file system.
//!
//! Skipped only where mounting is not allowed. A run leaves a marker that CI checks.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        mpsc::{Receiver, sync_channel},
    },
    time::{Duration, Instant},
};

use tests::{kill9::IDENTITY, small_disk::SmallDisk};
use wal::{Entry, EntryKind, Error, Io, Log, Op, Options, RealIo, Writer};

const DISK_BYTES: u64 = 64 << 20;
const SEGMENT_BYTES: u64 = 1 << 20;
const PAYLOAD_BYTES: usize = 8_000;
/// Timeout for any wait.
const TIMEOUT: Duration = Duration::from_secs(60);

fn options() -> Options {
    Options {
        segment_bytes: SEGMENT_BYTES,
        small_segment_bytes: 128 << 10,
        spare_segments: 2,
        entry_bytes_max: 8 << 10,
        tail_cache_bytes: 0,
        ..Options::default()
    }
}

fn entry(index: u64) -> Entry {
    let payload: Vec<u8> =
        index.to_le_bytes().iter().copied().cycle().take(PAYLOAD_BYTES).collect();
    Entry::new(index, 1, EntryKind::Command, payload.into())
}

fn io(dir: &Path) -> Arc<dyn Io> {
    Arc::new(RealIo::new(dir).unwrap().with_reserve(SEGMENT_BYTES))
}

/// Opens the log, creating it if necessary, and verifies every entry. Returns the log and its last index.
fn open(dir: &Path) -> (Log, u64) {
    let io = io(dir);
    if !Log::exists(&io).unwrap() {
        Log::create(&io, IDENTITY, &options()).unwrap();
    }
    let (log, recovery) = Log::open(io, options()).unwrap();
    let (last, _) = recovery.last;
    let entries = log.reader().read(1, last, usize::MAX).unwrap();
    assert!(entries.iter().cloned().eq((1..=last).map(entry)), "{last} entries as written");
    (log, last)
}

/// Appends and syncs one entry at a time, with maintenance in between, until that fails. Returns the last
/// acknowledged index and the error.
fn append_until_it_fails(log: &mut Log, last: u64, mut check: impl FnMut()) -> (u64, Error) {
    for index in last + 1.. {
        log.stage(index, Op::Append(vec![entry(index)]));
        match log.write().and_then(|()| log.sync()) {
            Ok(durable) => assert_eq!(durable, index),
            Err(error) => return (index - 1, error),
        }
        log.upkeep().unwrap();
        check();
    }
    unreachable!("the disk fills up first")
}

/// The segment files, ascending.
fn segments(dir: &Path) -> Vec<PathBuf> {
    let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> =
        names.filter(|path| path.extension().is_some_and(|end| end == "wal")).collect();
    found.sort();
    found
}

/// F10, F20, F21: preallocated segments are writable on a full disk; after that, the error names the file that
/// cannot be created. No acknowledged data is lost, opening and closing need no space, and the log resumes once
/// there is some.
#[test]
fn spares_are_writable_on_full_disk_then_log_fails_clearly() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let dir = disk.path().join("log");
    let (mut log, _) = open(&dir);
    log.stage(1, Op::Append(vec![entry(1)]));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), 1);
    log.upkeep().unwrap();
    let made = segments(&dir);
    assert_eq!(made.len(), 3, "one active segment and two spares");
    disk.fill_up_to(0);
    assert!(fs::write(disk.path().join("more"), [1; 1 << 16]).is_err(), "the disk is full");
    fs::remove_file(disk.path().join("more")).unwrap();

    let (last, error) = append_until_it_fails(&mut log, 1, || {
        assert_eq!(segments(&dir), made, "a partly created spare is removed");
    });
    assert!(
        last * PAYLOAD_BYTES as u64 > 2 * SEGMENT_BYTES * 9 / 10,
        "{last}: both spares must be filled"
    );
    let Error::Io { path, source, .. } = &error else { panic!("{error:?}") };
    assert!(path.starts_with(&dir), "{error}");
    assert_eq!(source.kind(), std::io::ErrorKind::StorageFull, "{error}");
    drop(log);

    let (log, found) = open(&dir);
    assert_eq!(found, last);
    log.close().unwrap();
    let (log, found) = open(&dir);
    assert_eq!(found, last);
    assert_eq!(segments(&dir), made);
    drop(log);

    disk.remove_ballast();
    let (mut log, _) = open(&dir);
    for index in last + 1..=2 * last {
        log.stage(index, Op::Append(vec![entry(index)]));
        log.write().unwrap();
        log.upkeep().unwrap();
    }
    assert_eq!(log.sync().unwrap(), 2 * last);
    drop(log);
    assert_eq!(open(&dir).1, 2 * last);
}

/// F21: without space for a spare, the log continues in small segments, and failed attempts leak no space.
#[test]
fn failed_spare_creation_leaks_no_space() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let dir = disk.path().join("log");
    let (mut log, _) = open(&dir);
    disk.fill_up_to(SEGMENT_BYTES - (100 << 10));
    let before = segments(&dir).len();
    let (last, error) = append_until_it_fails(&mut log, 0, || {});
    assert!(error.to_string().contains("seg-"), "{error}");
    let more = (segments(&dir).len() - before) as u64;
    assert!((6..=7).contains(&more), "{more} small segments in 924 KiB");
    assert!(disk.free_bytes() < 256 << 10, "{} bytes are left", disk.free_bytes());
    drop(log);
    assert_eq!(open(&dir).1, last);
}

/// F21: the writer notices when space is freed.
#[test]
fn writer_resumes_when_space_is_freed() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let dir = disk.path().join("log");
    let (log, _) = open(&dir);
    let (sender, receiver) = sync_channel(1 << 12);
    let writer = Writer::spawn(log, Box::new(move |result| sender.send(result).unwrap())).unwrap();
    let mut appended = 0;
    let mut append_bytes = |bytes: u64| {
        for _ in 0..bytes.div_ceil(PAYLOAD_BYTES as u64) {
            appended += 1;
            writer.submit(appended, Op::Append(vec![entry(appended)])).unwrap();
            durable(&receiver, appended);
        }
        appended
    };
    append_bytes(SEGMENT_BYTES / 2);
    until("two spares are ready", || segments(&dir).len() >= 4);
    disk.fill_up_to(0);
    append_bytes(SEGMENT_BYTES);
    disk.remove_ballast();
    let last = append_bytes(8 * SEGMENT_BYTES);
    writer.stop().unwrap();
    assert_eq!(open(&dir).1, last);
}

/// A failed creation reports the cause, leaves little on disk, and succeeds once there is space.
#[test]
fn creation_on_full_disk_can_be_retried() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let dir = disk.path().join("log");
    let io = io(&dir);
    disk.fill_up_to(64 << 10);
    let error = Log::create(&io, IDENTITY, &options()).unwrap_err();
    let Error::Io { path, source, .. } = &error else { panic!("{error:?}") };
    assert!(path.starts_with(&dir), "{error}");
    assert_eq!(source.kind(), std::io::ErrorKind::StorageFull, "{error}");
    assert!(!Log::exists(&io).unwrap());
    disk.remove_ballast();
    assert_eq!(open(&dir).1, 0);
}

fn durable(receiver: &Receiver<Result<u64, Error>>, ticket: u64) {
    while receiver.recv_timeout(TIMEOUT).unwrap().unwrap() < ticket {}
}

fn until(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "not within {TIMEOUT:?}: {what}");
        std::thread::yield_now();
    }
}

/// F20, F21: a burst allocates its segments only while there is much space, and loses nothing when that runs out.
#[test]
fn a_disk_may_fill_up_under_allocated_segments() {
    for is_sudden in [true, false] {
        let disk = SmallDisk::mount(DISK_BYTES / 2);
        let dir = disk.path().join("log");
        let (mut log, mut last) = open(&dir);
        for ticket in 1.. {
            log.stage(ticket, Op::Append((last + 1..=last + 32).map(entry).collect()));
            if let Err(error) = log.write().and_then(|()| log.sync()).and_then(|_| log.upkeep()) {
                assert!(error.is_full(), "{error}");
                break;
            }
            last += 32;
            if is_sudden && ticket == 16 {
                disk.fill_up_to(0);
            }
        }
        drop(log);
        let files = segments(&dir).into_iter().map(|path| fs::read(path).unwrap());
        let spares = files.filter(|file| file.len() as u64 == SEGMENT_BYTES);
        let is_allocated: Vec<_> = spares.map(|file| file[84] == 1).collect();
        assert!(is_allocated[3] && is_allocated.ends_with(&[is_sudden; 3]), "{is_allocated:?}");
        assert!(open(&dir).1 >= last);
    }
}

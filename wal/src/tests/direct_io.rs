//! Direct I/O must produce the same log as buffered I/O. If `/tmp` is a tmpfs, these tests use the page cache and
//! must still pass.

use std::{fs, path::Path, sync::Arc};

use tempfile::tempdir;

use super::{IDENTITY, append, entries, small};
use crate::{
    File, Io, Log, Options, RealIo,
    disk::aligned::{Aligned, CONTIGUOUS_BYTES, SharedHugePage},
    format::batch::{FRAME_HEADER_BYTES, HEADER_BYTES},
};

fn open(dir: &Path, buffered: bool, options: &Options) -> Log {
    let io = RealIo::new(dir).unwrap();
    let io: Arc<dyn Io> = Arc::new(if buffered { io.buffered() } else { io });
    if !Log::exists(&io).unwrap() {
        Log::create(&io, IDENTITY, options).unwrap();
    }
    Log::open(io, options.clone()).unwrap().0
}

fn files(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let io = RealIo::read_only(dir).unwrap();
    let names = io.list().unwrap();
    names.into_iter().map(|name| (name.clone(), fs::read(dir.join(name)).unwrap())).collect()
}

#[test]
fn direct_and_buffered_writes_produce_the_same_bytes() {
    let dirs = [tempdir().unwrap(), tempdir().unwrap()];
    for (dir, buffered) in dirs.iter().zip([false, true]) {
        for life in 0..3 {
            let mut log = open(dir.path(), buffered, &small());
            assert!(!(buffered && log.writes_directly()));
            for i in 0..60 {
                let first = life * 180 + i * 3 + 1;
                log.stage(i + 1, append(first..=first + 2, 1, 500));
                log.write().unwrap();
                log.sync().unwrap();
            }
            log.upkeep().unwrap();
            log.close().unwrap();
        }
    }
    let [direct, buffered] = dirs.map(|dir| files(dir.path()));
    assert!(direct.len() > 6, "several segments");
    assert!(direct == buffered);
}

#[test]
fn direct_writes_are_immediately_readable() {
    let dir = tempdir().unwrap();
    // Nothing is kept in memory: every read goes to the file.
    let options = Options { tail_cache_bytes: 0, ..small() };
    let mut log = open(dir.path(), false, &options);
    let reader = log.reader();
    for index in 1..=200 {
        log.stage(index, append(index..=index, 1, 700));
        log.write().unwrap();
        let first = index.saturating_sub(9).max(1);
        assert_eq!(
            reader.read(first, index, usize::MAX).unwrap(),
            entries(first..=index, 1, 700),
            "written, and the rest of its page was read before"
        );
    }
    assert_eq!(log.sync().unwrap(), 200);
}

#[test]
fn only_aligned_whole_sectors_use_direct_io() {
    let dir = tempdir().unwrap();
    let io = RealIo::new(dir.path()).unwrap();
    let file: Box<dyn File> = io.create("file").unwrap();
    let is_direct = file.write_directly(true);
    let sectors = Aligned::zeros(8192);
    file.write_at(sectors.as_slice(), 0).unwrap();
    file.write_at(b"here", 510).unwrap();
    file.write_at(&sectors.as_slice()[1..513], 4096).unwrap();
    file.write_at(b"there", 5000).unwrap();
    file.write_at(&sectors.as_slice()[..512], 4608).unwrap();
    assert!(!file.write_directly(false));
    file.write_at(b"everywhere", 1).unwrap();
    file.sync_all().unwrap();
    let mut expected = vec![0; 8192];
    expected[510..514].copy_from_slice(b"here");
    expected[1..11].copy_from_slice(b"everywhere");
    assert!(fs::read(dir.path().join("file")).unwrap() == expected);
    assert_eq!(file.write_directly(true), is_direct);

    let buffered = RealIo::new(dir.path()).unwrap().buffered();
    assert!(!buffered.open("file").unwrap().write_directly(true));
}

#[test]
fn writes_at_both_limits_of_the_huge_page_are_exact() {
    let dir = tempdir().unwrap();
    let file = RealIo::new(dir.path()).unwrap().create("file").unwrap();
    file.write_directly(true);
    let (least, end, mut expected) = (CONTIGUOUS_BYTES.start, CONTIGUOUS_BYTES.end, Vec::new());
    for (value, len) in (1..).zip([end, end - 512, least, least - 512]) {
        let mut sectors = Aligned::zeros(len);
        sectors.as_mut_slice().fill(value);
        file.write_at(sectors.as_slice(), expected.len() as u64).unwrap();
        expected.extend(sectors.as_slice());
    }
    assert!(fs::read(dir.path().join("file")).unwrap() == expected);
}

#[test]
fn one_huge_page_is_allocated_at_open_and_serves_all_segments() {
    let dir = tempdir().unwrap();
    Log::create(&super::io(dir.path()), IDENTITY, &small()).unwrap();
    let io = Arc::new(RealIo::new(dir.path()).unwrap());
    let (mut log, _) = Log::open(Arc::<RealIo>::clone(&io), small()).unwrap();
    let page = || io.huge_page().contents(CONTIGUOUS_BYTES.start);
    let allocated = page();
    assert_eq!(allocated.is_some(), log.writes_directly());
    for index in 1..=20 {
        log.stage(index, append(index..=index, 1, 12_000));
        log.write().unwrap();
        // The first batch grows the encoder's buffer, which may then be unaligned.
        if let Some(page) = page().filter(|_| index > 1) {
            let payload = &entries(index..=index, 1, 100)[0].payload;
            assert_eq!(page[HEADER_BYTES + FRAME_HEADER_BYTES..][..100], payload[..], "{index}");
        }
    }
    assert!(log.manifest().segments.len() > 3);
}

#[test]
fn a_write_does_not_wait_for_the_huge_page() {
    let page = SharedHugePage::default();
    page.allocate();
    let (first, second) = (vec![1; CONTIGUOUS_BYTES.start], vec![2; CONTIGUOUS_BYTES.start]);
    page.with_copy(&first, |copy| {
        page.with_copy(&second, |bytes| assert_eq!(bytes.as_ptr(), second.as_ptr()));
        assert_eq!(copy, first);
    });
}

/// The scrub may still be reading a segment when it is purged.
#[test]
fn a_removed_file_is_not_reported_as_lacking_direct_io() {
    let dir = tempdir().unwrap();
    let io = RealIo::new(dir.path()).unwrap();
    let file = io.create("file").unwrap();
    file.write_at(&[7; 8192], 0).unwrap();
    file.sync_all().unwrap();
    let is_supported = file.read_from_disk(&mut [0; 100], 5000).unwrap();
    io.remove("file").unwrap();
    let mut bytes = [0; 100];
    assert!(file.read_from_disk(&mut bytes, 5000).unwrap() || !is_supported);
    assert_eq!(bytes, [7; 100]);
}

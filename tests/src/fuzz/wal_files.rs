//! Fuzzes log recovery. An input modifies one of several real logs, optionally fixing checksums; the log is then
//! opened, read, appended to and reopened.
//!
//! Invariants:
//! - opening returns a log or an error that names a file;
//! - no read is larger than its file;
//! - a second open finds the same entries, plus those appended since.

use std::{
    io,
    sync::{Arc, OnceLock},
};

use bytes::Bytes;
use wal::{
    Entry, EntryKind, Error, File, FileLayer, HardState, Io, IoLayer, Log, Op, Options, Recovery,
    TailVerdict, Vote,
};

use super::Target;
use crate::{
    crash::{
        IDENTITY,
        checksums::{SECTOR, fix_checksums},
        small,
    },
    sim::disk::SimDisk,
};

pub(super) const TARGET: Target = Target {
    name: "wal_files",
    run: |input| run(input),
    seeds,
    // A segment is read 1 MiB at a time at most; a slot file and the simulated disk take less.
    allocation_max: |_| 4 << 20,
    rounds: 2_500,
};

/// Maximum number of file modifications per input.
const CHANGES_MAX: usize = 16;
/// Maximum number of entries to read.
const READ_MAX: u64 = 400;
/// The largest batch whose checksums are recomputed.
const BATCH_BYTES_MAX: usize = 20 * SECTOR;

fn options() -> Options {
    Options { entry_bytes_max: 4 * 1024, ..small() }
}

fn run(input: &[u8]) -> bool {
    let mut input = Input(input);
    let logs = logs();
    let disk = logs[usize::from(input.byte()) % logs.len()].fork(1);
    for _ in 0..CHANGES_MAX {
        if input.0.is_empty() {
            break;
        }
        // A modification fails if its file was deleted or is too short, and is then skipped.
        drop(modify_file(&disk, &disk.names(), &mut input));
    }
    check(&disk)
}

/// Returns the logs that inputs modify: closed, killed, torn, missing and purged. The real WAL code writes them.
fn logs() -> &'static [SimDisk] {
    static LOGS: OnceLock<Vec<SimDisk>> = OnceLock::new();
    LOGS.get_or_init(|| {
        let stopped = SimDisk::new(1);
        write_log(&stopped, 60).close().expect("no I/O fault is injected");
        let killed = SimDisk::new(2);
        drop(write_log(&killed, 9));
        let torn = SimDisk::new(3);
        let mut log = write_log(&torn, 30);
        log.stage(
            30 + 4,
            Op::Append(vec![Entry::new(30, 3, EntryKind::Command, vec![9; 3000].into())]),
        );
        log.write().expect("no I/O fault is injected");
        drop(log);
        let purged = SimDisk::new(5);
        let mut log = write_log(&purged, 160);
        let first = log.purge(150).expect("no I/O fault is injected");
        assert!(first > 1, "a segment is dropped");
        drop(log);
        for disk in [&stopped, &killed, &torn, &purged] {
            disk.crash();
        }
        vec![stopped, killed, torn, SimDisk::new(4), purged]
    })
}

/// Writes a log with every kind of operation. It appends `entries` entries and then truncates the last one.
fn write_log(disk: &SimDisk, entries: u64) -> Log {
    let io = disk.io();
    Log::create(&io, IDENTITY, &options()).expect("no I/O fault is injected");
    let (mut log, _) = Log::open(io, options()).expect("no I/O fault is injected");
    let mut ticket = 0;
    let mut stage = |log: &mut Log, op| {
        ticket += 1;
        log.stage(ticket, op);
        log.write().and_then(|()| log.sync()).expect("no I/O fault is injected");
    };
    stage(&mut log, Op::Bind { node: 3, store: 33 });
    let vote = Vote { node: 3, store: 33 };
    stage(&mut log, Op::HardState(HardState { term: 2, voted_for: Some(vote) }));
    for index in 1..=entries {
        let kind = if index == 2 { EntryKind::Config } else { EntryKind::Command };
        let len = usize::try_from(index * 37 % 1500).expect("the value is small");
        let fill = index.to_le_bytes()[0];
        let entry = Entry::new(index, 1 + index / 20, kind, vec![fill; len].into());
        stage(&mut log, Op::Append(vec![entry]));
    }
    stage(&mut log, Op::TruncateAfter(entries - 1));
    log
}

/// The unread part of an input.
pub(super) struct Input<'a>(pub(super) &'a [u8]);

impl<'a> Input<'a> {
    /// Returns the next byte, or zero once the input is exhausted.
    pub(super) fn byte(&mut self) -> u8 {
        let Some((&byte, rest)) = self.0.split_first() else { return 0 };
        self.0 = rest;
        byte
    }

    fn short(&mut self) -> usize {
        usize::from(u16::from_le_bytes([self.byte(), self.byte()]))
    }

    fn bytes(&mut self, len: usize) -> &'a [u8] {
        let (bytes, rest) = self.0.split_at(len.min(self.0.len()));
        self.0 = rest;
        bytes
    }
}

/// Reads one modification from the input and applies it to one of these files.
pub(super) fn modify_file(
    disk: &SimDisk,
    names: &[String],
    input: &mut Input<'_>,
) -> io::Result<()> {
    let kind = input.byte();
    let Some(name) = names.get(usize::from(input.byte()) % names.len().max(1)) else {
        return Ok(());
    };
    let sector = sector_of(disk, name, input.short());
    let at = input.short() % SECTOR;
    let file = disk.io().open(name)?;
    let offset = sector * SECTOR as u64;
    match kind % 9 {
        0 => {
            let len = usize::from(input.byte() % 64);
            file.write_at(input.bytes(len), offset + at as u64)?;
        }
        1 | 2 => {
            let len = [1, 2, 4, 8][usize::from(input.byte() % 4)];
            file.write_at(input.bytes(len), offset + (at as u64).next_multiple_of(4))?;
            rewrite_checksums(&*file, name, offset)?;
        }
        3 => file.write_at(&[0; SECTOR], offset)?,
        4 => {
            let from = sector_of(disk, name, input.short());
            disk.misdirect((name, from), (name, sector));
        }
        5 => rewrite_checksums(&*file, name, offset)?,
        6 => disk.lose(name),
        7 => file.set_len(offset + at as u64)?,
        _ => {
            let mut byte = [0];
            file.read_at(&mut byte, offset + at as u64)?;
            file.write_at(&[byte[0] ^ (1 << (input.byte() % 8))], offset + at as u64)?;
        }
    }
    file.sync_data()
}

/// Picks a sector of a file: usually one that holds data, sometimes one just past the data.
fn sector_of(disk: &SimDisk, name: &str, choice: usize) -> u64 {
    let used = disk.used_sectors(name);
    let beyond = used.last().map_or(0, |last| last + 1);
    used.get(choice % (used.len() + 2)).copied().unwrap_or(beyond + choice as u64 % 4)
}

fn rewrite_checksums(file: &dyn File, name: &str, offset: u64) -> io::Result<()> {
    let mut header = [0; 128];
    file.read_at(&mut header, 0)?;
    let left = usize::try_from(file.len()?.saturating_sub(offset)).unwrap_or(usize::MAX);
    let mut bytes = vec![0; left.min(BATCH_BYTES_MAX)];
    file.read_at(&mut bytes, offset)?;
    fix_checksums(name, &header, offset, &mut bytes);
    file.write_at(&bytes, offset)
}

/// Opens, uses and reopens the log. Returns whether it opened.
fn check(disk: &SimDisk) -> bool {
    let Some((log, found)) = open(disk) else { return false };
    let before = read(&log, &found);
    let mut log = log;
    let (last, term) = found.last;
    if last < u64::MAX - 1 {
        let entry = Entry::new(last + 1, term, EntryKind::Command, Bytes::from_static(b"new"));
        log.stage(1, Op::Append(vec![entry]));
        match log.write().and_then(|()| log.sync()) {
            Ok(ticket) => assert_eq!(ticket, 1),
            Err(error) => {
                assert!(!matches!(error, Error::Poisoned), "the first failure has a reason");
                return true;
            }
        }
    }
    drop(log);
    disk.kill();
    let (log, again) = match Log::open(Arc::new(Bounded(disk.io())), options()) {
        Ok(opened) => opened,
        // The first open skips the last segment of a cleanly closed log, so only this open can find corruption in
        // it.
        Err(Error::Damaged { .. } | Error::Version { .. })
            if found.tail == TailVerdict::Stopped =>
        {
            return true;
        }
        Err(error) => panic!("the log opened once but fails to reopen: {error:?}\n{found:?}"),
    };
    if again.is_whole() {
        assert_eq!((again.hard_state, &again.bindings), (found.hard_state, &found.bindings));
        assert_eq!(again.last.0, last.saturating_add(u64::from(last < u64::MAX - 1)));
    }
    let after = read(&log, &again);
    let is_faulty = |index| again.faulty.iter().any(|r| (r.first..=r.last).contains(&index));
    for (index, before) in (1..).zip(&before) {
        // An entry that the first open could read must still be present, or be reported as faulty.
        match after.get(usize::try_from(index - 1).unwrap_or(usize::MAX)) {
            Some(after) => {
                assert!(after.is_none() || before.is_none() || after == before, "{index}");
            }
            None => assert!(
                is_faulty(index),
                "entry {index} is missing and not reported as faulty: {again:?}"
            ),
        }
    }
    true
}

fn open(disk: &SimDisk) -> Option<(Log, Recovery)> {
    let io: Arc<dyn Io> = Arc::new(Bounded(disk.io()));
    match Log::exists(&io) {
        Ok(true) => {}
        Ok(false) => return None,
        Err(error) => return check_open_error(&error),
    }
    match Log::open(io, options()) {
        Ok(opened) => Some(opened),
        Err(error) => check_open_error(&error),
    }
}

/// Checks that an open error names a file and is not an internal error.
fn check_open_error<T>(error: &Error) -> Option<T> {
    let names_a_file = matches!(
        error,
        Error::Damaged { .. } | Error::Version { .. } | Error::Missing { .. } | Error::Io { .. }
    );
    assert!(names_a_file, "{error:?}");
    None
}

/// Returns each entry, or `None` where it is unreadable.
fn read(log: &Log, found: &Recovery) -> Vec<Option<Entry>> {
    let reader = log.reader();
    let count = found.last.0.min(READ_MAX);
    let entries = (1..=count).map(|index| match reader.entry(index) {
        Ok(Some(entry)) => {
            assert_eq!(entry.index, index);
            assert!(reader.term_of(index).is_some(), "entry {index}");
            Some(entry)
        }
        Ok(None) => panic!("entry {index} of {} is not there", found.last.0),
        Err(_) => None,
    });
    entries.collect()
}

/// Returns seed inputs that apply each kind of modification to each file of each log.
fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for log in 0..5 {
        seeds.push(vec![log]);
        for file in 0..4 {
            for kind in 0..9 {
                seeds.push(vec![log, kind, file, 1, 0, 8, 0, 1, 1, 0, 0, 0]);
            }
        }
    }
    seeds
}

/// An I/O layer that panics if a large read asks for more bytes than the file has.
#[derive(Debug)]
struct Bounded(Arc<dyn Io>);

impl IoLayer for Bounded {
    fn below(&self) -> &dyn Io {
        &*self.0
    }

    fn file(&self, _name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(BoundedFile(below))
    }
}

#[derive(Debug)]
struct BoundedFile(Box<dyn File>);

impl FileLayer for BoundedFile {
    fn below(&self) -> &dyn File {
        &*self.0
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let len = self.0.len()?;
        assert!(
            buffer.len() <= 64 * 1024 || buffer.len() as u64 <= len,
            "{} of {len}",
            buffer.len()
        );
        self.0.read_at(buffer, offset)
    }
}

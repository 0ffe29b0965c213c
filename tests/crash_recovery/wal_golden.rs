//! Golden files of format v1: the code must write and read exactly these bytes.
//!
//! `tests/golden/README.md` explains how the files are made and read. After an intended change, regenerate them:
//! `GOLDEN=write cargo test -p crash-recovery golden`.

use std::{assert_matches, fmt::Write as _, fs, path::PathBuf, sync::Arc};

use simulator::{crash::checksums::fix_checksums, sim::disk::SimDisk};
use wal::{Entry, EntryKind, Error, HardState, Identity, Log, Op, Options, TailVerdict, Vote};

use crate::archive_golden;

pub(crate) const IDENTITY: Identity = Identity { cluster: 0xc0ffee, node: 3, store: 0x5709e };
const FIRST: &str = "seg-00000000000000000001.wal";
const SECOND: &str = "seg-00000000000000000002.wal";
/// The entries to corrupt, each with the offset of a byte in its frame.
const CORRUPTED: [(u64, u64); 2] = [(5, 0x18d4), (6, 0x1914)];
/// Number of bytes per line of a golden file.
const ROW: usize = 32;
const HOW_TO_READ: &str = "left is the golden file, and right is the current output. Each line has a \
    file offset and 32 bytes, which wal/FORMAT.md explains. If the change is intended, regenerate the \
    files with GOLDEN=write, and raise the format version if this one has been released";

fn options() -> Options {
    Options {
        segment_bytes: 64 * 1024,
        small_segment_bytes: 64 * 1024,
        spare_segments: 1,
        entry_bytes_max: 12 * 1024,
        batch_bytes_max: 16 * 1024,
        tail_cache_bytes: 4 * 1024,
        ..Options::default()
    }
}

fn open(disk: &SimDisk) -> Result<(Log, wal::Recovery), Error> {
    Log::open(disk.io(), options())
}

fn entry(index: u64, term: u64) -> Entry {
    let kind = match index {
        1 => EntryKind::NoOp,
        2 => EntryKind::Config,
        _ => EntryKind::Command,
    };
    // Zero-filled entries fill a segment without enlarging the golden file.
    let payload = match index {
        1 => Vec::new(),
        7..=11 => vec![0; 11_000],
        _ => format!("entry {index} of term {term}").into_bytes(),
    };
    Entry::new(index, term, kind, payload.into())
}

fn commit(log: &mut Log, ticket: &mut u64, ops: impl IntoIterator<Item = Op>) {
    for op in ops {
        *ticket += 1;
        log.stage(*ticket, op);
    }
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), *ticket);
}

/// Returns a cleanly closed log with every kind of batch and frame that an undamaged log can have. It has a sealed
/// segment, a second segment that ends with the shutdown batch and a footer, and a spare.
fn stopped() -> SimDisk {
    let disk = SimDisk::new(1);
    let io = disk.io();
    Log::create(&io, IDENTITY, &options()).unwrap();
    let (mut log, _) = Log::open(Arc::clone(&io), options()).unwrap();
    let mut ticket = 0;
    let vote = |term, node| HardState { term, voted_for: node };
    let voted = Some(Vote { node: 3, store: 0x5709e });
    commit(&mut log, &mut ticket, [Op::Bind { node: 3, store: 0x5709e }]);
    commit(&mut log, &mut ticket, [Op::HardState(vote(1, voted))]);
    commit(&mut log, &mut ticket, [Op::Append((1..=5).map(|index| entry(index, 1)).collect())]);
    let replaced = (4..=6).map(|index| entry(index, 2)).collect();
    let conflict = [Op::HardState(vote(2, None)), Op::TruncateAfter(3), Op::Append(replaced)];
    commit(&mut log, &mut ticket, conflict);
    for index in 7..=11 {
        commit(&mut log, &mut ticket, [Op::Append(vec![entry(index, 2)])]);
    }
    log.upkeep().unwrap();
    commit(&mut log, &mut ticket, [Op::Append(vec![entry(12, 3)])]);
    log.close().unwrap();
    disk.crash();
    disk
}

/// The log of `stopped`, reopened and crashed in the middle of a write: the last batch has lost a sector.
fn torn() -> SimDisk {
    let disk = stopped();
    let (mut log, _) = open(&disk).unwrap();
    let mut ticket = 0;
    commit(&mut log, &mut ticket, [Op::Append(vec![entry(13, 3)])]);
    let before = disk.used_sectors(SECOND);
    let long = Entry::new(14, 3, EntryKind::Command, vec![0xee; 1000].into());
    log.stage(2, Op::Append(vec![long]));
    log.write().unwrap();
    drop(log);
    disk.kill();
    let file = disk.io().open(SECOND).unwrap();
    file.sync_data().unwrap();
    let after = disk.used_sectors(SECOND);
    let mut new = after.iter().filter(|sector| !before.contains(sector));
    disk.zero_sector(SECOND, *new.nth(1).unwrap());
    disk
}

/// The log of `torn`, with one bit flipped in each of two acknowledged entries.
fn corrupted() -> SimDisk {
    let disk = torn();
    for (_, at) in CORRUPTED {
        disk.corrupt(FIRST, at, 1);
    }
    disk
}

/// The log of `corrupted`, after one of the two entries was repaired and the uncertain end was resolved. It then
/// starts a new segment, whose first batch lists the remaining faulty entry.
fn repaired() -> SimDisk {
    let disk = corrupted();
    let (mut log, _) = open(&disk).unwrap();
    for (index, _) in CORRUPTED {
        log.reader().entry(index).unwrap_err();
    }
    let mut ticket = 0;
    commit(&mut log, &mut ticket, [Op::Repair(entry(5, 2)), Op::Settle]);
    for index in 14..=18 {
        let zeros = Entry::new(index, 3, EntryKind::Command, vec![0; 11_000].into());
        commit(&mut log, &mut ticket, [Op::Append(vec![zeros])]);
    }
    drop(log);
    disk.kill();
    disk
}

/// The log of `stopped`, with a checkpoint entry and one more entry appended, and then purged up to the checkpoint.
/// The purged segment files have not been deleted yet.
fn purged() -> SimDisk {
    let disk = stopped();
    let (mut log, _) = open(&disk).unwrap();
    let mut ticket = 0;
    let checkpoint = Entry::new(13, 3, EntryKind::Checkpoint, "".into());
    commit(&mut log, &mut ticket, [Op::Append(vec![checkpoint])]);
    commit(&mut log, &mut ticket, [Op::Append(vec![entry(14, 3)])]);
    assert_eq!(log.purge(13).unwrap(), 14);
    drop(log);
    disk.kill();
    disk
}

type GoldenCase = (&'static str, fn() -> SimDisk);
const GOLDEN_CASES: [GoldenCase; 7] = [
    ("stopped", stopped),
    ("torn", torn),
    ("rotten", corrupted),
    ("repaired", repaired),
    ("archive", archive_golden::archived),
    ("archive-2", archive_golden::upgraded),
    ("purged", purged),
];

fn path_of(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../golden").join(format!("v1-{name}.txt"))
}

/// Returns a hex dump of every file: its name, its length and each non-zero row. Consecutive equal rows share a
/// line.
fn dump(disk: &SimDisk) -> String {
    let mut text = String::new();
    for name in disk.names() {
        let file = disk.io().open(&name).unwrap();
        let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        writeln!(text, "file {name} {}", bytes.len()).unwrap();
        let rows: Vec<&[u8]> = bytes.chunks(ROW).collect();
        let mut at = 0;
        while at < rows.len() {
            let repeats = rows[at..].iter().take_while(|row| *row == &rows[at]).count();
            if rows[at].iter().any(|&byte| byte != 0) {
                write!(text, "{:08x} x{repeats:<3}", at * ROW).unwrap();
                for word in rows[at].chunks(8) {
                    let hex: String = word.iter().map(|byte| format!("{byte:02x}")).collect();
                    write!(text, " {hex}").unwrap();
                }
                text.push('\n');
            }
            at += repeats;
        }
    }
    text
}

/// Creates a disk from the output of `dump`.
fn load(text: &str) -> SimDisk {
    let disk = SimDisk::new(9);
    let io = disk.io();
    let mut file = None;
    for line in text.lines() {
        let mut words = line.split_whitespace();
        let first = words.next().unwrap();
        if first == "file" {
            let made = io.create(words.next().unwrap()).unwrap();
            made.set_len(words.next().unwrap().parse().unwrap()).unwrap();
            file = Some(made);
            continue;
        }
        let at = u64::from_str_radix(first, 16).unwrap();
        let repeats: u64 = words.next().unwrap().strip_prefix('x').unwrap().parse().unwrap();
        let hex: String = words.collect();
        let digits: Vec<char> = hex.chars().collect();
        let row: Vec<u8> = digits
            .chunks(2)
            .map(|pair| u8::from_str_radix(&pair.iter().collect::<String>(), 16).unwrap())
            .collect();
        for n in 0..repeats {
            file.as_ref().unwrap().write_at(&row, at + n * ROW as u64).unwrap();
        }
    }
    for name in disk.names() {
        io.open(&name).unwrap().sync_data().unwrap();
    }
    io.sync_dir().unwrap();
    disk.crash();
    disk
}

pub(crate) fn golden(name: &str) -> SimDisk {
    load(&fs::read_to_string(path_of(name)).unwrap())
}

/// Golden bytes of format v1: the encoder's output must not change.
#[test]
fn encoder_writes_the_golden_bytes() {
    for (name, make) in GOLDEN_CASES {
        let current = dump(&make());
        if std::env::var_os("GOLDEN").is_some_and(|value| value == "write") {
            fs::write(path_of(name), &current).unwrap();
        }
        let golden = fs::read_to_string(path_of(name)).unwrap();
        for (number, (golden, current)) in (1..).zip(golden.lines().zip(current.lines())) {
            assert_eq!(golden, current, "v1-{name}.txt, line {number}: {HOW_TO_READ}");
        }
        assert_eq!(
            golden.len(),
            current.len(),
            "v1-{name}.txt has a different length: {HOW_TO_READ}"
        );
        assert_eq!(dump(&load(&golden)), golden, "v1-{name}.txt survives a load and a dump");
    }
}

/// The golden bytes of format v1 must always decode to the original data.
#[test]
fn the_golden_bytes_decode_to_the_original_data() {
    for (name, last) in [("stopped", 12), ("torn", 13)] {
        let (log, recovery) = open(&golden(name)).unwrap();
        assert!(recovery.is_whole());
        assert_eq!(recovery.identity, IDENTITY);
        assert_eq!(recovery.hard_state, HardState { term: 2, voted_for: None });
        assert_eq!(recovery.bindings.into_iter().collect::<Vec<_>>(), vec![(3, 0x5709e)]);
        assert_eq!(recovery.term_runs, vec![(1, 1), (4, 2), (12, 3)]);
        assert_eq!(recovery.configs, vec![entry(2, 1)]);
        assert_eq!(recovery.last, (last, 3));
        let term = |index| if index < 4 { 1 } else { 2 + u64::from(index > 11) };
        let wanted: Vec<Entry> = (1..=last).map(|index| entry(index, term(index))).collect();
        assert_eq!(log.reader().read(1, u64::MAX, usize::MAX).unwrap(), wanted);
        let is_torn = matches!(recovery.tail, TailVerdict::Torn { .. });
        assert_eq!(is_torn, name == "torn", "{:?}", recovery.tail);
    }
}

/// A purged golden log still has the term, vote and bindings that were written before its first remaining batch.
#[test]
fn the_golden_purged_log_keeps_its_earlier_state() {
    let disk = golden("purged");
    let (mut log, recovery) = open(&disk).unwrap();
    assert!(recovery.is_whole());
    assert_eq!((recovery.first_index, recovery.base, recovery.last), (14, (13, 3), (14, 3)));
    assert_eq!((recovery.term_runs, recovery.configs), (vec![(13, 3)], vec![]));
    assert_eq!(recovery.hard_state, HardState { term: 2, voted_for: None });
    assert_eq!(recovery.bindings.into_iter().collect::<Vec<_>>(), vec![(3, 0x5709e)]);
    assert_eq!(log.reader().read(14, u64::MAX, usize::MAX).unwrap(), [entry(14, 3)]);
    log.upkeep().unwrap();
    assert!(!disk.names().iter().any(|name| name == FIRST || name == SECOND));
}

/// Golden bytes with corruption: exactly the unreadable acknowledged entries are faulty, and repaired ones are
/// readable.
#[test]
fn the_golden_damage_is_found() {
    for (name, lost) in [("rotten", &[5, 6][..]), ("repaired", &[6])] {
        let (log, recovery) = open(&golden(name)).unwrap();
        let known: Vec<u64> = recovery.faulty.iter().map(|range| range.first).collect();
        assert_eq!(known, if name == "repaired" { vec![6] } else { vec![] }, "{name}");
        let term = |index| if index < 4 { 1 } else { 2 + u64::from(index > 11) };
        for index in 1..=13 {
            let read = log.reader().entry(index);
            let wanted = (!lost.contains(&index)).then(|| entry(index, term(index)));
            assert_eq!(read.ok().flatten(), wanted, "{name}: {index}");
        }
    }
}

/// Golden bytes edited to a newer version are rejected with a version error, for each versioned file.
#[test]
fn golden_bytes_of_a_later_version_are_refused() {
    for (name, at, len) in [("MANIFEST", 0, 65_536), ("MANIFEST", 65_536, 65_536), (FIRST, 0, 128)]
    {
        let disk = golden("torn");
        let file = disk.io().open(name).unwrap();
        let (mut header, mut bytes) = ([0; 128], vec![0; len]);
        file.read_at(&mut header, 0).unwrap();
        file.read_at(&mut bytes, at).unwrap();
        bytes[8..10].copy_from_slice(&2_u16.to_le_bytes());
        fix_checksums(name, &header, at, &mut bytes);
        file.write_at(&bytes, at).unwrap();
        file.sync_data().unwrap();
        let error = open(&disk).unwrap_err();
        assert_matches!(error, Error::Version { found: 2, supported: 1, .. }, "{name}: {error}");
        assert!(error.to_string().contains("use a newer version"), "{error}");
        assert!(error.to_string().contains(name), "{error}");
    }
}

//! After an interrupted checkpoint, compaction or state transfer, the archive is in the old or the new state, no
//! live entry is missing, and the work can be repeated.

use std::{
    collections::HashSet,
    sync::{Arc, LazyLock},
};

use simulator::{
    crash::{IDENTITY, Random, SampleLimits, choices, small},
    sim::disk::{Call, Fault, SimDisk},
};
use wal::{
    Archive, CheckpointId, Entry, EntryKind, Error, IndexSet, Log, Op, Reader, RetainFilter,
};

/// The last local index; later entries come from other nodes.
const LAST: u64 = 300;
const TRANSFERRED: u64 = 400;
const LIMITS: SampleLimits = SampleLimits { exhaustive_max: 128, samples: 20 };

pub(crate) fn entry(index: u64) -> Entry {
    let word = u128::from(index + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    let len = if index.is_multiple_of(50) { 5000 } else { 300 };
    let payload: Vec<u8> = word.to_le_bytes().repeat(len / 16 + 1)[..len].to_vec();
    Entry::new(index, 1, EntryKind::Command, payload.into())
}

/// Returns the live entries as of the checkpoint at `index`. Later checkpoints keep fewer of the old entries.
pub(crate) fn live_at(index: u64) -> Arc<IndexSet> {
    let is_live = |entry: &u64| match index {
        0..=200 => !entry.is_multiple_of(4),
        201..=300 => entry % 4 == 1,
        _ => entry % 4 == 1 && !entry.is_multiple_of(3),
    };
    Arc::new((1..=index).filter(is_live).collect())
}

/// The checkpoints from which on the workload marks bulk entries: never, in the middle, and with the state transfer.
const UPGRADES: [u64; 3] = [u64::MAX, 250, TRANSFERRED];

/// As [`live_at`], with bulk marks if the archive is upgraded by then.
pub(crate) fn marked_at(index: u64, upgrade: u64) -> Arc<IndexSet> {
    let live = live_at(index);
    let bulk = live.range(0, index).filter(|entry| entry % 40 >= 20).collect();
    if index < upgrade { live } else { Arc::new(IndexSet::clone(&live).with_bulk(bulk)) }
}

pub(crate) fn state(index: u64) -> Vec<u8> {
    static BYTES: LazyLock<Vec<u8>> =
        LazyLock::new(|| (0..10_000_u64).map(|n| (n * n).to_le_bytes()[1]).collect());
    BYTES[usize::try_from(index).unwrap()..][..9000].to_vec()
}

pub(crate) fn id(index: u64) -> CheckpointId {
    let state = state(index);
    CheckpointId { index, term: 1, bytes: state.len() as u64, checksum: crc32fast::hash(&state) }
}

/// A step of the workload.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Step {
    Checkpoint(u64),
    Compact { live_at: u64, upto: u64, erases: bool },
    Transfer,
}

const STEPS: [Step; 8] = [
    Step::Checkpoint(100),
    Step::Checkpoint(200),
    Step::Compact { live_at: 200, upto: 100, erases: false },
    Step::Checkpoint(250),
    Step::Compact { live_at: 250, upto: 200, erases: true },
    Step::Transfer,
    Step::Compact { live_at: TRANSFERRED, upto: 200, erases: true },
    Step::Checkpoint(450),
];

impl Step {
    fn run(self, archive: &Archive, reader: &Reader, upgrade: u64) -> Result<(), Error> {
        match self {
            Self::Checkpoint(index) => {
                let mut writer = archive.begin_checkpoint(index, 1)?;
                writer.write(&state(index))?;
                assert_eq!(writer.finish()?, id(index));
            }
            Self::Compact { live_at: index, upto, erases } => {
                let filter =
                    RetainFilter { live: marked_at(index, upgrade), live_at: index, upto, erases };
                let lost = compact(archive, reader, filter.clone())?;
                for index in lost.range(0, LAST) {
                    assert!(archive.put_back(entry(index)));
                }
                if lost != IndexSet::default() {
                    assert_eq!(compact(archive, reader, filter)?, IndexSet::default());
                }
            }
            Self::Transfer => transfer(archive, reader, upgrade)?,
        }
        Ok(())
    }
}

pub(crate) fn compact(
    archive: &Archive,
    reader: &Reader,
    filter: RetainFilter,
) -> Result<IndexSet, Error> {
    let mut compaction = archive.compact(reader, filter);
    while compaction.step(20_000)? {}
    Ok(compaction.lost().clone())
}

fn transfer(archive: &Archive, reader: &Reader, upgrade: u64) -> Result<(), Error> {
    let (live, state) = (marked_at(TRANSFERRED, upgrade), state(TRANSFERRED));
    let mut staging = archive.stage(id(TRANSFERRED))?;
    while staging.checkpoint_bytes() < state.len() as u64 {
        let at = usize::try_from(staging.checkpoint_bytes()).unwrap();
        staging.write_checkpoint(&state[at..(at + 5000).min(state.len())])?;
        staging.settle()?;
    }
    while staging.copy(&live, reader, LAST, 20_000)? {}
    while staging.history_upto() < TRANSFERRED {
        let upto = (staging.history_upto() + 30).min(TRANSFERRED);
        let found = live.range(staging.history_upto() + 1, upto).map(entry).collect();
        staging.add(&live, found, upto)?;
        staging.settle()?;
    }
    assert!(staging.adopt()?);
    Ok(())
}

/// The expected checkpoints and end of history after `steps` steps.
fn expected(steps: usize) -> (Vec<u64>, u64) {
    let (mut checkpoints, mut upto) = (Vec::new(), 0);
    for step in &STEPS[..steps] {
        match *step {
            Step::Checkpoint(index) => checkpoints.insert(0, index),
            Step::Compact { upto: last, .. } => upto = upto.max(last),
            Step::Transfer => (checkpoints, upto) = (vec![TRANSFERRED], TRANSFERRED),
        }
        checkpoints.truncate(2);
    }
    (checkpoints, upto)
}

/// Returns a disk with a cleanly closed log of the entries 1 to `LAST`.
pub(crate) fn filled() -> SimDisk {
    let disk = SimDisk::new(1);
    Log::create(&disk.io(), IDENTITY, &small()).unwrap();
    let (mut log, _) = Log::open(disk.io(), small()).unwrap();
    for index in 1..=LAST {
        log.stage(index, Op::Append(vec![entry(index)]));
        log.write().unwrap();
        log.sync().unwrap();
        log.upkeep().unwrap();
    }
    log.close().unwrap();
    disk.crash();
    disk
}

/// Opens the archive and runs the steps from `from`. Returns the number completed and the final result.
fn work(disk: &SimDisk, log: &Log, from: usize, upgrade: u64) -> (usize, Result<(), Error>) {
    match Archive::open(disk.io(), IDENTITY, &small()) {
        Ok(archive) => run_steps(&archive, log, from, upgrade),
        Err(error) => (from, Err(error)),
    }
}

fn run_steps(
    archive: &Archive,
    log: &Log,
    from: usize,
    upgrade: u64,
) -> (usize, Result<(), Error>) {
    for (number, step) in STEPS.iter().enumerate().skip(from) {
        if let Err(error) = step.run(archive, &log.reader(), upgrade) {
            return (number, Err(error));
        }
    }
    (STEPS.len(), Ok(()))
}

/// Checks the archive after `done` steps and possibly part of the next.
fn check_archive(disk: &SimDisk, done: usize, what: &str) -> Archive {
    let opened = Archive::open(disk.io(), IDENTITY, &small());
    let archive = opened.unwrap_or_else(|error| panic!("{what}: {error}"));
    let (before, after) = (expected(done), expected((done + 1).min(STEPS.len())));
    let checkpoints = archive.checkpoints();
    let indexes: Vec<u64> = checkpoints.iter().map(|id| id.index).collect();
    assert!(indexes == before.0 || indexes == after.0, "{what}: {indexes:?}");
    assert!((before.1..=after.1).contains(&archive.upto()), "{what}: {}", archive.upto());
    for found in checkpoints {
        let bytes = archive.read_checkpoint(&found, 0, usize::MAX).unwrap().unwrap();
        assert!(found == id(found.index) && bytes == state(found.index), "{what}: {found:?}");
    }
    let live = live_at(archive.live_at().max(archive.upto()));
    for index in 1..=TRANSFERRED {
        match archive.entry(index) {
            Ok(Some(found)) => assert_eq!(found, entry(index), "{what}"),
            Ok(None) => {
                assert!(!live.contains(index) || index > archive.upto(), "{what}: {index} is gone");
            }
            Err(error) => panic!("{what}: {error}"),
        }
    }
    archive
}

/// Runs the remaining steps, then checks that no dead bytes or unlisted files remain.
fn finish(disk: &SimDisk, done: usize, upgrade: u64, what: &str) {
    disk.crash();
    let (log, _) = Log::open(disk.io(), small()).unwrap();
    let (all, end) = work(disk, &log, done, upgrade);
    assert_eq!(all, STEPS.len(), "{what}: {end:?}");
    let (archive, live) = (check_archive(disk, all, what), live_at(TRANSFERRED));
    let names: Vec<String> =
        disk.names().into_iter().filter(|name| !name.starts_with("seg-")).collect();
    let history = names.iter().filter(|name| name.starts_with("history-"));
    let mut words = HashSet::new();
    for name in history {
        let file = disk.io().open(name).unwrap();
        let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        words.extend(bytes.windows(16).step_by(8).map(<[u8]>::to_vec));
    }
    for index in 1..=TRANSFERRED {
        let is_there = words.contains(&entry(index).payload[..16]);
        assert_eq!(is_there, live.contains(index), "{what}: the bytes of {index}");
    }
    let kept = names.iter().filter(|name| name.starts_with("checkpoint-")).count();
    assert_eq!(kept, archive.checkpoints().len(), "{what}: {names:?}");
}

/// F7, F12, F20: power fails at every I/O call, leaving any subset of unsynced data, or garbage.
#[test]
fn archive_survives_any_crash() {
    UPGRADES.into_iter().for_each(crash_at_every_call);
}

fn crash_at_every_call(upgrade: u64) {
    let full = filled();
    let (mut states, mut seen, mut random) = (0, HashSet::new(), Random(1));
    for garbage in [false, true] {
        for call in 0.. {
            let disk = full.fork(call);
            let (log, _) = Log::open(disk.io(), small()).unwrap();
            disk.set_garbage(garbage);
            disk.cut_power_after(call);
            let (done, end) = work(&disk, &log, 0, upgrade);
            if end.is_ok() {
                assert!(call > 60, "{call} calls in all");
                break;
            }
            for choices in choices(&disk.unsynced_items(), LIMITS, &mut random) {
                let crashed = disk.fork(call);
                crashed.crash_with(&choices);
                if !seen.insert((crashed.image(), done)) {
                    continue;
                }
                states += 1;
                let what =
                    format!("{upgrade}: call {call} in {:?}, {garbage}, {choices:?}", STEPS[done]);
                check_archive(&crashed, done, &what);
                if random.below(8) == 0 {
                    finish(&crashed, done, upgrade, &what);
                }
            }
        }
    }
    assert!(states > 300, "{states}");
}

/// F1, F21: each call fails in turn, with an I/O error or a full disk. Existing data must stay readable. The same
/// process can continue without leaking files, unless the failure left the contents of the file `ARCHIVE` unknown.
/// A restarted process can always continue.
#[test]
fn every_call_may_fail_once() {
    UPGRADES.into_iter().for_each(fail_every_call);
}

fn fail_every_call(upgrade: u64) {
    let full = filled();
    let kinds = Call::ALL.into_iter().map(|call| (call, Fault::Eio));
    for (call, fault) in kinds.chain([(Call::Write, Fault::Full), (Call::Create, Fault::Full)]) {
        for n in 0.. {
            let disk = full.fork(n);
            let (log, _) = Log::open(disk.io(), small()).unwrap();
            let archive = Archive::open(disk.io(), IDENTITY, &small()).unwrap();
            disk.inject(call, n, fault);
            let (done, end) = run_steps(&archive, &log, 0, upgrade);
            if disk.has_pending_fault() {
                end.unwrap();
                break;
            }
            let what = format!("{upgrade}: {call:?} {n}: {fault:?}");
            let there = disk.fork(n);
            there.kill();
            check_archive(&there, done.min(STEPS.len() - 1), &what);
            if n.is_multiple_of(4) {
                finish(&there, done, upgrade, &what);
            }
            match run_steps(&archive, &log, done, upgrade) {
                (_, Err(Error::Poisoned)) => {}
                (_, end) => {
                    end.unwrap_or_else(|error| panic!("{what}: {error}"));
                    let names = disk.names();
                    check_archive(&disk, STEPS.len(), &what);
                    // A file may be left over only if its removal or creation failed.
                    let may_leave =
                        fault == Fault::Eio && matches!(call, Call::Remove | Call::Create);
                    assert!(may_leave || disk.names() == names, "{what}: {names:?}");
                }
            }
        }
    }
}

//! The behaviour of a damaged log before and after its faulty entries are repaired.

use std::{assert_matches, collections::BTreeSet};

use simulator::{
    crash::{Contents, Model, Random, open, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, FaultyKind, Log, Op, Recovery, RepairError};

/// A log's contents before it was damaged.
#[derive(Debug)]
pub(crate) struct Original {
    pub(crate) contents: Contents,
    /// Index, term and checksum of every entry that the log ever held.
    history: BTreeSet<(u64, u64, u32)>,
}

/// The outcome of opening a damaged log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outcome {
    /// The contents are unchanged.
    Harmless,
    /// The log refuses to open.
    Refused,
    /// The loss was reported and repaired.
    Repaired,
}

/// A log with every kind of record, and its contents.
pub(crate) fn sample_log(closed: bool) -> (SimDisk, Original) {
    let disk = SimDisk::new(1);
    let (mut model, mut random) = (Model::new(), Random(6));
    let (mut log, _) = open(&disk, &small()).unwrap();
    let mut history = BTreeSet::new();
    for _ in 0..12 {
        for _ in 0..3 {
            model.stage(&mut log, &mut random);
        }
        log.write().unwrap();
        model.acknowledge(log.sync().unwrap());
        let entries = log.reader().read(1, u64::MAX, usize::MAX).unwrap();
        history.extend(entries.iter().map(|entry| (entry.index, entry.term, entry.checksum)));
    }
    if closed {
        log.close().unwrap();
    } else {
        drop(log);
    }
    disk.crash();
    let fork = disk.fork(2);
    let (log, recovery) = open(&fork, &small()).unwrap();
    let contents = Contents::of(&log, &recovery);
    model.expect_all(&contents);
    assert!(contents.entries.len() > 10);
    (disk, Original { contents, history })
}

impl Original {
    /// Opens a damaged log and checks that one of three things happens. The contents are unchanged; or the log
    /// refuses to open; or it reports the loss, serves the other entries and can be repaired.
    #[track_caller]
    pub(crate) fn check_damaged(&self, disk: &SimDisk, what: &str) -> Outcome {
        let mut outcome = Outcome::Harmless;
        // Open twice: a recovery that trusts a footer skips the segment's batches, and only the next recovery reads
        // them.
        for _ in 0..2 {
            let (mut log, recovery) = match open(disk, &small()) {
                Ok(opened) => opened,
                Err(Error::Damaged { .. } | Error::Version { .. }) => return Outcome::Refused,
                Err(error) => panic!("{what}: {error}"),
            };
            self.expect_readable_entries(&log, &recovery, what);
            if !log.reader().faulty().is_empty() {
                self.repair(&mut log, what);
                outcome = Outcome::Repaired;
            } else if recovery.is_whole() {
                let found = Contents::of(&log, &recovery);
                assert!(found == self.contents, "{what} changed the contents: {recovery:?}");
            }
            drop(log);
            disk.crash();
        }
        self.expect_intact(disk, what);
        outcome
    }

    /// Asserts that the log opens with its original contents.
    #[track_caller]
    pub(crate) fn expect_intact(&self, disk: &SimDisk, what: &str) {
        let (log, recovery) =
            open(disk, &small()).unwrap_or_else(|error| panic!("{what}, then: {error}"));
        assert!(recovery.is_whole(), "{what}: {recovery:?}");
        let found = Contents::of(&log, &recovery);
        assert!(found == self.contents, "{what}: {found:?} is not {:?}", self.contents);
    }

    /// Asserts that readable entries are correct, all others are marked faulty, and neither vote nor bindings
    /// regressed.
    #[track_caller]
    pub(crate) fn expect_readable_entries(&self, log: &Log, recovery: &Recovery, what: &str) {
        assert_eq!(recovery.hard_state, self.contents.hard_state, "{what}");
        assert_eq!(recovery.bindings, self.contents.bindings, "{what}");
        let reader = log.reader();
        for index in 1..=recovery.last.0 {
            match reader.entry(index) {
                Ok(Some(entry)) => assert!(self.held(&entry), "{what}: {entry:?}"),
                Err(Error::Faulty { index: at, .. }) => assert_eq!(at, index, "{what}"),
                other => panic!("{what}: {other:?}"),
            }
        }
        let faulty = reader.faulty();
        let ends = faulty.last().is_some_and(|range| range.kind == FaultyKind::EndUnknown);
        for index in 1..=recovery.last.0 {
            let is_faulty = |index| {
                let inside = |range: &&wal::FaultyRange| range.kind != FaultyKind::EndUnknown;
                faulty.iter().filter(inside).any(|range| range.contains(index))
            };
            assert_eq!(reader.entry(index).is_err(), is_faulty(index), "{what}: entry {index}");
            let original = self.contents.entries.get(usize::try_from(index - 1).unwrap());
            if let Some(original) = original.filter(|_| !ends) {
                let found = reader.entry(index).ok().flatten();
                assert!(found.is_none_or(|found| found == *original), "{what}: entry {index}");
                let term = reader.term_of(index);
                assert!(term.is_none_or(|term| term == original.term), "{what}: entry {index}");
            }
        }
        if !ends {
            let last = self.contents.entries.last().map_or((0, 0), |last| (last.index, last.term));
            assert_eq!(recovery.last, last, "{what}: {recovery:?}");
        }
    }

    fn held(&self, entry: &Entry) -> bool {
        entry.is_intact() && self.history.contains(&(entry.index, entry.term, entry.checksum))
    }

    /// Repairs the faulty entries, as a leader would.
    pub(crate) fn repair(&self, log: &mut Log, what: &str) {
        let ops = self.repair_ops(log, what);
        for (ticket, op) in (1..).zip(ops) {
            log.stage(ticket, op);
        }
        log.write().unwrap();
        log.sync().unwrap();
        let reader = log.reader();
        assert_eq!(reader.faulty(), [], "{what}");
        let found = reader.read(1, u64::MAX, usize::MAX).unwrap();
        assert!(found == self.contents.entries, "{what}: {found:?}");
    }

    pub(crate) fn repair_ops(&self, log: &Log, what: &str) -> Vec<Op> {
        let (reader, mut ops) = (log.reader(), Vec::new());
        let entries = &self.contents.entries;
        let mut last = reader.bounds().1;
        // If the end of the log was lost, a truncation may have been lost with it, so stale entries may have
        // reappeared.
        let differs = |index: &u64| {
            let original = entries.get(usize::try_from(index - 1).unwrap());
            let found = reader.entry(*index).ok().flatten();
            original.is_none() || found.is_some_and(|found| Some(&found) != original)
        };
        if let Some(index) = (1..=last).find(differs) {
            last = index - 1;
            ops.push(Op::TruncateAfter(last));
        }
        for range in reader.faulty() {
            if range.kind == FaultyKind::EndUnknown {
                ops.push(Op::Settle);
                continue;
            }
            for index in range.first..=range.last.min(last) {
                let entry = entries[usize::try_from(index - 1).unwrap()].clone();
                assert_eq!(log.can_repair(&entry), Ok(()), "{what}: {entry:?} in {range:?}");
                ops.push(Op::Repair(entry));
            }
        }
        let missing = &entries[usize::try_from(last).unwrap()..];
        ops.push(Op::Append(missing.to_vec()));
        ops
    }
}

/// The first segment.
const SEGMENT: &str = "seg-00000000000000000001.wal";

/// The last segment of the log that [`appended`] creates.
const LAST: &str = "seg-00000000000000000003.wal";

/// Returns the offset of the last batch in that segment. The batch holds the term, the vote and three entries.
fn last_batch(disk: &SimDisk) -> u64 {
    let last = disk.used_sectors(LAST).into_iter().filter(|sector| *sector < 100).max().unwrap();
    (last - 5) * 512
}

/// Returns a log of three segments, with appends in several terms and no truncation.
pub(crate) fn appended() -> (SimDisk, Original) {
    let disk = SimDisk::new(4);
    let (mut log, _) = open(&disk, &small()).unwrap();
    let (mut ticket, mut contents) = (0, Contents::default());
    let mut stage = |log: &mut Log, op: Op| {
        ticket += 1;
        contents.apply(&op);
        log.stage(ticket, op);
    };
    stage(&mut log, Op::Bind { node: 7, store: 70 });
    for batch in 0..36 {
        let term = batch / 5 + 1;
        let vote = wal::Vote { node: batch, store: 1 };
        stage(
            &mut log,
            Op::HardState(wal::HardState { term, voted_for: (batch % 5 == 4).then_some(vote) }),
        );
        let entries = (batch * 3 + 1..=batch * 3 + 3).map(|index| {
            let kind = if index % 10 == 0 { EntryKind::Config } else { EntryKind::Command };
            Entry::new(index, term, kind, vec![index.to_le_bytes()[0]; 850].into())
        });
        stage(&mut log, Op::Append(entries.collect()));
        log.write().unwrap();
        log.sync().unwrap();
    }
    drop(log);
    disk.crash();
    let entries = contents.entries.iter();
    let history = entries.map(|entry| (entry.index, entry.term, entry.checksum)).collect();
    (disk, Original { contents, history })
}

/// Returns one damaged log for each kind of damage, with a description and the original contents.
pub(crate) fn damaged_logs() -> Vec<(&'static str, SimDisk, Original)> {
    let mut damaged_logs = Vec::new();
    for (what, damage) in [
        ("a body", (|disk: &SimDisk| disk.corrupt(SEGMENT, 4096 + 512 + 300, 1)) as fn(&SimDisk)),
        ("a header", |disk| disk.corrupt(SEGMENT, 4096 + 512 + 30, 1)),
        ("the last body", |disk| disk.corrupt(LAST, last_batch(disk) + 1000, 1)),
        ("the last header", |disk| disk.corrupt(LAST, last_batch(disk) + 30, 1)),
        ("a segment", |disk| disk.lose(SEGMENT)),
        ("the last segment", |disk| disk.lose(LAST)),
    ] {
        let (disk, original) = appended();
        damage(&disk);
        damaged_logs.push((what, disk, original));
    }
    damaged_logs
}

/// F20: a second recovery finds the same damage as the first, despite writes in between.
#[test]
fn recorded_damage_survives_later_writes() {
    for (what, disk, original) in damaged_logs() {
        let Ok((mut log, recovery)) = open(&disk, &small()) else {
            panic!("{what} is refused");
        };
        assert!(!recovery.is_whole(), "{what}");
        let again = disk.fork(1);
        again.kill();
        let (_log, second) = open(&again, &small()).unwrap();
        assert_eq!(
            (second.faulty, second.last),
            (recovery.faulty.clone(), recovery.last),
            "{what}"
        );
        let (index, term) = recovery.last;
        let state = wal::HardState { term: recovery.hard_state.term + 1, voted_for: None };
        log.stage(1, Op::HardState(state));
        let entry = Entry::new(index + 1, term + 1, EntryKind::Command, vec![7; 100].into());
        log.stage(2, Op::Append(vec![entry]));
        log.write().unwrap();
        assert_eq!(log.sync().unwrap(), 2);
        drop(log);
        disk.crash();
        let (log, third) = open(&disk, &small()).unwrap();
        assert_eq!(third.faulty, recovery.faulty, "{what}");
        assert_eq!((third.last, third.hard_state), ((index + 1, term + 1), state), "{what}");
        log.close().unwrap();
        let (mut log, fourth) = open(&disk, &small()).unwrap();
        assert_eq!(fourth.faulty, recovery.faulty, "{what}");
        log.stage(1, Op::TruncateAfter(index));
        log.write().unwrap();
        log.sync().unwrap();
        let found = Recovery { hard_state: recovery.hard_state, last: recovery.last, ..fourth };
        original.expect_readable_entries(&log, &found, what);
    }
}

/// F16, F20: after a crash at any call of recovery or repair, the log reports the same damage or has applied the
/// repairs, and can still be repaired.
#[test]
fn a_crash_at_every_call_of_a_repair_loses_nothing() {
    let mut crashes = 0;
    for (what, disk, original) in damaged_logs() {
        for n in 0.. {
            let disk = disk.fork(n);
            disk.cut_power_after(n);
            let mut finished = false;
            if let Ok((mut log, _)) = open(&disk, &small()) {
                let ops = original.repair_ops(&log, what);
                for (ticket, op) in (1..).zip(ops) {
                    log.stage(ticket, op);
                }
                finished = log.write().and_then(|()| log.sync()).is_ok();
            }
            disk.crash();
            let what = format!("{what}, cut at call {n}");
            assert_ne!(original.check_damaged(&disk, &what), Outcome::Refused, "{what}");
            crashes += 1;
            if finished {
                break;
            }
        }
    }
    assert!(crashes > 100, "{crashes}");
}

/// F16: only lost entries can be repaired, and a rejected repair is harmless.
#[test]
fn only_lost_entries_can_be_repaired() {
    let (_, disk, original) = damaged_logs().swap_remove(0);
    let (mut log, recovery) = open(&disk, &small()).unwrap();
    let range = recovery.faulty[0];
    let entry = original.contents.entries[usize::try_from(range.first - 1).unwrap()].clone();
    let (index, term) = (entry.index, range.term_max + 1);
    let other = Entry::new(index, term, entry.kind, entry.payload.clone());
    let (min, max) = (range.term_min, range.term_max);
    assert_eq!(log.can_repair(&other), Err(RepairError::OtherTerm { index, term, min, max }));
    let mut broken = entry.clone();
    broken.checksum ^= 1;
    assert_eq!(log.can_repair(&broken), Err(RepairError::Damaged { index }));
    let good = original.contents.entries.iter().find(|entry| !range.contains(entry.index)).unwrap();
    assert_eq!(log.can_repair(good), Err(RepairError::NotFaulty { index: good.index }));
    original.repair(&mut log, "refused before");
}

/// F16: a truncation clears the faulty ranges above it, and entries appended there are readable.
#[test]
fn a_truncation_removes_faulty_entries() {
    for (what, disk, _) in damaged_logs().into_iter().take(2) {
        let (mut log, recovery) = open(&disk, &small()).unwrap();
        let range = recovery.faulty[0];
        log.stage(1, Op::TruncateAfter(range.first - 1));
        let term = recovery.last.1 + 1;
        let entry = Entry::new(range.first, term, EntryKind::Command, vec![9; 50].into());
        log.stage(2, Op::Append(vec![entry.clone()]));
        log.write().unwrap();
        assert_eq!(log.sync().unwrap(), 2);
        assert_eq!(log.reader().faulty(), [], "{what}");
        drop(log);
        disk.crash();
        let (log, recovery) = open(&disk, &small()).unwrap();
        assert!(recovery.is_whole(), "{what}: {recovery:?}");
        assert_eq!(log.reader().entry(range.first).unwrap(), Some(entry), "{what}");
    }
}

/// F19: a read that finds a bad checksum marks the entry, which can then be repaired permanently.
#[test]
fn a_read_that_finds_damage_marks_it_for_repair() {
    let disk = SimDisk::new(3);
    let (mut log, _) = open(&disk, &small()).unwrap();
    let entries: Vec<_> = (1..=30)
        .map(|index| {
            Entry::new(index, 1, EntryKind::Command, vec![index.to_le_bytes()[0]; 4000].into())
        })
        .collect();
    for entry in &entries {
        log.stage(entry.index, Op::Append(vec![entry.clone()]));
        log.write().unwrap();
        log.sync().unwrap();
    }
    disk.corrupt("seg-00000000000000000001.wal", 4096 + 512 + 300, 1);
    let reader = log.reader();
    assert_eq!(reader.faulty(), []);
    let error = reader.entry(1).unwrap_err();
    assert_matches!(error, Error::Faulty { index: 1, .. });
    let range = reader.faulty()[0];
    assert_eq!((range.first, range.last, range.term()), (1, 1, Some(1)));
    assert_eq!(reader.read(2, 30, usize::MAX).unwrap(), entries[1..]);
    assert_eq!(reader.term_of(1), Some(1));
    log.stage(31, Op::Repair(entries[0].clone()));
    assert_eq!(reader.entry(1).unwrap().as_ref(), Some(&entries[0]), "from memory");
    log.write().unwrap();
    log.sync().unwrap();
    assert_eq!(reader.read(1, 30, usize::MAX).unwrap(), entries);
    drop(log);
    disk.crash();
    let (log, recovery) = open(&disk, &small()).unwrap();
    assert!(recovery.is_whole(), "{recovery:?}");
    assert_eq!(log.reader().read(1, 30, usize::MAX).unwrap(), entries);
}

/// F16, F20: a log is repeatedly damaged, repaired (with possible power loss) and written to, while all earlier
/// damage stays on disk.
#[test]
fn repeated_damage_is_reported_and_repaired() {
    let (mut repaired, mut refused) = (0, 0);
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let (mut model, mut random) = (Model::new(), Random(seed));
        let mut original = Original { contents: Contents::default(), history: BTreeSet::new() };
        for incarnation in 0..8 {
            let (mut log, recovery) = open(&disk, &small()).unwrap();
            model.recover(Contents::of(&log, &recovery));
            // Only damage sectors from before the last sync, because a lost sector of the last batch looks like a
            // torn write.
            let mut old = Vec::new();
            for round in 0..4 {
                if round == 3 {
                    old = all_sectors(&disk);
                }
                for _ in 0..=random.below(3) {
                    model.stage(&mut log, &mut random);
                }
                // Always write something, whatever the random choices.
                let (last, term) = model.last();
                let payload = vec![1; 100 + random.index_below(2000)].into();
                let entry = Entry::new(last + 1, term, EntryKind::Command, payload);
                model.submit(&mut log, Op::Append(vec![entry]));
                log.write().unwrap();
                model.acknowledge(log.sync().unwrap());
                if random.below(3) == 0 {
                    log.upkeep().unwrap();
                }
                let entries = log.reader().read(1, u64::MAX, usize::MAX).unwrap();
                let entries = entries.iter().map(|e| (e.index, e.term, e.checksum));
                original.history.extend(entries);
            }
            if random.below(3) == 0 {
                log.close().unwrap();
            } else {
                drop(log);
            }
            disk.crash();
            let fork = disk.fork(incarnation);
            let (log, recovery) = open(&fork, &small()).unwrap();
            original.contents = Contents::of(&log, &recovery);
            drop(log);
            let (name, sector) = &old[random.index_below(old.len())];
            let at = sector * 512 + random.below(512);
            if random.below(4) == 0 {
                disk.zero_sector(name, *sector);
            } else {
                disk.corrupt(name, at, 1 << random.below(8));
            }
            let what = format!("seed {seed}, life {incarnation}: byte {at} of {name}");
            if random.below(2) == 0 {
                // The power fails during the repair.
                disk.cut_power_after(random.below(40));
                if let Ok((mut log, _)) = open(&disk, &small()) {
                    for (ticket, op) in (1..).zip(original.repair_ops(&log, &what)) {
                        log.stage(ticket, op);
                    }
                    drop(log.write().and_then(|()| log.sync()));
                }
                disk.crash();
            }
            match original.check_damaged(&disk, &what) {
                Outcome::Harmless => {}
                Outcome::Repaired => repaired += 1,
                Outcome::Refused => {
                    refused += 1;
                    break;
                }
            }
        }
    }
    assert!(repaired > 10 * refused && repaired > 300, "{repaired} repaired, {refused} refused");
}

/// Returns the non-empty sectors of all files.
fn all_sectors(disk: &SimDisk) -> Vec<(String, u64)> {
    let sectors = |name: String| {
        disk.used_sectors(&name).into_iter().map(move |sector| (name.clone(), sector))
    };
    disk.names().into_iter().flat_map(sectors).collect()
}

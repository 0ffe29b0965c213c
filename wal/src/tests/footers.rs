//! Recovery from footers must match recovery by a full scan.

use std::{fs, path::Path, sync::Arc};

use proptest::{collection::vec, prelude::*};
use tempfile::{TempDir, tempdir};

use super::{IDENTITY, entry, io, small};
use crate::{
    Entry, EntryKind, HardState, Log, Op, Overlay, Recovery, TailVerdict, Vote, recovery,
    recovery::{Footers, Metadata, Recovered},
};

/// One step of a history. Numbers are reduced modulo their valid range.
#[derive(Clone, Debug)]
enum Step {
    Append {
        count: u64,
        len: usize,
        kind: EntryKind,
    },
    TruncateBy(u64),
    Term,
    Bind(u64),
    Write,
    Upkeep,
    /// Purges up to this many entries before the last.
    Purge(u64),
    Reopen {
        orderly: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let kind = prop_oneof![
        17 => Just(EntryKind::Command),
        2 => Just(EntryKind::Config),
        1 => Just(EntryKind::Checkpoint),
    ];
    prop_oneof![
        8 => (0..30u64, 0..3000usize, kind)
            .prop_map(|(count, len, kind)| Step::Append { count, len, kind }),
        1 => (0..12u64).prop_map(Step::TruncateBy),
        1 => (0..300u64).prop_map(Step::TruncateBy),
        2 => Just(Step::Term),
        1 => (0..40u64).prop_map(Step::Bind),
        6 => Just(Step::Write),
        3 => Just(Step::Upkeep),
        1 => (0..200u64).prop_map(Step::Purge),
        1 => any::<bool>().prop_map(|orderly| Step::Reopen { orderly }),
    ]
}

struct History {
    log: Option<Log>,
    ticket: u64,
    first: u64,
    last: (u64, u64),
    term: u64,
}

impl History {
    fn stage(&mut self, op: Op) {
        self.ticket += 1;
        self.log.as_mut().unwrap().stage(self.ticket, op);
    }

    fn run(&mut self, dir: &Path, step: &Step) {
        match *step {
            Step::Append { count, len, kind } => {
                let first = self.last.0 + 1;
                let entries = (first..first + count).map(|index| {
                    let payload = entry(index, self.term, len).payload;
                    Entry::new(index, self.term, kind, payload)
                });
                self.stage(Op::Append(entries.collect()));
                if count > 0 {
                    self.last = (self.last.0 + count, self.term);
                }
            }
            Step::TruncateBy(count) => {
                let index = self.last.0.saturating_sub(count).max(self.first - 1);
                self.last.1 = self.log.as_ref().unwrap().reader().term_of(index).unwrap();
                self.last.0 = index;
                self.stage(Op::TruncateAfter(index));
            }
            Step::Term => {
                self.term += 1;
                let vote = Vote { node: self.term, store: u128::from(self.term) << 99 };
                let voted_for = self.term.is_multiple_of(2).then_some(vote);
                self.stage(Op::HardState(HardState { term: self.term, voted_for }));
            }
            Step::Bind(node) => self.stage(Op::Bind { node, store: u128::from(self.ticket) }),
            Step::Write => {
                let log = self.log.as_mut().unwrap();
                log.write().unwrap();
                log.sync().unwrap();
            }
            Step::Purge(count) => {
                let log = self.log.as_mut().unwrap();
                log.write().unwrap();
                log.sync().unwrap();
                let upto = self.last.0.saturating_sub(count);
                // Only retained entries may be truncated.
                let first = log.purge(upto).unwrap();
                assert_eq!(log.reader().bounds(), (first, self.last.0));
                assert!(first <= self.first.max(upto + 1));
                self.first = first;
            }
            Step::Upkeep => self.log.as_mut().unwrap().upkeep().unwrap(),
            Step::Reopen { orderly } => {
                let mut log = self.log.take().unwrap();
                log.write().unwrap();
                log.sync().unwrap();
                if orderly {
                    log.close().unwrap();
                } else {
                    drop(log);
                }
                compare(dir);
                self.log = Some(Log::open(io(dir), small()).unwrap().0);
                self.ticket = 0;
            }
        }
    }
}

/// Recovers with and without footers, read-only, and compares. Returns the result with footers.
fn compare(dir: &Path) -> Recovery {
    assert_eq!(state(dir, Footers::Used), state(dir, Footers::Ignored));
    let (recovery, entries) = contents(dir, Footers::Used);
    let (scanned, scanned_entries) = contents(dir, Footers::Ignored);
    assert!(entries == scanned_entries, "the same entries");
    let scanned = Recovery { scanned_bytes: recovery.scanned_bytes, ..scanned };
    assert_eq!(recovery, scanned);
    recovery
}

/// The contents visible to a caller.
fn contents(dir: &Path, footers: Footers) -> (Recovery, Vec<Entry>) {
    let overlay = Arc::new(Overlay::over(io(dir)).unwrap());
    let (log, recovery) = Log::open_with(overlay, small(), footers).unwrap();
    let first = recovery.first_index;
    let entries = log.reader().read(first, u64::MAX, usize::MAX).unwrap();
    for index in (first..=recovery.last.0).rev().step_by(7) {
        let alone = log.reader().entry(index).unwrap().unwrap();
        assert_eq!(alone, entries[usize::try_from(index - first).unwrap()]);
    }
    (recovery, entries)
}

/// The internal state that the next batch depends on.
fn state(dir: &Path, footers: Footers) -> String {
    let overlay = Overlay::over(io(dir)).unwrap();
    let (_, _, metadata) = Metadata::open(&overlay).unwrap();
    let recovered = recovery::recover(&overlay, &metadata, footers).unwrap();
    let Recovered { replay, tail, active, first_seqs, .. } = recovered;
    let (seq, chain, epoch, counts) = (replay.seq, replay.chain, replay.epoch, replay.truncations);
    let end = active.map(|(segment, end)| (segment.id, end));
    let footer_data = replay.footer_data;
    format!("{seq} {chain} {epoch} {counts} {tail:?} {end:?} {first_seqs:?} {footer_data:?}")
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, ..ProptestConfig::default() })]

    #[test]
    fn footer_recovery_matches_full_scan(steps in vec(step(), 0..120)) {
        let dir = tempdir().unwrap();
        Log::create(&io(dir.path()), IDENTITY, &small()).unwrap();
        let log = Some(Log::open(io(dir.path()), small()).unwrap().0);
        let mut history = History { log, ticket: 0, first: 1, last: (0, 0), term: 1 };
        for step in &steps {
            history.run(dir.path(), step);
        }
        for orderly in [true, false] {
            history.run(dir.path(), &Step::Reopen { orderly });
        }
    }
}

/// A log of several segments, shut down cleanly.
fn stopped() -> TempDir {
    let dir = tempdir().unwrap();
    Log::create(&io(dir.path()), IDENTITY, &small()).unwrap();
    let (mut log, _) = Log::open(io(dir.path()), small()).unwrap();
    for index in 1..=200 {
        log.stage(index, Op::Append(vec![entry(index, 1 + index / 90, 1000)]));
        log.write().unwrap();
    }
    log.close().unwrap();
    dir
}

fn segments(dir: &Path) -> Vec<std::path::PathBuf> {
    let files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut segments: Vec<_> =
        files.filter(|path| path.extension().is_some_and(|it| it == "wal")).collect();
    segments.sort_unstable();
    segments
}

#[test]
fn clean_shutdown_avoids_scan() {
    let dir = stopped();
    let recovery = compare(dir.path());
    assert_eq!(recovery.tail, TailVerdict::Stopped);
    assert_eq!(recovery.scanned_bytes, 0);
    assert!(segments(dir.path()).len() > 4);
}

/// F19: a corrupt footer costs time, not data.
#[test]
fn corrupt_footer_is_ignored() {
    let dir = stopped();
    let whole = compare(dir.path());
    for (number, path) in segments(dir.path()).into_iter().enumerate() {
        let bytes = fs::read(&path).unwrap();
        // The sparse index, the summary, the trailer.
        for at in [56 * 1024 + 40, bytes.len() - 80, bytes.len() - 20] {
            let mut corrupted = bytes.clone();
            corrupted[at] ^= 4;
            fs::write(&path, &corrupted).unwrap();
            let recovery = compare(dir.path());
            assert_eq!(recovery.last, whole.last, "segment {number}, byte {at}");
        }
        fs::write(&path, &bytes).unwrap();
    }
}

/// F19: reads through a footer are verified too, and intact entries stay readable.
#[test]
fn entries_around_corruption_in_sealed_segment_are_readable() {
    let dir = stopped();
    let path = segments(dir.path()).remove(1);
    let bytes = fs::read(&path).unwrap();
    let (log, recovery) = Log::open(io(dir.path()), small()).unwrap();
    let all = log.reader().read(1, 200, usize::MAX).unwrap();
    drop(log);
    let mut lost = 0;
    for at in (4096 + 512..40 * 1024).step_by(1021) {
        let mut corrupted = bytes.clone();
        corrupted[at] ^= 0x80;
        fs::write(&path, &corrupted).unwrap();
        let overlay = Arc::new(Overlay::over(io(dir.path())).unwrap());
        let (log, _) = Log::open_with(overlay, small(), Footers::Used).unwrap();
        let mut bad = 0;
        for index in 1..=recovery.last.0 {
            match log.reader().entry(index) {
                Ok(found) => assert_eq!(found.unwrap(), all[usize::try_from(index).unwrap() - 1]),
                Err(_) => bad += 1,
            }
        }
        assert!(bad <= 1, "a flip at {at} takes {bad} entries away");
        lost += bad;
    }
    assert!(lost > 10, "{lost}");
}

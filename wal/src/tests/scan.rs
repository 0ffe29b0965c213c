//! Long sequential reads return what reading entry by entry returns.

use std::{assert_matches, fs, ops::ControlFlow, os::unix::fs::FileExt as _};

use proptest::prelude::*;
use tempfile::tempdir;

use super::{entries, fresh, reopen, small};
use crate::{Entry, EntryRef, Error, HardState, Log, Op, Options, Reader, format::segment};

fn options(tail_cache_bytes: usize) -> Options {
    let (segment_bytes, batch_bytes_max) = (1 << 20, 1 << 20);
    Options { segment_bytes, batch_bytes_max, tail_cache_bytes, ..small() }
}

fn commit(log: &mut Log, ticket: &mut u64, ops: impl IntoIterator<Item = Op>) {
    for op in ops {
        *ticket += 1;
        log.stage(*ticket, op);
    }
    log.upkeep().unwrap();
    log.write().unwrap();
}

/// Asserts that a scan and long reads from `first` both return `expected`. Returns the error that ends each.
fn check(reader: &Reader, first: u64, last: u64, expected: &[Entry]) -> [Option<Error>; 2] {
    let mut read = Vec::new();
    let read_error = loop {
        match reader.read(first + read.len() as u64, last, 100_000) {
            Ok(more) if more.is_empty() => break None,
            Ok(more) => {
                assert!(more.iter().map(|it| it.payload.len() + 32).sum::<usize>() <= 100_000);
                read.extend(more);
            }
            Err(error) => break Some(error),
        }
    };
    assert!(read == expected, "{} entries instead of {}", read.len(), expected.len());
    [read_error, scan(reader, first, last, expected)]
}

fn scan(reader: &Reader, first: u64, last: u64, expected: &[Entry]) -> Option<Error> {
    let mut expected = expected.iter();
    let scanned = reader.scan(first, last, |entry| {
        assert_eq!(Some(entry), expected.next().map(EntryRef::from));
        ControlFlow::<()>::Continue(())
    });
    assert_eq!(expected.len(), 0);
    scanned.err()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Each batch may truncate some entries, and then has entries of one size.
    #[test]
    fn truncated_entries_stay_hidden(
        batches in prop::collection::vec((prop::option::weighted(0.3, 1..300_usize), 1..400_u64, 0..1_200_usize), 1..24),
        (from, to) in (any::<prop::sample::Index>(), any::<prop::sample::Index>()),
        tail_cache_bytes in prop_oneof![Just(0), Just(50_000)],
    ) {
        let (dir, options) = (tempdir().unwrap(), options(tail_cache_bytes));
        let (mut log, _) = fresh(dir.path(), &options);
        let (mut model, mut ticket) = (Vec::new(), 0);
        for (term, (truncated, count, len)) in (1..).zip(batches) {
            model.truncate(model.len().saturating_sub(truncated.unwrap_or(0)));
            let kept = model.len() as u64;
            let new = entries(kept + 1..=kept + count, term, len);
            model.extend(new.clone());
            let state = Op::HardState(HardState { term, voted_for: None });
            let truncation = truncated.map(|_| Op::TruncateAfter(kept));
            commit(&mut log, &mut ticket, [state].into_iter().chain(truncation).chain([Op::Append(new)]));
        }
        let from = from.index(model.len());
        let to = from + to.index(model.len() - from);
        for _ in 0..2 {
            for (first, last) in [(0, model.len() - 1), (from, to)] {
                let errors = check(&log.reader(), first as u64 + 1, last as u64 + 1, &model[first..=last]);
                prop_assert!(errors.iter().all(Option::is_none), "{errors:?}");
            }
            log.close().unwrap();
            (log, _) = reopen(dir.path(), &options);
        }
    }
}

/// A log whose 1,000 entries are in batches of 100.
fn filled(dir: &std::path::Path) -> (Log, Vec<Entry>) {
    let (mut log, _) = fresh(dir, &Options { small_segment_bytes: 1 << 20, ..options(0) });
    let (model, mut ticket) = (entries(1..=1_000, 1, 300), 0);
    for batch in model.chunks(100) {
        commit(&mut log, &mut ticket, [Op::Append(batch.to_vec())]);
    }
    (log, model)
}

#[test]
fn a_corrupt_entry_ends_the_scan_and_loses_no_other() {
    for (is_scan_first, index) in [(true, 50), (true, 450), (false, 450)] {
        let dir = tempdir().unwrap();
        let (log, model) = filled(dir.path());
        let path = dir.path().join(segment::name_of(1));
        let head = [index, 1_u64].map(u64::to_le_bytes).concat();
        let at = fs::read(&path).unwrap().windows(17).position(|it| {
            it.starts_with(&head) && it[16] == model[usize::try_from(index).unwrap() - 1].payload[0]
        });
        let file = fs::File::options().write(true).open(path).unwrap();
        file.write_all_at(b"rot", at.unwrap() as u64 + 100).unwrap();
        let (before, after) = model.split_at(usize::try_from(index).unwrap() - 1);
        let first = is_scan_first.then(|| scan(&log.reader(), 1, 1_000, before));
        for error in first.into_iter().chain(check(&log.reader(), 1, 1_000, before)) {
            assert_matches!(error, Some(Error::Faulty { index: at, .. }) if at == index,
                "{error:?}");
        }
        assert!(check(&log.reader(), index + 1, 1_000, &after[1..]).iter().all(Option::is_none));
    }
}

#[cfg(target_os = "linux")] // It reads `/proc`.
#[test]
fn a_scan_takes_few_reads_and_stops_when_asked() {
    let dir = tempdir().unwrap();
    let (log, model) = filled(dir.path());
    let reads = || {
        let text = fs::read_to_string("/proc/thread-self/io").unwrap();
        text.split_whitespace().nth(5).unwrap().parse::<u64>().unwrap()
    };
    let overhead = reads().abs_diff(reads());
    let before = reads();
    assert!(scan(&log.reader(), 1, u64::MAX, &model).is_none());
    assert!(reads() - before - overhead <= 3, "336 kB take two reads and one for the last entry");
    let stop = |entry: EntryRef<'_>| match entry.index {
        ..700 => ControlFlow::Continue(()),
        index => ControlFlow::Break(index),
    };
    assert_eq!(log.reader().scan(1, 1_000, stop).unwrap(), ControlFlow::Break(700));
}

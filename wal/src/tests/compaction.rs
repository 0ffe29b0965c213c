//! Properties of the history: live entries read back unchanged, an erasing compaction leaves no dead bytes, and
//! lost entries are reported and kept until repaired.

use std::{collections::BTreeSet, fs, path::Path, sync::Arc};

use proptest::{collection::vec, prelude::any, prop_assert_eq, proptest};

use super::{IDENTITY, archive::file, fresh, io, small};
use crate::{
    Archive, Entry, EntryKind, Error, IndexSet, Log, Op, Options, Reader, RetainFilter, RottenPart,
};

/// Entries from a few bytes to several blocks, each with unique contents.
pub(super) fn message(index: u64) -> Entry {
    let word = u128::from(index + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    let len = if index.is_multiple_of(37) { 9000 } else { 16 + index * 31 % 500 };
    let len = usize::try_from(len).unwrap();
    let payload = word.to_le_bytes().repeat(len / 16 + 1)[..len].to_vec();
    Entry::new(index, 1 + index / 100, EntryKind::Command, payload.into())
}

pub(super) fn append(log: &mut Log, ticket: &mut u64, upto: u64) {
    let first = log.reader().bounds().1 + 1;
    for index in first..=upto {
        *ticket += 1;
        log.stage(*ticket, Op::Append(vec![message(index)]));
        log.write().unwrap();
    }
    log.sync().unwrap();
}

fn retain_filter(live: &BTreeSet<u64>, upto: u64, erases: bool) -> RetainFilter {
    RetainFilter { live: Arc::new(live.iter().copied().collect()), live_at: upto, upto, erases }
}

/// Compacts to completion in small steps and returns the lost entries.
pub(super) fn compact(archive: &Archive, reader: &Reader, filter: RetainFilter) -> IndexSet {
    let mut compaction = archive.compact(reader, filter);
    while compaction.step(5000).unwrap() {}
    compaction.lost().clone()
}

pub(super) fn open(dir: &Path) -> Archive {
    Archive::open(io(dir), IDENTITY, &small()).unwrap()
}

/// The bytes of all history files.
pub(super) fn stored(dir: &Path) -> Vec<u8> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let is_history = |path: &std::path::PathBuf| path.to_str().unwrap().contains("history-");
    let padded = |path| {
        let mut bytes = fs::read(path).unwrap();
        bytes.resize(bytes.len().next_multiple_of(8), 0);
        bytes
    };
    paths.filter(is_history).flat_map(padded).collect()
}

/// The entries up to `last` that have bytes in `bytes`. Frames are 8-byte aligned.
pub(super) fn remains(bytes: &[u8], last: u64) -> BTreeSet<u64> {
    let words: BTreeSet<&[u8]> = bytes.windows(16).step_by(8).collect();
    (1..=last).filter(|&index| words.contains(&message(index).payload[..16])).collect()
}

/// Asserts that all live entries up to `upto` are readable, singly and in bulk, and others only if `may_have`.
pub(super) fn expect(archive: &Archive, live: &BTreeSet<u64>, upto: u64, may_have_more: bool) {
    for index in 1..=upto + 1 {
        let found = archive.entry(index).unwrap();
        if live.contains(&index) && index <= upto {
            assert_eq!(found, Some(message(index)));
        } else {
            assert!(found.is_none() || may_have_more && found == Some(message(index)), "{index}");
        }
    }
    let (mut after, mut all) = (0, Vec::new());
    loop {
        let some = archive.entries(after, upto, 3000).unwrap();
        let Some(last) = some.last() else { break };
        after = last.index;
        all.extend(some);
    }
    all.retain(|entry| live.contains(&entry.index));
    assert!(all.into_iter().eq(live.range(..=upto).map(|&index| message(index))));
}

proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { cases: 24, ..Default::default() })]

    /// Covers any order of writes, deletions and compactions.
    #[test]
    fn live_entries_are_kept_and_dead_ones_erased(
        rounds in vec((1..400_u64, 0..100_u64, any::<u64>(), any::<bool>(), any::<bool>()), 1..5),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (mut log, _) = fresh(dir.path(), &small());
        let mut archive = open(dir.path());
        let (mut live, mut last, mut ticket) = (BTreeSet::new(), 0, 0);
        for (more, deleted_percent, draw, erases, reopens) in rounds {
            live.extend(last + 1..=last + more);
            last += more;
            append(&mut log, &mut ticket, last);
            live.retain(|index| index.wrapping_mul(draw | 1) >> 32 & 127 >= deleted_percent);
            let upto = archive.upto() + draw % (last - archive.upto() + 1);
            let lost = compact(&archive, &log.reader(), retain_filter(&live, upto, erases));
            prop_assert_eq!(lost, IndexSet::default());
            if reopens {
                archive = open(dir.path());
            }
            prop_assert_eq!(archive.upto(), upto);
            expect(&archive, &live, upto, !erases);
            if erases {
                let kept = live.range(..=upto).copied().collect();
                prop_assert_eq!(remains(&stored(dir.path()), last), kept);
            }
        }
    }
}

#[test]
fn compaction_reclaims_space_and_merges_small_files() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    let (archive, mut ticket) = (open(dir.path()), 0);
    let mut live: BTreeSet<u64> = BTreeSet::new();
    // Compact after each small batch of entries.
    for last in (50..=3000).step_by(50) {
        live.extend(last - 49..=last);
        append(&mut log, &mut ticket, last);
        compact(&archive, &log.reader(), retain_filter(&live, last, false));
    }
    let size = |live: &BTreeSet<u64>| -> usize {
        live.iter().map(|&index| 32 + message(index).payload.len().next_multiple_of(8)).sum()
    };
    let files = || fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
    let files = || files().filter(|path| path.to_str().unwrap().contains("history-")).count();
    let bound = |live: &BTreeSet<u64>| 2 * size(live) / (64 * 1024) + 1;
    assert!(files() <= bound(&live), "{} files", files());
    // Delete half of the entries, then nearly all.
    for every in [2, 50] {
        live.retain(|index| index.is_multiple_of(every));
        compact(&archive, &log.reader(), retain_filter(&live, 3000, false));
        let (stored, wanted) = (stored(dir.path()).len(), size(&live) + 4200 * files());
        assert!(stored * 100 <= wanted * 115, "{stored} bytes for {wanted}");
        assert!(files() <= bound(&live), "{} files", files());
        expect(&archive, &live, 3000, true);
    }
}

/// For corruption anywhere in a file, affected entries are reported and the rest are readable. Compaction drops
/// nothing, and restores the file once they are repaired.
#[test]
fn lost_entries_are_reported_and_repairable() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { segment_bytes: 1 << 20, ..small() };
    let (mut log, _) = fresh(dir.path(), &options);
    append(&mut log, &mut 0, 300);
    let live: BTreeSet<u64> = (1..=300).filter(|index| index % 3 > 0).collect();
    let open = || Archive::open(io(dir.path()), IDENTITY, &options).unwrap();
    compact(&open(), &log.reader(), retain_filter(&live, 300, false));
    let find = || file(dir.path(), "history-");
    let good = fs::read(find()).unwrap();
    let end = good.len();
    let places = [4096, 4100, 9000, 20_000, end / 2, end - 600, end - 100, end - 1];
    for (from, to) in places.into_iter().flat_map(|at| [(at, at + 1), (at, (at + 5000).min(end))]) {
        let mut bytes = fs::read(find()).unwrap();
        bytes[from..to].iter_mut().for_each(|byte| *byte ^= 0x55);
        fs::write(find(), bytes).unwrap();
        let archive = open();
        let mut lost = BTreeSet::new();
        for index in 1..=300 {
            match archive.entry(index) {
                Ok(found) => assert_eq!(found, live.contains(&index).then(|| message(index))),
                Err(Error::Rotten { path, offset, .. }) => {
                    assert_eq!(path, find());
                    assert!(
                        (from as u64..to as u64 + 9100).contains(&(offset + 9100)),
                        "{offset}: {from}"
                    );
                    lost.extend(live.contains(&index).then_some(index));
                }
                Err(error) => panic!("{error}"),
            }
        }
        assert!(lost.len() <= 2 + (to - from) / 40, "{from}: {lost:?}");
        // Deleting other entries meanwhile has no effect on this.
        let reported = compact(&archive, &log.reader(), retain_filter(&live, 300, true));
        assert_eq!(reported, lost.iter().copied().collect());
        for &index in &lost {
            archive.entry(index).unwrap_err();
            assert!(archive.put_back(message(index)));
            assert_eq!(archive.entry(index).unwrap(), Some(message(index)));
        }
        let reported = compact(&archive, &log.reader(), retain_filter(&live, 300, true));
        assert_eq!(reported, IndexSet::default());
        expect(&open(), &live, 300, false);
    }
}

/// Truncation at any offset loses one contiguous range.
#[test]
fn truncated_file_is_reported_and_repaired() {
    for cut in [1, 100, 700, 9_500, 30_000] {
        let dir = tempfile::tempdir().unwrap();
        let options = Options { segment_bytes: 1 << 20, ..small() };
        let (mut log, _) = fresh(dir.path(), &options);
        append(&mut log, &mut 0, 300);
        let live: BTreeSet<u64> = (1..=300).collect();
        let open = || Archive::open(io(dir.path()), IDENTITY, &options).unwrap();
        compact(&open(), &log.reader(), retain_filter(&live, 300, false));
        let history = file(dir.path(), "history-");
        let bytes = fs::read(&history).unwrap();
        fs::write(&history, &bytes[..bytes.len() - cut]).unwrap();
        let (archive, mut found) = (open(), Vec::new());
        let mut scrub = archive.scrub();
        while scrub.step(&mut found).unwrap() > 0 {}
        for rot in &found {
            let RottenPart::Entries { first, last } = rot.part else { panic!("{rot:?}") };
            assert!(first <= last && last <= 300, "{rot:?}");
            assert!((first..=last).all(|index| archive.put_back(message(index))));
        }
        assert_eq!(
            compact(&archive, &log.reader(), retain_filter(&live, 300, true)),
            IndexSet::default()
        );
        expect(&open(), &live, 300, false);
    }
}

/// Discarding a log that ends before the checkpoint keeps its live entries.
#[test]
fn discarded_log_keeps_its_live_entries() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    append(&mut log, &mut 0, 300);
    let live: BTreeSet<u64> = (1..=400).filter(|index| index % 3 > 0).collect();
    let archive = open(dir.path());
    archive.take_over(&log.reader(), live.iter().copied().collect(), 400).unwrap();
    assert_eq!((archive.upto(), archive.live_at()), (300, 400));
    for index in 1..=300 {
        let kept = live.contains(&index).then(|| message(index));
        assert_eq!(archive.entry(index).unwrap(), kept);
    }
}

/// Corruption in one file blocks neither purging the log nor dropping other dead entries.
#[test]
fn lost_entries_do_not_block_compaction() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { segment_bytes: 1 << 20, ..small() };
    let (mut log, _) = fresh(dir.path(), &options);
    let mut ticket = 0;
    append(&mut log, &mut ticket, 300);
    let mut live: BTreeSet<u64> = (1..=300).collect();
    let open = || Archive::open(io(dir.path()), IDENTITY, &options).unwrap();
    compact(&open(), &log.reader(), retain_filter(&live, 300, false));
    let history = file(dir.path(), "history-");
    let mut bytes = fs::read(&history).unwrap();
    bytes[9000] ^= 1;
    fs::write(&history, bytes).unwrap();
    // The dead entry makes the compaction read the damaged file.
    live.remove(&1);
    for last in [400, 500] {
        append(&mut log, &mut ticket, last);
        live.extend(last - 99..=last);
        live.retain(|index| *index <= 300 || index % 2 > 0);
        let archive = open();
        let lost = compact(&archive, &log.reader(), retain_filter(&live, last, true));
        assert!(lost.next(1).is_some_and(|index| index <= 300) && lost.next(301).is_none());
        assert_eq!(archive.upto(), last);
        for index in 301..=last {
            let kept = live.contains(&index).then(|| message(index));
            assert_eq!(archive.entry(index).unwrap(), kept);
        }
        let dead: Vec<u64> = (301..=last).filter(|index| !live.contains(index)).collect();
        let remains = remains(&stored(dir.path()), last);
        assert!(dead.iter().all(|index| !remains.contains(index)));
    }
}

/// An entry that no node has is excluded once, but is live again in the next state.
#[test]
fn excluded_entry_is_missing_and_blocks_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    append(&mut log, &mut 0, 300);
    let archive = open(dir.path());
    compact(&archive, &log.reader(), retain_filter(&BTreeSet::new(), 100, false));
    log.purge(100).unwrap();
    let lost = compact(&archive, &log.reader(), retain_filter(&[50, 150].into(), 200, false));
    assert_eq!(lost, [50].into_iter().collect());
    compact(&archive, &log.reader(), retain_filter(&[150].into(), 200, false));
    assert_eq!((archive.upto(), archive.entry(150).unwrap()), (200, Some(message(150))));
}

#[test]
fn with_little_room_the_emptiest_files_go_first_and_make_room_for_the_others() {
    const LAST: u64 = 800;
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    append(&mut log, &mut 0, LAST);
    let (archive, reader) = (open(dir.path()), log.reader());
    compact(&archive, &reader, retain_filter(&(1..=LAST).collect(), LAST, false));
    let before = stored(dir.path()).len();
    let peak_without_room = |live: &BTreeSet<u64>| {
        let mut compaction = archive.compact(&reader, retain_filter(live, LAST, false)).within(0);
        let mut peak = 0;
        while compaction.step(5000).unwrap() {
            peak = stored(dir.path()).len().max(peak);
        }
        (peak, compaction.is_out_of_room())
    };

    // Every file has some live entries, so none can be rewritten.
    let scattered: BTreeSet<u64> = (1..=LAST).filter(|index| index % 20 != 0).collect();
    assert_eq!(peak_without_room(&scattered), (0, true));

    // The last files have none, and deleting them makes room to rewrite the first.
    let live: BTreeSet<u64> = scattered.range(..LAST / 2).copied().collect();
    let (peak, is_out_of_room) = peak_without_room(&live);
    assert!(peak <= before && !is_out_of_room, "{peak} of {before}");
    assert_eq!(remains(&stored(dir.path()), LAST), live);
}

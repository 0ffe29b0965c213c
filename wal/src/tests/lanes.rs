//! Version 2 of the archive: bulk entries have their own files, and costs follow what changed.

use std::{
    assert_matches,
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use proptest::{collection::vec, prelude::any, prop_assert, prop_assert_eq, proptest};

use super::{
    IDENTITY,
    compaction::{append, compact, expect, message, open, remains, stored},
    fresh, io, small,
};
use crate::{
    Archive, CheckpointId, Error, File, FileLayer, IndexSet, Io, IoLayer, Log, RetainFilter,
};

/// Runs of bulk entries, between runs of small ones.
const fn is_bulk(index: u64) -> bool {
    index % 50 >= 20
}

fn marked(live: &BTreeSet<u64>) -> IndexSet {
    let part = |wanted| live.iter().copied().filter(|it| is_bulk(*it) == wanted).collect();
    IndexSet::with_bulk(part(false), part(true))
}

fn filter(live: IndexSet, upto: u64, erases: bool) -> RetainFilter {
    RetainFilter { live: Arc::new(live), live_at: upto, upto, erases }
}

/// The entries up to `last` in each history file.
fn contents(dir: &Path, last: u64) -> BTreeMap<String, BTreeSet<u64>> {
    let names = io(dir).list().unwrap().into_iter().filter(|name| name.starts_with("history-"));
    names.map(|name| (name.clone(), remains(&fs::read(dir.join(name)).unwrap(), last))).collect()
}

fn are_apart(dir: &Path, last: u64) -> bool {
    let is_uniform = |all: &BTreeSet<u64>| {
        all.iter().all(|it| is_bulk(*it)) || !all.iter().any(|it| is_bulk(*it))
    };
    contents(dir, last).values().all(is_uniform)
}

/// A log and its archive, with the entries up to `last` in the history.
fn filled(dir: &Path, last: u64) -> (Log, Archive, BTreeSet<u64>) {
    let (mut log, _) = fresh(dir, &small());
    append(&mut log, &mut 0, last);
    let (archive, live) = (open(dir), (1..=last).collect());
    compact(&archive, &log.reader(), filter(marked(&live), last, false));
    // The second compaction merges small files.
    compact(&archive, &log.reader(), filter(marked(&live), last, false));
    (log, archive, live)
}

proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { cases: 24, ..Default::default() })]

    /// Covers an upgrade at any time, and a live set without marks after it.
    #[test]
    fn live_entries_are_kept_and_dead_ones_erased_across_the_upgrade(
        rounds in vec((1..500_u64, 0..60_u64, any::<u64>(), any::<[bool; 2]>()), 1..6),
        upgrade_round in 0..3_usize,
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (mut log, _) = fresh(dir.path(), &small());
        let mut archive = open(dir.path());
        let (mut live, mut last, mut ticket) = (BTreeSet::new(), 0, 0);
        for (round, (more, deleted, draw, [erases, reopens])) in rounds.into_iter().enumerate() {
            live.extend(last + 1..=last + more);
            last += more;
            append(&mut log, &mut ticket, last);
            live.retain(|index| index.wrapping_mul(draw | 1) >> 32 & 127 >= deleted);
            let set = if round < upgrade_round { live.iter().copied().collect() } else { marked(&live) };
            let lost = compact(&archive, &log.reader(), filter(set, last, erases));
            prop_assert_eq!(lost, IndexSet::default());
            if reopens {
                archive = open(dir.path());
            }
            expect(&archive, &live, last, !erases);
            if erases {
                prop_assert_eq!(&remains(&stored(dir.path()), last), &live);
            }
        }
        for _ in 0..40 {
            compact(&archive, &log.reader(), filter(marked(&live), last, false));
        }
        prop_assert!(!archive.has_mixed_files() && are_apart(dir.path(), last));
        compact(&archive, &log.reader(), filter(live.iter().copied().collect(), last, true));
        expect(&open(dir.path()), &live, last, false);
    }
}

#[test]
fn erasing_rewrites_only_the_files_of_the_dead_entries() {
    const LAST: u64 = 3000;
    let dir = tempfile::tempdir().unwrap();
    let (log, archive, mut live) = filled(dir.path(), LAST);
    assert!(are_apart(dir.path(), LAST));
    for dead in [vec![1001], (1..LAST).step_by(50).collect(), vec![1530]] {
        let before = contents(dir.path(), LAST);
        live.retain(|index| !dead.contains(index));
        compact(&archive, &log.reader(), filter(marked(&live), LAST, true));
        let after = contents(dir.path(), LAST);
        for (name, entries) in before {
            let has_dead = dead.iter().any(|index| entries.contains(index));
            assert_eq!(after.contains_key(&name), !has_dead, "{name} after erasing {dead:?}");
        }
        assert_eq!(remains(&stored(dir.path()), LAST), live);
    }
}

#[test]
fn a_live_set_without_marks_erases_in_both_lanes() {
    const LAST: u64 = 300;
    for dead in (95..=125).step_by(5) {
        let dir = tempfile::tempdir().unwrap();
        let (log, archive, mut live) = filled(dir.path(), LAST);
        live.remove(&dead);
        compact(&archive, &log.reader(), filter(live.iter().copied().collect(), LAST, true));
        assert_eq!(remains(&stored(dir.path()), LAST), live, "after erasing {dead}");
    }
}

/// The marks only decide where an entry is stored.
#[test]
fn changed_marks_lose_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (log, archive, live) = filled(dir.path(), 600);
    let flipped = live.iter().copied().filter(|index| !is_bulk(*index)).collect();
    let flipped = live.iter().copied().collect::<IndexSet>().with_bulk(flipped);
    assert_eq!(compact(&archive, &log.reader(), filter(flipped, 600, true)), IndexSet::default());
    expect(&archive, &live, 600, false);
}

#[test]
fn a_changed_mark_hides_no_dead_entry() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    append(&mut log, &mut 0, 10);
    let (archive, mut live) = (open(dir.path()), BTreeSet::from_iter(1..=10));
    let set = |live: &BTreeSet<u64>, bulk: &[u64]| {
        IndexSet::from_iter(live.iter().copied()).with_bulk(bulk.iter().copied().collect())
    };
    compact(&archive, &log.reader(), filter(set(&live, &[3, 8]), 10, false));
    live.remove(&5);
    compact(&archive, &log.reader(), filter(set(&live, &[8]), 10, true));
    expect(&archive, &live, 10, false);
    assert_eq!(remains(&stored(dir.path()), 10), live);
}

proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { cases: 64, ..Default::default() })]

    /// Each round has new marks or none. Its few entries make it likely that a file's count is right by chance.
    #[test]
    fn an_erasure_leaves_each_live_entry_once_whatever_the_marks(
        rounds in vec((0..8_u64, any::<Option<u64>>(), vec(1..30_u64, 0..3)), 2..7),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let (mut log, _) = fresh(dir.path(), &small());
        let archive = open(dir.path());
        let (mut live, mut last, mut ticket) = (BTreeSet::new(), 0, 0);
        for (more, marks, dead) in rounds {
            live.extend(last + 1..=last + more);
            last += more;
            append(&mut log, &mut ticket, last);
            live.retain(|index| !dead.contains(index));
            let mut set = IndexSet::from_iter(live.iter().copied());
            if let Some(marks) = marks {
                set = set.with_bulk(live.iter().copied().filter(|it| marks >> it & 1 == 1).collect());
            }
            let lost = compact(&archive, &log.reader(), filter(set, last, true));
            prop_assert_eq!(lost, IndexSet::default());
            expect(&archive, &live, last, false);
            let mut copies = Vec::from_iter(contents(dir.path(), last).into_values().flatten());
            copies.sort_unstable();
            prop_assert_eq!(copies, Vec::from_iter(live.iter().copied()));
        }
    }
}

#[test]
fn a_transfer_separates_the_lanes_and_resumes() {
    let dir = tempfile::tempdir().unwrap();
    let (live, state) = ((1..=1500).collect(), b"state");
    let id = CheckpointId { index: 1500, term: 1, bytes: 5, checksum: crc32fast::hash(state) };
    for upto in [700, 1500] {
        let mut staging = open(dir.path()).stage(id).unwrap();
        staging
            .write_checkpoint(&state[usize::try_from(staging.checkpoint_bytes()).unwrap()..])
            .unwrap();
        let found = (staging.history_upto() + 1..=upto).map(message).collect();
        staging.add(&marked(&live), found, upto).unwrap();
        // The first attempt ends like a crash, in the middle of two files.
        if upto == id.index {
            assert!(staging.adopt().unwrap());
        }
    }
    assert!(are_apart(dir.path(), 1500));
    expect(&open(dir.path()), &live, 1500, false);
}

/// Counts the history files that were opened, and those that are open now.
#[derive(Debug)]
struct Counting(Arc<dyn Io>, Arc<[AtomicUsize; 2]>);
#[derive(Debug)]
struct Counted(Box<dyn File>, Arc<[AtomicUsize; 2]>);

impl IoLayer for Counting {
    fn below(&self) -> &dyn Io {
        &*self.0
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        let file = self.0.open(name)?;
        if !name.starts_with("history-") {
            return Ok(file);
        }
        for count in &*self.1 {
            count.fetch_add(1, Ordering::Relaxed);
        }
        Ok(Box::new(Counted(file, Arc::clone(&self.1))))
    }
}

impl FileLayer for Counted {
    fn below(&self) -> &dyn File {
        &*self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.1[1].fetch_sub(1, Ordering::Relaxed);
    }
}

#[test]
fn files_are_opened_on_demand_and_few_stay_open() {
    const LAST: u64 = 6000;
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _, mut live) = filled(dir.path(), LAST);
    let files = contents(dir.path(), 0).len();
    let counts = Arc::<[AtomicUsize; 2]>::default();
    let counted = || counts.each_ref().map(|count| count.load(Ordering::Relaxed));
    let counting = Arc::new(Counting(io(dir.path()), Arc::clone(&counts)));
    let archive = Archive::open(counting, IDENTITY, &small()).unwrap();
    compact(&archive, &log.reader(), filter(marked(&live), LAST, true));
    assert_eq!(counted(), [1, 1], "of {files} files");
    expect(&archive, &live, LAST, false);
    assert!(files > 50 && counted()[1] == 32, "{:?} of {files}", counted());

    // A snapshot keeps the files that are removed meanwhile, and then closes them.
    log.purge(LAST).unwrap();
    let mut snapshot = archive.snapshot(&log.reader(), LAST).unwrap();
    live.clear();
    compact(&archive, &log.reader(), filter(marked(&live), LAST, true));
    assert_eq!(contents(dir.path(), 0).len(), 0);
    assert_eq!(snapshot.next(usize::MAX).unwrap().first(), Some(&message(1)));
    drop(snapshot);
    assert_eq!(counted()[1], 0);
}

#[test]
fn a_damaged_list_file_is_replaced_and_a_lost_one_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let (log, archive, live) = filled(dir.path(), 1500);
    let list = || io(dir.path()).list().unwrap().into_iter().find(|it| it.starts_with("list-"));
    let path = dir.path().join(list().unwrap());
    fs::remove_file(&path).unwrap();
    let refused = Archive::open(io(dir.path()), IDENTITY, &small());
    assert_matches!(refused, Err(Error::Damaged { path: named, .. }) if named == path);

    // The running archive still knows its files.
    let mut scrub = archive.scrub();
    while scrub.step(&mut Vec::new()).unwrap() > 0 {}
    compact(&archive, &log.reader(), filter(marked(&live), 1500, false));
    expect(&open(dir.path()), &live, 1500, false);
}

//! Recovery when `MANIFEST` or `VOTE` is damaged. Each of these files holds two copies of its contents, called
//! slots.

use std::assert_matches;

use simulator::{
    crash::{IDENTITY, open, small},
    sim::disk::SimDisk,
};
use wal::{
    Damage, Entry, EntryKind, Error, FaultyKind, HardState, Identity, Log, Op, Recovery, SlotState,
    TailVerdict, inspect,
};

use crate::wal_repair::{Outcome, sample_log};

/// The two files, each with its slot size in sectors.
const FILES: [(&str, u64); 2] = [("MANIFEST", 128), ("VOTE", 8)];

/// A named way of damaging a sector.
type SectorFault = (&'static str, fn(&SimDisk, &str, u64));
const SECTOR_FAULTS: [SectorFault; 4] = [
    ("zeroed", |disk, name, sector| disk.zero_sector(name, sector)),
    ("corrupt", |disk, name, sector| disk.corrupt(name, sector * 512 + 40, 1)),
    ("reverted", |disk, name, sector| disk.revert_sector(name, sector)),
    ("unreadable", |disk, name, sector| disk.make_sector_unreadable(name, sector)),
];

/// Asserts that both slots of each file are readable and have the same sequence number.
fn expect_equal_slots(disk: &SimDisk, what: &str) {
    let found = inspect(&disk.io()).unwrap();
    for file in [found.manifest, found.vote] {
        let [SlotState::Readable { seq: first }, SlotState::Readable { seq: second }] = file.slots
        else {
            panic!("{what}: {file:?}");
        };
        assert_eq!(first, second, "{what}");
    }
}

/// F14, F17: any damage to one slot of either file loses nothing, and the next recovery repairs it.
#[test]
fn a_bad_slot_loses_nothing() {
    for closed in [false, true] {
        let (disk, original) = sample_log(closed);
        expect_equal_slots(&disk, "a log in use");
        for (name, size) in FILES {
            for (damage, inject) in SECTOR_FAULTS {
                for slot in 0..2 {
                    let disk = disk.fork(slot);
                    inject(&disk, name, slot * size);
                    let what = format!("slot {slot} of {name} {damage} ({closed})");
                    original.expect_intact(&disk, &what);
                    disk.crash();
                    expect_equal_slots(&disk, &what);
                }
            }
        }
    }
}

/// F17: if a file is truncated before or within its second slot, that slot counts as bad, and recovery rewrites it.
#[test]
fn truncated_slot_loses_nothing() {
    let (disk, original) = sample_log(true);
    for (name, size) in FILES {
        for left in [0, 100] {
            let disk = disk.fork(1);
            let file = disk.io().open(name).unwrap();
            file.set_len(size * 512 + left).unwrap();
            file.sync_data().unwrap();
            original.expect_intact(&disk, name);
            disk.crash();
            expect_equal_slots(&disk, name);
        }
    }
}

/// F17, F20: the state survives a crash at any point while recovery rewrites both files.
#[test]
fn a_crash_while_rewriting_slots_leaves_one_intact() {
    let (disk, original) = sample_log(false);
    let whole = disk.fork(1);
    drop(open(&whole, &small()).unwrap());
    for call in 0..whole.calls() - disk.calls() {
        for seed in 0..4 {
            let disk = disk.fork(seed);
            disk.cut_power_after(call);
            drop(open(&disk, &small()));
            disk.crash();
            original.expect_intact(&disk.fork(seed), &format!("a crash at {call}"));
        }
    }
}

/// F12, F17: power fails while a bad slot is rewritten, leaving garbage. The good slot is written only afterwards.
#[test]
fn crash_while_repairing_bad_slot_keeps_the_good_one() {
    let (disk, original) = sample_log(true);
    let whole = disk.fork(1);
    drop(open(&whole, &small()).unwrap());
    let calls = whole.calls() - disk.calls();
    for (name, size) in FILES {
        for slot in 0..2 {
            let bad = disk.fork(1);
            bad.corrupt(name, slot * size * 512 + 40, 1);
            for call in 0..calls {
                let disk = bad.fork(call);
                disk.set_garbage(true);
                disk.cut_power_after(call);
                drop(open(&disk, &small()));
                disk.crash();
                let what = format!("slot {slot} of {name}, a crash at {call}");
                let (log, recovery) = open(&disk, &small()).unwrap();
                assert_eq!(recovery.rebuilt, [], "{what}");
                assert!(recovery.is_whole(), "{what}: {recovery:?}");
                original.expect_readable_entries(&log, &recovery, &what);
            }
        }
    }
}

/// A named way of losing a whole file.
type Loss = (&'static str, fn(&SimDisk, &str));
const LOSSES: [Loss; 3] = [
    ("is gone", SimDisk::lose),
    ("is zeros", |disk, name| {
        for sector in disk.used_sectors(name) {
            disk.zero_sector(name, sector);
        }
    }),
    ("cannot be read", |disk, name| {
        for sector in disk.used_sectors(name) {
            disk.make_sector_unreadable(name, sector);
        }
    }),
];

/// Asserts that recovery reports this file as rebuilt.
#[track_caller]
fn expect_rebuilt(recovery: &Recovery, name: &str, what: &str) {
    let [rebuilt] = &recovery.rebuilt[..] else { panic!("{what}: {recovery:?}") };
    assert!(rebuilt.path.ends_with(name), "{what}: {rebuilt:?}");
    assert_matches!(rebuilt.damage, Damage::FileMissing | Damage::BothSlots, "{what}");
}

#[track_caller]
fn expect_refused(disk: &SimDisk, name: &str, what: &str) {
    let image = disk.image();
    match open(disk, &small()) {
        Err(error @ Error::Damaged { .. }) => {
            assert!(error.to_string().contains(name), "{what}: {error}");
        }
        other => panic!("{what}: {:?}", other.map(|(_, recovery)| recovery)),
    }
    disk.crash();
    assert_eq!(disk.image(), image, "{what}: nothing is changed");
}

/// F17, F23: the manifest or the vote file is lost after a clean shutdown. The other file confirms the shutdown, so
/// nothing is lost and the file is rebuilt.
#[test]
fn either_file_is_rebuilt_after_clean_shutdown() {
    let (disk, original) = sample_log(true);
    for (name, _) in FILES {
        for (loss, lose) in LOSSES {
            let disk = disk.fork(1);
            lose(&disk, name);
            let what = format!("{name} {loss}");
            let (log, recovery) = open(&disk, &small()).unwrap();
            expect_rebuilt(&recovery, name, &what);
            assert_eq!(recovery.tail, TailVerdict::Stopped, "{what}");
            assert!(recovery.is_whole() && recovery.found.is_empty(), "{what}: {recovery:?}");
            original.expect_readable_entries(&log, &recovery, &what);
            drop(log);
            disk.crash();
            expect_equal_slots(&disk, &what);
            let (_, recovery) = open(&disk, &small()).unwrap();
            assert_eq!(recovery.rebuilt, [], "{what}");
            disk.kill();
            original.expect_intact(&disk, &what);
        }
    }
}

/// F16, F23: without the manifest or a clean shutdown, a later segment may be missing. All data is kept, and the
/// end stays uncertain across restarts until it is settled.
#[test]
fn without_a_manifest_the_end_of_a_killed_log_is_in_doubt() {
    let (disk, original) = sample_log(false);
    for (loss, lose) in LOSSES {
        let disk = disk.fork(1);
        lose(&disk, "MANIFEST");
        for opening in 0..3 {
            let (log, recovery) = open(&disk, &small()).unwrap();
            let what = format!("MANIFEST {loss}, opening {opening}");
            if opening == 0 {
                expect_rebuilt(&recovery, "MANIFEST", &what);
            }
            assert_eq!(recovery.tail, TailVerdict::Unknown, "{what}");
            assert_eq!(recovery.found[0].damage, Damage::Unlisting, "{what}");
            let [range] = recovery.faulty[..] else { panic!("{what}: {recovery:?}") };
            assert_eq!(range.kind, FaultyKind::EndUnknown, "{what}");
            let entries = log.reader().read(1, u64::MAX, usize::MAX).unwrap();
            assert!(entries == original.contents.entries, "{what}");
            drop(log);
            disk.crash();
        }
        assert_eq!(original.check_damaged(&disk, loss), Outcome::Repaired);
    }
}

/// F23: if a segment is lost with the manifest, its entries are reported as faulty or the end is uncertain.
#[test]
fn segment_lost_with_the_manifest_is_detected() {
    let (disk, original) = sample_log(false);
    for name in disk.names().iter().filter(|name| name.starts_with("seg-")) {
        let disk = disk.fork(1);
        disk.lose("MANIFEST");
        disk.lose(name);
        match open(&disk, &small()) {
            Ok((log, recovery)) => {
                assert_eq!(recovery.tail, TailVerdict::Unknown, "{name}");
                assert!(!recovery.is_whole(), "{name}");
                let held = |entry: &Entry| original.contents.entries.contains(entry);
                let read =
                    (1..=recovery.last.0).filter_map(|index| log.reader().entry(index).ok()?);
                assert!(read.into_iter().all(|entry| held(&entry)), "{name}");
            }
            Err(Error::Damaged { .. }) => {}
            Err(error) => panic!("{name}: {error}"),
        }
    }
}

/// F17: a vote cannot be repaired from peers, so without the vote file the log's tail must be certain.
#[test]
fn vote_is_recovered_from_the_log_only_if_its_end_is_certain() {
    let (disk, original) = sample_log(false);
    for (loss, lose) in LOSSES {
        let whole = disk.fork(1);
        lose(&whole, "VOTE");
        let (log, recovery) = open(&whole, &small()).unwrap();
        expect_rebuilt(&recovery, "VOTE", loss);
        assert_eq!(recovery.tail, TailVerdict::CleanEnd);
        original.expect_readable_entries(&log, &recovery, loss);
        drop(log);
        whole.crash();
        original.expect_intact(&whole, loss);

        // Make the log's end uncertain: either a middle sector of the last batch is lost, or its header is corrupt.
        for (damage, inject, sector) in
            [("torn", SECTOR_FAULTS[0].1, 2), ("suspect", SECTOR_FAULTS[1].1, 0)]
        {
            let (disk, first) = voted();
            inject(&disk, SEGMENT, first + sector);
            lose(&disk, "VOTE");
            expect_refused(&disk, "VOTE", &format!("VOTE {loss}, the end {damage}"));
        }
        let both = disk.fork(3);
        lose(&both, "VOTE");
        lose(&both, "MANIFEST");
        if Log::exists(&both.io()).unwrap() {
            match Log::open(both.io(), small()) {
                Err(Error::Damaged { .. }) => {}
                other => panic!("{loss}: {:?}", other.map(|(_, recovery)| recovery)),
            }
        }
    }
}

/// F22: all files must have the same identity.
#[test]
fn without_a_manifest_a_segment_of_another_log_is_refused() {
    let (disk, _) = sample_log(true);
    let other = SimDisk::new(8);
    let identity = Identity { store: IDENTITY.store + 1, ..IDENTITY };
    Log::create(&other.io(), identity, &small()).unwrap();
    let name = "seg-00000000000000000001.wal";
    for foreign in [name, "seg-00000000000000000042.wal"] {
        let disk = disk.fork(1);
        disk.lose(foreign);
        let mut bytes = vec![0; 64 * 1024];
        other.io().open(name).unwrap().read_at(&mut bytes, 0).unwrap();
        let file = disk.io().create(foreign).unwrap();
        file.write_at(&bytes, 0).unwrap();
        file.sync_all().unwrap();
        disk.io().sync_dir().unwrap();
        disk.lose("MANIFEST");
        disk.crash();
        expect_refused(&disk, foreign, foreign);
    }
}

/// A log that was opened but never written is not mistaken for an interrupted creation, even if one metadata file
/// is lost.
#[test]
fn opened_empty_log_is_not_recreated() {
    let disk = SimDisk::new(5);
    drop(open(&disk, &small()).unwrap());
    disk.crash();
    for (name, _) in FILES {
        let disk = disk.fork(1);
        disk.lose(name);
        assert!(Log::exists(&disk.io()).unwrap(), "without {name}");
        let (_, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.identity, recovery.last), (IDENTITY, (0, 0)));
        expect_rebuilt(&recovery, name, name);
        assert_eq!(recovery.is_whole(), name == "VOTE", "{recovery:?}");
    }
}

/// F17, F20: power fails at every call of a recovery that rebuilds a file, and again in the next one. The final
/// result matches the first.
#[test]
fn crash_while_rebuilding_a_file_changes_nothing() {
    for closed in [false, true] {
        let (disk, original) = sample_log(closed);
        for (name, _) in FILES {
            for (loss, lose) in LOSSES {
                let lost = disk.fork(1);
                lose(&lost, name);
                // After a crash, an unreadable file may be readable again with its old contents.
                let may_return = loss == "cannot be read";
                let is_whole = closed || name == "VOTE";
                let whole = lost.fork(1);
                drop(open(&whole, &small()).unwrap());
                for call in 0..whole.calls() - lost.calls() {
                    for seed in 0..3 {
                        let disk = lost.fork(call * 8 + seed);
                        for _ in 0..2 {
                            disk.cut_power_after(call);
                            drop(open(&disk, &small()));
                            disk.crash();
                        }
                        let what = format!("{name} {loss} ({closed}), a crash at {call}");
                        let (log, recovery) = open(&disk, &small()).unwrap();
                        original.expect_readable_entries(&log, &recovery, &what);
                        let is_right = recovery.is_whole() == is_whole || may_return;
                        assert!(is_right, "{what}: {recovery:?}");
                        let entries = log.reader().read(1, u64::MAX, usize::MAX).unwrap();
                        assert!(entries == original.contents.entries, "{what}");
                    }
                }
            }
        }
    }
}

const SEGMENT: &str = "seg-00000000000000000001.wal";
const NEWEST: HardState = HardState { term: 7, voted_for: None };

/// Returns a log whose last batch raises the term and spans several sectors, and the number of that batch's first
/// sector.
fn voted() -> (SimDisk, u64) {
    let disk = SimDisk::new(6);
    let (mut log, _) = open(&disk, &small()).unwrap();
    let entry = |index| Entry::new(index, 1, EntryKind::Command, vec![1; 3000].into());
    for index in 1..=2 {
        if index == 2 {
            log.stage(2, Op::HardState(NEWEST));
        }
        log.stage(index + index / 2, Op::Append(vec![entry(index)]));
        log.write().unwrap();
        log.sync().unwrap();
    }
    drop(log);
    disk.crash();
    let last = disk.used_sectors(SEGMENT).into_iter().max().unwrap();
    (disk, last - 6)
}

/// F17: the newest term is stored in both the log and the vote file, so it survives the loss of a metadata file.
#[test]
fn the_newest_term_survives_the_loss_of_either_metadata_file() {
    for (name, _) in FILES {
        let (disk, _) = voted();
        disk.lose(name);
        let (_, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.hard_state, recovery.last), (NEWEST, (2, 1)), "without {name}");
    }
}

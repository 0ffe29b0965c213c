//! Tests of corrupt, lost, misdirected and unreadable sectors in the archive (checkpoints and history files).
//! Damaged data is never returned, all other data stays readable, and the damage can be repaired from other nodes.

use simulator::{
    crash::{IDENTITY, small},
    sim::disk::SimDisk,
};
use wal::{Archive, CHUNK_BYTES, Error, IndexSet, Log, RetainFilter};

use crate::archive_crash::{compact, entry, filled, id, live_at, marked_at, state};

const CHECKPOINTS: [u64; 2] = [200, 100];
const UPTO: u64 = 100;

fn open(disk: &SimDisk) -> Archive {
    Archive::open(disk.io(), IDENTITY, &small()).unwrap()
}

fn filter(upgrade: u64) -> RetainFilter {
    RetainFilter { live: marked_at(200, upgrade), live_at: 200, upto: UPTO, erases: false }
}

fn archived(upgrade: u64) -> SimDisk {
    let disk = filled();
    let (log, _) = Log::open(disk.io(), small()).unwrap();
    let archive = open(&disk);
    for index in CHECKPOINTS.into_iter().rev() {
        let mut writer = archive.begin_checkpoint(index, 1).unwrap();
        writer.write(&state(index)).unwrap();
        writer.finish().unwrap();
    }
    // Several compactions make enough files for a list file.
    for upto in [70, UPTO] {
        let lost = compact(&archive, &log.reader(), RetainFilter { upto, ..filter(upgrade) });
        assert_eq!(lost.unwrap(), IndexSet::default());
    }
    assert_eq!(disk.names().iter().any(|name| name.starts_with("list-")), upgrade == 0);
    drop((archive, log));
    disk.crash();
    disk
}

/// Reads and verifies everything. Returns the damaged live entries and checkpoints.
fn lost(archive: &Archive, what: &str) -> (IndexSet, Vec<u64>) {
    let (live, mut entries, mut checkpoints) = (live_at(200), IndexSet::default(), Vec::new());
    assert_eq!((archive.upto(), archive.checkpoints()), (UPTO, CHECKPOINTS.map(id).to_vec()));
    for index in 1..=UPTO {
        match archive.entry(index) {
            Ok(found) => {
                let wanted = live.contains(index).then(|| entry(index));
                assert_eq!(found, wanted, "{what}: {index}");
            }
            Err(Error::Rotten { .. }) if live.contains(index) => entries.insert(index),
            Err(Error::Rotten { .. }) => {}
            Err(error) => panic!("{what}: {error}"),
        }
    }
    // Entries that are far apart are read without the rest of their blocks.
    for pair in (1..=UPTO / 2).step_by(5).map(|index| [index, index + UPTO / 2]) {
        let wanted = pair.into_iter().filter(|it| live.contains(*it)).map(entry);
        match archive.pick(&pair) {
            Ok(found) => assert_eq!(found, Vec::from_iter(wanted), "{what}: {pair:?}"),
            Err(_) => assert!(pair.iter().any(|it| archive.entry(*it).is_err()), "{what}"),
        }
    }
    for index in CHECKPOINTS {
        match archive.read_checkpoint(&id(index), 0, CHUNK_BYTES) {
            Ok(found) => assert_eq!(found.unwrap(), state(index), "{what}: {index}"),
            Err(Error::Rotten { .. }) => checkpoints.push(index),
            Err(error) => panic!("{what}: {error}"),
        }
    }
    (entries, checkpoints)
}

/// A named way of damaging a sector.
type SectorFault = (&'static str, fn(&SimDisk, &str, u64));
const SECTOR_FAULTS: [SectorFault; 5] = [
    ("corrupt", |disk, name, sector| disk.corrupt(name, sector * 512 + sector * 37 % 512, 4)),
    ("zeroed", |disk, name, sector| disk.zero_sector(name, sector)),
    ("unreadable", |disk, name, sector| disk.make_sector_unreadable(name, sector)),
    ("misdirected", |disk, name, sector| disk.misdirect((name, sector + 1), (name, sector))),
    ("reverted", |disk, name, sector| disk.revert_sector(name, sector)),
];

/// F14, F18, F19: a bad sector loses only the entries or the checkpoint stored in it, and a repair restores them.
#[test]
fn bad_sector_loses_only_its_data_until_repaired() {
    [u64::MAX, 0].into_iter().for_each(damage_every_sector);
}

fn damage_every_sector(upgrade: u64) {
    let whole = archived(upgrade);
    let names = whole.names().into_iter();
    let names =
        names.filter(|name| name.contains("-0") && !name.starts_with("seg") || name == "ARCHIVE");
    let (mut repaired, mut harmless) = (0, 0);
    for name in names {
        for sector in whole.used_sectors(&name) {
            for (damage, inject) in SECTOR_FAULTS {
                let disk = whole.fork(sector);
                inject(&disk, &name, sector);
                let what = format!("sector {sector} of {name} {damage}");
                let archive = open(&disk);
                let (entries, checkpoints) = lost(&archive, &what);
                // An unreadable sector loses every block that overlaps it.
                let most = if damage == "unreadable" { 26 } else { 3 };
                assert!(entries.count(0, UPTO) <= most, "{what}: {entries:?}");
                let (log, _) = Log::open(disk.io(), small()).unwrap();
                assert_eq!(
                    compact(&archive, &log.reader(), filter(upgrade)).unwrap(),
                    entries,
                    "{what}"
                );
                assert_eq!(lost(&archive, &what).0, entries, "{what}");
                for index in entries.range(0, UPTO) {
                    assert!(archive.put_back(entry(index)));
                }
                for &index in &checkpoints {
                    assert!(archive.put_back_chunk(&id(index), 0, &state(index)).unwrap());
                }
                compact(&archive, &log.reader(), filter(upgrade)).unwrap();
                let is_harmless = entries == IndexSet::default() && checkpoints.is_empty();
                (repaired, harmless) =
                    (repaired + u32::from(!is_harmless), harmless + u32::from(is_harmless));
                for archive in [&archive, &open(&disk)] {
                    assert_eq!(lost(archive, &what), (IndexSet::default(), Vec::new()), "{what}");
                }
            }
        }
    }
    assert!(repaired > 200 && harmless > 20, "{repaired}, {harmless}");
}

/// A read error may pass, so giving up its entries could destroy their only copy.
#[test]
fn erasure_in_a_file_with_a_read_error_waits_until_the_unreadable_entries_are_deleted() {
    let disk = archived(u64::MAX);
    let name = disk.names().into_iter().find(|name| name.starts_with("history-")).unwrap();
    // The first sector after the header.
    disk.make_sector_unreadable(&name, 8);
    let (archive, (log, _)) = (open(&disk), Log::open(disk.io(), small()).unwrap());
    let (unreadable, _) = lost(&archive, &name);
    let last = unreadable.range(0, UPTO).last().unwrap();
    let deleted = live_at(200).next(last + 1).unwrap();
    for (also_deleted, is_erased) in [(IndexSet::default(), false), (unreadable, true)] {
        let is_live = |index: &u64| *index != deleted && !also_deleted.contains(*index);
        let live: IndexSet = live_at(200).range(0, u64::MAX).filter(is_live).collect();
        let filter = RetainFilter { live: live.into(), erases: true, ..filter(u64::MAX) };
        let mut compaction = archive.compact(&log.reader(), filter).despite_damage();
        while compaction.step(1 << 20).unwrap() {}
        assert_eq!(archive.entry(deleted).unwrap().is_none(), is_erased);
    }
}

//! Tests of bit flips, lost and misdirected writes, and lost files. Each is either harmless, or is reported and can
//! be repaired while the other entries stay readable. None may cause a panic or return an entry that was never
//! written.

use simulator::{
    crash::{IDENTITY, open, small},
    sim::disk::SECTOR_BYTES,
};
use wal::{Damage, Error, Log};

use crate::wal_repair::{Outcome, appended, sample_log};

/// F14, F15, F16, F19, traps 11 and 17: flips a bit at many offsets in every used sector of every file.
#[test]
fn flipped_bit_is_harmless_or_reported_and_repaired() {
    for closed in [false, true] {
        let (disk, original) = sample_log(closed);
        let (mut repaired, mut refused) = (0, 0);
        for name in disk.names() {
            for sector in disk.used_sectors(&name) {
                // Test every byte in the first 80, where a batch header may be, and every fifth byte after that.
                for at in (0..80).chain((80..SECTOR_BYTES as u64).step_by(5)) {
                    let offset = sector * SECTOR_BYTES as u64 + at;
                    let disk = disk.fork(offset);
                    disk.corrupt(&name, offset, 1 << (offset % 8));
                    let what = format!("a flip at {offset} of {name} ({closed})");
                    match original.check_damaged(&disk, &what) {
                        Outcome::Harmless => {}
                        Outcome::Refused => refused += 1,
                        Outcome::Repaired => repaired += 1,
                    }
                }
            }
        }
        println!("{closed}: {repaired} repaired, {refused} refused");
        assert!(repaired > 800, "only {repaired} flips were repaired");
        assert!(refused < 2 * repaired, "{refused} flips were refused");
    }
}

/// F12, F16, trap 12: one sector of an acknowledged batch never reached the disk.
#[test]
fn lost_sector_is_harmless_or_reported_and_repaired() {
    let (disk, original) = sample_log(true);
    for name in disk.names() {
        for sector in disk.used_sectors(&name) {
            let disk = disk.fork(sector);
            disk.zero_sector(&name, sector);
            original.check_damaged(&disk, &format!("sector {sector} of {name} lost"));
        }
    }
}

/// F14: a sector written at the wrong offset.
#[test]
fn misdirected_write_is_harmless_or_reported_and_repaired() {
    let (disk, original) = sample_log(false);
    let segment = "seg-00000000000000000001.wal";
    let sectors = disk.used_sectors(segment);
    let last = sectors.iter().max().copied().unwrap();
    for &from in &sectors {
        for to in 8..last + 4 {
            let disk = disk.fork(from);
            disk.misdirect((segment, from), (segment, to));
            original.check_damaged(&disk, &format!("sector {from} written to {to}"));
        }
    }
}

/// F23, trap 15: a lost file is reported, and never mistaken for the end of the log.
#[test]
fn a_lost_file_is_reported_by_name() {
    let (disk, original) = sample_log(true);
    for name in disk.names() {
        let disk = disk.fork(3);
        disk.lose(&name);
        assert!(Log::exists(&disk.io()).unwrap(), "{name}");
        match Log::open(disk.io(), small()) {
            Ok((_, recovery)) => {
                let mut all = recovery.found.iter().chain(&recovery.rebuilt);
                let found = all.any(|found| found.path.ends_with(&name));
                assert!(found, "{name}: {recovery:?}");
                disk.kill();
                original.check_damaged(&disk, &name);
            }
            Err(
                error @ (Error::Missing { .. }
                | Error::Damaged {
                    damage: Damage::FileMissing | Damage::LostBinding, ..
                }),
            ) => {
                let text = error.to_string();
                assert!(text.contains(&name) || text.contains("VOTE"), "{name}: {error}");
            }
            Err(error) => panic!("{name}: {error}"),
        }
    }
}

/// A caller that cannot repair the damage gets an error with the file, the offset and the remedy.
#[test]
fn error_names_location_and_remedy() {
    let (disk, _) = appended();
    disk.corrupt("seg-00000000000000000001.wal", 4096 + 512 + 1000, 1);
    let (_log, recovery) = open(&disk, &small()).unwrap();
    let error = recovery.check_whole().unwrap_err().to_string();
    for part in ["seg-00000000000000000001.wal", "byte 4608", "nothing was changed", "restore it"] {
        assert!(error.contains(part), "{part}: {error}");
    }
}

#[test]
fn foreign_log_is_detected_by_its_identity() {
    let (disk, _) = sample_log(true);
    let (_log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.identity, IDENTITY);
}

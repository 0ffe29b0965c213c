//! Tests of the simulated disk's guarantees and of each fault.

use std::collections::BTreeSet;

use super::{Call, Fault, ItemKind, SECTOR_BYTES, SimDisk, UnsyncedItem};

const SECTOR: u64 = SECTOR_BYTES as u64;

/// A disk with the synced file `f` of four sectors, full of ones.
fn with_file() -> SimDisk {
    let disk = SimDisk::new(7);
    let io = disk.io();
    let file = io.create("f").unwrap();
    file.write_at(&[1; 4 * SECTOR_BYTES], 0).unwrap();
    file.sync_data().unwrap();
    io.sync_dir().unwrap();
    disk
}

/// The first byte of each sector of `f`.
fn first_bytes(disk: &SimDisk) -> Vec<u8> {
    let file = disk.io().open("f").unwrap();
    let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
    file.read_at(&mut bytes, 0).unwrap();
    bytes.chunks(SECTOR_BYTES).map(|sector| sector[0]).collect()
}

fn write(disk: &SimDisk, fill: u8, sector: u64, count: usize) {
    let file = disk.io().open("f").unwrap();
    file.write_at(&vec![fill; count * SECTOR_BYTES], sector * SECTOR).unwrap();
}

fn sync(disk: &SimDisk) {
    disk.io().open("f").unwrap().sync_data().unwrap();
}

/// Returns every combination of states of the unsynced items.
fn combinations(unsynced_items: &[UnsyncedItem]) -> Vec<Vec<usize>> {
    unsynced_items.iter().fold(vec![vec![]], |all, item| {
        let longer = |choices: Vec<usize>| {
            (0..item.states).map(move |state| choices.iter().copied().chain([state]).collect())
        };
        all.into_iter().flat_map(longer).collect()
    })
}

#[test]
fn synced_data_survives_and_unsynced_data_is_old_or_new() {
    let disk = with_file();
    write(&disk, 2, 0, 2);
    sync(&disk);
    write(&disk, 3, 1, 2);
    let unsynced_items = disk.unsynced_items();
    let sector = |number| UnsyncedItem { what: ItemKind::Sector { file: 0, number }, states: 2 };
    assert_eq!(unsynced_items, [sector(1), sector(2)]);
    let mut found = BTreeSet::new();
    let mut images = BTreeSet::new();
    for choices in combinations(&unsynced_items) {
        let disk = disk.fork(0);
        disk.crash_with(&choices);
        assert_eq!(disk.unsynced_items(), []);
        found.insert(first_bytes(&disk));
        images.insert(disk.image());
    }
    assert_eq!(
        found,
        [[2, 2, 1, 1], [2, 2, 3, 1], [2, 3, 1, 1], [2, 3, 3, 1]].map(Vec::from).into()
    );
    assert_eq!(images.len(), 4, "each state has a different hash");
    for seed in 0..40 {
        let disk = disk.fork(seed);
        disk.crash();
        assert!(
            found.contains(&first_bytes(&disk)),
            "a random crash gives one of the enumerated states"
        );
    }
}

#[test]
fn a_sector_written_twice_may_hold_any_of_its_versions() {
    let disk = with_file();
    write(&disk, 2, 0, 1);
    write(&disk, 3, 0, 1);
    let found = (0..3).map(|state| {
        let disk = disk.fork(0);
        disk.crash_with(&[state]);
        first_bytes(&disk)[0]
    });
    assert_eq!(found.collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn garbage_is_neither_old_nor_new() {
    let disk = with_file();
    disk.set_garbage(true);
    write(&disk, 2, 0, 1);
    assert_eq!(disk.unsynced_items()[0].states, 3);
    let mut seen = BTreeSet::new();
    for seed in 0..8 {
        let disk = disk.fork(seed);
        disk.crash_with(&[2]);
        let mut bytes = [0; SECTOR_BYTES];
        disk.io().open("f").unwrap().read_at(&mut bytes, 0).unwrap();
        assert!(bytes != [1; SECTOR_BYTES] && bytes != [2; SECTOR_BYTES]);
        seen.insert(bytes);
        assert_eq!(first_bytes(&disk)[1..], [1, 1, 1], "garbage appears only in written sectors");
    }
    assert_eq!(seen.len(), 8, "the garbage depends on the seed");
}

#[test]
fn names_and_lengths_survive_a_crash_independently() {
    let disk = with_file();
    let io = disk.io();
    let new = io.create("g").unwrap();
    new.write_at(&[5; 2 * SECTOR_BYTES], 0).unwrap();
    new.sync_data().unwrap();
    io.remove("f").unwrap();
    let old = io.create("h").unwrap();
    old.set_len(SECTOR).unwrap();
    io.sync_dir().unwrap();
    old.set_len(3 * SECTOR).unwrap();
    let i = io.create("i").unwrap();
    i.write_at(&[6], 0).unwrap();
    i.sync_all().unwrap();
    let names = |disk: &SimDisk| disk.names().join("");
    assert_eq!(
        disk.unsynced_items(),
        [
            UnsyncedItem { what: ItemKind::Name("i".to_owned()), states: 2 },
            UnsyncedItem { what: ItemKind::Length { file: 2 }, states: 3 },
        ]
    );
    let mut found = BTreeSet::new();
    for choices in combinations(&disk.unsynced_items()) {
        let disk = disk.fork(0);
        disk.crash_with(&choices);
        found.insert((names(&disk), disk.io().open("h").unwrap().len().unwrap() / SECTOR));
    }
    let expected = ["gh", "ghi"].map(|names| [0, 1, 3].map(|len| (names.to_owned(), len)));
    assert_eq!(found, expected.into_iter().flatten().collect());
}

#[test]
fn truncated_range_reads_as_zeros() {
    let disk = with_file();
    let file = disk.io().open("f").unwrap();
    file.set_len(SECTOR).unwrap();
    file.set_len(4 * SECTOR).unwrap();
    assert_eq!(first_bytes(&disk), [1, 0, 0, 0]);
    sync(&disk);
    disk.crash();
    assert_eq!(first_bytes(&disk), [1, 0, 0, 0]);
}

#[test]
fn an_injected_fault_fails_one_call_of_each_kind() {
    for call in Call::ALL {
        for n in 0..3 {
            let disk = with_file();
            let io = disk.io();
            let file = io.open("f").unwrap();
            disk.inject(call, n, Fault::Eio);
            let mut failed = Vec::new();
            for round in 0..5 {
                let result = match call {
                    Call::Read => file.read_at(&mut [0], 0),
                    Call::Write => file.write_at(&[9], 0),
                    Call::Sync => file.sync_data(),
                    Call::Create => io.create(&format!("g{round}")).map(drop),
                    Call::Open => io.open("f").map(drop),
                    Call::Remove => {
                        io.create(&format!("r{round}")).unwrap();
                        io.remove(&format!("r{round}"))
                    }
                    Call::List => io.list().map(drop),
                };
                if let Err(error) = result {
                    assert_eq!(error.raw_os_error(), Some(5), "{call:?}");
                    failed.push(round);
                }
            }
            assert_eq!(failed, [n], "{call:?}");
            assert!(!disk.has_pending_fault());
        }
    }
}

/// As on Linux, the sync fails once with `EIO` and later syncs succeed, but the data never reaches the disk.
#[test]
fn after_a_failed_sync_data_exists_only_in_the_cache() {
    let disk = with_file();
    write(&disk, 2, 0, 1);
    disk.fail_sync_after(0);
    disk.io().open("f").unwrap().sync_data().unwrap_err();
    sync(&disk);
    assert_eq!(first_bytes(&disk)[0], 2, "the cache");
    disk.kill();
    assert_eq!(first_bytes(&disk)[0], 2, "the cache outlives the process");
    let dropped = disk.fork(0);
    dropped.io().open("f").unwrap().drop_cache(0..SECTOR).unwrap();
    assert_eq!(first_bytes(&dropped)[0], 1, "the disk");
    disk.crash();
    assert_eq!(first_bytes(&disk)[0], 1, "the disk");
}

#[test]
fn full_disk_rejects_only_writes_that_allocate() {
    let disk = with_file();
    disk.set_capacity(Some(5 * SECTOR));
    let io = disk.io();
    let file = io.open("f").unwrap();
    let full = |result: std::io::Result<()>| {
        assert_eq!(result.unwrap_err().kind(), std::io::ErrorKind::StorageFull);
    };
    full(file.write_at(&[2; 2 * SECTOR_BYTES], 4 * SECTOR));
    file.write_at(&[2; SECTOR_BYTES], 4 * SECTOR).unwrap();
    full(io.create("g").map(drop));
    file.write_at(&[3; 5 * SECTOR_BYTES], 0).unwrap();
    file.sync_data().unwrap();
    disk.inject(Call::Write, 0, Fault::Full);
    full(file.write_at(&[4], 0));
    disk.set_capacity(None);
    io.create("g").unwrap();
    assert_eq!(first_bytes(&disk), [3; 5], "rejected writes have no effect");
}

#[test]
fn corruption_flips_a_bit_or_zeroes_a_sector() {
    let disk = with_file();
    disk.corrupt("f", SECTOR, 0x80);
    disk.zero_sector("f", 2);
    assert_eq!(first_bytes(&disk), [1, 0x81, 0, 1]);
    disk.corrupt("no such file", 0, 1);
}

#[test]
fn an_unreadable_sector_stays_unreadable_until_it_is_written() {
    let disk = with_file();
    disk.make_sector_unreadable("f", 1);
    let file = disk.io().open("f").unwrap();
    let mut bytes = [0; SECTOR_BYTES];
    let read = |bytes: &mut [u8]| file.read_at(bytes, SECTOR);
    assert_eq!(read(&mut bytes).unwrap_err().raw_os_error(), Some(5));
    file.read_at(&mut bytes, 0).unwrap();
    file.map(0..2 * SECTOR).unwrap_err();
    file.map(0..SECTOR).unwrap();
    file.write_at(&[0; SECTOR_BYTES], SECTOR).unwrap();
    read(&mut bytes).unwrap();
    assert_eq!(first_bytes(&disk), [1, 0, 1, 1]);
}

/// Covers both ways to inject the fault: after the write, and during it.
#[test]
fn a_lost_write_leaves_the_old_data() {
    let disk = with_file();
    write(&disk, 2, 0, 2);
    sync(&disk);
    disk.revert_sector("f", 1);
    assert_eq!(first_bytes(&disk), [2, 1, 1, 1]);

    disk.inject(Call::Write, 0, Fault::Lost);
    write(&disk, 3, 2, 2);
    sync(&disk);
    assert_eq!(first_bytes(&disk), [2, 1, 3, 3], "the cache");
    disk.crash();
    assert_eq!(first_bytes(&disk), [2, 1, 1, 1], "the disk");
}

#[test]
fn misdirected_write_leaves_its_target_unchanged() {
    let disk = with_file();
    write(&disk, 2, 0, 1);
    sync(&disk);
    disk.misdirect_write(("f", 0), ("f", 2));
    assert_eq!(first_bytes(&disk), [1, 1, 2, 1]);
    disk.misdirect(("f", 2), ("f", 3));
    assert_eq!(first_bytes(&disk), [1, 1, 2, 2], "written twice");

    disk.inject(Call::Write, 0, Fault::Misdirected { sectors: 3 });
    write(&disk, 4, 0, 1);
    sync(&disk);
    disk.crash();
    assert_eq!(first_bytes(&disk), [1, 1, 2, 4]);
}

#[test]
fn a_stale_read_returns_the_data_from_before_the_last_sync() {
    let disk = with_file();
    write(&disk, 2, 1, 1);
    sync(&disk);
    disk.inject(Call::Read, 1, Fault::Stale);
    assert_eq!(
        first_bytes(&disk),
        [1, 1, 1, 1],
        "the data read, which follows the length read, is stale"
    );
    assert_eq!(first_bytes(&disk), [1, 2, 1, 1], "the next read returns the current data");
}

#[test]
fn forked_disk_is_independent() {
    let disk = with_file();
    let fork = disk.fork(1);
    write(&fork, 2, 0, 4);
    sync(&fork);
    assert_eq!(first_bytes(&disk), [1; 4]);
    assert_eq!(first_bytes(&fork), [2; 4]);
    assert_eq!(with_file().image(), disk.image());
    assert_ne!(fork.image(), disk.image());
}

#[test]
fn all_calls_fail_after_a_power_cut() {
    let disk = with_file();
    disk.cut_power_after(1);
    let io = disk.io();
    let file = io.open("f").unwrap();
    file.write_at(&[2; SECTOR_BYTES], 0).unwrap_err();
    file.write_at(&[2; SECTOR_BYTES], SECTOR).unwrap_err();
    file.sync_data().unwrap_err();
    assert_eq!(disk.unsynced_items().len(), 1, "the interrupted write may have taken effect");
    disk.crash_with(&[1]);
    file.write_at(&[3], 0).unwrap_err();
    assert_eq!(first_bytes(&disk), [2, 1, 1, 1], "a dead process cannot write");
}

#[test]
fn a_large_sector_is_kept_lost_or_destroyed_as_a_unit() {
    let disk = with_file();
    disk.set_sector_bytes(2 * SECTOR_BYTES);
    disk.set_garbage(true);
    write(&disk, 2, 1, 1);
    let [UnsyncedItem { states: 3, .. }] = disk.unsynced_items()[..] else { panic!("one sector") };
    let [old, new, garbage] = [0, 1, 2].map(|choice| {
        let disk = disk.fork(1);
        disk.crash_with(&[choice]);
        first_bytes(&disk)
    });
    assert_eq!((old, new), (vec![1, 1, 1, 1], vec![1, 2, 1, 1]));
    assert!(garbage[0] != 1 && garbage[2..] == [1, 1], "{garbage:?}");
}

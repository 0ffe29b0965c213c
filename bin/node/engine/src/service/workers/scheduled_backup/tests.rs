//! Tests of the schedule, rotation, and attempts that fail halfway.

use std::{assert_matches, cell::Cell, fs, os::unix::fs::PermissionsExt as _};

use bytes::Bytes;
use futures_util::FutureExt as _;
use tempfile::TempDir;

use super::{
    directory::{FREE_BYTES_MIN, data_disk_floor},
    *,
};
use crate::{
    backup::{Head, Verdict, Writer},
    config::Storage,
    service::BackupFailed,
};

const DAY: Duration = Duration::from_hours(24);
const PREFIX: &str = "team-0000002a-node1-";

fn directory() -> (Directory, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_path_buf();
    (Directory { path, prefix: PREFIX.to_owned(), keep: 2, floor_bytes: 0 }, dir)
}

/// The backup of an empty chat.
fn valid_backup() -> Vec<u8> {
    let head = Head { index: 0, term: 0, time_us: 0, entries: 0, cluster_name: "team".to_owned() };
    let mut out = Vec::new();
    let mut writer = Writer::begin(&head, &mut out);
    let state = chat::State::new(chat::Genesis::default());
    let written = state.write_checkpoint(&mut |chunk: &[u8]| {
        writer.state(chunk, &mut out);
        Ok::<(), ()>(())
    });
    written.unwrap();
    writer.end(&mut out);
    out
}

/// Stores `bytes` in two chunks.
fn store(
    directory: &Directory,
    time_s: i64,
    bytes: &[u8],
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Written, ScheduledError> {
    writer::store(
        directory,
        &wal::IndexSet::default(),
        Verdict::Loads,
        time_s,
        is_cancelled,
        |send| {
            let mut chunks = bytes.chunks(bytes.len().div_ceil(2)).map(Bytes::copy_from_slice);
            chunks.try_for_each(send).map(|()| None).map_err(BackupFailed::Send)
        },
    )
}

fn names(directory: &Directory) -> Vec<String> {
    let entries = fs::read_dir(&directory.path).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn rotation_keeps_the_newest_although_the_clock_goes_back_and_spares_other_files() {
    let (directory, _dir) = directory();
    let others = [
        "friday.backup",
        "team-0000002a-node1-000001-19700101T000000Z-copy.backup",
        "team-0000002a-node1-000001-19700101T000000Z.backup.gz",
        "team-0000002a-node1-notes.tmp",
        "team-0000002a-node11-000001-19700101T000000Z.backup",
        "team-0000002a-node2-0123.tmp",
        "team-0000002b-node1-000001-19700101T000000Z.backup",
    ];
    for name in others {
        fs::write(directory.path.join(name), "not ours").unwrap();
    }
    fs::write(directory.temporary_path(), "left by a crash").unwrap();
    directory.remove_unfinished().unwrap();
    for time_s in [300, 200, 100] {
        store(&directory, time_s, &valid_backup(), &|| false).unwrap().rotation.unwrap();
    }
    let own = ["000002-19700101T000320Z", "000003-19700101T000140Z"];
    let mut expected = own.map(|rest| format!("{PREFIX}{rest}.backup")).to_vec();
    expected.extend(others.map(str::to_owned));
    expected.sort();
    assert_eq!(names(&directory), expected);
    let newest = directory.newest().unwrap().unwrap();
    assert_eq!((newest.time_s, newest.bytes), (100, valid_backup().len() as u64));
    assert_eq!(fs::metadata(newest.path).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_failed_attempt_leaves_no_file_and_deletes_none() {
    let (directory, _dir) = directory();
    let directory = Directory { keep: 1, ..directory };
    let valid = valid_backup();
    store(&directory, 1, &valid, &|| false).unwrap();
    let before = names(&directory);

    let mut corrupt = valid.clone();
    *corrupt.last_mut().unwrap() ^= 1;
    let error = store(&directory, 2, &corrupt, &|| false).unwrap_err();
    assert_matches!(error, ScheduledError::File(FileError::Damaged { .. }));

    let has_begun = Cell::new(false);
    let error = store(&directory, 2, &valid, &|| has_begun.replace(true)).unwrap_err();
    assert_matches!(error, ScheduledError::Interrupted);

    let directory = Directory { floor_bytes: u64::MAX, ..directory };
    let error = store(&directory, 2, &valid, &|| false).unwrap_err();
    assert_matches!(error, ScheduledError::NoSpace { .. });
    assert_eq!(names(&directory), before);
}

#[test]
fn lowering_keep_frees_space_on_a_full_disk() {
    let (directory, _dir) = directory();
    for time_s in [1, 2] {
        store(&directory, time_s, &valid_backup(), &|| false).unwrap();
    }
    let before = names(&directory);
    let directory = Directory { keep: 1, floor_bytes: u64::MAX, ..directory };
    store(&directory, 3, &valid_backup(), &|| false).unwrap_err();
    assert_eq!(names(&directory), before[1..]);
}

#[test]
fn the_floor_on_the_data_disk_is_above_the_start_of_quotas() {
    let floor = |reserve_bytes, segment_bytes, free_bytes, total_bytes| {
        let storage = Storage {
            segment_bytes,
            spare_segments: 2,
            reserve_bytes,
            scrub_bytes_per_s: 0,
            checkpoint_bytes: 0,
            verify_checkpoints: true,
        };
        data_disk_floor(&storage, free_bytes, total_bytes)
    };
    assert_eq!(floor(256 << 20, 64 << 20, 5 << 30, 5 << 30), (1_024 + 320) << 20);
    assert_eq!(floor(256 << 20, 64 << 20, 5 << 30, 50 << 30), (5_120 + 320) << 20);
    assert_eq!(
        floor(256 << 20, 64 << 20, 90 << 30, 1 << 40),
        (1_024 + 320) << 20,
        "quotas already apply"
    );
    assert_eq!(floor(0, 1 << 20, 5 << 30, 50 << 30), FREE_BYTES_MIN);
}

#[test]
fn a_restart_continues_the_schedule() {
    let delay = |age_s: i64| first_delay(DAY, 1_000_000 - age_s, 1_000_000).as_secs();
    assert_eq!([0, 400, 86_400, 900_000].map(delay), [86_400, 86_000, 0, 0]);
    assert_eq!([-400, -900_000].map(delay), [86_000, 0], "the clock went back");
}

#[test]
fn retries_back_off_up_to_an_hour_or_the_interval() {
    let delays = [0, 1, 2, 3, 11, u32::MAX].map(|failures| retry_delay(DAY, failures).as_secs());
    assert_eq!(delays, [5, 5, 10, 20, 3_600, 3_600]);
    assert_eq!(retry_delay(Duration::from_secs(7), 2).as_secs(), 7);
}

#[tokio::test]
async fn a_backup_that_is_overdue_by_the_date_does_not_wait_for_its_timer() {
    let hour = Duration::from_hours(1);
    let is_due =
        |age_s| wait_until_due(Instant::now() + hour, hour, move || age_s).now_or_never().is_some();
    assert_eq!([None, Some(3_600), Some(72_000)].map(is_due), [false, false, true]);
}

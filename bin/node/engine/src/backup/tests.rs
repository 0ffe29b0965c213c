//! Tests that the format is stable and that corruption and truncation are detected.

use bytes::Bytes;
use wal::{Entry, EntryKind};

use super::{
    BackupError, Head, PieceBuilder, PieceList, Reader, Writer, contents::Contents, piece_entries,
};

/// A small backup with a header, a state and entries.
fn sample() -> Vec<u8> {
    with_state(b"the state")
}

fn with_state(state: &[u8]) -> Vec<u8> {
    let head = Head {
        index: 9,
        term: 2,
        time_us: 1_767_225_600_000_000,
        entries: 2,
        cluster_name: "team".to_owned(),
    };
    let mut bytes = Vec::new();
    let mut writer = Writer::begin(&head, &mut bytes);
    writer.state(state, &mut bytes);
    for index in [4, 9] {
        let payload = Bytes::from_static(b"hello");
        writer.entry(&Entry::new(index, 1, EntryKind::Command, payload), &mut bytes);
    }
    writer.end(&mut bytes);
    bytes
}

/// A restore point with two pieces in `directory`, and the contents of those.
fn sample_point(directory: &str) -> (Vec<u8>, Vec<Bytes>) {
    let head = Reader::open(&sample()[..]).unwrap().head().clone();
    let piece = |index| {
        let mut builder = PieceBuilder::default();
        builder.add(&Entry::new(index, 1, EntryKind::Command, Bytes::from_static(b"hello")));
        builder.finish().unwrap()
    };
    let (pieces, files) = [4, 9].map(piece).into_iter().unzip();
    let list = PieceList { directory: directory.to_owned(), pieces };
    let mut bytes = Vec::new();
    let mut writer = Writer::begin_point(&head, None, None, &list, &mut bytes);
    writer.state(b"the state", &mut bytes);
    writer.end(&mut bytes);
    (bytes, files)
}

/// The state and the indexes of the entries.
fn read(bytes: &[u8]) -> Result<(Vec<u8>, Vec<u64>), BackupError> {
    let mut reader = Reader::open(bytes)?;
    let (mut state, mut indexes) = (Vec::new(), Vec::new());
    while let Some(chunk) = reader.state()? {
        state.extend_from_slice(&chunk);
    }
    while let Some(entry) = reader.entry()? {
        indexes.push(entry.index);
    }
    assert!(reader.digest().is_some());
    Ok((state, indexes))
}

#[test]
fn a_newer_version_is_not_reported_as_corruption() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let mut next = sample();
    next[8] += 2;
    std::fs::write(&file, next).unwrap();
    let error = Contents::of(&file).unwrap_err();
    assert_eq!(error.exit_code(), 2);
    let message =
        ": the backup has format version 3, but this program supports up to 2: use a newer release";
    assert!(error.to_string().ends_with(message), "{error}");
}

/// The format of version 1 is frozen: these bytes must stay readable and be written the same.
#[test]
fn golden_bytes_of_version_1() {
    let golden = include_str!("../../testdata/backup-v1.hex");
    let golden: String = golden.split_whitespace().collect();
    assert_eq!(hex::encode(sample()), golden);
    let (state, indexes) = read(&sample()).unwrap();
    assert_eq!((&state[..], &indexes[..]), (&b"the state"[..], &[4, 9][..]));
}

/// The same holds for a restore point and its pieces.
#[test]
fn golden_bytes_of_a_restore_point() {
    let (point, pieces) = sample_point("pieces");
    let golden = include_str!("../../testdata/point-v1.hex").split("\n\n");
    let golden: Vec<String> = golden.map(|file| file.split_whitespace().collect()).collect();
    assert_eq!(golden, [&point[..], &pieces[0], &pieces[1]].map(hex::encode));
    assert_eq!(read(&point).unwrap().0, b"the state");
    assert_eq!(piece_entries(&pieces[1]).unwrap()[0].index, 9);
}

#[test]
fn a_restore_point_cannot_name_pieces_elsewhere() {
    for directory in ["", "..", "../pieces", "/pieces", "a\nb"] {
        let error = read(&sample_point(directory).0).unwrap_err().to_string();
        assert!(error.starts_with("invalid directory"), "{directory}: {error}");
    }
}

#[test]
fn every_bit_flip_and_truncation_is_reported_with_its_offset() {
    check_damage_is_reported(&sample());
    check_damage_is_reported(&sample_point("pieces").0);
}

fn check_damage_is_reported(bytes: &[u8]) {
    for at in 0..bytes.len() {
        let error = read(&bytes[..at]).unwrap_err();
        let is_reported = match &error {
            BackupError::NotABackup => at < 8,
            BackupError::Truncated { offset } => *offset == at as u64,
            BackupError::Unreadable { .. }
            | BackupError::Newer { .. }
            | BackupError::NewerState
            | BackupError::Corrupt { .. } => false,
        };
        assert!(is_reported, "truncated at {at}: {error}");
        for bit in 0..8 {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= 1 << bit;
            let error = read(&damaged).unwrap_err();
            let is_reported = match &error {
                BackupError::NotABackup => at < 8,
                BackupError::Newer { .. } => (8..12).contains(&at),
                BackupError::Corrupt { offset, .. } => *offset <= at as u64,
                BackupError::Truncated { offset } => *offset == bytes.len() as u64,
                BackupError::Unreadable { .. } | BackupError::NewerState => false,
            };
            assert!(is_reported, "bit {bit} of byte {at}: {error}");
        }
    }
    let longer = [bytes, b"\0"].concat();
    let error = read(&longer).unwrap_err();
    assert_eq!(error.to_string(), format!("trailing data at byte {}", bytes.len()));
}

#[test]
fn valid_records_at_the_wrong_offset_are_rejected() {
    let bytes = sample();
    let length = 9 + 21 + 5;
    let end = bytes.len() - 9 - 32;
    let mut swapped = bytes.clone();
    swapped.copy_within(end - length..end, end - 2 * length);
    let error = read(&swapped).unwrap_err().to_string();
    assert_eq!(error, format!("record checksum mismatch at byte {}", end - 2 * length));
}

#[test]
fn an_invalid_state_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    for (bytes, exit_code, message) in [
        (with_state(b"\0\xff"), 4, "its state does not load, in `head`"),
        (with_state(b"\x7f"), 2, "data that this program does not support: use a newer release"),
        (b"something else".to_vec(), 2, ": not a Holdfast backup"),
    ] {
        std::fs::write(&file, bytes).unwrap();
        let error = Contents::of(&file).unwrap_err();
        assert_eq!(error.exit_code(), exit_code);
        assert!(error.to_string().ends_with(message), "{error}");
    }
}

//! The bytes that are read from disk for single entries.

use super::{append, entry, fresh, reopen};
use crate::{Options, Reader, format::batch::frame_bytes};

/// Reads 50 entries of this size one by one, and returns the bytes that the kernel has counted for each.
fn bytes_per_entry(reader: &Reader, len: usize) -> usize {
    let counted = || {
        let text = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        text.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap()
    };
    let before = counted();
    for index in (1..=500).step_by(10) {
        assert_eq!(reader.cached_entry(index), None);
        assert_eq!(reader.entry(index).unwrap(), Some(entry(index, 1, len)));
    }
    (counted() - before) / 50
}

#[test]
fn an_entry_costs_at_most_twice_its_size_or_one_stride_of_a_sparse_index() {
    let options = Options { tail_cache_bytes: 4_096, ..Options::default() };
    for len in [48, 120, 400] {
        let dir = tempfile::tempdir().unwrap();
        let (mut log, _) = fresh(dir.path(), &options);
        log.stage(1, append(1..=600, 1, len));
        log.write().unwrap();
        log.sync().unwrap();
        assert_eq!(log.reader().cached_entry(600), Some(entry(600, 1, len)));
        let bytes = bytes_per_entry(&log.reader(), len);
        assert!((len..=2 * frame_bytes(len)).contains(&bytes), "{bytes} for {len}");

        // After a clean stop, the log has only the footer's index.
        log.close().unwrap();
        let (log, _) = reopen(dir.path(), &options);
        assert!(bytes_per_entry(&log.reader(), len) <= 4_096 + frame_bytes(len));
    }
}

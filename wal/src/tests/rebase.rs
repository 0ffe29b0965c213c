//! Tests of rebasing a log onto an entry that it never held.

use std::{assert_matches, fs, path::Path};

use tempfile::tempdir;

use super::{IDENTITY, append, entries, fresh, io, reopen, small};
use crate::{Error, FaultyKind, HardState, Log, Op, Recovery, Vote};

const VOTE: HardState = HardState { term: 4, voted_for: Some(Vote { node: 2, store: 5 }) };

fn write(log: &mut Log, ops: impl IntoIterator<Item = Op>) {
    for (ticket, op) in (1..).zip(ops) {
        log.stage(ticket, op);
    }
    log.write().unwrap();
    log.sync().unwrap();
}

/// A log with a vote and a binding, reopened after a crash.
fn used(dir: &Path) -> (Log, Recovery) {
    let (mut log, _) = fresh(dir, &small());
    let bind = Op::Bind { node: 1, store: 11 };
    write(&mut log, [append(1..=400, 1, 300), Op::HardState(VOTE), bind]);
    drop(log);
    reopen(dir, &small())
}

fn check(log: &Log, recovery: &Recovery, base: (u64, u64), last: (u64, u64)) {
    assert_eq!((recovery.first_index, recovery.base, recovery.last), (base.0 + 1, base, last));
    assert_eq!((recovery.hard_state, recovery.bindings.get(&1)), (VOTE, Some(&11)));
    assert_eq!(log.reader().bounds(), (base.0 + 1, last.0));
    assert_eq!(log.reader().term_of(base.0), Some(base.1));
    assert_matches!(log.reader().entry(base.0), Err(Error::Purged { .. }));
}

#[test]
fn rebased_log_continues_after_its_base() {
    for base in [(1000, 3), (200, 2), (400, 1)] {
        let dir = tempdir().unwrap();
        let (log, recovery) = used(dir.path());
        let before = log.reader();
        let (mut log, recovery) = log.rebase(recovery, base).unwrap();
        check(&log, &recovery, base, base);
        assert!(before.read(1, 400, usize::MAX).unwrap() == entries(1..=400, 1, 300));
        let next = base.0 + 1;
        write(&mut log, [append(next..=next + 9, 4, 300)]);
        log.upkeep().unwrap();
        log.close().unwrap();
        let names = io(dir.path()).list().unwrap();
        assert_eq!(names.iter().filter(|name| name.ends_with(".wal")).count(), 2, "{names:?}");
        for lost in ["none", "MANIFEST", "VOTE"] {
            drop(fs::remove_file(dir.path().join(lost)));
            let (log, recovery) = reopen(dir.path(), &small());
            check(&log, &recovery, base, (next + 9, 4));
            assert!(recovery.is_whole(), "without {lost}: {recovery:?}");
            let read = log.reader().read(next, u64::MAX, usize::MAX).unwrap();
            assert!(read == entries(next..=next + 9, 4, 300));
            log.close().unwrap();
        }
    }
}

#[test]
fn rebase_keeps_uncertain_end_and_clears_corruption() {
    let dir = tempdir().unwrap();
    let (mut log, recovery) = used(dir.path());
    write(&mut log, [Op::Doubt]);
    let (log, recovery) = log.rebase(recovery, (900, 3)).unwrap();
    let doubt = |recovery: &Recovery| {
        let [range] = recovery.faulty[..] else { panic!("{recovery:?}") };
        assert_eq!((range.first, range.kind), (901, FaultyKind::EndUnknown));
    };
    doubt(&recovery);
    drop(log);
    let (log, recovery) = reopen(dir.path(), &small());
    doubt(&recovery);
    check(&log, &recovery, (900, 3), (900, 3));
}

/// A cluster that is restored from a backup needs this.
#[test]
fn a_log_can_begin_after_an_entry() {
    let dir = tempdir().unwrap();
    Log::create_after(&io(dir.path()), IDENTITY, &small(), (77, 5)).unwrap();
    for opening in 1..=2 {
        let (log, recovery) = reopen(dir.path(), &small());
        assert_eq!((recovery.base, recovery.last, recovery.epoch), ((77, 5), (77, 5), opening));
        assert_eq!(recovery.hard_state, HardState { term: 5, voted_for: None });
        assert!(recovery.is_whole());
        drop(log);
    }
    let (mut log, _) = reopen(dir.path(), &small());
    write(&mut log, [append(78..=80, 6, 100)]);
    log.close().unwrap();
    fs::remove_file(dir.path().join("MANIFEST")).unwrap();
    let (log, recovery) = reopen(dir.path(), &small());
    assert_eq!((recovery.base, recovery.last), ((77, 5), (80, 6)));
    assert_eq!(log.reader().read(78, 80, usize::MAX).unwrap(), entries(78..=80, 6, 100));
}

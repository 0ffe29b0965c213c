//! Tests of the guards around a load.

use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use wal::RealIo;

use super::*;

const MIB: u64 = 1 << 20;

impl Memory for AtomicU64 {
    fn available(&self) -> Option<u64> {
        Some(self.load(Relaxed))
    }
}

fn start(dir: &Path, memory: Arc<dyn Memory>) -> StateCheck {
    let io = Arc::new(RealIo::new(dir).unwrap());
    StateCheck::new(io, memory, Arc::new(Clock::start()), &Tuning::default())
}

/// Starts a node, and leaves its directory as a crash in the middle of a load would.
fn crash(dir: &Path) -> Result<(), CheckError> {
    let mut marker = Vec::new();
    start(dir, Arc::new(())).run(0, |_| {
        marker = fs::read(dir.join("CHECK")).unwrap();
        Ok(())
    })?;
    fs::write(dir.join("CHECK"), marker).unwrap();
    Ok(())
}

#[test]
fn a_load_that_ends_the_process_is_repeated_once_and_again_after_a_graceful_stop() {
    let dir = tempfile::tempdir().unwrap();
    let paused = Err(CheckError::Crashed(2));
    assert_eq!([(); 3].map(|()| crash(dir.path())), [Ok(()), Ok(()), paused.clone()]);
    start(dir.path(), Arc::new(())).on_graceful_stop();
    assert_eq!([(); 2].map(|()| crash(dir.path())), [Ok(()), paused]);
}

#[test]
fn missed_checkpoints_are_remembered_through_loads_and_restarts() {
    let dir = tempfile::tempdir().unwrap();
    start(dir.path(), Arc::new(())).set_behind(true);
    crash(dir.path()).unwrap();
    let check = start(dir.path(), Arc::new(()));
    assert_eq!(check.run::<()>(0, |_| panic!("a bug")), Err(CheckError::Panicked));
    assert!(check.is_behind());
    check.set_behind(false);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn a_load_stops_before_the_memory_runs_out_and_names_what_it_needs() {
    let dir = tempfile::tempdir().unwrap();
    // A checkpoint of 100 MiB, whose state takes five times as much.
    let load = |available: u64| {
        let memory = Arc::new(AtomicU64::new(available));
        start(dir.path(), Arc::<AtomicU64>::clone(&memory)).run(100 * MIB, |watch| {
            for _ in (0..100).take_while(|_| watch.admits(1 << 20)) {
                assert!(memory.fetch_sub(5 * MIB, Relaxed) > 32 * MIB);
            }
            Ok(())
        })
    };
    let needed = 564 * MIB;
    assert_eq!(load(400 * MIB), Err(CheckError::NoMemory { needed, available: 400 * MIB }));
    assert_eq!(load(needed), Ok(()));
    assert!(load(MIB).unwrap_err().to_string().contains("verify_checkpoints"));
}

#[test]
fn a_long_reason_is_shortened_for_the_report() {
    let failure = CheckpointFailure::new(1, &CheckError::Unloadable("ä".repeat(REASON_BYTES_MAX)));
    assert!((REASON_BYTES_MAX - 1..=REASON_BYTES_MAX).contains(&failure.reason.len()));
}

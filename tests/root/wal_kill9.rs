//! Kills an appending process with `kill -9` on a disk that fills up.

use std::{
    sync::mpsc::{RecvTimeoutError, sync_channel},
    thread,
    time::Duration,
};

use tests::{
    kill9::{Campaign, End, History},
    small_disk::SmallDisk,
};

use crate::PROGRAMS;

/// F16, F20, F21: the disk repeatedly fills up. Each process is either killed or exits because the
/// disk is full, and recovery must work without free space.
#[test]
fn a_kill_on_a_disk_that_fills_up_loses_nothing_acknowledged() {
    let disk = SmallDisk::mount(32 << 20);
    let (stop, stopped) = sync_channel::<()>(0);
    let disk = &disk;
    let totals = thread::scope(|scope| {
        scope.spawn(move || {
            // Alternate between a full disk and brief free space until all rounds are done.
            for free_bytes in [0, 300 << 10, 1 << 20].into_iter().cycle() {
                disk.fill_up_to(free_bytes);
                let moment = stopped.recv_timeout(Duration::from_millis(30));
                disk.remove_ballast();
                if moment != Err(RecvTimeoutError::Timeout) {
                    return;
                }
            }
        });
        let campaign = Campaign {
            program: PROGRAMS.node.into(),
            dir: disk.path(),
            seeds: 100..104,
            rounds: 12,
            may_be_full: true,
            jobs: 2,
        };
        let totals = campaign.run(|_| {});
        drop(stop);
        totals
    });
    assert!(totals.violations.is_empty(), "{:#?}", totals.violations);
    assert_eq!(totals.rounds, 48);

    let mut history =
        History::new(PROGRAMS.node.as_ref(), disk.path().join("last"), 200).allow_full_disk(true);
    history.round(0).unwrap();
    disk.fill_up_to(0);
    let mut ends = (1..100).map(|round| history.round(round).unwrap().end);
    assert!(
        ends.any(|end| matches!(end, End::Failed(_))),
        "a full disk eventually ends the process"
    );
}

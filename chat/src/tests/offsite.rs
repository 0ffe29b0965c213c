//! The record of off-site backups.

use std::vec;

use super::{
    access_kit::{assert_round_trip, new_team, raise},
    kit::World,
    system::apply,
};
use crate::{
    AuditAction, Rejection, SystemAction,
    limits::LEVEL_18,
    offsite::{DAMAGED_MAX, Mode, OffsiteStep, Setting, TARGET_BYTES_MAX, Upload},
    sealed::Sealed,
};

pub(super) fn setting(series: u8) -> Setting {
    let target = Sealed { key: [1; 8], nonce: [2; 12], ciphertext: vec![3; 4] };
    Setting { series: [series; 8], target, every_s: 3_600, keep: 48, bytes_per_s: 300 }
}

pub(super) const fn upload(number: u64) -> Upload {
    Upload {
        name: (number, [4; 16]),
        point: Some((300, 500)),
        broken_pieces: 0,
        has_conflict: false,
    }
}

fn with_one_backup() -> World {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_18);
    step(&mut world, OffsiteStep::On(0, setting(1))).unwrap();
    step(&mut world, OffsiteStep::Uploaded(1, None, upload(1))).unwrap();
    world
}

fn step(world: &mut World, step: OffsiteStep) -> Result<(), Rejection> {
    apply(world, SystemAction::Offsite(step.into()))
}

#[test]
fn only_one_of_two_uploaders_commits() {
    let mut world = with_one_backup();
    let after_first = |number| OffsiteStep::Uploaded(1, Some(upload(1).name), upload(number));
    assert_eq!(step(&mut world, after_first(2)), Ok(()));
    assert_eq!(step(&mut world, after_first(3)), Err(Rejection::OutOfOrder));

    // New limits keep the series, but an upload that began before them does not count.
    step(&mut world, OffsiteStep::On(1, setting(1))).unwrap();
    let late = OffsiteStep::Uploaded(1, Some(upload(2).name), upload(3));
    assert_eq!(step(&mut world, late), Err(Rejection::OutOfOrder));
    assert_eq!(world.state.offsite().series.newest, Some(upload(2).name));
    step(&mut world, OffsiteStep::On(2, setting(2))).unwrap();
    assert_eq!(world.state.offsite().series.newest, None);
}

#[test]
fn a_backup_has_no_setting_and_a_change_stays_in_the_audit_log() {
    let mut world = with_one_backup();
    assert_eq!(world.state.seal_keys(), [[1; 8]]);
    let backup = world.state.clone().without_sessions();
    assert_eq!((&backup.offsite().mode, backup.seal_keys().len()), (&Mode::Lapsed, 0));
    assert_round_trip(&backup);

    for index in 0..=crate::audit::AUDIT_SCHEDULED_BACKUPS_MAX as u64 {
        apply(&mut world, SystemAction::BackupTaken { by: None, node: 1, index }).unwrap();
    }
    assert!(
        world.state.audit.values().any(|it| it.action == AuditAction::OffsiteSet { enabled: true })
    );
    step(&mut world, OffsiteStep::Off(1)).unwrap();
    assert_eq!(world.state.without_sessions().offsite().mode, Mode::Off);
}

#[test]
fn the_record_has_limits() {
    let mut world = with_one_backup();
    for (excess, result) in [(1, Err(Rejection::Malformed)), (0, Ok(()))] {
        let damaged = vec![[0xff; 16]; DAMAGED_MAX + excess];
        assert_eq!(step(&mut world, OffsiteStep::Damaged(1, upload(1).name, damaged)), result);
        let mut large = setting(1);
        large.target.ciphertext = vec![3; TARGET_BYTES_MAX + excess];
        assert_eq!(step(&mut world, OffsiteStep::On(1, large)), result);
    }
    assert_round_trip(&world.state);
}

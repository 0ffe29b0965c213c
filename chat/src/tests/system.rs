//! Actions of nodes: the ACME record, delivery cursors, backups in the audit log, and node ids.

use std::{boxed::Box, vec, vec::Vec};

use crate::{
    AccountId, AffectedAccounts, AuditAction, Body, Rejection, SystemAction,
    acme::{
        AcmeAttempts, AcmeCertificate, AcmeOrder, AcmeRecord, CHAIN_BYTES_MAX,
        CHAIN_CERTIFICATES_MAX, ITEM_BYTES_MAX,
    },
    audit::AUDIT_SCHEDULED_BACKUPS_MAX,
    delivery::{DELIVERY_STREAMS_MAX, Delivered, StreamId},
    limits::LEVEL_18,
    sealed::Sealed,
    tests::{
        access_kit::{assert_round_trip, must, new_team, raise},
        kit::World,
        team_setup::rename,
        threads::ops,
    },
};

pub(super) fn record(revision: u64, chain: Vec<Vec<u8>>) -> AcmeRecord {
    let sealed = |byte| Sealed { key: [1; 8], nonce: [2; 12], ciphertext: vec![byte; 3] };
    let (directory, name) = ("https://ca.test/dir", "chat.test");
    AcmeRecord {
        revision,
        directory: directory.into(),
        name: name.into(),
        account: Some(sealed(3)),
        order: Some(AcmeOrder { url: "u".into(), key: sealed(4), challenge: Some([5; 32]) }),
        certificate: Some(AcmeCertificate {
            directory: directory.into(),
            name: name.into(),
            chain,
            key: sealed(6),
            renew_s: 300,
            expires_s: 400,
        }),
        attempts: AcmeAttempts { failures: 2, error: "e".into(), next_s: 500 },
    }
}

pub(super) fn apply(world: &mut World, action: SystemAction) -> Result<(), Rejection> {
    let request = world.request();
    let applied = world.apply(request, Body::System(action));
    let affected = world.state.affected_by(world.log.last().unwrap(), applied.event.as_ref());
    assert_eq!(affected, AffectedAccounts::Nobody);
    applied.outcome.map(drop)
}

fn replace(world: &mut World, record: AcmeRecord) -> Result<(), Rejection> {
    apply(world, SystemAction::Acme(Box::new(record)))
}

fn deliver(world: &mut World, as_of: u64, cursors: &[(u64, u64)]) {
    let cursors = cursors.iter().map(|&(stream, upto)| (StreamId(stream), upto)).collect();
    apply(world, SystemAction::Delivered(Delivered { as_of, cursors })).unwrap();
}

fn skip_to(world: &mut World, index: u64) {
    (world.state.applied() + 1..=index).for_each(|index| world.state.skip(index));
}

#[test]
fn a_deposed_leader_cannot_overwrite_the_acme_record() {
    let mut world = ops();
    assert_eq!(world.state.seal_keys().pop(), None);
    let first = record(1, vec![vec![7]]);
    replace(&mut world, first.clone()).unwrap();
    for stale in [0, 1, 3] {
        assert_eq!(replace(&mut world, record(stale, vec![vec![8]])), Err(Rejection::OutOfOrder));
    }
    assert_eq!((&**world.state.acme(), world.state.seal_keys().pop()), (&first, Some([1; 8])));
    assert_round_trip(&world.state);
}

#[test]
fn the_largest_acme_record_fits_in_a_command_and_a_checkpoint() {
    let mut world = ops();
    let rest = CHAIN_BYTES_MAX - 2 * ITEM_BYTES_MAX;
    let chain = |last| vec![vec![7; ITEM_BYTES_MAX], vec![7; ITEM_BYTES_MAX], vec![7; last]];
    let mut long_url = record(1, vec![vec![7]]);
    long_url.directory = "x".repeat(ITEM_BYTES_MAX);
    for too_large in [
        record(1, chain(rest + 1)),
        record(1, vec![vec![7; ITEM_BYTES_MAX + 1]]),
        record(1, vec![vec![7]; CHAIN_CERTIFICATES_MAX + 1]),
        long_url,
    ] {
        assert_eq!(replace(&mut world, too_large), Err(Rejection::Malformed));
    }
    replace(&mut world, record(1, chain(rest))).unwrap();
    assert_round_trip(&world.state);
    replace(&mut world, record(2, vec![vec![7]; CHAIN_CERTIFICATES_MAX])).unwrap();
    assert_round_trip(&world.state);
}

#[test]
fn delivery_cursors_only_rise_and_end_with_their_stream() {
    let mut world = ops();
    skip_to(&mut world, 100);
    let cursors = |world: &World| [10, 60].map(|id| world.state.delivery_cursor(StreamId(id)));
    assert_eq!(cursors(&world), [10, 60]);
    deliver(&mut world, 100, &[(10, 90), (60, 80)]);
    // A deposed leader that has not seen the second stream.
    deliver(&mut world, 50, &[(10, 40)]);
    deliver(&mut world, 100, &[(10, u64::MAX), (60, 70)]);
    assert_eq!(cursors(&world), [90, 80]);
    assert_round_trip(&world.state);
    deliver(&mut world, 100, &[(60, 80)]);
    assert_eq!(cursors(&world), [10, 80]);
}

#[test]
fn delivery_cursors_are_limited_in_number() {
    let mut world = ops();
    skip_to(&mut world, 1_000);
    let all: Vec<_> = (1..).take(DELIVERY_STREAMS_MAX + 1).map(|stream| (stream, 900)).collect();
    deliver(&mut world, 1_000, &all);
    assert_eq!(world.state.delivery_cursors.len(), DELIVERY_STREAMS_MAX);
    assert_round_trip(&world.state);
}

#[test]
fn a_backup_is_audited_once_and_scheduled_ones_keep_to_their_share() {
    let mut world = ops();
    must(&mut world, "adam", rename("kept"));
    let (adam, before) = (world.id("adam"), world.state.audit.len());
    let backup = |by, index| SystemAction::BackupTaken { by, node: 2, index };
    let index = world.state.applied();
    apply(&mut world, backup(Some(adam), index)).unwrap();
    apply(&mut world, backup(Some(adam), index)).unwrap();
    apply(&mut world, backup(Some(AccountId(u64::MAX)), index)).unwrap_err();
    assert_eq!(world.state.audit.len(), before + 1);
    for _ in 0..=AUDIT_SCHEDULED_BACKUPS_MAX {
        let index = world.state.applied();
        apply(&mut world, backup(None, index)).unwrap();
    }
    assert_eq!(world.state.audit.len(), before + 1 + AUDIT_SCHEDULED_BACKUPS_MAX);
    let newest = world.state.audit_log(adam, None, 1).unwrap().remove(0);
    assert_eq!(newest.by, "");
    assert_eq!(newest.action, AuditAction::BackupTaken { node: 2, index: newest.index - 1 });
    assert_round_trip(&world.state);
}

#[test]
fn the_highest_node_id_only_rises_and_is_in_no_backup() {
    let mut world = new_team();
    raise(&mut world.state, LEVEL_18);
    for (id, highest) in [(5, 5), (3, 5), (5, 5), (6, 6)] {
        assert_eq!(apply(&mut world, SystemAction::NodeId(id)), Ok(()));
        assert_eq!(world.state.highest_node_id(), highest);
    }
    assert_eq!(apply(&mut world, SystemAction::NodeId(0)), Err(Rejection::Malformed));
    assert_round_trip(&world.state);
    assert_eq!(world.state.without_sessions().highest_node_id(), 0);
}

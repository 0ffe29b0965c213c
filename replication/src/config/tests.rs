//! Configurations: golden bytes, limits, invalid input and changes.

use std::assert_matches;

use election::{Electorate, Index, NodeId, StoreId};
use proptest::prelude::*;

use super::{
    ADDRESS_BYTES_MAX, CONFIG_BYTES_MAX, ClusterConfig, MEMBERS_MAX, Member, Mode, Settings,
};
use crate::{Change, DecodeError, ProposeError};

fn member(node: u64) -> Member {
    Member {
        node: NodeId(node),
        store: Some(StoreId(u128::from(node) << 64 | 7)),
        peer: format!("h{node}:7410"),
        client: format!("https://h{node}:7411"),
    }
}

fn sample() -> ClusterConfig {
    ClusterConfig {
        mode: Mode::Armed { survivor: NodeId(2) },
        voters: vec![Member { store: None, ..member(1) }, member(2)],
        learners: vec![],
        known: vec![member(300)],
        target_size: 3,
        predecessor: Index(300),
        level: 1,
        settings: Settings::default(),
        epoch: None,
    }
}

#[test]
fn an_epoch_id_follows_the_format_with_settings() {
    let config = ClusterConfig { epoch: Some(crate::EpochId(0xab)), ..sample() };
    let (bytes, plain) = (config.encode(), sample().encode());
    assert_eq!((bytes[0], &bytes[1..plain.len()]), (2, &plain[1..]));
    assert!(bytes.ends_with(&0xab_u128.to_be_bytes()));
    assert_eq!(ClusterConfig::decode(&bytes), Ok(config));
}

#[test]
fn golden_v1() {
    let mut golden = vec![0, 2, 2, 2];
    golden.extend_from_slice(b"\x01\x00\x07h1:7410\x0fhttps://h1:7411");
    golden.extend_from_slice(&[2, 1, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 7]);
    golden.extend_from_slice(b"\x07h2:7410\x0fhttps://h2:7411");
    golden.extend_from_slice(&[0, 1, 0xac, 2, 1, 0, 0, 0, 0, 0, 0, 1, 0x2c, 0, 0, 0, 0, 0, 0]);
    golden.extend_from_slice(b"\x00\x07\x09h300:7410\x11https://h300:7411");
    golden.extend_from_slice(&[3, 0xac, 2, 1]);
    assert_eq!(sample().encode(), golden);
    assert_eq!(ClusterConfig::decode(&golden), Ok(sample()));
}

#[test]
fn the_largest_configuration_fits_and_one_more_does_not() {
    let long = |node| Member {
        node: NodeId(u64::MAX - node),
        peer: "p".repeat(ADDRESS_BYTES_MAX),
        client: "c".repeat(ADDRESS_BYTES_MAX),
        ..member(node)
    };
    let mut config = ClusterConfig {
        voters: (0..MEMBERS_MAX as u64).rev().map(long).collect(),
        known: vec![],
        predecessor: Index(u64::MAX),
        ..sample()
    };
    let bytes = config.encode();
    assert!(bytes.len() <= CONFIG_BYTES_MAX);
    assert_eq!(ClusterConfig::decode(&bytes), Ok(config.clone()));

    config.known = vec![member(1)];
    let refused = DecodeError::TooLarge { what: "members", found: 17, max: MEMBERS_MAX };
    assert_eq!(config.check(), Err(refused.clone()));
    assert_eq!(ClusterConfig::decode(&super::wire::encode(&config)), Err(refused));

    config.known.clear();
    config.voters[0].peer.push('p');
    let refused = DecodeError::TooLarge { what: "address bytes", found: 256, max: 255 };
    assert_eq!(ClusterConfig::decode(&super::wire::encode(&config)), Err(refused));

    let oversize = vec![0; CONFIG_BYTES_MAX + 1];
    assert_matches!(ClusterConfig::decode(&oversize), Err(DecodeError::TooLarge { .. }));
}

#[test]
fn members_are_ascending_and_named_once() {
    let unsorted = ClusterConfig { voters: vec![member(2), member(1)], ..sample() };
    let twice = ClusterConfig { learners: vec![member(2)], ..sample() };
    let unsorted = ClusterConfig::decode(&super::wire::encode(&unsorted));
    assert_matches!(unsorted, Err(DecodeError::NotCanonical { .. }));
    let twice = ClusterConfig::decode(&super::wire::encode(&twice));
    assert_eq!(twice, Err(DecodeError::Invalid { what: "a node named twice" }));
}

#[test]
fn invalid_configurations_are_rejected() {
    let good = sample().encode();
    for cut in 0..good.len() {
        assert!(ClusterConfig::decode(&good[..cut]).is_err(), "truncated at {cut}");
    }
    let trailing = [good.as_slice(), &[0]].concat();
    assert_matches!(ClusterConfig::decode(&trailing), Err(DecodeError::Trailing { .. }));

    // Replace the last field by a varint that is longer than necessary.
    let mut padded = good[..good.len() - 1].to_vec();
    padded.extend_from_slice(&[0x82, 0]);
    assert_matches!(ClusterConfig::decode(&padded), Err(DecodeError::NotCanonical { .. }));

    let mut newer = good;
    newer[0] = 1;
    assert_matches!(ClusterConfig::decode(&newer), Err(DecodeError::Malformed { .. }));
}

proptest! {
    /// Any bytes: an error, or a configuration that encodes to the same bytes.
    #[test]
    fn decoding_is_total_and_canonical(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        if let Ok(config) = ClusterConfig::decode(&bytes) {
            prop_assert_eq!(config.encode(), bytes);
        }
    }

    #[test]
    fn one_changed_byte_never_panics(at in 0_usize..100, value: u8) {
        let mut bytes = sample().encode();
        let length = bytes.len();
        bytes[at % length] = value;
        if let Ok(config) = ClusterConfig::decode(&bytes) {
            prop_assert_eq!(config.encode(), bytes);
        }
    }
}

fn genesis(nodes: u64) -> ClusterConfig {
    ClusterConfig::genesis((1..=nodes).map(joiner).collect(), Settings::default())
}

fn joiner(node: u64) -> Member {
    Member { store: None, ..member(node) }
}

#[test]
fn member_count_is_limited() {
    let config = genesis(6);
    let seven = config.changed(Index(1), Change::Add(joiner(7))).unwrap();
    assert_eq!(seven.target_size, 7);
    let eighth = seven.changed(Index(2), Change::Add(joiner(8)));
    assert_eq!(eighth, Err(ProposeError::Full), "the voter limit is exceeded");
    let known = (10..10 + MEMBERS_MAX as u64 - 3).map(joiner).collect();
    let full = ClusterConfig { known, ..genesis(3) };
    assert_eq!(full.check(), Ok(()));
    assert_eq!(full.changed(Index(1), Change::Add(joiner(9))), Err(ProposeError::Full));
    let with_space = full.changed(Index(1), Change::Remove(NodeId(10))).unwrap();
    assert_eq!(with_space.changed(Index(2), Change::Add(joiner(9))).unwrap().check(), Ok(()));
}

fn electorate(config: &ClusterConfig) -> Electorate {
    let voters = config.voters.iter().map(|member| member.node).collect();
    Electorate::new(config.mode, voters).unwrap()
}

proptest! {
    /// Trap 21: for any sequence of changes, old and new quorums intersect at every step, the limits hold, and the
    /// target size follows the requests.
    #[test]
    fn trap_21_every_step_of_every_history_is_legal(
        start in 1_u64..=7, steps in prop::collection::vec((0_u8..4, 1_u64..=9), 0..40)
    ) {
        let mut config = genesis(start);
        for (index, (what, node)) in steps.into_iter().enumerate() {
            let requested = match what {
                0 => Change::Add(joiner(node)),
                1 => Change::Remove(NodeId(node)),
                2 => Change::Replace(NodeId(node), None),
                _ => {
                    let learner = config.learners.first().map(|member| member.node);
                    let Some(learner) = learner else { continue };
                    let mut next = config.clone();
                    next.promote(learner);
                    prop_assert!(electorate(&config).may_become(&electorate(&next)));
                    config = next;
                    continue;
                }
            };
            let at = Index(index as u64);
            if let Ok(next) = config.changed(at, requested) {
                prop_assert!(electorate(&config).may_become(&electorate(&next)));
                prop_assert_eq!(next.check(), Ok(()));
                prop_assert_eq!(next.predecessor, at);
                let all = next.voters.len() + next.learners.len();
                prop_assert_eq!(usize::from(next.target_size), all, "{:?}", next.voters);
                config = next;
            }
        }
    }
}

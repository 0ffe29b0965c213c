//! Batching of linearizable reads, and the absence of leases.

use election::{Index, Micros, NodeId};
use replication::{Effect, Effects, Input, Message, ReadId};

use super::{
    cluster::{Cluster, EPOCH},
    harness::{Harness, appended, heartbeat_response},
};

fn read(one: &mut Harness, id: u64) -> Effects {
    one.input(Input::Read { id: ReadId(id) })
}

/// The receiver and round of each heartbeat.
fn rounds(effects: &Effects) -> Vec<(NodeId, u64)> {
    let rounds = effects.iter().filter_map(|effect| {
        let Effect::Send { to, message: Message::Heartbeat { round, .. }, .. } = effect else {
            return None;
        };
        Some((to.node, *round))
    });
    rounds.collect()
}

fn responded(effects: &Effects) -> Vec<u64> {
    let responded = effects.iter().filter_map(|effect| {
        let Effect::ReadReady { id, .. } = effect else { return None };
        Some(id.0)
    });
    responded.collect()
}

/// The leader of three in term 2, with its first entry committed and round 1 acknowledged by both followers.
fn leader() -> Harness {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    one.receive(2, appended(2, 1));
    one.receive(3, appended(2, 1));
    one.receive(3, heartbeat_response(2, 1, EPOCH));
    one
}

#[test]
fn reads_during_a_round_share_the_next_round() {
    let mut one = leader();
    let both = |round| [2, 3].map(|node| (NodeId(node), round));
    assert_eq!(rounds(&read(&mut one, 1)), both(2));
    for id in 2..=500 {
        assert_eq!(read(&mut one, id), []);
    }
    let effects = one.receive(3, heartbeat_response(2, 2, EPOCH));
    assert_eq!((responded(&effects), rounds(&effects)), (vec![1], both(3).to_vec()));
    let effects = one.receive(2, heartbeat_response(2, 3, EPOCH));
    assert_eq!(responded(&effects), (2..=500).collect::<Vec<_>>());
    assert_eq!(rounds(&effects), [], "one round for all of them");
}

#[test]
fn any_number_of_follower_reads_takes_two_requests() {
    let mut cluster = Cluster::settled(5, 3);
    let follower = cluster.follower();
    cluster.trace = true;
    cluster.journal.clear();
    let reads: Vec<ReadId> = (0..200).map(|_| cluster.read(follower)).collect();
    cluster.run_for(Micros::from_millis(5));
    assert!(reads.iter().all(|id| cluster.reads[id].is_some()), "within a few round trips");
    let reported = |what: &str| cluster.journal.iter().filter(|line| line.contains(what)).count();
    // The first request is sent immediately, and the second covers all reads that arrived before its response.
    assert_eq!(reported(" Read { id"), 2);
    assert_eq!(reported(" ReadResponse { id"), 2);
    assert!(reported(" Heartbeat {") <= 3 * 4, "a round each, and at most one that was due anyway");
}

/// Only a round that starts after the request confirms a read, regardless of recent responses or clocks.
#[test]
fn trap_42_reads_use_no_lease() {
    let mut one = leader();
    assert_eq!(responded(&read(&mut one, 1)), []);
    assert_eq!(
        responded(&one.receive(3, heartbeat_response(2, 1, EPOCH))),
        [],
        "this round predates the read"
    );
    // The process was paused for an hour, with an old response in its socket.
    one.now = one.now.plus(Micros::from_millis(3_600_000));
    assert_eq!(responded(&one.receive(2, heartbeat_response(2, 1, EPOCH))), []);
    assert_eq!(one.replica.status().commit, Index(1));
    assert_eq!(responded(&one.receive(2, heartbeat_response(2, 2, EPOCH))), [1]);
}

//! Leadership moves away from a node that is far from the others.

use election::NodeId;
use replication::{Change, Input};

use super::{cluster::Cluster, cluster_membership::millis};

/// Reports for this many seconds that `far` needs `far_ms` to a majority, and the others `near_ms`. Returns the number
/// of elections.
fn elections(
    cluster: &mut Cluster,
    far: NodeId,
    (far_ms, near_ms): (u64, u64),
    seconds: u64,
) -> u64 {
    let before = cluster.status(far.0).term;
    for _ in 0..seconds {
        let rtts = (1..=3)
            .map(NodeId)
            .map(|node| (node, millis(if node == far { far_ms } else { near_ms })));
        cluster.input(cluster.leader().unwrap(), Input::QuorumRtts(rtts.collect()));
        cluster.run_for(millis(1_000));
    }
    cluster.status(far.0).term.0 - before.0
}

#[test]
fn a_far_leader_moves_once_after_a_minute_if_the_gain_is_large() {
    let mut cluster = Cluster::settled(3, 1);
    let far = cluster.leader().unwrap();
    for (rtts, seconds) in [((20, 1), 70), ((250, 4), 50), ((250, 125), 70), ((250, 4), 59)] {
        assert_eq!(elections(&mut cluster, far, rtts, seconds), 0, "{rtts:?}");
    }
    assert_eq!(elections(&mut cluster, far, (250, 4), 130), 1);
    assert_ne!(cluster.leader(), Some(far));
}

#[test]
fn a_leader_that_an_operator_chose_stays() {
    for is_leader in [false, true] {
        let mut cluster = Cluster::settled(3, 2);
        let far = if is_leader { cluster.leader().unwrap() } else { cluster.follower() };
        cluster.reconfigure(far, Change::Transfer(Some(far)));
        cluster.run_for(millis(1_000));
        assert_eq!((elections(&mut cluster, far, (250, 4), 70), cluster.leader()), (0, Some(far)));
    }
}

#[test]
fn leadership_stays_while_a_voter_is_down() {
    let mut cluster = Cluster::settled(3, 3);
    let far = cluster.leader().unwrap();
    cluster.kill(cluster.peers_of(far).into_iter().max().unwrap(), false);
    assert_eq!(elections(&mut cluster, far, (250, 4), 70), 0);
}

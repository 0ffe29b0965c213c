//! The peer port: arbitrary datagrams do not affect the cluster.

use std::net::{SocketAddr, UdpSocket};

use election::Random;
use tests::{
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

/// Minimum size of a QUIC Initial datagram.
const INITIAL_BYTES: usize = 1200;

/// Returns a QUIC Initial packet of this version with random contents.
fn initial(random: &mut Random, version: u32, bytes: usize) -> Vec<u8> {
    let mut datagram = vec![0xc0 | u8::try_from(random.up_to(15)).unwrap()];
    datagram.extend_from_slice(&version.to_be_bytes());
    // Random bytes give arbitrary connection id, token and packet lengths.
    while datagram.len() < bytes {
        datagram.extend_from_slice(&random.next().to_le_bytes());
    }
    datagram.truncate(bytes);
    datagram
}

/// Returns a random invalid datagram.
fn datagram(random: &mut Random) -> Vec<u8> {
    let bytes = usize::try_from(random.up_to(1472)).unwrap();
    match random.up_to(5) {
        0 => (0..bytes).map(|_| random.next().to_le_bytes()[0]).collect(),
        1 => initial(random, 1, bytes.max(5)),
        2 => initial(random, 1, INITIAL_BYTES),
        3 => initial(random, 0x0a0a_0a0a, INITIAL_BYTES),
        4 => initial(random, 0, INITIAL_BYTES),
        _ => {
            // An Initial with valid connection ids and a random payload.
            let mut good = vec![0xc3, 0, 0, 0, 1, 8, 1, 2, 3, 4, 5, 6, 7, 8, 8];
            good.extend_from_slice(&[1, 2, 3, 4, 5, 6, 7, 8, 0, 0x44, 0x9e]);
            while good.len() < INITIAL_BYTES {
                good.push(random.next().to_le_bytes()[0]);
            }
            good
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn random_datagrams_and_malformed_initials_do_not_disrupt_a_cluster() {
    const DATAGRAMS: usize = 30_000;
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let pids: Vec<u32> = cluster.ids().into_iter().map(|id| cluster.pid(id)).collect();
    let ports: Vec<SocketAddr> = cluster
        .ids()
        .into_iter()
        .map(|id| {
            let client: SocketAddr =
                cluster.url(id).trim_start_matches("https://").parse().unwrap();
            SocketAddr::new(client.ip(), client.port() - 1)
        })
        .collect();
    let before = owner.cluster().await.unwrap();
    let writer =
        BackgroundSender::start(owner.clone(), "#general".parse().unwrap(), "through the storm");
    let storm = tokio::task::spawn_blocking(move || {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let mut random = Random::new(7);
        for number in 0..DATAGRAMS {
            // The kernel may drop datagrams when its buffers are full.
            drop(socket.send_to(&datagram(&mut random), ports[number % ports.len()]));
        }
    });
    writer.wait_for_acks(30).await;
    storm.await.unwrap();
    writer.wait_for_acks(30).await;
    let sent_messages = writer.stop().await;
    assert!(sent_messages.unknown.is_empty(), "{:?}", sent_messages.unknown);
    let after = cluster.converged(&owner).await;
    assert_eq!(
        (before.leader, before.term),
        (after.leader, after.term),
        "the leader did not change"
    );
    assert_eq!(pids, cluster.ids().into_iter().map(|id| cluster.pid(id)).collect::<Vec<_>>());
    check_delivery_guarantees(
        &full_history(&owner, &"#general".parse().unwrap()).await,
        &[sent_messages],
    );
    for id in cluster.ids() {
        let log = std::fs::read_to_string(cluster.node_dir(id).join("node.log")).unwrap();
        assert!(!log.contains("panicked at"), "{log}");
        let warnings = log.lines().filter(|line| line.contains("refused a connection")).count();
        assert!(warnings < 100, "invalid connections flooded the log: {warnings} lines");
    }
}

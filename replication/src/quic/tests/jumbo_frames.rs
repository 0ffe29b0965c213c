//! Batches of large datagrams, which must stay within the kernel's limit.

use std::{
    future::poll_fn,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use election::NodeId;
use quinn::udp::Transmit;
use tokio::net::UdpSocket;

use super::{
    fixtures::within_deadline,
    simulated_network::{JUMBO_BYTES, Network},
};
use crate::{
    Lane,
    codec::Packet,
    quic::{
        Event,
        endpoint::{self, BATCH_BYTES_MAX, BATCH_DATAGRAMS_MAX, DATAGRAM_BYTES_MAX},
    },
};

const FULL_BATCH_BYTES: usize = DATAGRAM_BYTES_MAX as usize * BATCH_DATAGRAMS_MAX;

#[test]
fn a_long_link_with_jumbo_frames_loses_no_packet() {
    const REPORTS: usize = 450;
    let mut network = Network::new(2, 1);
    network.set_rtt(1, 2, Duration::from_millis(72));
    {
        let mut faults = network.faults.lock().unwrap();
        // Linux accepts 64 datagrams in a batch.
        (faults.datagram_bytes_max, faults.batch_datagrams_max) = (JUMBO_BYTES, 64);
    }
    network.linked();
    // MTU discovery takes several round trips.
    network.run(Duration::from_secs(2));
    let lost = |network: &mut Network| network.query(1, |it| it.sample(NodeId(2)).unwrap().lost);
    let before = lost(&mut network);
    for _ in 0..REPORTS {
        network.send(1, 2, Lane::Log, Packet::Report(Bytes::from_static(&[7; 4096])));
    }
    network.run(Duration::from_secs(2));
    assert_eq!(lost(&mut network), before);
    let received = network.take(2);
    let reports = received.iter().filter(|(_, event)| matches!(event, Event::Report { .. }));
    assert_eq!(reports.count(), REPORTS);
    let largest = network.faults.lock().unwrap().largest_batch_bytes;
    assert!((FULL_BATCH_BYTES * 9 / 10..=BATCH_BYTES_MAX).contains(&largest), "{largest}");
}

#[tokio::test]
async fn the_kernel_sends_a_full_batch() {
    for ip in [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()] {
        let Ok(receiver) = UdpSocket::bind((ip, 0)).await else {
            assert!(ip.is_ipv6(), "only IPv6 may be disabled on a host");
            continue;
        };
        let sender = endpoint::bind((ip, 0).into()).unwrap();
        let size = usize::from(DATAGRAM_BYTES_MAX);
        let count = sender.max_transmit_segments().min(BATCH_DATAGRAMS_MAX);
        let batch = Transmit {
            destination: receiver.local_addr().unwrap(),
            ecn: None,
            contents: &vec![7; count * size],
            segment_size: Some(size),
            src_ip: None,
        };
        let mut poller = Arc::clone(&sender).create_io_poller();
        poll_fn(|context| poller.as_mut().poll_writable(context)).await.unwrap();
        sender.try_send(&batch).unwrap();
        let mut buffer = vec![0; BATCH_BYTES_MAX];
        for _ in 0..count {
            let length = within_deadline("a datagram", receiver.recv(&mut buffer)).await.unwrap();
            assert_eq!(length, size, "{ip}");
        }
    }
}

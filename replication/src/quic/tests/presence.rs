//! The presence lane: best effort, and invisible to older peers.

use std::assert_matches;

use bytes::Bytes;
use election::NodeId;

use super::fixtures::{Ca, NOWHERE, Node, RawClient, assert_linked, hello, pair, voter};
use crate::{
    Lane,
    codec::{Hello, LINEAGE_VERSION, PRESENCE_BYTES_MAX, Packet},
    quic::{Event, lane::Reader},
};

#[tokio::test]
async fn full_presence_lane_drops_packets_and_delays_no_other_lane() {
    let (mut one, mut two) = pair(&Ca::new()).await;
    let link = one.transport.node.link(NodeId(2)).unwrap();
    let (largest, small) = (Bytes::from(vec![7; PRESENCE_BYTES_MAX]), Bytes::from_static(b"ok"));
    for bytes in [&largest, &largest, &small] {
        one.transport.send_presence(voter(2), bytes.clone());
    }
    one.transport.send(voter(2), Lane::Bulk, Packet::GenesisRequest);
    let from = voter(1);
    assert_eq!(two.event().await, Event::GenesisRequest { from });
    for bytes in [largest, small] {
        assert!(two.event().await == Event::Presence { from, bytes });
    }
    assert_linked(&mut one, &mut two).await;
    assert!(link.connection.close_reason().is_none());
}

#[tokio::test]
async fn older_peer_gets_neither_the_stream_nor_its_packets() {
    let ca = Ca::new();
    let mut one = Node::start(1, ca.node(1));
    one.set_peer_addresses(&[(2, NOWHERE.to_owned())]);
    let mut old = RawClient::connect(&one, &ca.node(2), 2).await;
    old.hello(Hello { version_max: LINEAGE_VERSION, ..hello(2) }).await;
    one.up(2).await;
    one.transport.send_presence(voter(2), Bytes::from_static(b"new"));
    for lane in [Lane::Control, Lane::Log, Lane::Bulk] {
        one.transport.send(voter(2), lane, Packet::GenesisRequest);
    }
    let mut readers = Vec::new();
    for stream in 0..3 {
        let mut reader = Reader::new(old.connection.accept_uni().await.unwrap());
        if stream == 0 {
            assert_matches!(reader.next().await, Ok(Packet::Hello(_)));
        }
        assert_eq!(reader.next().await.unwrap(), Packet::GenesisRequest);
        readers.push(reader);
    }
    // The client allows four streams, so the fourth is still unused.
    let link = one.transport.node.link(NodeId(2)).unwrap();
    let unused = super::fixtures::within_deadline("a stream", link.connection.open_uni()).await;
    assert_eq!(unused.unwrap().id().index(), 3);
}

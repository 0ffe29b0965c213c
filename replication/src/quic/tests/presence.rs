//! The presence lane: best effort.

use bytes::Bytes;
use election::NodeId;

use super::fixtures::{Ca, assert_linked, pair, voter};
use crate::{
    Lane,
    codec::{PRESENCE_BYTES_MAX, Packet},
    quic::Event,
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

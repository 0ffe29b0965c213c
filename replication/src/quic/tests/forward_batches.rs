//! Batches of forwarded proposals during a rolling upgrade.

use std::assert_matches;

use super::fixtures::{Ca, NOWHERE, Node, RawClient, hello, voter};
use crate::{
    Lane, Message,
    codec::{BATCH_VERSION, Hello, Packet},
    quic::lane::Reader,
};

#[tokio::test]
async fn an_older_leader_gets_the_proposals_one_by_one() {
    let batch = Message::ForwardBatch { id: 7, bodies: vec!["a".into(), "b".into()] };
    let singles = [(7, "a"), (8, "b")].map(|(id, body)| Message::Forward { id, body: body.into() });
    for (version_max, expected) in
        [(BATCH_VERSION - 1, singles.to_vec()), (BATCH_VERSION, vec![batch.clone()])]
    {
        let ca = Ca::new();
        let mut one = Node::start(1, ca.node(1));
        one.set_peer_addresses(&[(2, NOWHERE.to_owned())]);
        let mut peer = RawClient::connect(&one, &ca.node(2), 2).await;
        peer.hello(Hello { version_max, ..hello(2) }).await;
        one.up(2).await;
        one.transport.send(voter(2), Lane::Control, Packet::Core(batch.clone()));
        let mut reader = Reader::new(peer.connection.accept_uni().await.unwrap());
        assert_matches!(reader.next().await, Ok(Packet::Hello(_)));
        for message in expected {
            assert_eq!(reader.next().await.unwrap(), Packet::Core(message));
        }
    }
}

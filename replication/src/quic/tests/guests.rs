//! Guests: nodes outside the configuration can connect in limited numbers and send messages, but get no service.

use bytes::Bytes;
use election::{NodeId, Term};

use super::fixtures::{Ca, NOWHERE, Node, RawClient, assert_linked, hello, pair, voter};
use crate::{
    Lane, LinkEvent, Message,
    codec::Packet,
    quic::{Event, GUESTS_MAX, error::CloseCode},
};

/// Node `number`, which knows node 1 and is not known to it.
fn guest(ca: &Ca, number: u64, one: &Node) -> Node {
    let guest = Node::start(number, ca.node(number));
    guest.set_peer_addresses(&[(1, one.address())]);
    guest
}

fn bind(guest: &Node) {
    guest.transport.send(voter(1), Lane::Control, Packet::Core(Message::Bind { joined: true }));
}

/// Starts node 9, and waits until node 1 has received a message from it.
async fn connected_guest(ca: &Ca, one: &mut Node) -> Node {
    let mut nine = guest(ca, 9, one);
    nine.up(1).await;
    bind(&nine);
    let request = Message::Bind { joined: true };
    assert_eq!(one.event().await, Event::Message { from: voter(9), message: request });
    nine
}

#[tokio::test]
async fn guest_exchanges_messages_but_gets_no_service() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut nine = guest(&ca, 9, &one);
    nine.up(1).await;
    let (me, them) = (voter(1), voter(9));
    // All packets use one lane, so they arrive in order.
    let send = |packet| nine.transport.send(me, Lane::Control, packet);
    send(Packet::Report(Bytes::from_static(b"dropped")));
    send(Packet::Presence(Bytes::from_static(b"dropped")));
    send(Packet::Core(Message::Forward { id: 1, body: Bytes::from_static(b"dropped") }));
    send(Packet::Core(Message::ForwardBatch { id: 2, bodies: vec!["dropped".into()] }));
    send(Packet::Core(Message::Read { id: 1 }));
    send(Packet::GenesisRequest);
    // The guest may be a leader that this node does not know yet.
    let heartbeat = Message::Heartbeat {
        term: Term(7),
        commit: election::Index(0),
        round: 1,
        matched: election::Index(0),
    };
    send(Packet::Core(heartbeat.clone()));
    assert_eq!(one.event().await, Event::GenesisRequest { from: them });
    assert_eq!(one.event().await, Event::Message { from: them, message: heartbeat });
    let bytes = Bytes::from_static(b"genesis");
    one.transport.send(them, Lane::Bulk, Packet::Genesis(bytes.clone()));
    assert_eq!(nine.event().await, Event::Genesis { from: me, bytes });
    assert_linked(&mut one, &mut two).await;
}

#[tokio::test]
async fn a_guest_is_a_peer_while_it_is_named() {
    let ca = Ca::new();
    let (mut one, two) = pair(&ca).await;
    let mut nine = connected_guest(&ca, &mut one).await;
    let named = [(2, two.address()), (9, nine.address())];
    one.set_peer_addresses(&named);
    // The existing connection is reused.
    assert_eq!(one.link(9).await, LinkEvent::Up(voter(9)));
    one.set_peer_addresses(&named);
    nine.report(1, "as a peer");
    assert_eq!(one.reported().await, (voter(9), "as a peer".to_owned()));

    one.set_peer_addresses(&[(2, two.address())]);
    assert_eq!(one.link(9).await, LinkEvent::Lost);
    assert_eq!(nine.link(1).await, LinkEvent::Lost);
    nine.up(1).await;
    bind(&nine);
    assert_eq!(
        one.event().await,
        Event::Message { from: voter(9), message: Message::Bind { joined: true } }
    );
    // A guest's departure causes no event.
    nine.transport.close(true);
    two.report(1, "still there");
    assert_eq!(one.event().await, Event::Report { from: voter(2), bytes: "still there".into() });
}

/// A cluster certificate must not allow exhausting a node's memory.
#[tokio::test]
async fn guests_are_bounded() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut guests = Vec::new();
    for number in (10..).take(GUESTS_MAX) {
        let mut guest = guest(&ca, number, &one);
        guest.up(1).await;
        bind(&guest);
        let message = Message::Bind { joined: true };
        assert_eq!(one.event().await, Event::Message { from: voter(number), message });
        guests.push(guest);
    }
    let mut late = RawClient::connect(&one, &ca.node(9), 9).await;
    late.hello(hello(9)).await;
    late.closed_with(CloseCode::GuestLimit).await;
    assert_linked(&mut one, &mut two).await;
    // A guest that becomes a peer frees its slot.
    one.transport.set_peers(vec![
        (NodeId(2), two.address()),
        (NodeId(3), NOWHERE.to_owned()),
        (NodeId(10), guests[0].address()),
    ]);
    assert_eq!(one.link(10).await, LinkEvent::Up(voter(10)));
    connected_guest(&ca, &mut one).await;
    assert_linked(&mut one, &mut two).await;
}

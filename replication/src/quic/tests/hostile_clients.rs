//! Clients that send invalid QUIC or TLS, or send too slowly.

use std::{
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use election::NodeId;
use quinn::Endpoint;
use rustls::client::Resumption;
use tokio::time::{Instant, interval};

use super::fixtures::{CLUSTER, Ca, RawClient, assert_linked, hello, pair, voter, within_deadline};
use crate::{
    LinkEvent,
    codec::{self, Packet},
    quic::{
        endpoint::client_config,
        error::CloseCode,
        identity::{Credentials, server_name},
    },
};

/// Captures the first datagram of a valid client.
async fn first_datagram(ca: &Ca) -> Vec<u8> {
    let listener = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::client(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    let config = Credentials::load(&ca.node(3), CLUSTER, NodeId(3)).unwrap().client(NodeId(1));
    let to = listener.local_addr().unwrap();
    let name = server_name(NodeId(1));
    let _dialling = endpoint.connect_with(client_config(config.unwrap(), 0), to, &name).unwrap();
    let mut datagram = vec![0; 2048];
    let bytes = within_deadline("a datagram", listener.recv(&mut datagram)).await.unwrap();
    datagram.truncate(bytes);
    datagram
}

#[tokio::test]
async fn a_truncated_or_damaged_initial_is_ignored() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let whole = first_datagram(&ca).await;
    assert!(whole.len() >= 1200, "an Initial is padded: {}", whole.len());
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let to = one.transport.local_addr();
    for bytes in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[bytes] ^= 0x41;
        socket.send_to(&whole[..bytes], to).unwrap();
        socket.send_to(&damaged, to).unwrap();
        if bytes % 64 == 0 {
            tokio::task::yield_now().await;
        }
    }
    assert_linked(&mut one, &mut two).await;
}

#[tokio::test]
async fn unknown_quic_version_gets_version_negotiation() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut datagram = first_datagram(&ca).await;
    datagram[1..5].copy_from_slice(&[0x0a; 4]);
    let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.send_to(&datagram, one.transport.local_addr()).await.unwrap();
    let mut response = [0; 2048];
    let bytes = within_deadline("a response", socket.recv(&mut response)).await.unwrap();
    // A version negotiation packet has version 0, and is shorter than the request.
    assert_eq!(response[1..5], [0; 4]);
    assert!(bytes < datagram.len(), "no amplification: {bytes}");
    assert_linked(&mut one, &mut two).await;
}

/// 0-RTT data is never offered, even to a returning client, because it could be replayed.
#[tokio::test]
async fn early_data_is_not_offered() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let credentials = Credentials::load(&ca.node(3), CLUSTER, NodeId(3)).unwrap();
    let mut config = credentials.client(NodeId(1)).unwrap();
    config.resumption = Resumption::in_memory_sessions(8);
    config.enable_early_data = true;
    let config = client_config(config, 0);
    let endpoint = Endpoint::client(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    for _ in 0..2 {
        let (to, name) = (one.transport.local_addr(), server_name(NodeId(1)));
        let connecting = endpoint.connect_with(config.clone(), to, &name).unwrap();
        let connecting = connecting.into_0rtt().map(|_early| ()).expect_err("no early data");
        let connection = within_deadline("a handshake", connecting).await.unwrap();
        // A session ticket would arrive with the node's first data.
        within_deadline("its hello", connection.accept_uni()).await.unwrap();
        connection.close(0_u32.into(), b"");
    }
    assert_linked(&mut one, &mut two).await;
}

#[tokio::test]
async fn slow_hello_times_out() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut client = RawClient::connect(&one, &ca.node(3), 3).await;
    let bytes = codec::encode(&Packet::Hello(hello(3))).unwrap();
    let begun = Instant::now();
    let mut pause = interval(Duration::from_millis(100));
    for byte in &bytes {
        pause.tick().await;
        // The node has closed the connection.
        if client.control.write_all(&[*byte]).await.is_err() {
            break;
        }
    }
    client.closed_with(CloseCode::Timeout).await;
    assert!(begun.elapsed() < Duration::from_secs(4), "{:?}", begun.elapsed());
    assert_linked(&mut one, &mut two).await;
}

/// A large frame that trickles in blocks no other lane or peer.
#[tokio::test]
async fn slow_frame_blocks_no_other_lane() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut three = RawClient::connect(&one, &ca.node(3), 3).await;
    three.hello(hello(3)).await;
    assert_eq!(one.link(3).await, LinkEvent::Up(voter(3)));
    let mut log = three.connection.open_uni().await.unwrap();
    let largest = u32::try_from(codec::FRAME_BYTES_MAX).unwrap();
    log.write_all(&largest.to_le_bytes()).await.unwrap();
    let mut pause = interval(Duration::from_millis(20));
    for _ in 0..50 {
        pause.tick().await;
        log.write_all(&[0x48]).await.unwrap();
    }
    three
        .send(&codec::encode(&Packet::Report(bytes::Bytes::from_static(b"meanwhile"))).unwrap())
        .await;
    assert_eq!(one.reported().await, (voter(3), "meanwhile".to_owned()));
    assert_linked(&mut one, &mut two).await;
}

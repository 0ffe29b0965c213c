//! Peers with a wrong identity or invalid frames are rejected, and the node keeps serving the others.

use std::{assert_matches, net::UdpSocket};

use bytes::{BufMut, Bytes};
use election::{NodeId, VoterId};
use quinn::ConnectionError;
use rcgen::ExtendedKeyUsagePurpose;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};

use super::fixtures::{
    CLUSTER, Ca, NOWHERE, Names, Node, RawClient, assert_linked, hello, pair, voter,
    within_deadline,
};
use crate::{
    Lane, LinkEvent,
    codec::{self, FRAME_BYTES_MAX, Hello, Packet},
    quic::{
        TlsOptions,
        error::CloseCode,
        identity::{ALPN, Credentials, san_uri},
    },
};

/// A TLS client configuration that trusts the cluster CA, with any certificate or none.
fn client_config_with(
    ca: &Ca,
    certificate: Option<&TlsOptions>,
    alpn: &[u8],
) -> rustls::ClientConfig {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&ca.node(3).ca_pem).unwrap()).unwrap();
    let provider = crate::quic::identity::verify::crypto_provider();
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots);
    let mut config = match certificate {
        None => config.with_no_client_auth(),
        Some(tls) => {
            let chain = CertificateDer::pem_slice_iter(&tls.cert_pem).map(Result::unwrap).collect();
            let key = PrivateKeyDer::from_pem_slice(&tls.key_pem).unwrap();
            config.with_client_auth_cert(chain, key).unwrap()
        }
    };
    config.alpn_protocols = vec![alpn.to_vec()];
    config
}

/// Returns the error of a connection that is rejected in the handshake.
async fn handshake_error(node: &Node, config: rustls::ClientConfig) -> ConnectionError {
    match RawClient::with(node, config).await {
        Ok(client) => client.ended().await,
        Err(error) => error,
    }
}

#[tokio::test]
async fn invalid_certificates_and_protocols_fail_the_handshake() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let issue = |change: fn(&mut Names)| {
        let mut names = Names::of(3);
        change(&mut names);
        ca.issue(&names)
    };
    let cases = [
        ("no certificate", None, ALPN),
        ("another authority", Some(Ca::new().node(3)), ALPN),
        ("no authority but its own", Some(Names::of(3).self_signed()), ALPN),
        ("expired", Some(issue(|names| names.years = (2020, 2021))), ALPN),
        ("not yet valid", Some(issue(|names| names.years = (2110, 2120))), ALPN),
        (
            "for servers only",
            Some(issue(|names| names.usages = vec![ExtendedKeyUsagePurpose::ServerAuth])),
            ALPN,
        ),
        ("another cluster", Some(issue(|names| names.uris = vec![san_uri(7, NodeId(3))])), ALPN),
        ("no identity", Some(issue(|names| names.uris.clear())), ALPN),
        ("two identities", Some(issue(|names| names.uris.push(san_uri(CLUSTER, NodeId(2))))), ALPN),
        ("another protocol", Some(ca.node(3)), b"holdfast/2".as_slice()),
        ("no protocol", Some(ca.node(3)), b"h3".as_slice()),
    ];
    for (case, tls, alpn) in cases {
        let error = handshake_error(&one, client_config_with(&ca, tls.as_ref(), alpn)).await;
        let ConnectionError::ConnectionClosed(close) = &error else { panic!("{case}: {error}") };
        // QUIC carries TLS alerts as 0x100 + alert.
        let code = u64::from(close.error_code);
        assert!((0x100..0x200).contains(&code), "{case}: {error}");
        assert_linked(&mut one, &mut two).await;
    }
}

#[tokio::test]
async fn own_node_id_and_connections_before_set_peers_are_refused() {
    let ca = Ca::new();
    let early = Node::start(4, ca.node(4));
    let client = RawClient::connect(&early, &ca.node(9), 9).await;
    client.closed_with(CloseCode::NotMember).await;
    let (mut one, mut two) = pair(&ca).await;
    let client = RawClient::connect(&one, &ca.node(1), 1).await;
    client.closed_with(CloseCode::NotMember).await;
    assert_linked(&mut one, &mut two).await;
}

/// A dialler accepts only the node that it intended to reach.
#[tokio::test]
async fn another_node_at_the_dialled_address_is_refused() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let credentials = |tls| Credentials::load(&tls, CLUSTER, NodeId(3)).unwrap();
    let dial = async |node: &Node, wanted| {
        let config = credentials(ca.node(3)).client(NodeId(wanted)).unwrap();
        let error = RawClient::with(node, config).await.map(|_| ()).unwrap_err();
        assert_matches!(error, ConnectionError::TransportError(_));
        error.to_string()
    };
    // The name in the certificate is right, the identity is not.
    let error = dial(&one, 2).await;
    assert!(error.contains("for node 1, not node 2"), "{error}");
    assert_linked(&mut one, &mut two).await;

    // With a real transport no link comes up, until the address is corrected.
    let mut three = Node::start(3, ca.node(3));
    three.set_peer_addresses(&[(2, one.address())]);
    three.set_peer_addresses(&[(2, two.address())]);
    three.up(2).await;
}

#[tokio::test]
async fn invalid_hellos_are_refused() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let valid = hello(3);
    let cases = [
        (Hello { from: VoterId { node: NodeId(2), ..valid.from }, ..valid }, CloseCode::Identity),
        (Hello { from: VoterId { node: NodeId(1), ..valid.from }, ..valid }, CloseCode::Identity),
        (Hello { cluster: 7, ..valid }, CloseCode::Identity),
        (Hello { version_min: 8, version_max: 9, ..valid }, CloseCode::Version),
        (
            Hello { version_min: 1, version_max: crate::quic::link::VERSION_MIN - 1, ..valid },
            CloseCode::Version,
        ),
        (Hello { version_min: 7, version_max: 6, ..valid }, CloseCode::Version),
    ];
    for (hello, code) in cases {
        let mut client = RawClient::connect(&one, &ca.node(3), 3).await;
        client.hello(hello).await;
        client.closed_with(code).await;
        assert_linked(&mut one, &mut two).await;
    }
}

fn malformed() -> Vec<(&'static str, Vec<u8>, CloseCode)> {
    let good = codec::encode(&Packet::Report(Bytes::from_static(b"ok"))).unwrap();
    let edit = |at: usize, value: u8| {
        let mut bytes = good.to_vec();
        bytes[at] = value;
        bytes
    };
    let length = |length: u32| length.to_le_bytes().to_vec();
    let mut damaged = wal::Entry::new(1, 1, wal::EntryKind::Command, Bytes::from_static(b"body"));
    damaged.checksum ^= 1;
    let damaged = Packet::Core(crate::Message::Append {
        epoch: None,
        term: election::Term(1),
        previous: election::EntryId::default(),
        commit: election::Index(0),
        entries: vec![damaged],
    });
    let trailing = {
        let mut bytes = good.to_vec();
        bytes.put_u8(0);
        bytes[0] += 1;
        bytes
    };
    let oversize = u32::try_from(FRAME_BYTES_MAX + 1).unwrap();
    vec![
        ("length 0", length(0), CloseCode::Malformed),
        ("length too large", length(oversize), CloseCode::Malformed),
        ("length 2^32 - 1", length(u32::MAX), CloseCode::Malformed),
        ("wrong magic", edit(4, 0), CloseCode::Malformed),
        ("future format", edit(5, 2), CloseCode::Version),
        ("unknown packet", edit(6, 9), CloseCode::Malformed),
        ("trailing byte", trailing, CloseCode::Malformed),
        ("damaged entry", codec::encode(&damaged).unwrap().to_vec(), CloseCode::Malformed),
        ("garbage", vec![0xa5; 5000], CloseCode::Malformed),
    ]
}

#[tokio::test]
async fn malformed_frames_before_the_hello_are_refused() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let early = codec::encode(&Packet::Report(Bytes::new())).unwrap().to_vec();
    let cases = malformed().into_iter().chain([("no hello first", early, CloseCode::Malformed)]);
    for (case, bytes, code) in cases {
        let mut client = RawClient::connect(&one, &ca.node(3), 3).await;
        client.send(&bytes).await;
        let error = client.ended().await;
        let ConnectionError::ApplicationClosed(close) = &error else { panic!("{case}: {error}") };
        assert_eq!(close.error_code, code.into(), "{case}");
        assert_linked(&mut one, &mut two).await;
    }
}

#[tokio::test]
async fn malformed_frames_on_a_link_end_it() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let second = codec::encode(&Packet::Hello(hello(3))).unwrap().to_vec();
    let cases = malformed().into_iter().chain([("a second hello", second, CloseCode::Malformed)]);
    for (case, bytes, code) in cases {
        let mut three = RawClient::connect(&one, &ca.node(3), 3).await;
        three.hello(hello(3)).await;
        assert_eq!(one.link(3).await, LinkEvent::Up(voter(3)), "{case}");
        // Use the log lane, since all lanes are handled alike.
        let mut log = three.connection.open_uni().await.unwrap();
        log.write_all(&bytes).await.unwrap();
        let error = three.ended().await;
        let ConnectionError::ApplicationClosed(close) = &error else { panic!("{case}: {error}") };
        assert_eq!(close.error_code, code.into(), "{case}");
        assert_eq!(one.link(3).await, LinkEvent::Lost, "{case}");
        assert_linked(&mut one, &mut two).await;
    }
}

/// A stream that ends, or is reset in the middle of a frame, ends the link.
#[tokio::test]
async fn a_lane_that_ends_ends_the_link() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    for reset in [false, true] {
        let mut three = RawClient::connect(&one, &ca.node(3), 3).await;
        three.hello(hello(3)).await;
        assert_eq!(one.link(3).await, LinkEvent::Up(voter(3)));
        three.send(&[200, 0]).await;
        if reset {
            three.control.reset(quinn::VarInt::from_u32(0)).unwrap();
        } else {
            three.control.finish().unwrap();
        }
        three.closed_with(CloseCode::Malformed).await;
        assert_eq!(one.link(3).await, LinkEvent::Lost);
        assert_linked(&mut one, &mut two).await;
    }
}

#[tokio::test]
async fn missing_hello_times_out() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut client = RawClient::connect(&one, &ca.node(3), 3).await;
    // Send one byte of a hello, then nothing.
    client.send(&[40]).await;
    client.closed_with(CloseCode::Timeout).await;
    assert_linked(&mut one, &mut two).await;
}

/// The limit of three streams is announced in the handshake and enforced.
#[tokio::test]
async fn peer_cannot_open_more_streams_than_lanes() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let mut three = RawClient::connect(&one, &ca.node(3), 3).await;
    three.hello(hello(3)).await;
    assert_eq!(one.link(3).await, LinkEvent::Up(voter(3)));
    let _log = three.connection.open_uni().await.unwrap();
    let _bulk = three.connection.open_uni().await.unwrap();
    let _presence = three.connection.open_uni().await.unwrap();
    let mut further = Box::pin(three.connection.open_uni());
    let mut both_ways = Box::pin(three.connection.open_bi());
    let ready = |context: &mut std::task::Context<'_>| {
        let none = further.as_mut().poll(context).is_pending()
            && both_ways.as_mut().poll(context).is_pending();
        std::task::Poll::Ready(none)
    };
    assert!(std::future::poll_fn(ready).await);
    assert!(three.connection.max_datagram_size().is_none());
    assert_linked(&mut one, &mut two).await;
}

/// Half-open connections are limited and do not affect existing links. Once they time out, others can connect.
#[tokio::test]
async fn half_open_connections_are_bounded() {
    let ca = Ca::new();
    let (mut one, mut two) = pair(&ca).await;
    let tls = ca.node(3);
    let config = Credentials::load(&tls, CLUSTER, NodeId(3)).unwrap().client(NodeId(1)).unwrap();
    let mut silent = Vec::new();
    for _ in 0..80 {
        if let Ok(client) = RawClient::with(&one, config.clone()).await {
            silent.push(client);
        }
    }
    assert!(silent.len() >= 16, "{} were accepted", silent.len());
    assert_linked(&mut one, &mut two).await;
    for client in silent {
        client.ended().await;
    }
    let mut three = Node::start(3, tls);
    three.set_peer_addresses(&[(1, one.address())]);
    three.up(1).await;
    one.up(3).await;
    assert_linked(&mut one, &mut two).await;
}

/// Datagrams that are not QUIC, or only start like it.
#[tokio::test]
async fn random_datagrams_are_ignored() {
    let (mut one, mut two) = pair(&Ca::new()).await;
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    for length in (0..1500).step_by(7) {
        let mut bytes = Vec::with_capacity(length);
        for _ in 0..length {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            bytes.push(state.to_le_bytes()[7]);
        }
        // Every other one has the shape of a first packet of QUIC version 1.
        if length % 2 == 0 && length > 5 {
            bytes[..5].copy_from_slice(&[0xc0, 0, 0, 0, 1]);
        }
        socket.send_to(&bytes, one.transport.local_addr()).unwrap();
    }
    assert_linked(&mut one, &mut two).await;
}

/// An unreachable or unresolvable peer does not affect the others.
#[tokio::test]
async fn unreachable_peers_do_not_affect_the_others() {
    let ca = Ca::new();
    let mut one = Node::start(1, ca.node(1));
    let mut two = Node::start(2, ca.node(2));
    let bad = ["", "nonsense", "256.1.1.1:1", "127.0.0.1:99999", "127.0.0.1:0", "[::1]:1"];
    let peers = bad.iter().zip(10..).map(|(address, node)| (node, (*address).to_owned()));
    let peers: Vec<(u64, String)> = peers.chain([(2, two.address())]).collect();
    one.set_peer_addresses(&peers);
    two.set_peer_addresses(&[(1, NOWHERE.to_owned())]);
    one.up(2).await;
    two.up(1).await;
    assert_linked(&mut one, &mut two).await;
    one.transport.send(voter(10), Lane::Log, Packet::Report(Bytes::new()));
    within_deadline("goodbye", async {
        one.transport.close(false);
        one.transport.closed().await;
    })
    .await;
}

//! Hosts with several addresses, the first of which are unresponsive.

use std::net::IpAddr;

use tokio::{net::TcpSocket, time::timeout};

use super::{super::resolver::Resolver, *};

/// A listener whose backlog is full. The caller must keep the returned connections open.
async fn unresponsive_listener(address: &str) -> (TcpListener, Vec<TcpStream>) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(address.parse().unwrap()).unwrap();
    let listener = socket.listen(1).unwrap();
    let address = listener.local_addr().unwrap();
    let mut waiting = Vec::new();
    while let Ok(tcp) = timeout(Duration::from_millis(100), TcpStream::connect(address)).await {
        waiting.push(tcp.unwrap());
    }
    (listener, waiting)
}

/// A client whose resolver lists unresponsive addresses before this node's.
fn client_with_dead_addresses(endpoint: &Endpoint) -> Client {
    let endpoint: Endpoint = format!("http://localhost:{}", endpoint.port()).parse().unwrap();
    let endpoints = Endpoints::new(vec![endpoint.clone()]).unwrap();
    let addresses: Vec<IpAddr> =
        ["127.0.0.2", "127.0.0.3", "127.0.0.1"].map(|ip| ip.parse().unwrap()).to_vec();
    let resolver = Resolver::of(&endpoints, [("localhost".to_owned(), addresses)].into());
    let options = Options { token: Some("t".to_owned()), ..Options::new(vec![endpoint]) };
    Client::with_resolver(options, endpoints, resolver, "test").unwrap()
}

#[tokio::test]
async fn an_unresponsive_address_delays_neither_http_nor_websockets() {
    let script = vec![json!({"type": "ready", "cursor": "1"})];
    let events = event_node(vec![script], Arc::default()).await;
    let http = Node::start(|_, _| Reply::Respond(200, message(7))).await.endpoint;
    for port in [events.port(), http.port()] {
        let _unresponsive = [
            unresponsive_listener(&format!("127.0.0.2:{port}")).await,
            unresponsive_listener(&format!("127.0.0.3:{port}")).await,
        ];
        let client = client_with_dead_addresses(if port == http.port() { &http } else { &events });
        let started = std::time::Instant::now();
        if port == http.port() {
            assert_eq!(client.send(&hello()).await.unwrap().id, 7);
        } else {
            let first = client.follow(None).next().await.unwrap();
            assert_eq!(first.kind, EventKind::Ready);
        }
        assert!(started.elapsed() < Duration::from_secs(2), "{:?}", started.elapsed());
    }
}

#[tokio::test]
async fn an_outage_at_one_address_does_not_hide_the_others() {
    let serving = Node::start(|_, _| Reply::Respond(200, message(7))).await.endpoint;
    for host in [2, 3] {
        let down = json!({"error": {"code": "no_quorum", "message": "chat is down: start node 1"}});
        let address = format!("127.0.0.{host}:{}", serving.port());
        Node::start_at(&address, move |_, _| Reply::Respond(503, down.to_string())).await;
    }
    let client = client_with_dead_addresses(&serving);
    client.enable_fail_fast();
    assert_eq!(client.send(&hello()).await.unwrap().id, 7);
}

#[tokio::test]
async fn a_write_has_an_unknown_outcome_only_if_it_was_sent() {
    let (listener, _waiting) = unresponsive_listener("127.0.0.1:0").await;
    let unreachable = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    let hanging = Node::start(|_, _| Reply::Hang).await.endpoint;
    for (endpoint, was_sent) in [(unreachable, false), (hanging, true)] {
        let client = client(vec![endpoint], 700);
        // The second request has no body.
        for error in
            [client.send(&hello()).await.unwrap_err(), client.drop_file(1).await.unwrap_err()]
        {
            assert_eq!(matches!(error, ClientError::Unknown { .. }), was_sent, "{error}");
        }
    }
}

//! Hosts with several addresses, the first of which are unresponsive. Only Linux has that many on loopback.

use std::net::IpAddr;

use super::*;
use crate::client::resolver::Resolver;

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

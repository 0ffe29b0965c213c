//! Addresses that do not respond.

#[cfg(target_os = "linux")]
mod addresses;

use std::assert_matches;

use tokio::{net::TcpSocket, time::timeout};

use super::*;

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

#[tokio::test]
async fn a_node_that_stops_during_a_probe_has_a_closed_port() {
    for scheme in ["http", "https"] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint: Endpoint =
            format!("{scheme}://{}", listener.local_addr().unwrap()).parse().unwrap();
        let stop = async move { drop(listener.accept().await.unwrap()) };
        let client = client(vec![endpoint.clone()], 700);
        let (probe, ()) = tokio::join!(client.probe(&endpoint), stop);
        assert_matches!(probe.connected, Some(Err(_)), "{probe:?}");
        assert!(probe.expires.is_none() && probe.answer.is_none(), "{probe:?}");
    }
}

//! Socket Mode: failover, rejections, and the frames that a node receives.

use super::*;

fn refusal(status: u16, code: &str) -> Reply {
    let body = json!({"ok": false, "error": code, "response_metadata": {"messages": ["why"]}});
    Reply::Respond(status, body.to_string())
}

#[tokio::test]
async fn only_a_final_rejection_ends_the_search_for_a_node() {
    let busy = Node::start(|_, _| refusal(503, "no_leader")).await;
    let proxy = Node::start(|_, _| Reply::Respond(404, "<html>".to_owned())).await;
    let last = Node::start(|_, _| refusal(200, "invalid_auth")).await;
    let endpoints = vec![dead().await, busy.endpoint, proxy.endpoint, last.endpoint];
    let error = client(endpoints, 30_000).open_socket_mode().await.unwrap_err();
    assert_eq!((error.code(), error.to_string().as_str()), ("invalid_auth", "why"));
}

#[tokio::test]
async fn a_ping_gets_no_pong_which_would_acknowledge_events() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    let node = async {
        let (mut tcp, _peer) = listener.accept().await.unwrap();
        read_request(&mut tcp).await.unwrap();
        // The client must ignore this port.
        let body = json!({"ok": true, "url": format!("{}/slack/socket?ticket=1", dead().await)});
        let response = format!("HTTP/1.1 200 x\r\nconnection: close\r\n\r\n{body}");
        tcp.write_all(response.as_bytes()).await.unwrap();
        drop(tcp);
        let mut ws = accept_async(listener.accept().await.unwrap().0).await.unwrap();
        let event = json!({"type": "events_api", "envelope_id": "Ev1", "payload": {}});
        ws.send(Frame::text(r#"{"type": "hello"}"#)).await.unwrap();
        ws.send(Frame::Ping(Vec::new().into())).await.unwrap();
        ws.send(Frame::text(event.to_string())).await.unwrap();
        let mut frames = Vec::new();
        while let Some(Ok(frame)) = ws.next().await {
            frames.extend(Some(frame).filter(|frame| !frame.is_ping()));
        }
        frames
    };
    let bot = async {
        let mut socket = client(vec![endpoint], 30_000).open_socket_mode().await.unwrap();
        let envelope = socket.next().await.unwrap();
        socket.acknowledge(&envelope.id, &json!("done")).await.unwrap();
        socket.close().await;
    };
    let acknowledgement = json!({"envelope_id": "Ev1", "payload": "done"}).to_string();
    assert_eq!(tokio::join!(node, bot).0, [Frame::text(acknowledgement), Frame::Close(None)]);
}

//! Invalid WebSocket frames. The node always reports why it closes a socket.

use std::{
    assert_matches,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
};
use uuid::Uuid;

use crate::{
    node_under_test::{Target, with_shared_node},
    raw_client::{connect, read_head, with_timeout},
};

const TEXT: u8 = 0x81;
const BINARY: u8 = 0x82;
const CLOSE: u8 = 0x88;
const PING: u8 = 0x89;
const CONTINUED: u8 = 0x00;
/// A text frame without the FIN bit.
const MORE: u8 = 0x01;

/// A frame-level WebSocket client.
pub(crate) struct Socket {
    from: OwnedReadHalf,
    to: OwnedWriteHalf,
}

/// A frame from the node.
#[derive(Debug, PartialEq)]
enum Frame {
    Json(Value),
    Pong,
    Ping,
    Close(u16, String),
    End,
}

impl Socket {
    /// Opens a socket without sending `hello`.
    async fn open(target: &Target) -> Self {
        let (stream, head) = upgrade(target, "").await;
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        let (from, to) = stream.into_split();
        Self { from, to }
    }

    /// Opens a socket as Alice and waits for `ready`.
    pub(crate) async fn authenticated(target: &Target) -> Self {
        let mut socket = Self::open(target).await;
        socket.send_frame(&json!({"type": "hello", "token": target.alice})).await;
        assert_eq!(socket.next().await, json!("ready"));
        socket
    }

    pub(crate) async fn send_frame(&mut self, frame: &Value) {
        self.write(&frame_of(TEXT, frame.to_string().as_bytes())).await;
    }

    /// Ignores write errors, since the node may have closed the connection.
    async fn write(&mut self, bytes: &[u8]) {
        drop(with_timeout("a write", self.to.write_all(bytes)).await);
    }

    /// Returns the type of the next JSON frame.
    async fn next(&mut self) -> Value {
        loop {
            match self.frame().await {
                Frame::Json(frame) => return frame["type"].clone(),
                Frame::Ping | Frame::Pong => {}
                end @ (Frame::Close(..) | Frame::End) => panic!("{end:?}"),
            }
        }
    }

    /// Returns the next `failed` frame, skipping events from concurrent tests.
    async fn failure(&mut self) -> Value {
        loop {
            match self.frame().await {
                Frame::Json(frame) if frame["type"] == "failed" => return frame,
                Frame::Json(_) | Frame::Ping | Frame::Pong => {}
                end @ (Frame::Close(..) | Frame::End) => panic!("{end:?}"),
            }
        }
    }

    async fn frame(&mut self) -> Frame {
        with_timeout("a frame", async {
            match self.read_frame().await {
                Ok(frame) => frame,
                Err(_end) => Frame::End,
            }
        })
        .await
    }

    async fn read_frame(&mut self) -> std::io::Result<Frame> {
        let (kind, short) = (self.from.read_u8().await?, self.from.read_u8().await?);
        let length = match short {
            126 => u64::from(self.from.read_u16().await?),
            127 => self.from.read_u64().await?,
            _ => u64::from(short),
        };
        let mut payload = vec![0; usize::try_from(length).unwrap()];
        self.from.read_exact(&mut payload).await?;
        Ok(match kind {
            TEXT => Frame::Json(serde_json::from_slice(&payload).unwrap()),
            CLOSE => {
                let (code, reason) = payload.split_first_chunk().unwrap();
                Frame::Close(u16::from_be_bytes(*code), String::from_utf8(reason.to_vec()).unwrap())
            }
            0x89 => Frame::Ping,
            0x8a => Frame::Pong,
            other => panic!("unexpected frame type {other:#x}"),
        })
    }

    /// Asserts that the node closes the socket with this code in both the error and close frames.
    #[track_caller]
    pub(crate) fn assert_closes_with(mut self, case: &str, code: &str) -> impl Future<Output = ()> {
        let (case, code) = (case.to_owned(), code.to_owned());
        async move {
            let mut error_code = String::new();
            loop {
                match self.frame().await {
                    Frame::Json(frame) if frame["type"] == "error" => {
                        error_code = frame["error"]["code"].as_str().unwrap().to_owned();
                        for key in ["message", "hint"] {
                            assert!(frame["error"][key].is_string(), "{case}: {frame}");
                        }
                    }
                    Frame::Close(_, reason) => {
                        assert_eq!(error_code, code, "{case}: {reason}");
                        assert!(reason.contains(&code), "{case}: {reason}");
                        return;
                    }
                    Frame::Json(_) | Frame::Ping | Frame::Pong => {}
                    Frame::End => panic!("{case}: closed without a close frame"),
                }
            }
        }
    }
}

/// A masked frame.
fn frame_of(kind: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = frame_header(kind, payload.len() as u64);
    let mask = [1, 2, 3, 4];
    frame.extend_from_slice(&mask);
    frame.extend(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask));
    frame
}

/// Returns the header of a text frame that declares this length.
fn header_declaring(length: u64) -> Vec<u8> {
    let mut head = frame_header(TEXT, length);
    head.extend_from_slice(&[1, 2, 3, 4]);
    head
}

/// Returns the header of a masked frame, without its mask.
fn frame_header(kind: u8, length: u64) -> Vec<u8> {
    let mut head = vec![kind];
    match length {
        0..=125 => head.push(0x80 | u8::try_from(length).unwrap()),
        126..=0xffff => {
            head.push(0x80 | 126);
            head.extend_from_slice(&u16::try_from(length).unwrap().to_be_bytes());
        }
        _ => {
            head.push(0x80 | 127);
            head.extend_from_slice(&length.to_be_bytes());
        }
    }
    head
}

async fn upgrade(target: &Target, more: &str) -> (TcpStream, String) {
    let mut stream = connect(target.address).await;
    let request = format!(
        "GET /v1/events HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n{more}\r\n"
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let head = read_head(&mut stream).await;
    (stream, head)
}

#[tokio::test(flavor = "multi_thread")]
async fn frames_that_break_the_protocol_end_the_socket() {
    with_shared_node(async |target| {
        let hello = json!({"type": "hello", "token": target.alice}).to_string();
        let unmasked = [&[TEXT, u8::try_from(hello.len()).unwrap()], hello.as_bytes()].concat();
        let cases: Vec<(&str, Vec<u8>)> = vec![
            ("text that is not UTF-8", frame_of(TEXT, b"\"\xff\xfe\"")),
            ("an overlong NUL", frame_of(TEXT, b"\"\xc0\x80\"")),
            ("a surrogate", frame_of(TEXT, b"\"\xed\xa0\x80\"")),
            ("an unmasked frame", unmasked),
            ("a first reserved bit", frame_of(TEXT | 0x40, hello.as_bytes())),
            ("a second reserved bit", frame_of(TEXT | 0x20, hello.as_bytes())),
            ("a reserved data opcode", frame_of(0x83, b"")),
            ("a reserved control opcode", frame_of(0x8b, b"")),
            ("a continuation without a start", frame_of(0x80, b"a")),
            (
                "a text frame inside a fragmented message",
                [frame_of(MORE, b"{"), frame_of(TEXT, b"}")].concat(),
            ),
            ("a ping of 126 bytes", frame_of(PING, &[b'a'; 126])),
            ("a fragmented ping", frame_of(0x09, b"a")),
            ("a close of one byte", frame_of(CLOSE, b"a")),
            ("a close that is not UTF-8", frame_of(CLOSE, b"\x03\xe8\xff\xfe")),
            ("a length of 2^64 - 1", header_declaring(u64::MAX)),
            ("a length of 2^63 - 1", header_declaring(u64::MAX >> 1)),
            ("HTTP", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec()),
            ("garbage", vec![0xa5; 4096]),
        ];
        for (case, bytes) in cases {
            for is_authenticated in [false, true] {
                let mut socket = if is_authenticated {
                    Socket::authenticated(target).await
                } else {
                    Socket::open(target).await
                };
                socket.write(&bytes).await;
                socket.assert_closes_with(case, "malformed").await;
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn binary_frames_are_rejected() {
    with_shared_node(async |target| {
        for mut socket in [Socket::open(target).await, Socket::authenticated(target).await] {
            socket.write(&frame_of(BINARY, b"{}")).await;
            socket.assert_closes_with("binary", "malformed").await;
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn oversize_frames_and_messages_end_the_socket() {
    with_shared_node(async |target| {
        let fragment = vec![b' '; 64 << 10];
        let fragments = [
            frame_of(MORE, &fragment),
            frame_of(CONTINUED, &fragment),
            frame_of(CONTINUED, &fragment),
        ];
        for (case, bytes) in [
            ("a frame", frame_of(TEXT, &vec![b' '; (128 << 10) + 1])),
            ("only a frame header", header_declaring((128 << 10) + 1)),
            ("a fragmented message", fragments.concat()),
        ] {
            for mut socket in [Socket::open(target).await, Socket::authenticated(target).await] {
                socket.write(&bytes).await;
                socket.assert_closes_with(case, "malformed").await;
            }
        }
    })
    .await;
}

/// A frame at the size limit is still parsed: the error is about its token.
#[tokio::test(flavor = "multi_thread")]
async fn the_largest_frame_is_read() {
    with_shared_node(async |target| {
        let mut hello = json!({"type": "hello", "token": "x"}).to_string();
        hello.push_str(&" ".repeat((128 << 10) - hello.len()));
        let mut socket = Socket::open(target).await;
        socket.write(&frame_of(TEXT, hello.as_bytes())).await;
        socket.assert_closes_with("the largest frame", "session_ended").await;
    })
    .await;
}

/// Endless fragments hit the size limit or, if they are empty, the `hello` timeout.
#[tokio::test(flavor = "multi_thread")]
async fn endlessly_fragmented_message_ends_the_socket() {
    with_shared_node(async |target| {
        for (case, payload, code) in
            [("bytes", &[b' '; 100][..], "malformed"), ("nothing", b"", "unauthenticated")]
        {
            let Socket { from, to } = Socket::open(target).await;
            let mut writer = Socket { from: connect(target.address).await.into_split().0, to };
            let mut flood = frame_of(CONTINUED, payload).repeat(1000);
            let first = frame_of(MORE, payload);
            let writing = tokio::spawn(async move {
                writer.write(&first).await;
                while writer.to.write_all(&flood).await.is_ok() {}
                flood.clear();
            });
            let reader = Socket { from, to: connect(target.address).await.into_split().1 };
            reader.assert_closes_with(case, code).await;
            with_timeout("the flood ends", writing).await.unwrap();
        }
    })
    .await;
}

/// A ping flood does not affect other users.
#[tokio::test(flavor = "multi_thread")]
async fn a_ping_flood_is_survived() {
    const PINGS: usize = 100_000;
    with_shared_node(async |target| {
        let Socket { mut from, mut to } = Socket::authenticated(target).await;
        let flood = frame_of(PING, &[b'a'; 100]).repeat(PINGS);
        let flooding = tokio::spawn(async move {
            to.write_all(&flood).await.unwrap();
            to
        });
        let sent = target.send(&target.bob, "@alice", "over the flood").await;
        assert_eq!(sent.status, 201, "{sent:?}");
        // Pongs may be dropped, but messages may not.
        with_timeout("the message arrives", async {
            let mut seen = Vec::new();
            while !String::from_utf8_lossy(&seen).contains("over the flood") {
                let kept = seen.len().saturating_sub(200);
                seen.drain(..kept);
                assert_ne!(from.read_buf(&mut seen).await.unwrap(), 0, "the socket stays open");
            }
        })
        .await;
        // The node stops reading from a client that does not read its pongs.
        let reading =
            tokio::spawn(async move { while from.read(&mut [0; 4096]).await.unwrap() > 0 {} });
        let to = with_timeout("the flood is consumed", flooding).await.unwrap();
        drop(to);
        with_timeout("the end of the connection", reading).await.unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compression_extension_is_declined() {
    with_shared_node(async |target| {
        let offer = "Sec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n";
        let (stream, head) = upgrade(target, offer).await;
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        assert!(!head.to_ascii_lowercase().contains("extensions"), "{head}");
        let (from, to) = stream.into_split();
        let mut socket = Socket { from, to };
        socket.write(&frame_of(TEXT | 0x40, b"\xaaV*\xa9,HU\xb2R")).await;
        assert_matches!(socket.frame().await, Frame::Close(..) | Frame::Json(_) | Frame::End);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_hellos_end_the_socket() {
    with_shared_node(async |target| {
        let send = json!({"type": "send", "request_id": "x", "to": "@bob", "text": "a"});
        let token = &target.alice;
        let deep = "[".repeat(100_000);
        let hello = |more: &str| format!(r#"{{"type":"hello","token":"{token}"{more}}}"#);
        let cases = [
            ("a send first", send.to_string(), "malformed"),
            ("no JSON", "hello".to_owned(), "malformed"),
            ("nothing", String::new(), "malformed"),
            ("deep JSON", deep.clone(), "malformed"),
            ("a list", "[]".to_owned(), "malformed"),
            ("no token", r#"{"type":"hello"}"#.to_owned(), "malformed"),
            ("a number as a token", r#"{"type":"hello","token":1}"#.to_owned(), "malformed"),
            ("an unknown field", hello(r#","colour":"red""#), "malformed"),
            ("two tokens", hello(r#","token":"x""#), "malformed"),
            ("a negative cursor", hello(r#","after":-1"#), "malformed"),
            ("a fraction as a cursor", hello(r#","after":0.5"#), "malformed"),
            ("a cursor that overflows", hello(r#","after":18446744073709551616"#), "malformed"),
            ("a cursor beyond the log", hello(r#","after":18446744073709551615"#), "cursor_ahead"),
            ("an empty token", r#"{"type":"hello","token":""}"#.to_owned(), "session_ended"),
            ("a bad token", r#"{"type":"hello","token":"AAAA"}"#.to_owned(), "session_ended"),
        ];
        for (case, frame, code) in cases {
            let mut socket = Socket::open(target).await;
            socket.write(&frame_of(TEXT, frame.as_bytes())).await;
            socket.assert_closes_with(case, code).await;
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_hellos_end_the_socket() {
    with_shared_node(async |target| {
        let mut socket = Socket::authenticated(target).await;
        socket.send_frame(&json!({"type": "hello", "token": target.bob})).await;
        socket.assert_closes_with("a second hello", "malformed").await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_hello_times_out() {
    with_shared_node(async |target| {
        let started = Instant::now();
        Socket::open(target).await.assert_closes_with("silence", "unauthenticated").await;
        assert!(started.elapsed() < Duration::from_secs(5));
        // Pings do not count as `hello`.
        let mut socket = Socket::open(target).await;
        socket.write(&frame_of(PING, b"a").repeat(10)).await;
        socket.assert_closes_with("pings", "unauthenticated").await;
    })
    .await;
}

/// A bad frame with a request id fails on its own; one without closes the socket.
#[tokio::test(flavor = "multi_thread")]
async fn bad_sends_fail_without_closing_the_socket() {
    with_shared_node(async |target| {
        let mut socket = Socket::authenticated(target).await;
        let request = || Uuid::now_v7().to_string();
        let old = "01900000-0000-7000-8000-000000000000";
        let long = "x".repeat(16 * 1024 + 1);
        let cases = [
            (
                json!({"type": "send", "request_id": "x", "to": "@bob", "text": "a"}),
                "request_id_malformed",
            ),
            (
                json!({"type": "send", "request_id": old, "to": "@bob", "text": "a"}),
                "request_id_expired",
            ),
            (
                json!({"type": "send", "request_id": request(), "to": "bob", "text": "a"}),
                "target_malformed",
            ),
            (
                json!({"type": "send", "request_id": request(), "to": "@bob", "text": 1}),
                "malformed",
            ),
            (
                json!({"type": "send", "request_id": request(), "to": "@bob", "text": long}),
                "text_too_long",
            ),
            (
                json!({"type": "send", "request_id": request(), "to": "@bob", "text": "a", "b": 1}),
                "malformed",
            ),
            (json!({"type": "fetch", "request_id": request()}), "malformed"),
        ];
        for (frame, code) in cases {
            socket.send_frame(&frame).await;
            let response = socket.failure().await;
            assert_eq!(response["error"]["code"], code, "{frame}: {response}");
            assert_eq!(response["request_id"], frame["request_id"], "{frame}: {response}");
        }
        for frame in ["", "{", "null", r#"{"type":"send"}"#, &"{\"a\":".repeat(10_000)] {
            let mut socket = Socket::authenticated(target).await;
            socket.write(&frame_of(TEXT, frame.as_bytes())).await;
            socket.assert_closes_with("a frame without a request id", "malformed").await;
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_handshakes_are_rejected() {
    with_shared_node(async |target| {
        let host = "GET /v1/events HTTP/1.1\r\nHost: localhost\r\n";
        let (upgrade, connection) = ("Upgrade: websocket\r\n", "Connection: Upgrade, close\r\n");
        let (version, key) = ("Sec-WebSocket-Version: 13\r\n", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n");
        let closing = "Connection: close\r\n";
        let cases = [
            ("no handshake headers", closing.to_owned()),
            ("no upgrade", format!("{connection}{version}{key}")),
            ("no connection", format!("{upgrade}{closing}{version}{key}")),
            ("no key", format!("{upgrade}{connection}{version}")),
            ("no version", format!("{upgrade}{connection}{key}")),
            ("an old version", format!("{upgrade}{connection}Sec-WebSocket-Version: 8\r\n{key}")),
            ("another protocol", format!("Upgrade: h2c\r\n{connection}{version}{key}")),
        ];
        for (case, headers) in cases {
            let response = target.raw(format!("{host}{headers}\r\n").as_bytes()).await.first();
            assert_eq!(response.error_code(response.status), "not_a_websocket", "{case}");
            assert!((400..500).contains(&response.status), "{case}: {response:?}");
        }
        let post = format!("POST /v1/events HTTP/1.1\r\nHost: localhost\r\n{upgrade}{connection}{version}{key}Content-Length: 0\r\n\r\n");
        let response = target.raw(post.as_bytes()).await.first();
        assert!((400..500).contains(&response.status), "{response:?}");
        let bad = format!("{host}{upgrade}{connection}{version}{key}Authorization: Bearer x\r\n\r\n");
        assert_eq!(target.raw(bad.as_bytes()).await.first().error_code(401), "session_ended");
        let tokens = [("token", &target.alice), ("access_token", &target.alice)];
        for (name, token) in tokens {
            let line = host.replace("/v1/events", &format!("/v1/events?{name}={token}"));
            let request = format!("{line}{upgrade}{connection}{version}{key}\r\n");
            assert_eq!(target.raw(request.as_bytes()).await.first().error_code(400), "malformed");
        }
    })
    .await;
}

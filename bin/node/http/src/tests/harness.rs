//! Test harness: a node with the real listener and fold, and a log that commits immediately.

use std::{
    net::SocketAddr,
    ops::Range,
    sync::{Arc, LazyLock},
    time::Duration,
};

use argon2::{
    Argon2,
    password_hash::{PasswordHasher as _, phc::PasswordHash},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{Accepted, Action, Body, Command, MessageId, Register, RequestId, Target};
use engine::{clock::utc::rfc3339, genesis::token_hash, service::Service};
use futures_util::{SinkExt, StreamExt, stream::FuturesOrdered};
use reqwest::{Method, StatusCode, header::HeaderMap};
use serde_json::{Value, json};
use tokio::{net::TcpStream, sync::watch, task::JoinHandle, time::Instant};
use tokio_tungstenite::{
    WebSocketStream, client_async,
    tungstenite::{Message, protocol::CloseFrame},
};

use super::super::{Listener, Options, Tls, bind};
pub(super) use super::fake_core::OWNER_TOKEN;

/// The password of all test users.
pub(super) const PASSWORD: &str = "correct horse";

/// A running node.
pub(super) struct Node {
    pub(super) address: SocketAddr,
    pub(super) client: reqwest::Client,
    pub(super) service: Service,
    shutdown: watch::Sender<bool>,
    served: JoinHandle<Result<(), crate::HttpError>>,
    pub(super) core: super::fake_core::FakeCore,
}

/// A fully read response.
#[derive(Debug)]
pub(super) struct TestResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) json: Value,
}

/// The client's end of a WebSocket.
pub(super) type Socket = WebSocketStream<TcpStream>;

/// Returns options that listen on an ephemeral port.
pub(super) fn options() -> Options {
    let mut options = Options::new(SocketAddr::from(([127, 0, 0, 1], 0)), Tls::Off);
    options.request_timeout = Duration::from_secs(5);
    options
}

/// Returns a client that trusts these CAs.
pub(super) fn client(roots: rustls::RootCertStore) -> reqwest::Client {
    reqwest::Client::builder()
        .tls_backend_preconfigured(tls_client(roots))
        .no_proxy()
        .build()
        .unwrap()
}

pub(super) fn tls_client(roots: rustls::RootCertStore) -> rustls::ClientConfig {
    let provider = Arc::new(tls_common::crypto_provider());
    rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth()
}

impl Node {
    pub(super) fn start() -> Self {
        Self::with(&options())
    }

    pub(super) fn with(options: &Options) -> Self {
        Self::on(bind(options).unwrap())
    }

    pub(super) fn on(listener: Listener) -> Self {
        let address = listener.address();
        let limits = listener.options().limits;
        let (shutdown, stop) = watch::channel(false);
        let (service, core) = super::fake_core::start(&limits);
        let served = tokio::spawn(listener.serve(service.clone(), stop));
        Self {
            service,
            address,
            client: client(rustls::RootCertStore::empty()),
            shutdown,
            served,
            core,
        }
    }

    /// Sends a request with an optional token and JSON body.
    pub(super) async fn call(
        &self,
        method: Method,
        path: &str,
        token: Option<&str>,
        body: Option<Value>,
    ) -> TestResponse {
        let mut request = self.request(method, path);
        if let Some(token) = token {
            request = request.bearer_auth(token);
        }
        if let Some(body) = body {
            request = request.json(&body);
        }
        TestResponse::of(request).await
    }

    pub(super) fn request(&self, method: Method, path: &str) -> reqwest::RequestBuilder {
        self.client.request(method, format!("http://{}{path}", self.address))
    }

    pub(super) async fn get(&self, path: &str, token: &str) -> TestResponse {
        self.call(Method::GET, path, Some(token), None).await
    }

    pub(super) async fn post(&self, path: &str, token: &str, body: Value) -> TestResponse {
        self.call(Method::POST, path, Some(token), Some(body)).await
    }

    /// Sends `METHOD PATH`, with a body unless that is null, and expects success.
    pub(super) async fn write(&self, token: &str, request: &str, body: Value) -> Value {
        let (method, path) = request.split_once(' ').unwrap();
        let body = Some(body).filter(|body| !body.is_null());
        let response = self.call(method.parse().unwrap(), path, Some(token), body).await;
        assert!(response.status.is_success(), "{request}: {}", response.json);
        response.json
    }

    /// Registers an account and returns its token. It bypasses HTTP, so that the password is hashed only once.
    pub(super) async fn register(&self, name: &str) -> String {
        static HASH: LazyLock<String> = LazyLock::new(|| {
            let hash: PasswordHash =
                Argon2::default().hash_password_with_salt(PASSWORD.as_bytes(), &[1; 16]).unwrap();
            hash.to_string()
        });
        let token = URL_SAFE_NO_PAD.encode(token_hash(&super::fresh_key()));
        let register = Register {
            name: name.to_owned(),
            password_hash: HASH.clone(),
            invite: None,
            token_hash: token_hash(&token),
        };
        let command = Command::new(key(), Body::Register(register));
        self.service.submit(&command, soon()).await.unwrap().outcome.unwrap();
        token
    }

    /// Sends a message and returns its id.
    pub(super) async fn send(&self, token: &str, to: &str, text: &str) -> String {
        let response = self.post("/v1/messages", token, json!({"to": to, "text": text})).await;
        assert_eq!(response.status, StatusCode::CREATED, "{}", response.json);
        response.json["id"].as_str().unwrap().to_owned()
    }

    /// Returns the expected tombstone for a deleted message that this account wrote.
    pub(super) fn tombstone(&self, token: &str, id: &str, conversation: &str, seq: u64) -> Value {
        let token = token_hash(token);
        let (author, time_us) = self.core.query(|state| {
            let (account, ..) = state.session(&token, state.time_us()).unwrap();
            let message = state.message(account, MessageId(id.parse().unwrap())).unwrap();
            (state.name(account).unwrap(), message.time_us)
        });
        json!({"id": id, "conversation": conversation, "seq": seq, "author": author,
            "time": rfc3339(time_us), "deleted": true, "text": null})
    }

    /// Executes an action in this token's session, bypassing HTTP.
    pub(super) async fn act(&self, token: &str, action: Action) -> Accepted {
        let command = Command::new(key(), self.body(token, action));
        self.service.submit(&command, soon()).await.unwrap().outcome.unwrap()
    }

    /// Sends many messages in order, bypassing HTTP.
    pub(super) async fn send_many(
        &self,
        token: &str,
        to: &str,
        texts: impl Iterator<Item = String>,
    ) {
        let to = Target::parse(to).unwrap();
        let mut sends = FuturesOrdered::new();
        for text in texts {
            let send = Action::Send { to: to.clone(), text, reply_to: None, after_request: None };
            let command = Command::new(key(), self.body(token, send));
            sends.push_back(self.service.submit(&command, soon()));
            if sends.len() == 1_000 {
                sends.next().await.unwrap().unwrap().outcome.unwrap();
            }
        }
        while let Some(sent) = sends.next().await {
            sent.unwrap().outcome.unwrap();
        }
    }

    pub(super) fn body(&self, token: &str, action: Action) -> Body {
        let token = token_hash(token);
        let session = self.core.query(|state| state.session(&token, state.time_us()));
        let (account, session, _) = session.unwrap();
        Body::Act { account, session, action }
    }

    /// Opens a WebSocket without sending `hello`.
    pub(super) async fn connect(&self) -> Socket {
        let stream = TcpStream::connect(self.address).await.unwrap();
        let url = format!("ws://{}/v1/events", self.address);
        client_async(url, stream).await.unwrap().0
    }

    /// Opens a subscription, and returns the socket and its `ready` frame.
    pub(super) async fn follow(&self, token: &str, after: Option<&str>) -> (Socket, Value) {
        let mut socket = self.connect().await;
        send_frame(&mut socket, &hello(token, after)).await;
        let ready = recv_frame(&mut socket).await;
        assert_eq!(ready["type"], "ready", "{ready}");
        (socket, ready)
    }

    /// Stops the node and waits for in-flight requests to finish.
    pub(super) async fn stop(self) {
        self.shutdown.send_replace(true);
        self.served.await.unwrap().unwrap();
    }

    /// Signals shutdown without waiting.
    pub(super) fn begin_stop(&self) {
        self.shutdown.send_replace(true);
    }
}

impl TestResponse {
    pub(super) async fn of(request: reqwest::RequestBuilder) -> Self {
        let response = request.send().await.unwrap();
        let (status, headers) = (response.status(), response.headers().clone());
        let body = response.bytes().await.unwrap();
        let json = serde_json::from_slice(&body).unwrap_or(Value::Null);
        Self { status, headers, json }
    }

    /// Returns the error code, and asserts that the error has a message and a hint.
    pub(super) fn code(&self) -> &str {
        let error = &self.json["error"];
        assert!(error["message"].as_str().is_some_and(|text| !text.is_empty()), "{self:?}");
        assert!(error["hint"].is_string(), "{self:?}");
        error["code"].as_str().unwrap()
    }

    pub(super) fn header(&self, name: &str) -> &str {
        self.headers.get(name).unwrap().to_str().unwrap()
    }
}

pub(super) fn key() -> RequestId {
    RequestId::parse(&super::fresh_key()).unwrap()
}

pub(super) fn soon() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

/// Waits until the condition holds.
pub(super) async fn eventually(mut condition: impl AsyncFnMut() -> bool) {
    let deadline = soon();
    while !condition().await {
        assert!(Instant::now() < deadline, "the condition was never met");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Returns a `hello` frame.
pub(super) fn hello(token: &str, after: Option<&str>) -> Value {
    let mut hello = json!({"type": "hello", "token": token});
    if let Some(after) = after {
        hello["after"] = after.into();
    }
    hello
}

/// Registers Ann and Bob, and returns their tokens.
pub(super) async fn two_users(node: &Node) -> (String, String) {
    (node.register("ann").await, node.register("bob").await)
}

pub(super) async fn send_frame(socket: &mut Socket, frame: &Value) {
    socket.send(Message::text(frame.to_string())).await.unwrap();
}

/// Receives the next text frame, skipping pings.
pub(super) async fn recv_frame(socket: &mut Socket) -> Value {
    loop {
        match socket.next().await.unwrap().unwrap() {
            Message::Text(text) => return serde_json::from_str(&text).unwrap(),
            Message::Ping(_) | Message::Pong(_) => {}
            other @ (Message::Binary(_) | Message::Close(_) | Message::Frame(_)) => {
                panic!("expected a text frame: {other:?}")
            }
        }
    }
}

/// Receives all remaining text frames and the close frame.
pub(super) async fn recv_until_close(socket: &mut Socket) -> (Vec<Value>, CloseFrame) {
    let mut frames = Vec::new();
    loop {
        match socket.next().await.unwrap().unwrap() {
            Message::Text(text) => frames.push(serde_json::from_str(&text).unwrap()),
            Message::Close(close) => return (frames, close.unwrap()),
            Message::Ping(_) | Message::Pong(_) => {}
            other @ (Message::Binary(_) | Message::Frame(_)) => {
                panic!("expected a text or close frame: {other:?}")
            }
        }
    }
}

/// Receives `count` messages and returns their bodies.
pub(super) async fn texts(socket: &mut Socket, count: usize) -> Vec<Value> {
    texts_and_others(socket, count).await.0
}

/// Receives `count` messages, and returns their bodies and the other frames in between.
pub(super) async fn texts_and_others(
    socket: &mut Socket,
    count: usize,
) -> (Vec<Value>, Vec<Value>) {
    let (mut texts, mut others) = (Vec::new(), Vec::new());
    let mut last = 0;
    while texts.len() < count {
        let frame = recv_frame(socket).await;
        let cursor = cursor_of(&frame);
        assert!(cursor > last || frame["type"] == "resync" && cursor == last, "{frame}");
        last = cursor;
        if frame["type"] == "message" {
            assert_eq!(frame["cursor"], frame["message"]["id"]);
            texts.push(frame["message"]["text"].clone());
        } else {
            others.push(frame);
        }
    }
    (texts, others)
}

pub(super) fn cursor_of(frame: &Value) -> u64 {
    frame["cursor"].as_str().unwrap().parse().unwrap()
}

/// Returns the numbers as JSON strings.
pub(super) fn numbers(range: Range<usize>) -> Vec<Value> {
    range.map(|n| n.to_string().into()).collect()
}

//! The opening handshake of a WebSocket (RFC 6455, 4.2), after which the connection is ours.

use axum::{
    body::Body,
    extract::Request,
    http::{HeaderName, Method, StatusCode, Version, header},
    response::{IntoResponse as _, Response},
};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        handshake::derive_accept_key,
        protocol::{Role, WebSocketConfig},
    },
};

const NEEDS_HTTP_1: &str = "a WebSocket needs HTTP/1.1";

/// The frames of a connection.
pub(super) type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

/// A request that asks for a WebSocket.
#[derive(Debug)]
pub(super) struct Handshake {
    accept: String,
    connection: OnUpgrade,
}

impl Handshake {
    /// Takes the connection of a request, or says what the request lacks.
    pub(super) fn of(request: &mut Request) -> Result<Self, &'static str> {
        let headers = request.headers();
        let has = |name: HeaderName, word: &str| {
            let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
            values
                .flat_map(|list| list.split([',', ' ', '\t']))
                .any(|it| it.eq_ignore_ascii_case(word))
        };
        if request.version() > Version::HTTP_11 {
            return Err(NEEDS_HTTP_1);
        }
        if request.method() != Method::GET {
            return Err("Request method must be `GET`");
        }
        if !has(header::CONNECTION, "upgrade") {
            return Err("Connection header did not include 'upgrade'");
        }
        if !has(header::UPGRADE, "websocket") {
            return Err("`Upgrade` header did not include 'websocket'");
        }
        let key = headers.get(header::SEC_WEBSOCKET_KEY);
        let accept = derive_accept_key(key.ok_or("`Sec-WebSocket-Key` header missing")?.as_bytes());
        if !has(header::SEC_WEBSOCKET_VERSION, "13") {
            return Err("`Sec-WebSocket-Version` header did not include '13'");
        }
        let connection = request.extensions_mut().remove();
        Ok(Self { accept, connection: connection.ok_or(NEEDS_HTTP_1)? })
    }

    /// The answer, and the socket once the client has it; none if the client has left by then.
    pub(super) fn accept(
        self,
        config: WebSocketConfig,
    ) -> (Response, impl Future<Output = Option<WebSocket>>) {
        let headers = [
            (header::CONNECTION, "upgrade"),
            (header::UPGRADE, "websocket"),
            (header::SEC_WEBSOCKET_ACCEPT, &self.accept),
        ];
        let answer = (StatusCode::SWITCHING_PROTOCOLS, headers, Body::empty()).into_response();
        let socket = async move {
            let connection = TokioIo::new(self.connection.await.ok()?);
            Some(WebSocket::from_raw_socket(connection, Role::Server, Some(config)).await)
        };
        (answer, socket)
    }
}

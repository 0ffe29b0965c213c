//! The WebSocket opening handshake (RFC 6455, section 4.2).

use axum::{
    body::Body,
    extract::Request,
    http::{Method, StatusCode, Version, header},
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

/// An upgraded connection.
pub(super) type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

/// A valid WebSocket upgrade request.
#[derive(Debug)]
pub(super) struct Handshake {
    accept: String,
    connection: OnUpgrade,
}

impl Handshake {
    /// Validates the request and takes over its connection. The error describes what is missing.
    pub(super) fn of(request: &mut Request) -> Result<Self, &'static str> {
        let headers = request.headers();
        let value = |name| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
        if request.version() > Version::HTTP_11 {
            return Err(NEEDS_HTTP_1);
        }
        if request.method() != Method::GET {
            return Err("Request method must be `GET`");
        }
        if !value(header::CONNECTION).to_ascii_lowercase().contains("upgrade") {
            return Err("Connection header did not include 'upgrade'");
        }
        if !value(header::UPGRADE).eq_ignore_ascii_case("websocket") {
            return Err("`Upgrade` header did not include 'websocket'");
        }
        let key = headers.get(header::SEC_WEBSOCKET_KEY);
        let accept = derive_accept_key(key.ok_or("`Sec-WebSocket-Key` header missing")?.as_bytes());
        if value(header::SEC_WEBSOCKET_VERSION) != "13" {
            return Err("`Sec-WebSocket-Version` header did not include '13'");
        }
        let connection = request.extensions_mut().remove();
        Ok(Self { accept, connection: connection.ok_or(NEEDS_HTTP_1)? })
    }

    /// Returns the response, and a future that yields the socket, or `None` if the client disconnects first.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_connection_header_accepts_a_list() {
        let lack = |connection, upgrade, version| {
            let request = Request::builder()
                .header(header::CONNECTION, connection)
                .header(header::UPGRADE, upgrade)
                .header(header::SEC_WEBSOCKET_KEY, "a2V5")
                .header(header::SEC_WEBSOCKET_VERSION, version);
            Handshake::of(&mut request.body(Body::empty()).unwrap()).unwrap_err()
        };
        // The headers are valid, but a hand-built request has no connection to upgrade.
        assert_eq!(lack("keep-alive, Upgrade", "WebSocket", "13"), NEEDS_HTTP_1);
        assert!(lack("keep-alive", "websocket", "13").starts_with("Connection"));
        assert!(lack("upgrade", "h2c, websocket", "13").starts_with("`Upgrade`"));
        assert!(lack("upgrade", "websocket", "8, 13").starts_with("`Sec-WebSocket-Version`"));
    }
}
